/**
 * The names of the change log's objects. See docs/internals/formats/change-log.md.
 *
 *   log/<chain>.chain                       the source of the chain
 *   log/<chain>/<folder>/<...>.chunk        the chunks (chunk.ts)
 *   log/<chain>/head                        an empty chunk that follows the last one; the only object that is ever
 *                                           replaced
 *   log/<chain>/unknown-<after>-<before>    a stretch of time that cannot be restored
 *   log/<chain>/floor-<number>              the chunks below this number were pruned
 *   log/<chain>/base-<id>                   the first full backup that was a base of the chain
 *   log/<chain>/unproven-<sequence>         the full backup with this sequence number is not a base of the chain
 *   log/<chain>/nonce-<nonce>-<number>-<sum>  the source had a full backup's nonce when this chunk was read
 *   log/<chain>/end                         why the chain has ended
 */

import { hex32 } from '../../base/text/hex.js';

export const LOG_FOLDER = 'log/';
/** A folder fits into one page of an S3 listing, which has 1,000 names. */
export const FOLDER_CHUNKS = 900; // on disk, frozen
/** The floor of a chain that is being removed. */
export const ABOVE_ALL = Number.MAX_SAFE_INTEGER;

export const padded = (number: number): string => String(number).padStart(10, '0');
export const folderOf = (number: number): number => Math.floor(number / FOLDER_CHUNKS);

/** The counter orders the chains of a target. The random part keeps two writers apart. */
export function chainId(counter: number, random: string): string {
  return `${String(counter).padStart(6, '0')}-${random}`;
}

export const counterOf = (chain: string): number => Number.parseInt(chain, 10);
export const chainName = (chain: string): string => `${LOG_FOLDER}${chain}.chain`;
export const chainFolder = (chain: string): string => `${LOG_FOLDER}${chain}/`;
export const headName = (chain: string): string => `${chainFolder(chain)}head`;
export const endName = (chain: string): string => `${chainFolder(chain)}end`;

export function chunkFolder(chain: string, folder: number): string {
  return `${chainFolder(chain)}${String(folder).padStart(7, '0')}/`;
}

export function floorName(chain: string, number: number): string {
  return `${chainFolder(chain)}floor-${number}`;
}

export function baseName(chain: string, id: number): string {
  return `${chainFolder(chain)}base-${id}`;
}

export function unprovenName(chain: string, sequence: number): string {
  return `${chainFolder(chain)}unproven-${sequence}`;
}

export function nonceName(chain: string, nonce: string, number: number, sum: number): string {
  return `${chainFolder(chain)}nonce-${nonce}-${number}-${hex32(sum)}`;
}

export function unknownName(chain: string, afterMs: number, beforeMs: number): string {
  return `${chainFolder(chain)}unknown-${afterMs}-${beforeMs}`;
}

export const CHAIN_NAME = /^log\/(\d{6,15}-[0-9a-f]{16})\.chain$/;
/** The objects in the folder of a chain that are not chunks. */
export const MARK_NAME =
  /^log\/\d{6,15}-[0-9a-f]{16}\/(?:head|end|(?:floor|base|unproven|unknown-\d+)-\d+|nonce-[0-9a-f]{16}-\d+-[0-9a-f]{8})$/;
export const BASE_NAME = /\/base-(\d{1,15})$/;
export const FLOOR_NAME = /\/floor-(\d{1,16})$/;
export const NONCE_NAME = /\/nonce-([0-9a-f]{16})-(\d{1,15})-([0-9a-f]{8})$/;
export const UNKNOWN_NAME = /\/unknown-(\d{1,16})-(\d{1,16})$/;
export const UNPROVEN_NAME = /\/unproven-(\d{1,16})$/;

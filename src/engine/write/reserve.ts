/** The size of the reserve of free disk space that disk-room.ts keeps. */

import { KIB, MIB } from '../../base/limits.js';
import type { Version } from '../manifest/version.js';

/**
 * The reserve is this fraction of the stored bytes, within the bounds below. Space to flush the memtables is kept on
 * top of it.
 */
const RESERVE_SHARE = 1 / 8;
const RESERVE_MIN = 256 * KIB;
export const RESERVE_MAX = 128 * MIB;

/** Returns how many bytes a database of `stored` bytes keeps free on its disk. */
export function reserveFor(stored: number): number {
  return Math.min(RESERVE_MAX, Math.max(RESERVE_MIN, stored * RESERVE_SHARE));
}

/** Returns the total size of the tables and the sealed value-log segments. */
export function storedBytes({ levels, valueLog }: Version): number {
  let sum = 0;
  for (const tables of levels) for (const { bytes } of tables) sum += bytes;
  for (const { sealedBytes = 0 } of valueLog.values()) sum += sealedBytes;
  return sum;
}

/**
 * The format of `changes/index.json`, which lists the WAL segments that are retained for watchers (change-history.ts).
 * The file has one line: JSON, a space, and the CRC-32 of the JSON as eight hexadecimal digits. A malformed file is
 * treated as missing, and the history then starts over.
 */

import { TextDecoder } from 'node:util';
import { CHECKSUM_LINE_BYTES, checksumLine } from '../../base/files/checksum-line.js';
import { fieldsOf, ShapeError } from '../../base/json-fields.js';
import { FILE_NUMBER_MAX, SEQ_MAX } from '../../base/limits.js';
import { LOG_BYTES_MAX } from '../../base/record-log/record-log.js';
import { jsonOfMeta, metaOf } from '../manifest/version-edit.js';
import type { TableMeta } from '../sst/table-meta.js';

export const INDEX_NAME = 'index.json';

/** A retained WAL segment, whose memtable has been flushed. */
export interface KeptLog {
  readonly log: number;
  /** The length of the segment. At 128, the header size, it has no entries and may have no file. */
  readonly bytes: number;
  /** The value of the checksum chain at the end of the segment. */
  readonly chain: number;
  /** Lowest value-log file that its entries may point into; 0: any, Infinity: none. */
  readonly minValueLog: number;
  /** The size of the segment's values in the value log. */
  readonly valueBytes: number;
  /** The wall-clock time at which the segment was flushed. */
  readonly keptMs: number;
}

/** An ingest, which is positioned before the first record of segment `log`. */
export interface KeptIngest {
  readonly log: number;
  /** Highest sequence number of their rows. */
  readonly seq: number;
  readonly tables: readonly TableMeta[];
}

export interface ChangeIndex {
  /** The first log that is not kept, or 0. */
  readonly next: number;
  /** True if a watcher was active when the index was written. How long it stayed active is unknown. */
  readonly isWatched: boolean;
  readonly watchedMs: number;
  readonly logs: readonly KeptLog[];
  readonly ingests: readonly KeptIngest[];
}

export function encodeIndex({ next, isWatched, watchedMs, logs, ingests }: ChangeIndex): string {
  return encodeLine({
    version: 1,
    next,
    isWatched,
    watchedMs,
    // JSON has no Infinity.
    logs: logs.map(({ minValueLog, ...log }) => (Number.isFinite(minValueLog) ? { ...log, minValueLog } : log)),
    ingests: ingests.map(({ log, seq, tables }) => ({ log, seq, tables: tables.map(jsonOfMeta) })),
  });
}

/** Returns undefined unless the bytes are exactly what `encodeIndex` produces. */
export function decodeIndex(bytes: Uint8Array): ChangeIndex | undefined {
  return decodeLine(bytes, indexOf);
}

/** Returns a line of JSON with its checksum. */
export function encodeLine(json: object): string {
  const line = JSON.stringify(json);
  return `${line} ${checksumLine(line)}`;
}

/**
 * Decodes the result of `encodeLine`. Returns undefined if the line is malformed, or if `parse` throws a ShapeError.
 */
export function decodeLine<T>(bytes: Uint8Array, parse: (json: unknown) => T): T | undefined {
  const text = new TextDecoder().decode(bytes);
  const line = text.slice(0, -1 - CHECKSUM_LINE_BYTES);
  if (text !== `${line} ${checksumLine(line)}`) return undefined;
  try {
    return parse(JSON.parse(line));
  } catch (error) {
    if (error instanceof ShapeError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function indexOf(json: unknown): ChangeIndex {
  const fields = fieldsOf(json, 'index');
  fields.number('version', 1, 1);
  const index = {
    next: fields.number('next', 0, FILE_NUMBER_MAX),
    isWatched: fields.boolean('isWatched'),
    watchedMs: fields.number('watchedMs', 0, SEQ_MAX),
    logs: fields.list('logs', logOf),
    ingests: fields.list('ingests', ingestOf),
  };
  fields.end();
  return index;
}

function logOf(json: unknown): KeptLog {
  const fields = fieldsOf(json, 'log');
  const log = {
    log: fields.number('log', 1, FILE_NUMBER_MAX),
    bytes: fields.number('bytes', 0, LOG_BYTES_MAX),
    chain: fields.number('chain', 0, 0xffff_ffff),
    valueBytes: fields.number('valueBytes', 0, SEQ_MAX),
    keptMs: fields.number('keptMs', 0, SEQ_MAX),
    minValueLog: fields.has('minValueLog') ? fields.number('minValueLog', 0, SEQ_MAX) : Infinity,
  };
  fields.end();
  return log;
}

function ingestOf(json: unknown): KeptIngest {
  const fields = fieldsOf(json, 'ingest');
  const ingest = {
    log: fields.number('log', 1, FILE_NUMBER_MAX),
    seq: fields.number('seq', 0, SEQ_MAX),
    tables: fields.list('tables', metaOf),
  };
  fields.end();
  return ingest;
}

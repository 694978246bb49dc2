/**
 * The metadata of a table as the manifest stores it. It is plain data, shared by the table builder, the version set and
 * the compaction picker, and written as JSON in manifest edits (docs/internals/formats/manifest.md).
 */

import type { GarbageForecast } from './garbage-forecast.js';

/** Bytes of value-log records that one table refers to, per value-log file. */
export interface ValueLogReference {
  readonly fileNumber: number;
  /** The total size of the records, including their headers. */
  readonly bytes: number;
  readonly count: number;
}

export interface TableMeta {
  readonly fileNumber: number;
  /** Exact length of the file. */
  readonly bytes: number;
  /** 16 hexadecimal digits that the file's footer repeats, to detect a foreign or stale file with the same name. */
  readonly identity: string;
  /** The table's half-open range of encoded keys, range tombstones included. */
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  /** Number of entries, not counting range tombstones. */
  readonly entries: number;
  /** Entries of kind DELETE. */
  readonly tombstones: number;
  readonly rangeTombstones: number;
  readonly minSeq: number;
  readonly maxSeq: number;
  /** The highest version of any entry or range tombstone. A read that has found a newer version can skip the table. */
  readonly maxVersion: number;
  /** Key and value bytes before prefix compression, value-log records not counted. */
  readonly rawBytes: number;
  /**
   * The size of the entries that were kept only for snapshots, with their value-log records. Tables of 0.8.0 omit those
   * records.
   */
  readonly staleBytes: number;
  /** Earliest expiry of an entry in wall milliseconds, 0 when none expires. */
  readonly earliestExpiry: number;
  readonly valueLog: readonly ValueLogReference[];
  /**
   * The bytes that compression saved in those records. It is absent if it is 0, and therefore in every format before 5.
   */
  readonly valueLogSavedBytes?: number;
  /** Wall milliseconds. */
  readonly createdMs: number;
  /**
   * Set only for an ingested table: the offset that is added to its stored sequence numbers. It may be 0. minSeq,
   * maxSeq and maxVersion above already include it.
   */
  readonly seqBase?: number;
  /**
   * Predicts when data in the table becomes garbage. Up to 0.7.0, only cluster stores wrote it. It is stored in the
   * table's properties, because older builds would reject it in the manifest. Tree.readForecasts loads it.
   */
  readonly forecast?: GarbageForecast;
}

/** Sum of the value-log bytes a table refers to. */
export function valueLogBytes(meta: TableMeta): number {
  return sumOfBytes(meta.valueLog);
}

/** The size that the value-log records of a table would have without compression. */
export function rawValueLogBytes(meta: TableMeta): number {
  return valueLogBytes(meta) + (meta.valueLogSavedBytes ?? 0);
}

export function sumOfBytes(items: readonly { readonly bytes: number }[]): number {
  let sum = 0;
  for (const { bytes } of items) sum += bytes;
  return sum;
}

/**
 * Approximates the size of a table's data blocks. The file size overstates it for a small table, and `rawBytes` for a
 * compressed one.
 */
export function dataBytes(meta: TableMeta): number {
  return Math.min(meta.rawBytes, meta.bytes);
}

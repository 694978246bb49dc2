/**
 * Estimates the number of rows in a range and the size of their keys and values. It uses table metadata, table indexes
 * and the memtables, and reads no data blocks.
 *
 * A table that lies inside the range counts in full. Of a table that overlaps an end of the range, the rows count in
 * proportion to its blocks in the range, and the bytes follow its size samples. A memtable is scanned if the range is
 * short, and sampled otherwise. Data that a newer range tombstone covers is excluded. Each delete is assumed to remove
 * one existing row. An overwritten row counts once for each table and memtable that contains it.
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { mergeSpans } from '../encoded-ranges.js';
import { entryKeyLength, entryKeyStart, entryKind, entrySeq, entryVersion, KIND_DELETE } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { type Memtable, SAMPLE_ENTRIES } from '../memtable/memtable.js';
import type { TombstoneSet } from '../range-tombstones.js';
import type { ReadState } from '../read-state/read-view.js';
import { rowBytesOf, totalsOf } from '../sst/size-samples.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { OpenTable } from '../tree/tree-version.js';
import { VALUE_POINTER_SIZE } from '../value-pointer.js';
import { VALUE_RECORD_HEADER_BYTES } from '../vlog/format.js';
import { sharesOf } from './table-shares.js';

/** The result of `estimate`. */
export interface RangeEstimate {
  /** The approximate number of rows. */
  readonly rows: number;
  /** The total size of keys and values, including the values in the value log. */
  readonly bytes: number;
}

/** A memtable is scanned for at most this many keys, which takes about 0.1 ms. */
const WALK_KEYS = 1000;
/** The maximum number of range tombstone fragments that are considered per tombstone set and table. */
const FRAGMENTS_MAX = 100;
/** The overhead of an encoded key: the family byte and the terminator. */
const KEY_ENDS_BYTES = 2;
/** The share of a table's size that may be keys that are counted twice. */
const REPEATED_SHARE_MAX = 1 / 16;

/** Accumulates the entries that the sources have in the range. */
class Sum {
  puts = 0;
  deletes = 0;
  bytes = 0;

  /** `weight` is the number of entries that this one represents. */
  add(weight: number, isDelete: boolean, bytes: number): void {
    if (isDelete) {
      this.deletes += weight;
    } else {
      this.puts += weight;
      this.bytes += weight * bytes;
    }
  }

  get estimate(): RangeEstimate {
    const { puts, deletes, bytes } = this;
    const rows = Math.max(0, puts - deletes);
    return { rows: Math.round(rows), bytes: rows === 0 ? 0 : Math.round((bytes * rows) / puts) };
  }
}

/** Estimates the encoded range [lower, upper). @throws CorruptionError, IoError if an index has to be read */
export function estimateRange(state: ReadState, span: EncodedRange): RangeEstimate {
  const sum = new Sum();
  if (compareArrays(span.lower, span.upper) >= 0) return sum.estimate;
  const tombstones = state.rangeTombstones();
  for (const { memtable } of [state.active, ...state.sealed]) {
    if (!walk(memtable, span, tombstones, sum)) sample(memtable, span, tombstones, sum);
  }
  for (const table of state.tree.tables()) addTable(table, span, tombstones, sum);
  return sum.estimate;
}

/**
 * Estimates the bytes of one table in a range, excluding what `tombstones` cover. @throws the errors of `estimateRange`
 */
export function estimateTableBytes(table: OpenTable, span: EncodedRange, tombstones: readonly TombstoneSet[]): number {
  const sum = new Sum();
  addTable(table, span, tombstones, sum);
  return sum.bytes;
}

/** Adds a memtable's entries in the range one by one. If there are too many, adds nothing and returns false. */
function walk(
  memtable: Memtable,
  { lower, upper }: EncodedRange,
  tombstones: readonly TombstoneSet[],
  sum: Sum,
): boolean {
  const found: (readonly [isDelete: boolean, bytes: number])[] = [];
  const cursor = memtable.openCursor();
  try {
    cursor.seek(lower, 0, lower.length);
    for (let left = WALK_KEYS; isBefore(cursor, upper); left--) {
      if (left === 0) return false;
      const { keyBytes, keyStart, keyLength, version, seq, kind } = cursor;
      if (!isCovered(tombstones, keyBytes, keyStart, keyLength, version, seq)) {
        const { valueBytes, valueStart, valueLength } = cursor;
        const bytes = rowBytesOf(keyLength, kind, valueBytes, valueStart, valueLength);
        found.push([kind === KIND_DELETE, bytes - KEY_ENDS_BYTES]);
      }
      cursor.nextKey();
    }
  } finally {
    cursor.close();
  }
  for (const [isDelete, bytes] of found) sum.add(1, isDelete, bytes);
  return true;
}

function isBefore(cursor: EntryCursor, upper: Uint8Array): boolean {
  if (!cursor.valid) return false;
  const { keyBytes, keyStart, keyLength } = cursor;
  return compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) < 0;
}

function sample(
  { samples, weighted, data, view }: Memtable,
  { lower, upper }: EncodedRange,
  tombstones: readonly TombstoneSet[],
  sum: Sum,
): void {
  const counts = (at: number): boolean => {
    const start = entryKeyStart(view, at);
    const length = entryKeyLength(view, at);
    return (
      compareBytes(data, start, length, lower, 0, lower.length) >= 0 &&
      compareBytes(data, start, length, upper, 0, upper.length) < 0 &&
      !isCovered(tombstones, data, start, length, entryVersion(view, at), entrySeq(view, at))
    );
  };
  for (const at of samples) {
    if (counts(at)) sum.add(SAMPLE_ENTRIES, entryKind(view, at) === KIND_DELETE, 0);
  }
  for (const at of weighted.offsets) {
    if (!counts(at) || entryKind(view, at) === KIND_DELETE) continue;
    sum.bytes += weighted.weightAt(at) * (1 - KEY_ENDS_BYTES / weighted.rowBytesAt(at));
  }
}

function isCovered(
  tombstones: readonly TombstoneSet[],
  bytes: Uint8Array,
  start: number,
  length: number,
  version: number,
  seq: number,
): boolean {
  const newest = Number.MAX_SAFE_INTEGER;
  return tombstones.some((set) => set.covers(bytes, start, length, version, seq, newest, newest));
}

function addTable(table: OpenTable, span: EncodedRange, tombstones: readonly TombstoneSet[], sum: Sum): void {
  const { meta } = table;
  const lower = compareArrays(span.lower, meta.lower) > 0 ? span.lower : meta.lower;
  const upper = compareArrays(span.upper, meta.upper) < 0 ? span.upper : meta.upper;
  if (meta.entries === 0 || compareArrays(lower, upper) >= 0) return;
  let { rows, bytes } = sharesOf(table, { lower, upper });
  for (const covered of coveredIn(meta, { lower, upper }, tombstones)) {
    const hidden = sharesOf(table, covered);
    rows -= hidden.rows;
    bytes -= hidden.bytes;
  }
  rows = Math.max(0, rows);
  sum.puts += rows * (meta.entries - meta.tombstones);
  sum.deletes += rows * meta.tombstones;
  sum.bytes += Math.max(0, bytes) * bytesOf(table);
}

/** Returns the spans that are covered by a range tombstone newer than every entry of the table. */
function coveredIn(
  meta: TableMeta,
  { lower, upper }: EncodedRange,
  tombstones: readonly TombstoneSet[],
): EncodedRange[] {
  const spans: EncodedRange[] = [];
  for (const set of tombstones) {
    let left = FRAGMENTS_MAX;
    for (const fragment of set.clip(lower, upper)) {
      const version = fragment.versions[0] ?? 0;
      const isNewer =
        version > meta.maxVersion || (version === meta.maxVersion && (fragment.seqs[0] ?? 0) > meta.maxSeq);
      if (isNewer) spans.push({ lower: fragment.lower, upper: fragment.upper });
      if (--left === 0) break;
    }
  }
  return mergeSpans(spans);
}

/** Returns the total size of a table's keys and values, without compression. */
function bytesOf(table: OpenTable): number {
  const { entries, rawBytes, valueLog, valueLogSavedBytes = 0 } = table.meta;
  let recordBytes = valueLogSavedBytes;
  for (const log of valueLog) recordBytes += log.bytes - log.count * (VALUE_RECORD_HEADER_BYTES + VALUE_POINTER_SIZE);
  // A value-log record repeats its key, so this sum is too high by at most the smaller of its two parts. The size
  // samples count each key once, but they must be read from the file.
  let bytes = rawBytes + recordBytes;
  if (Math.min(rawBytes, recordBytes) > REPEATED_SHARE_MAX * bytes) {
    const samples = table.sizeSamples();
    if (samples !== undefined && samples.length > 0) {
      const { inline, separated } = (table.sampleTotals ??= totalsOf(samples));
      bytes = inline + separated;
    }
  }
  return Math.max(0, bytes - KEY_ENDS_BYTES * entries);
}

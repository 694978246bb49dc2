/**
 * Predicts when a flush of the active memtable frees enough disk space. Until its flush, a memtable keeps its WAL
 * segment, and every value-log segment that it may point into. The prediction uses a sample of the entries, and decides
 * only when to flush.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { MIB } from '../../base/limits.js';
import type { DeletedValues } from '../compaction/deleted-values.js';
import { diskBytes } from '../compaction/garbage.js';
import type { SegmentReport } from '../compaction/gc-picker.js';
import { thinned } from '../compaction/sample.js';
import {
  entryBytes,
  entryExpiresAt,
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entryNext,
  entrySeq,
  entryValueStart,
  entryVersion,
  KIND_DELETE,
  NO_EXPIRY,
} from '../entry.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { Memtable } from '../memtable/memtable.js';
import { NEVER } from '../sst/garbage-forecast.js';
import { sumOfBytes } from '../sst/table-meta.js';
import type { TreeVersion } from '../tree/tree-version.js';
import { pointerLength } from '../value-pointer.js';
import { HIDDEN_BYTES_MIN } from './hidden-bytes.js';

/** The garbage that justifies a flush, as a share of the files and in bytes. Both must be reached. */
export interface FlushRule {
  readonly share: number;
  readonly bytes: number;
}

export const WHEN_IDLE: FlushRule = { share: 0.5, bytes: MIB };
/** Under load, a collection moves at most a third of what it frees, and its syncs are spread over many writes. */
export const UNDER_LOAD: FlushRule = { share: 0.75, bytes: 16 * MIB };

/** The number of entries that are examined. It is small, because this code runs on the main thread. */
const SAMPLE_MAX = 512;

interface Sample {
  readonly bytes: number;
  /** The wall time from which the entry is garbage. */
  readonly goesAtMs: number;
}

/** A quick check: true if the memtable is large enough for a flush to pay, and has entries that can become garbage. */
export function mayHoldGarbage({ memtable, usedBytes, separatedBytes }: LoggedMemtable): boolean {
  return separatedBytes >= WHEN_IDLE.bytes || (usedBytes >= WHEN_IDLE.bytes && memtable.hasExpiry);
}

/**
 * Returns the wall time from which enough of the WAL segment has expired for an idle database to flush it, or NEVER.
 */
export function logDueMs({ memtable, usedBytes, view }: LoggedMemtable): number {
  if (usedBytes < WHEN_IDLE.bytes || !memtable.hasExpiry) return NEVER;
  const samples = sampledEntries(memtable).map((at) => ({
    bytes: entryBytes(view, at),
    goesAtMs: expiryOf(view, at),
  }));
  return reachedMs(samples, Math.max(WHEN_IDLE.share, WHEN_IDLE.bytes / usedBytes));
}

/**
 * Returns the wall time from which the value-log segments that cannot be collected yet hold enough garbage: 0 if they
 * do already, or NEVER. An overwritten value counts if the newer entry has a sequence number up to `seqMax`. Requires
 * that no memtable is sealed.
 */
export function valuesDueMs(
  active: LoggedMemtable,
  segments: readonly SegmentReport[],
  rule: FlushRule,
  seqMax: number,
): number {
  const { memtable, data, view, separatedBytes } = active;
  const held = segments.filter(({ verdict }) => verdict === 'active' || verdict === 'in-memory');
  // The report counts the values of the memtable as garbage, because no table points to them.
  const garbage = held.reduce((sum, { garbageBytes }) => sum + garbageBytes, -separatedBytes);
  const missing = Math.max(rule.bytes, rule.share * sumOfBytes(held)) - garbage;
  if (missing <= 0) return 0;
  if (missing > separatedBytes) return NEVER;
  const samples = thinned(memtable.pointers, SAMPLE_MAX).map((at) => {
    const newest = memtable.find(data, entryKeyStart(view, at), entryKeyLength(view, at));
    const seq = entrySeq(view, newest);
    // A custom version does not shadow the older ones.
    const isShadowed = newest !== at && seq <= seqMax && entryVersion(view, newest) === seq;
    return {
      bytes: pointerLength(data, entryValueStart(view, at)),
      goesAtMs: isShadowed ? 0 : expiryOf(view, at),
    };
  });
  return reachedMs(samples, missing / separatedBytes);
}

/** A quick check for `deletesMuch`. A few deletes among other writes matter only if they may hit large values. */
export function mayDeleteMuch(tree: TreeVersion, { memtable }: LoggedMemtable): boolean {
  if (memtable.deletes.length === 0 || tree.diskBytes < HIDDEN_BYTES_MIN) return false;
  return memtable.isMostlyDeletes || tree.version.valueLog.size > 0;
}

/**
 * True if the memtable's deletes hide much data in tables. If they are most of its writes, each first counts as an
 * average row of the tables whose ranges contain its key, which needs no read. If that is not enough, `values` looks
 * for large values.
 */
export function deletesMuch(tree: TreeVersion, active: LoggedMemtable, values: DeletedValues): boolean {
  if (!mayDeleteMuch(tree, active)) return false;
  const { memtable } = active;
  const { keys, weight } = deletedKeysOf(active, true);
  let bytes = 0;
  for (const key of memtable.isMostlyDeletes ? keys : []) {
    for (const run of tree.sortedRuns) {
      const meta = run.metas[run.indexFor(key, 0, key.length)];
      if (meta !== undefined && meta.entries > 0 && compareArrays(meta.lower, key) <= 0) {
        bytes += diskBytes([meta]) / meta.entries;
      }
    }
  }
  if (weight * bytes >= HIDDEN_BYTES_MIN) return true;
  return values.ofMemtable(memtable, weight * keys.length, keys) >= HIDDEN_BYTES_MIN;
}

/**
 * Returns a sample of the deleted keys, as views of the arena, and the number of deletes that each stands for.
 * `isInTables` leaves out the rows that were also written in this memtable, like the jobs of a short queue, because
 * they are probably in no table.
 */
export function deletedKeysOf(
  { memtable, data, view }: LoggedMemtable,
  isInTables = false,
): { keys: Uint8Array[]; weight: number } {
  const { tombstones } = memtable.metrics();
  const listed =
    tombstones === memtable.deletes.length
      ? memtable.deletes
      : memtable.samples.filter((at) => entryKind(view, at) === KIND_DELETE);
  const offsets = thinned(listed, SAMPLE_MAX);
  const keys = offsets
    .filter((at) => !isInTables || entryNext(view, at) === 0)
    .map((at) => data.subarray(entryKeyStart(view, at), entryKeyStart(view, at) + entryKeyLength(view, at)));
  return { keys, weight: tombstones / Math.max(1, offsets.length) };
}

function sampledEntries(memtable: Memtable): readonly number[] {
  return thinned(memtable.metrics().entries <= 4 * SAMPLE_MAX ? allEntries(memtable) : memtable.samples, SAMPLE_MAX);
}

function expiryOf(view: DataView, at: number): number {
  const expiresAt = entryExpiresAt(view, at);
  return expiresAt === NO_EXPIRY ? NEVER : expiresAt;
}

function reachedMs(samples: readonly Sample[], share: number): number {
  let missing = share * sumOfBytes(samples);
  const leaving = samples.filter(({ goesAtMs }) => goesAtMs !== NEVER);
  for (const { bytes, goesAtMs } of leaving.sort((a, b) => a.goesAtMs - b.goesAtMs)) {
    missing -= bytes;
    if (missing <= 0) return goesAtMs;
  }
  return NEVER;
}

function allEntries(memtable: Memtable): number[] {
  const offsets: number[] = [];
  const cursor = memtable.newCursor();
  for (cursor.first(); cursor.valid; cursor.nextKey()) {
    const newest = memtable.find(cursor.keyBytes, cursor.keyStart, cursor.keyLength);
    for (let at = newest; at !== 0; at = entryNext(memtable.view, at)) offsets.push(at);
  }
  cursor.close();
  return offsets;
}

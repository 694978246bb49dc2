/**
 * Classifies every table entry of a workdir as live, old or a tombstone, as a compaction without open snapshots would.
 * WAL entries take part because they shadow older entries. Their own bytes are not counted, but their values in the
 * value log are. They are recognized by their sequence numbers, which are above those of every table.
 */

import { equalBytes } from '../../base/bytes/bytes.js';
import { CorruptionError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { SLICE_BYTES, type SlicedWork } from '../../base/time/sliced-work.js';
import { entrySeq, KIND_DELETE, KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { MergingCursor } from '../iterators/merging.js';
import { RangeTombstones } from '../range-tombstones.js';
import type { History } from '../read-state/snapshot.js';
import { sumOfBytes } from '../sst/table-meta.js';
import type { TableReader } from '../sst/table-reader.js';
import { LevelCursor } from '../tree/level-cursor.js';
import { pointerFileNumber, pointerLength } from '../value-pointer.js';
import { CollectionSizes } from './collection-sizes.js';
import type { Inspection } from './open-inspection.js';
import { memtableOf, tombstonesOfLog } from './wal-entries.js';
import type { WalInspection } from './wal-inspection.js';

/** Key and value bytes by verdict. */
export interface JudgedEntries {
  live: number;
  /** A newer entry, a range tombstone or their expiry hides them. */
  old: number;
  tombstones: number;
  /** Bytes of value-log records that live entries point to, by segment. */
  readonly liveValues: Map<number, number>;
  /** The part of `old` and of `tombstones` that a node keeps for reads of the past. */
  history: number;
  /** Bytes of value-log records that those entries point to. */
  historyValues: number;
  readonly collections: CollectionSizes;
  /** Tables that are corrupt: nothing of them is judged. */
  readonly unreadable: Set<number>;
}

/**
 * Reads all tables, and yields the bytes of their files that it has passed. A corrupt table becomes a finding, and the
 * rest is judged without it. `kept` is the safe point of a node.
 */
export function* judgeEntries(inspection: Inspection, kept?: History): SlicedWork<JudgedEntries> {
  const unreadable = new Set<number>();
  for (;;) {
    try {
      return yield* judge(inspection, unreadable, kept);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      inspection.findings.addError(error);
      const bad = [...inspection.tables.values()].find((table) => table.path === error.file);
      if (bad === undefined || unreadable.has(bad.meta.fileNumber)) throw error;
      unreadable.add(bad.meta.fileNumber);
    }
  }
}

function* judge(inspection: Inspection, unreadable: Set<number>, kept?: History): SlicedWork<JudgedEntries> {
  const tables = [...inspection.tables.values()].filter((table) => !unreadable.has(table.meta.fileNumber));
  const sums: JudgedEntries = {
    live: 0,
    old: 0,
    tombstones: 0,
    history: 0,
    historyValues: 0,
    liveValues: new Map(),
    collections: new CollectionSizes(),
    unreadable,
  };
  const firstLogged = firstSeqOf(inspection.wals);
  const tombstones = new RangeTombstones([
    ...inspection.wals.flatMap(tombstonesOfLog),
    ...tables.flatMap((table) => table.rangeTombstones()),
  ]);
  const logs = inspection.wals.filter((wal) => wal.entries.length > 0);
  const memtables = logs.map((wal) => memtableOf(wal, inspection));
  const sources: EntryCursor[] = memtables.map((memtable) => memtable.newCursor());
  let merge: MergingCursor | undefined;
  try {
    for (const run of sortedRuns(inspection, tables)) sources.push(openCursor(run));
    merge = new MergingCursor(sources);
    const judge = new EntryJudge(sums, tombstones, firstLogged, inspection.env.clock.nowMs(), kept);
    const entries = tables.reduce((sum, { meta }) => sum + meta.entries, 0);
    const bytes = sumOfBytes(tables.map(({ meta }) => meta));
    for (merge.first(); judge.addSlice(merge);) {
      yield Math.round(bytes * Math.min(1, judge.entries / Math.max(1, entries)));
    }
    keepUnjudgedValues(inspection, tables, sums);
    return sums;
  } finally {
    if (merge !== undefined) merge.close();
    else for (const source of sources) source.close();
  }
}

/** Counts as live all values that a missing or corrupt table points to. */
function keepUnjudgedValues(
  { version }: Inspection,
  judged: readonly TableReader[],
  { liveValues }: JudgedEntries,
): void {
  const known = new Set(judged.map((table) => table.meta.fileNumber));
  for (const meta of version.levels.flat()) {
    if (known.has(meta.fileNumber)) continue;
    for (const { fileNumber, bytes } of meta.valueLog) {
      liveValues.set(fileNumber, (liveValues.get(fileNumber) ?? 0) + bytes);
    }
  }
}

/** Groups the tables into runs that are sorted and disjoint: each table of L0, and each other level. */
function sortedRuns({ version }: Inspection, tables: readonly TableReader[]): TableReader[][] {
  const readers = new Map(tables.map((table) => [table.meta.fileNumber, table]));
  const [first = [], ...rest] = version.levels.map((metas) =>
    metas.flatMap((one) => readers.get(one.fileNumber) ?? []),
  );
  return [...first.map((table) => [table]), ...rest];
}

/** The cursor keeps the index of only one table in memory, so a large workdir takes little more than a small one. */
function openCursor(run: readonly TableReader[]): EntryCursor {
  const metas = run.map(({ meta }) => meta);
  return new LevelCursor(metas, (index) => {
    run[index - 1]?.dropIndex();
    return (run[index] as TableReader).newCursor({ fillCache: false });
  });
}

class EntryJudge {
  /** The number of entries that were judged. */
  entries = 0;
  readonly #sums: JudgedEntries;
  readonly #tombstones: RangeTombstones;
  readonly #firstLogged: number;
  readonly #nowMs: number;
  readonly #kept: History | undefined;
  #key = new Uint8Array(0);
  /** True once the key has had an entry at or below the safe point. No read sees the entries after that one. */
  #isSettled = false;

  constructor(
    sums: JudgedEntries,
    tombstones: RangeTombstones,
    firstLogged: number,
    nowMs: number,
    kept: History | undefined,
  ) {
    this.#kept = kept;
    this.#sums = sums;
    this.#tombstones = tombstones;
    this.#firstLogged = firstLogged;
    this.#nowMs = nowMs;
  }

  /** Judges the next slice of the entries. Returns true if more follow. */
  addSlice(cursor: EntryCursor): boolean {
    for (let bytes = 0; cursor.valid && bytes < SLICE_BYTES; cursor.next()) {
      bytes += cursor.keyLength + cursor.valueLength;
      this.entries++;
      this.#add(cursor);
    }
    return cursor.valid;
  }

  /** Entries in internal order. */
  #add(entry: EntryCursor): void {
    const { keyBytes, keyStart, keyLength, version, seq, kind, expiresAt } = entry;
    const key = this.#key;
    const isShadowed = key.length === keyLength && equalBytes(key, 0, keyBytes, keyStart, keyLength);
    if (!isShadowed) this.#key = keyBytes.slice(keyStart, keyStart + keyLength);
    const isReachable = !isShadowed || !this.#isSettled;
    this.#isSettled = !isReachable || version === seq || version <= (this.#kept?.version ?? 0);
    const bytes = seq >= this.#firstLogged ? 0 : keyLength + entry.valueLength;
    const isHidden =
      isShadowed ||
      (expiresAt !== NO_EXPIRY && expiresAt <= this.#nowMs) ||
      this.#tombstones.covers(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX, SEQ_MAX);
    const valueBytes =
      kind === KIND_VALUE_POINTER ? pointerLength(entry.valueBytes, entry.valueStart) : entry.valueLength;
    this.#sums.collections.add(this.#key, keyLength + valueBytes, kind !== KIND_DELETE && !isHidden);
    if (kind === KIND_DELETE) this.#sums.tombstones += bytes;
    else if (isHidden) this.#sums.old += bytes;
    else return this.#addLive(entry, bytes);
    if (!isReachable || !this.#isHistory(entry)) return;
    this.#sums.history += bytes;
    if (kind === KIND_VALUE_POINTER) this.#sums.historyValues += valueBytes;
  }

  /**
   * True if a read at or after the safe point may need this entry, which no newer entry at or below the safe point
   * hides.
   */
  #isHistory({ keyBytes, keyStart, keyLength, version, seq, kind, expiresAt }: EntryCursor): boolean {
    const kept = this.#kept;
    if (kept === undefined || version === seq) return false;
    if (version > kept.version) return true;
    if (kind === KIND_DELETE || (expiresAt !== NO_EXPIRY && expiresAt <= kept.wallMs)) return false;
    return !this.#tombstones.covers(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX, kept.version);
  }

  #addLive(entry: EntryCursor, bytes: number): void {
    const { live, liveValues } = this.#sums;
    this.#sums.live = live + bytes;
    if (entry.kind !== KIND_VALUE_POINTER) return;
    const fileNumber = pointerFileNumber(entry.valueBytes, entry.valueStart);
    const length = pointerLength(entry.valueBytes, entry.valueStart);
    liveValues.set(fileNumber, (liveValues.get(fileNumber) ?? 0) + length);
  }
}

function firstSeqOf(wals: readonly WalInspection[]): number {
  let first = SEQ_MAX;
  for (const { view, entries } of wals) {
    for (const at of entries) first = Math.min(first, entrySeq(view, at));
  }
  return first;
}

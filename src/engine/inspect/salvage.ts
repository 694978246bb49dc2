/**
 * Reads the rows of a corrupt database, skipping everything unreadable.
 *
 * A lost entry may have been an overwrite or a delete of one that survives. A *gap* is the key range between two
 * readable entries of a table. Older entries for keys in a gap are doubtful, unless that table's filter shows that it
 * never held the key. A doubtful row is omitted, or kept if the caller prefers a stale value to none. It is counted in
 * both cases.
 *
 * A corrupt WAL loses its last writes, whose keys are unknown. No rows are omitted for that.
 */

import { compareArrays, equalBytes } from '../../base/bytes/bytes.js';
import { CorruptionError } from '../../base/errors.js';
import { SEQ_MAX } from '../../base/limits.js';
import { SLICE_BYTES } from '../../base/time/sliced-work.js';
import { type Finding, reportedRangeOf } from '../corruption/findings.js';
import { SoundCursor } from '../corruption/sound-cursor.js';
import { type EntryRange, soundEntries } from '../corruption/sound-entries.js';
import { KIND_DELETE, KIND_VALUE_POINTER, NO_EXPIRY } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { MergingCursor } from '../iterators/merging.js';
import { encodeKey, FAMILY_SYSTEM, hashEncodedKey, keySuccessor, userKeyOf } from '../key.js';
import { RangeTombstones } from '../range-tombstones.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { TableReader } from '../sst/table-reader.js';
import type { Inspection } from './open-inspection.js';
import { isManifestCut, openSalvageSources, type SalvageSources } from './salvage-sources.js';
import { memtableOf, tombstonesOfLog } from './wal-entries.js';

/** Two encoded keys of one family. `upper` is exclusive. */
interface EncodedRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
}

/** A row, owned by the receiver. */
export interface SalvagedRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Wall milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
  /** Set only for a managed row. */
  readonly version: number | undefined;
}

/** An inclusive key range in which a table may have lost entries that are newer than the surviving ones. */
export interface Gap {
  readonly lower: Uint8Array;
  upper: Uint8Array;
  readonly meta: TableMeta;
  readonly level: number;
  /** The table, whose filter can rule out keys. Undefined if the table cannot be opened. */
  readonly table: TableReader | undefined;
}

/**
 * Receives an inclusive range of encoded keys in which rows may be missing or stale, before any later key is returned.
 */
export type LossListener = (lower: Uint8Array, upper: Uint8Array) => void;

/** The maximum number of lost values that are reported individually. The rest are only counted. */
const VALUES_NAMED_MAX = 1000;

export class Salvage {
  /** Running counts of the rows returned, the doubtful rows (returned or omitted), and the unreadable values. */
  rows = 0;
  doubtfulRows = 0;
  lostValues = 0;
  readonly #inspection: Inspection;
  readonly #sources: SalvageSources;
  readonly #isKeepingDoubtful: boolean;
  readonly #nowMs: number;
  readonly #onLoss: LossListener | undefined;
  /** Gaps that no table cursor meets: whole tables, and those whose range deletes are lost. */
  #tableGaps: Gap[] = [];
  #tombstones = new RangeTombstones([]);

  /** The caller closes it, and then the inspection. */
  constructor(inspection: Inspection, isKeepingDoubtful: boolean, onLoss?: LossListener) {
    this.#onLoss = onLoss;
    this.#inspection = inspection;
    this.#sources = openSalvageSources(inspection);
    this.#isKeepingDoubtful = isKeepingDoubtful;
    this.#nowMs = inspection.env.clock.nowMs();
    this.#findTableGaps();
  }

  /** The problems found. The list is complete for a range once all its rows have been read. */
  get findings(): readonly Finding[] {
    const { all } = this.#inspection.findings;
    // If the manifest is truncated, a missing file was probably replaced by one of the lost edits.
    return isManifestCut(this.#inspection) ? all.filter(({ kind }) => kind !== 'missing') : all;
  }

  /** Yields the rows of a range in order, each key once. */
  *read(range: EncodedRange): Generator<SalvagedRow> {
    for (const row of this.readInSlices(range)) if (row !== undefined) yield row;
  }

  /**
   * Like `read`, but also yields undefined after each slice of entries. The caller can then give the event loop a turn,
   * even if all entries of a long stretch are deleted, expired or doubtful.
   */
  *readInSlices(range: EncodedRange): Generator<SalvagedRow | undefined> {
    // Each read has its own gaps, because a caller may read another range in the middle of this one.
    const gaps = [...this.#tableGaps];
    const sound = this.#sources.tables.map((source) => this.#cursorOf(source, range, gaps));
    const logs = this.#sources.wals.filter(({ entries }) => entries.length > 0);
    const memtables = logs.map((wal) => memtableOf(wal, this.#inspection).newCursor());
    const merge = new MergingCursor([...memtables, ...sound]);
    try {
      let last = new Uint8Array(0);
      let sliceBytes = 0;
      for (merge.first(); merge.valid; merge.next()) {
        if (sliceBytes >= SLICE_BYTES) {
          sliceBytes = 0;
          yield undefined;
        }
        const { keyBytes, keyStart, keyLength } = merge;
        sliceBytes += keyLength + merge.valueLength;
        // Older entries of the same key.
        if (last.length === keyLength && equalBytes(last, 0, keyBytes, keyStart, keyLength)) continue;
        last = keyBytes.slice(keyStart, keyStart + keyLength);
        if (compareArrays(last, range.lower) < 0) continue;
        if (compareArrays(last, range.upper) >= 0) return;
        const row = this.#rowAt(merge, last, sound, gaps);
        if (row !== undefined) yield row;
      }
    } finally {
      merge.close();
    }
  }

  close(): void {
    this.#sources.close();
  }

  #findTableGaps(): void {
    const { findings } = this.#inspection;
    const { tables, wals, lost } = this.#sources;
    const wholeGap = (meta: TableMeta, level: number): void => {
      this.#tableGaps.push({ lower: meta.lower, upper: meta.upper, meta, level, table: undefined });
      this.#onLoss?.(meta.lower, meta.upper);
    };
    for (const { meta, level } of lost) wholeGap(meta, level);
    const tombstones = wals.flatMap(tombstonesOfLog);
    for (const { table, level } of tables) {
      const { meta } = table;
      const range = reportedRangeOf(meta.lower, meta.upper);
      const isRead = findings.attempt(() => tombstones.push(...table.rangeTombstones()), range);
      if (!isRead && meta.rangeTombstones > 0) wholeGap(meta, level);
    }
    this.#tombstones = new RangeTombstones(tombstones);
  }

  #cursorOf(source: { table: TableReader; level: number }, range: EntryRange, gaps: Gap[]): SoundCursor {
    const { table, level } = source;
    const entries = soundEntries(table, range, this.#inspection.findings, (lower, upper) => {
      this.#onLoss?.(lower, upper);
      const last = gaps.at(-1);
      // Corrupt blocks in a row are one gap.
      if (last?.table === table && compareArrays(lower, last.upper) <= 0) last.upper = upper;
      else gaps.push({ lower, upper, meta: table.meta, level, table });
    });
    return new SoundCursor(entries, level);
  }

  /** The row that the newest entry of a key stands for; undefined when there is none. */
  #rowAt(entry: EntryCursor, key: Uint8Array, sound: readonly SoundCursor[], gaps: Gap[]): SalvagedRow | undefined {
    const { version, seq, expiresAt } = entry;
    if (entry.kind === KIND_DELETE) return undefined;
    if (expiresAt !== NO_EXPIRY && expiresAt <= this.#nowMs) return undefined;
    if (this.#tombstones.covers(key, 0, key.length, version, seq, SEQ_MAX, SEQ_MAX)) return undefined;
    if (gaps.length > 0 && this.#isInDoubt(entry, key, sound, gaps)) {
      this.doubtfulRows++;
      if (!this.#isKeepingDoubtful) return undefined;
    }
    const value = this.#valueOf(entry, key);
    if (value === undefined) return undefined;
    this.rows++;
    const managed = version === seq ? undefined : version;
    return { key: userKeyOf(key), value, expiresAt, version: managed };
  }

  /** Returns true if a gap may have held a newer entry of the key. Removes the gaps that end before the key. */
  #isInDoubt(entry: EntryCursor, key: Uint8Array, sound: readonly SoundCursor[], gaps: Gap[]): boolean {
    let kept = 0;
    for (const gap of gaps) if (compareArrays(key, gap.upper) <= 0) gaps[kept++] = gap;
    gaps.length = kept;
    const at = sound.find(
      ({ valid, keyBytes, keyStart, seq }) =>
        valid && keyBytes === entry.keyBytes && keyStart === entry.keyStart && seq === entry.seq,
    );
    // A memtable is above all tables.
    const level = at?.level ?? -1;
    return gaps.some((gap) => compareArrays(gap.lower, key) <= 0 && mayBeNewer(gap, entry, level) && mayHold(gap, key));
  }

  #valueOf(entry: EntryCursor, key: Uint8Array): Uint8Array | undefined {
    const { kind, valueBytes, valueStart, valueLength } = entry;
    if (kind !== KIND_VALUE_POINTER) return valueBytes.slice(valueStart, valueStart + valueLength);
    try {
      return this.#sources.valueLog.read(valueBytes, valueStart);
    } catch (error) {
      if (!(error instanceof CorruptionError)) throw error;
      this.lostValues++;
      this.#onLoss?.(key, key);
      if (this.lostValues <= VALUES_NAMED_MAX) {
        this.#inspection.findings.addError(error, reportedRangeOf(key, key));
      }
      return undefined;
    }
  }
}

/**
 * Returns the value of one row of the system family, even a doubtful one, or undefined if the row is absent or
 * unreadable.
 */
export function readSystemRow(inspection: Inspection, key: Uint8Array): Uint8Array | undefined {
  const salvage = new Salvage(inspection, true);
  try {
    const lower = encodeKey(FAMILY_SYSTEM, key);
    return [...salvage.read({ lower, upper: keySuccessor(lower) })][0]?.value;
  } finally {
    salvage.close();
  }
}

/** Returns true if the gap's table may have held an entry newer than `entry`, which lies at `level`. */
export function mayBeNewer(
  { meta, level: gapLevel }: Gap,
  entry: Pick<EntryCursor, 'version' | 'seq'>,
  level: number,
): boolean {
  const { version, seq } = entry;
  const isManaged = version !== seq || meta.maxVersion > meta.maxSeq;
  if (isManaged) return version < meta.maxVersion || (version === meta.maxVersion && seq < meta.maxSeq);
  // For a given key, an entry at a higher level of the tree is newer.
  return seq < meta.maxSeq && level >= gapLevel;
}

export function mayHold({ table }: Gap, key: Uint8Array): boolean {
  if (table === undefined) return true;
  try {
    return table.mayContain(hashEncodedKey(key, 0, key.length));
  } catch (error) {
    if (error instanceof CorruptionError) return true;
    throw error;
  }
}

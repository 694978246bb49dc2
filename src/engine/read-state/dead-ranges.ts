/**
 * Remembers the ranges of one read state in which scans have found only dead keys (dead-spans.ts), so that later scans
 * can skip them.
 *
 * Invariant: among the entries of the state's tables, and those that its memtables held at `#marks`, the newest entry
 * of every key in a range is dead for each reader that reaches the range's `seq`, `version` and `nowMs`. No entry in
 * the range is above that version.
 *
 * This is a claim about fixed sources, so only two things can break it, and neither relies on a writer to announce it:
 *
 * - A memtable gains an entry. Before `find` returns a range, it reads the memtables' journals and removes each new key
 *   from the ranges. A new range tombstone can only hide more rows.
 * - The sources change. That creates another read state, which inherits only the ranges that no added or removed source
 *   overlaps. Even a compaction is not trusted, because dropping a delete can reveal a later put with a lower custom
 *   version. `#isFlushedIntact` is the only exception.
 */

import { checksInvariants } from '../../base/assert.js';
import { compareBytes, detach } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { SimulationHooks } from '../../base/simulation.js';
import type { ReadGate } from '../async/read-gate.js';
import { entryKeyLength, entryKeyStart } from '../entry.js';
import { keySuccessor } from '../key.js';
import type { Memtable } from '../memtable/memtable.js';
import type { RowQuery } from '../tree/flat-cursor.js';
import type { OpenTable, TreeVersion } from '../tree/tree-version.js';
import { type DeadRange, DeadRangeList } from './dead-range-list.js';

const STRIDE_KEYS = 8;
/**
 * Ranges are given up once they have cost this many journal entries per dead key, plus the minimum, without being used.
 */
const INSERTS_PER_KEY = 16;
const INSERTS_MIN = 256;
/** A cut moves much of the list, so one call makes at most this many. It drops the ranges that further inserts hit. */
const CUTS_MAX = 256;

/** What all read states of a database or a reader thread have in common. */
export interface DeadRangeSettings {
  /**
   * A scan looks for a range, and extends its own, at one of this many dead keys in a row. A new range needs this many
   * strides.
   */
  readonly strideKeys: number;
  /**
   * True for the database that writes. Only it sees every state, and can still read a memtable at the moment of its
   * removal.
   */
  readonly isWriter: boolean;
  /** If this is set, a plain scan checks each skip, and blocks at this gate for its reads. */
  readonly checkGate?: ReadGate | undefined;
  readonly simulation?: SimulationHooks | undefined;
}

export function deadRangeSettings(env: Env, gate: ReadGate, isWriter: boolean): DeadRangeSettings {
  const { simulation } = env;
  const strideKeys = simulation?.knob('deadStrideKeys', STRIDE_KEYS) ?? STRIDE_KEYS;
  return { strideKeys, isWriter, checkGate: checksInvariants(env) ? gate : undefined, simulation };
}

const DEFAULTS: DeadRangeSettings = { strideKeys: STRIDE_KEYS, isWriter: false };

/** The number of inserts into each memtable of a state at some time. */
export type Marks = readonly number[];

type ReadPoint = Pick<RowQuery, 'seqMax' | 'versionMax' | 'nowMs'>;

export class DeadRanges {
  readonly settings: DeadRangeSettings;
  readonly #memtables: readonly Memtable[];
  readonly #tree: TreeVersion;
  readonly #list = new DeadRangeList();
  /** The inserts that the list reflects. It has no meaning while the list is empty. */
  #marks: Marks = [];
  /** The inserts that have been read since a range was last found or added. */
  #idleInserts = 0;

  /** `origin` belongs to the state that this one replaces. The first state gets the settings instead. */
  constructor(memtables: readonly Memtable[], tree: TreeVersion, origin: DeadRanges | DeadRangeSettings = DEFAULTS) {
    this.#memtables = memtables;
    this.#tree = tree;
    this.settings = origin instanceof DeadRanges ? origin.settings : origin;
    if (origin instanceof DeadRanges && !origin.#list.isEmpty) this.#inherit(origin);
  }

  marks(): Marks {
    return this.#memtables.map(insertsOf);
  }

  /** Returns a range around the key that has no row for `reader`, and an estimate of its dead keys. */
  find(
    key: Uint8Array,
    start: number,
    length: number,
    reader: ReadPoint,
  ): (EncodedRange & { readonly keys: number }) | undefined {
    const list = this.#list;
    if (!isDeadFor(list.at(list.indexOf(key, start, length)), reader)) return undefined;
    this.#catchUp();
    let from = list.indexOf(key, start, length);
    if (from < 0) return undefined;
    let to = from;
    while (isDeadFor(list.at(from - 1), reader) && list.continuesAt(from)) from--;
    while (isDeadFor(list.at(to + 1), reader) && list.continuesAt(to + 1)) to++;
    let keys = 0;
    for (let i = from; i <= to; i++) keys += (list.at(i) as DeadRange).keys;
    this.#idleInserts = 0;
    return {
      lower: (list.at(from) as DeadRange).lower,
      upper: (list.at(to) as DeadRange).upper,
      keys,
    };
  }

  /** Adds a range for which the invariant held at `marks`. */
  add(range: DeadRange, marks: Marks): void {
    if (insertsBetween(marks, this.marks()) > insertsWorth(range.keys)) return;
    this.#catchUp();
    this.#idleInserts = 0;
    // The journals are read first, so that a failure cannot leave an unchecked range in the list.
    const written: EncodedRange[] = [];
    const { lower, upper } = range;
    const isComplete = this.#visitInserts(marks, this.#marks, (key, start, length) => {
      if (written.length > CUTS_MAX) return;
      if (compareBytes(key, start, length, lower, 0, lower.length) < 0) return;
      if (compareBytes(key, start, length, upper, 0, upper.length) < 0) written.push(rangeOfKey(key, start, length));
    });
    if (!isComplete || written.length > CUTS_MAX) return;
    this.#list.add(range);
    for (const key of written) this.#list.remove(key);
  }

  /** Moves `#marks` to the present. */
  #catchUp(): void {
    const list = this.#list;
    const marks = this.marks();
    if (!list.isEmpty) {
      this.#idleInserts += insertsBetween(this.#marks, marks);
      let cuts = 0;
      const isKept =
        this.#idleInserts <= insertsWorth(list.keys) &&
        this.#visitInserts(this.#marks, marks, (key, start, length) => {
          const hit = list.at(list.indexOf(key, start, length));
          if (hit !== undefined) list.remove(cuts++ < CUTS_MAX ? rangeOfKey(key, start, length) : hit);
        });
      if (!isKept) list.clear();
    }
    this.#marks = marks;
  }

  /** Visits the keys that were inserted between two marks. Returns false if some of them are unknown. */
  #visitInserts(from: Marks, to: Marks, visit: (key: Uint8Array, start: number, length: number) => void): boolean {
    return this.#memtables.every(({ journal, data, view }, i) => {
      const offsets = journal.between(from[i] as number, to[i] as number);
      if (offsets === undefined) return false;
      for (const at of offsets) visit(data, entryKeyStart(view, at), entryKeyLength(view, at));
      return true;
    });
  }

  #inherit(previous: DeadRanges): void {
    const removed = previous.#memtables.filter((memtable) => !this.#memtables.includes(memtable));
    if (!removed.every((memtable) => this.#isFlushedIntact(memtable))) return;
    if (removed.length > 0) previous.#catchUp();
    this.#list.copyFrom(previous.#list);
    this.#idleInserts = previous.#idleInserts;
    // All entries of an added memtable count as new inserts.
    this.#marks = this.#memtables.map((memtable) => previous.#marks[previous.#memtables.indexOf(memtable)] ?? 0);
    if (this.#tree === previous.#tree) return;
    const left = new Set(previous.#tree.tables());
    for (const table of this.#tree.tables()) {
      const isKnown = left.delete(table) || this.#memtables.some((memtable) => this.#isCopy(table, memtable));
      if (!isKnown) this.#list.remove(table.meta);
    }
    for (const { meta } of left) this.#list.remove(meta);
  }

  /** True if all entries of the table come from the memtable. The writer assigns each sequence number once. */
  #isCopy({ meta }: OpenTable, memtable: Memtable): boolean {
    const { minSeq, maxSeq } = memtable.metrics();
    return this.settings.isWriter && meta.seqBase === undefined && minSeq <= meta.minSeq && meta.maxSeq <= maxSeq;
  }

  /**
   * True if a table replaces the memtable, and the flush cannot have revealed an entry. Without range tombstones, a
   * flush drops the newest entry of a key only together with all older ones. But it does not know the other memtables,
   * so their entries must all be newer.
   */
  #isFlushedIntact(flushed: Memtable): boolean {
    return (
      this.#tree.l0.some((table) => this.#isCopy(table, flushed)) &&
      flushed.rangeTombstones.length === 0 &&
      this.#memtables.every(({ minEntryVersion }) => minEntryVersion > flushed.maxEntryVersion)
    );
  }
}

const insertsOf = ({ journal }: Memtable): number => journal.count();

const insertsWorth = (keys: number): number => INSERTS_MIN + INSERTS_PER_KEY * keys;

function insertsBetween(from: Marks, to: Marks): number {
  return to.reduce((sum, count, i) => sum + count - (from[i] as number), 0);
}

function isDeadFor(range: DeadRange | undefined, { seqMax, versionMax, nowMs }: ReadPoint): boolean {
  return range !== undefined && range.seq <= seqMax && range.version <= versionMax && range.nowMs <= nowMs;
}

function rangeOfKey(key: Uint8Array, start: number, length: number): EncodedRange {
  const lower = detach(key, start, length);
  return { lower, upper: keySuccessor(lower) };
}

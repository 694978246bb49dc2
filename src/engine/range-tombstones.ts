/**
 * An index of range tombstones. A range tombstone says "everything in [lower, upper) older than (version, seq) is
 * deleted". The bounds of all tombstones cut the key space into *pieces*, and each tombstone covers a piece either
 * entirely or not at all. A segment tree is built over the pieces, and each tombstone is stored at the few nodes that
 * make up its range. So n tombstones take O(n log n) space however they overlap. The tombstones of a piece are those on
 * the path from its leaf to the root.
 *
 *     a---------m  @9              pieces    a    f    m    z
 *          f---------z  @5                   |----|----|----|
 *                                             [9] [9,5]  [5]
 *
 * The index is either built at once from a list (a table, the inputs of a compaction) or grown with `add` (the active
 * memtable). Added tombstones wait in a short unsorted tail that every lookup scans. The index is rebuilt when the tail
 * reaches a quarter of its size, or when lookups have spent as much work on the tail as a rebuild costs. That keeps
 * both adds and lookups cheap.
 *
 * Bounds passed to the constructor or to `add` are not copied, so the caller must not modify them. Lookups do not
 * allocate. The class is single-threaded: a lookup remembers its piece, so a cursor that moves in either direction
 * needs one or two comparisons instead of a search.
 */

import { compareArrays, compareBytes, indexAbove } from '../base/bytes/bytes.js';
import type { EncodedRange } from '../base/key-range.js';
import { SEQ_MAX } from '../base/limits.js';

/** One range tombstone. It deletes the entries of [lower, upper) that sort before (version, seq). */
export interface RangeTombstone extends EncodedRange {
  readonly version: number;
  readonly seq: number;
}

/** A piece of the key space with its tombstones, newest first, each once; `versions` and `seqs` run in parallel. */
export interface RangeFragment extends EncodedRange {
  readonly versions: readonly number[];
  readonly seqs: readonly number[];
}

/** The read interface to the range tombstones of a memtable or a sorted run. */
export interface TombstoneSet {
  /**
   * True when a tombstone that a reader at (seqMax, versionMax) sees deletes the entry: its range holds
   * the key and its (version, seq) is above the entry's. @throws CorruptionError
   */
  covers(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    entryVersion: number,
    entrySeq: number,
    seqMax: number,
    versionMax: number,
  ): boolean;
  /** Like `covers`, but returns one such tombstone. @throws CorruptionError */
  findCover(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    entryVersion: number,
    entrySeq: number,
    seqMax: number,
    versionMax: number,
  ): RangeTombstone | undefined;
  /**
   * True if any tombstone, whatever its version, overlaps [lower, upper). Unlike `clip`, it rebuilds no index. @throws
   * CorruptionError
   */
  overlaps(lower: Uint8Array, upper: Uint8Array): boolean;
  /**
   * Yields the fragments that overlap [lower, upper) in key order, clipped to that range. An undefined bound is
   * unbounded. Fragments are built lazily, because the lists of many overlapping tombstones could exhaust
   * memory. @throws CorruptionError
   */
  clip(lower: Uint8Array | undefined, upper: Uint8Array | undefined): Generator<RangeFragment, void, void>;
}

/** The tail may always hold this many tombstones before its size forces a rebuild. */
const TAIL_MIN = 16;
/** The cost of a rebuild per tombstone, measured in checks of one tail entry. */
const TAIL_WORK = 16;

export class RangeTombstones implements TombstoneSet {
  /**
   * The indexed tombstones (all except the tail), in insertion order. The arrays below refer to them by their index
   * here.
   */
  readonly #all: RangeTombstone[] = [];
  /**
   * Indexes sorted by lower bound, by upper bound, and newest first. They are kept because a nearly sorted array sorts
   * quickly.
   */
  readonly #byLower: number[] = [];
  readonly #byUpper: number[] = [];
  readonly #byAge: number[] = [];
  /**
   * True if every tombstone has version = seq, as ordinary writes do. The order by age is then also the order by seq.
   */
  #isOrdinary = true;
  /** The tombstones added since the last rebuild. */
  #tail: RangeTombstone[] = [];
  /** Number of tail entries that lookups have checked since the last rebuild. */
  #tailWork = 0;

  /** Distinct, ascending; piece i is [#bounds[i], #bounds[i + 1]). */
  #bounds: Uint8Array[] = [];
  #pieces = 0;
  /** For each piece, the number of tombstones that cover it. */
  #depths = new Uint32Array(0);
  /** Tombstone i covers the pieces [#firsts[i], #ends[i]). */
  #firsts = new Uint32Array(0);
  #ends = new Uint32Array(0);
  /**
   * The versions and sequence numbers of the tombstones, newest first. An index into these arrays is a *rank*. In the
   * segment tree, the leaf of piece i is node #pieces + i, and the parent of node n is n >> 1. Node n holds the ranks
   * #ranks[#starts[n]] to #ranks[#starts[n + 1] - 1], in ascending order.
   */
  #versions = new Float64Array(0);
  #seqs = new Float64Array(0);
  /** The rank of each tombstone. */
  #rankOf = new Uint32Array(0);
  #starts = new Uint32Array(0);
  #ranks = new Uint32Array(0);
  /** Piece of the last lookup; 0 <= #last < #pieces when there is one. */
  #last = 0;
  #listed = 0;

  constructor(tombstones: readonly RangeTombstone[] = []) {
    for (const tombstone of tombstones) if (isRange(tombstone)) this.#tail.push(tombstone);
    this.#settle();
  }

  /**
   * Returns the union of several sets. This is cheaper than building from a list, because each set is already sorted.
   */
  static ofAll(sets: readonly RangeTombstones[]): RangeTombstones {
    const all = new RangeTombstones();
    for (const set of sets) {
      set.#settle();
      const base = all.#all.length;
      for (const tombstone of set.#all) all.#all.push(tombstone);
      for (const index of set.#byLower) all.#byLower.push(base + index);
      for (const index of set.#byUpper) all.#byUpper.push(base + index);
      for (const index of set.#byAge) all.#byAge.push(base + index);
      all.#isOrdinary &&= set.#isOrdinary;
    }
    all.#build();
    return all;
  }

  get isEmpty(): boolean {
    return this.count === 0;
  }

  /** The highest version of any tombstone, or 0 if there are none. Valid only if `add` has not been called. */
  get newestVersion(): number {
    return this.#versions[0] ?? 0;
  }

  /** Tombstones added. */
  get count(): number {
    return this.#all.length + this.#tail.length;
  }

  /**
   * The number of tombstones per piece, summed over all pieces and excluding the tail. This is the cost of iterating
   * over all fragments, and it can be quadratic in the number of tombstones.
   */
  get listed(): number {
    return this.#listed;
  }

  /** Adds one; an empty range (lower >= upper) is ignored. */
  add(lower: Uint8Array, upper: Uint8Array, version: number, seq: number): void {
    const tombstone = { lower, upper, version, seq };
    if (!isRange(tombstone)) return;
    this.#tail.push(tombstone);
    if (this.#tail.length > Math.max(TAIL_MIN, this.#all.length >> 2)) this.#settle();
  }

  /**
   * See TombstoneSet. With `areOrdinarySeen`, `versionMax` does not hide ordinary tombstones (those with version =
   * seq), just as it does not for a reader of an ordinary entry.
   */
  covers(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    entryVersion: number,
    entrySeq: number,
    seqMax: number,
    versionMax: number,
    areOrdinarySeen = false,
  ): boolean {
    return (
      this.findCover(keyBytes, keyStart, keyLength, entryVersion, entrySeq, seqMax, versionMax, areOrdinarySeen) !==
      undefined
    );
  }

  findCover(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    entryVersion: number,
    entrySeq: number,
    seqMax: number,
    versionMax: number,
    areOrdinarySeen = false,
  ): RangeTombstone | undefined {
    if (this.#tail.length !== 0) {
      this.#tailWork += this.#tail.length;
      if (this.#tailWork > TAIL_WORK * this.count) this.#settle();
      for (let i = 0; i < this.#tail.length; i++) {
        const t = this.#tail[i] as RangeTombstone;
        if (
          t.seq <= seqMax &&
          (t.version <= versionMax || (areOrdinarySeen && t.version === t.seq)) &&
          (t.version > entryVersion || (t.version === entryVersion && t.seq > entrySeq)) &&
          isUpTo(t.lower, keyBytes, keyStart, keyLength) &&
          !isUpTo(t.upper, keyBytes, keyStart, keyLength)
        ) {
          return t;
        }
      }
    }
    if (this.#pieces === 0) return undefined;
    const piece = this.#find(keyBytes, keyStart, keyLength);
    if (piece < 0 || this.#depths[piece] === 0) return undefined;
    const upTo = areOrdinarySeen ? SEQ_MAX : versionMax;
    const limit = this.#isOrdinary && seqMax < upTo ? seqMax : upTo;
    const starts = this.#starts;
    for (let node = piece + this.#pieces; node > 0; node >>= 1) {
      const end = starts[node + 1] as number;
      for (let i = this.#firstUpTo(limit, starts[node] as number, end); i < end; i++) {
        const rank = this.#ranks[i] as number;
        const version = this.#versions[rank] as number;
        const seq = this.#seqs[rank] as number;
        if (version < entryVersion || (version === entryVersion && seq <= entrySeq)) break;
        if (seq <= seqMax && (version <= versionMax || version === seq)) return this.#all[this.#byAge[rank] as number];
      }
    }
    return undefined;
  }

  overlaps(lower: Uint8Array, upper: Uint8Array): boolean {
    const meets = (from: Uint8Array, to: Uint8Array): boolean =>
      compareArrays(from, upper) < 0 && compareArrays(lower, to) < 0;
    if (this.#tail.some((one) => meets(one.lower, one.upper))) return true;
    const bounds = this.#bounds;
    // The piece after a gap is always covered.
    let piece = Math.max(0, indexAbove(bounds, lower, 0, lower.length) - 1);
    if (this.#depths[piece] === 0) piece++;
    return piece < this.#pieces && meets(bounds[piece] as Uint8Array, bounds[piece + 1] as Uint8Array);
  }

  *clip(lower: Uint8Array | undefined, upper: Uint8Array | undefined): Generator<RangeFragment, void, void> {
    const walk = this.walk();
    const first = lower === undefined ? 0 : indexAbove(this.#bounds, lower, 0, lower.length) - 1;
    for (let piece = Math.max(0, first); piece < walk.pieces; piece++) {
      let { lower: from, upper: to } = walk.range(piece);
      if (upper !== undefined && compareArrays(from, upper) >= 0) return;
      if (this.#depths[piece] === 0) continue;
      if (lower !== undefined && compareArrays(from, lower) < 0) from = lower;
      if (upper !== undefined && compareArrays(to, upper) > 0) to = upper;
      if (compareArrays(from, to) >= 0) continue;
      walk.moveTo(piece);
      const versions: number[] = [];
      const seqs: number[] = [];
      for (let i = 0; i < walk.count; i++) {
        const version = walk.version(i);
        const seq = walk.seq(i);
        if (i > 0 && version === versions.at(-1) && seq === seqs.at(-1)) continue;
        versions.push(version);
        seqs.push(seq);
      }
      yield { lower: from, upper: to, versions, seqs };
    }
  }

  /** Returns a cursor over the pieces. The next `add` invalidates it. */
  walk(): PieceWalk {
    this.#settle();
    return new PieceWalk({
      bounds: this.#bounds,
      byLower: this.#byLower,
      byUpper: this.#byUpper,
      firsts: this.#firsts,
      ends: this.#ends,
      rankOf: this.#rankOf,
      versions: this.#versions,
      seqs: this.#seqs,
      isOrdinary: this.#isOrdinary,
    });
  }

  /** Index of the first of #ranks in [start, end) with at most this version, or `end`. */
  #firstUpTo(versionMax: number, start: number, end: number): number {
    const ranks = this.#ranks;
    const versions = this.#versions;
    let low = start;
    if (low === end || (versions[ranks[low] as number] as number) <= versionMax) return low;
    let high = end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((versions[ranks[middle] as number] as number) > versionMax) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /**
   * Returns the piece that contains the key, or -1 if the key is outside all pieces. Tries the remembered piece and its
   * neighbours first. Requires at least one piece.
   */
  #find(keyBytes: Uint8Array, keyStart: number, keyLength: number): number {
    const bounds = this.#bounds;
    const last = this.#last;
    let low = 0;
    let high = this.#pieces + 1; // the piece is the last of [low, high) with its lower bound <= key
    if (isUpTo(bounds[last] as Uint8Array, keyBytes, keyStart, keyLength)) {
      low = last + 1;
      if (!isUpTo(bounds[low] as Uint8Array, keyBytes, keyStart, keyLength)) return last;
      if (low === this.#pieces) return -1;
      if (!isUpTo(bounds[low + 1] as Uint8Array, keyBytes, keyStart, keyLength)) high = low + 1;
    } else {
      if (last === 0) return -1;
      high = last;
      if (isUpTo(bounds[last - 1] as Uint8Array, keyBytes, keyStart, keyLength)) low = last - 1;
      else if (!isUpTo(bounds[0] as Uint8Array, keyBytes, keyStart, keyLength)) return -1;
    }
    while (high - low > 1) {
      const middle = (low + high) >>> 1;
      if (isUpTo(bounds[middle] as Uint8Array, keyBytes, keyStart, keyLength)) low = middle;
      else high = middle;
    }
    if (low === this.#pieces) return -1;
    this.#last = low;
    return low;
  }

  #settle(): void {
    if (this.#tail.length === 0) return;
    for (const tombstone of this.#tail) {
      const index = this.#all.length;
      this.#all.push(tombstone);
      this.#byLower.push(index);
      this.#byUpper.push(index);
      this.#byAge.push(index);
      this.#isOrdinary &&= tombstone.version === tombstone.seq;
    }
    this.#tail = [];
    this.#tailWork = 0;
    this.#build();
  }

  #build(): void {
    const count = this.#all.length;
    const at = (index: number): RangeTombstone => this.#all[index] as RangeTombstone;
    this.#byLower.sort((a, b) => compareArrays(at(a).lower, at(b).lower));
    this.#byUpper.sort((a, b) => compareArrays(at(a).upper, at(b).upper));
    this.#byAge.sort((a, b) => at(b).version - at(a).version || at(b).seq - at(a).seq);
    this.#versions = Float64Array.from(this.#byAge, (index) => at(index).version);
    this.#seqs = Float64Array.from(this.#byAge, (index) => at(index).seq);
    this.#rankOf = new Uint32Array(count);
    this.#byAge.forEach((index, rank) => (this.#rankOf[index] = rank));
    this.#last = 0;
    this.#cut();
    this.#plant();
  }

  /** Sweeps over the sorted bounds to cut the key space into pieces. */
  #cut(): void {
    const count = this.#all.length;
    const firsts = new Uint32Array(count);
    const ends = new Uint32Array(count);
    const bounds: Uint8Array[] = [];
    let opened = 0;
    for (let closed = 0; closed < count;) {
      const closing = this.#byUpper[closed] as number;
      const { upper } = this.#all[closing] as RangeTombstone;
      const opening = opened < count ? (this.#byLower[opened] as number) : -1;
      const lower = opening < 0 ? undefined : (this.#all[opening] as RangeTombstone).lower;
      const isOpening = lower !== undefined && compareArrays(lower, upper) < 0;
      const bound = isOpening ? lower : upper;
      const before = bounds.at(-1);
      if (before === undefined || compareArrays(before, bound) < 0) bounds.push(bound);
      if (isOpening) firsts[opening] = bounds.length - 1;
      else ends[closing] = bounds.length - 1;
      if (isOpening) opened++;
      else closed++;
    }
    this.#firsts = firsts;
    this.#ends = ends;
    this.#bounds = bounds;
    this.#pieces = Math.max(0, bounds.length - 1);
  }

  /** Builds the segment tree. */
  #plant(): void {
    const firsts = this.#firsts;
    const ends = this.#ends;
    const pieces = this.#pieces;
    let listed = 0;
    const depths = new Uint32Array(pieces);
    const starts = new Uint32Array(2 * pieces + 1);
    /** Calls `visit` with the nodes that make up the tombstone's range. */
    const walk = (index: number, visit: (node: number) => void): void => {
      let low = (firsts[index] as number) + pieces;
      let high = (ends[index] as number) + pieces;
      for (; low < high; low >>= 1, high >>= 1) {
        if ((low & 1) === 1) visit(low++);
        if ((high & 1) === 1) visit(--high);
      }
    };
    const changes = new Int32Array(pieces + 1);
    for (const index of this.#byAge) {
      const first = firsts[index] as number;
      const end = ends[index] as number;
      walk(index, (node) => (starts[node + 1] = (starts[node + 1] as number) + 1));
      changes[first] = (changes[first] as number) + 1;
      changes[end] = (changes[end] as number) - 1;
      listed += end - first;
    }
    let depth = 0;
    for (let i = 0; i < pieces; i++) depths[i] = depth += changes[i] as number;
    for (let node = 0; node < 2 * pieces; node++) {
      starts[node + 1] = (starts[node + 1] as number) + (starts[node] as number);
    }
    const ranks = new Uint32Array(starts[2 * pieces] as number);
    const filled = starts.slice();
    this.#byAge.forEach((index, rank) => {
      walk(index, (node) => {
        const at = filled[node] as number;
        ranks[at] = rank;
        filled[node] = at + 1;
      });
    });
    this.#listed = listed;
    this.#depths = depths;
    this.#starts = starts;
    this.#ranks = ranks;
  }
}

/** What a walk needs of the tombstones. */
interface WalkedTombstones {
  readonly bounds: readonly Uint8Array[];
  readonly byLower: readonly number[];
  readonly byUpper: readonly number[];
  readonly firsts: Uint32Array;
  readonly ends: Uint32Array;
  readonly rankOf: Uint32Array;
  readonly versions: Float64Array;
  readonly seqs: Float64Array;
  readonly isOrdinary: boolean;
}

/**
 * A cursor over the pieces. It lists the tombstones of the current piece, newest first, and the same (version, seq) may
 * appear more than once. A step to the next piece touches only the tombstones that begin or end there.
 */
export class PieceWalk {
  /** True if every tombstone has version = seq. */
  readonly isOrdinary: boolean;
  readonly pieces: number;
  /** Number of tombstones that cover the current piece. */
  count = 0;
  readonly #of: WalkedTombstones;
  /** Their ranks, ascending. */
  readonly #ranks: Uint32Array;
  #piece = -1;
  /**
   * How many entries of byLower have begun, and how many of byUpper have ended, at or before the start of the current
   * piece.
   */
  #opened = 0;
  #closed = 0;

  constructor(of: WalkedTombstones) {
    this.isOrdinary = of.isOrdinary;
    this.pieces = Math.max(0, of.bounds.length - 1);
    this.#of = of;
    this.#ranks = new Uint32Array(of.byLower.length);
  }

  range(piece: number): Pick<RangeFragment, 'lower' | 'upper'> {
    const { bounds } = this.#of;
    return { lower: bounds[piece] as Uint8Array, upper: bounds[piece + 1] as Uint8Array };
  }

  version(index: number): number {
    return this.#of.versions[this.#ranks[index] as number] as number;
  }

  seq(index: number): number {
    return this.#of.seqs[this.#ranks[index] as number] as number;
  }

  /** Moves to any piece. Moving backwards restarts the sweep from the first piece. */
  moveTo(piece: number): void {
    if (piece < this.#piece) this.#opened = this.#closed = this.count = 0;
    const { byLower, byUpper, firsts, ends, rankOf } = this.#of;
    for (; this.#opened < byLower.length; this.#opened++) {
      const index = byLower[this.#opened] as number;
      if ((firsts[index] as number) > piece) break;
      if ((ends[index] as number) <= piece) continue; // It began and ended within the skipped pieces.
      this.#insert(rankOf[index] as number);
    }
    for (; this.#closed < byUpper.length; this.#closed++) {
      const index = byUpper[this.#closed] as number;
      if ((ends[index] as number) > piece) break;
      this.#remove(rankOf[index] as number);
    }
    this.#piece = piece;
  }

  #insert(rank: number): void {
    const at = this.#placeOf(rank);
    this.#ranks.copyWithin(at + 1, at, this.count);
    this.#ranks[at] = rank;
    this.count++;
  }

  /** Removes the rank if it is present. */
  #remove(rank: number): void {
    const at = this.#placeOf(rank);
    if (at === this.count || this.#ranks[at] !== rank) return;
    this.#ranks.copyWithin(at, at + 1, this.count);
    this.count--;
  }

  #placeOf(rank: number): number {
    let low = 0;
    let high = this.count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ranks[middle] as number) < rank) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function isRange(tombstone: RangeTombstone): boolean {
  return compareArrays(tombstone.lower, tombstone.upper) < 0;
}

function isUpTo(bound: Uint8Array, key: Uint8Array, start: number, length: number): boolean {
  return compareBytes(bound, 0, bound.length, key, start, length) <= 0;
}

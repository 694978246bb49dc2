/**
 * Which entries a flush or compaction may leave out. Pure; the reasoning and the proof sketch are in
 * docs/internals/compaction.md.
 *
 * A *reader* is a pair (s, V): it sees entries with seq <= s and version <= V, and per key the first of
 * them in internal order decides. Readers to be kept right: s is a pinned sequence number or any above all
 * of them; V is unbounded or >= keepVersionsFrom. An entry e = (v, q) is *shadowed* when every such
 * reader that sees e sees a newer e' of the key, and it is enough to ask the one with the least s and V:
 *
 *   s(q) = least pinned seq >= q, or q itself     V(v) = max(v, keepVersionsFrom)
 *   e is shadowed by e' = (v', q') > (v, q)  when  v' <= V(v)  and  q' <= s(q)
 *
 * An ordinary entry (version = seq) has no version that readers name: it is the oldest version of its key, and is also shadowed by every
 * newer ordinary one. So of ordinary entries the newest stays beneath managed ones.
 *
 * The same holds for a range tombstone in the place of e'. "Shadowed by" is transitive, so it does not
 * matter whether e' itself is left out. Since q' <= s(q) asks for the least q' only, running minima
 * decide: over all newer entries with version <= keepVersionsFrom, over those of e's own version, and over ordinary ones.
 *
 * A delete (or an expired entry, which reads the same) hides what sorts after it. It may go when nothing does:
 * no later entry of the key stays in this job (`hold`: the caller waits for the end of the key), none lies
 * in an older table (`isBottom`), and none can arrive (`tombstoneFloor`). Range tombstones likewise: at the
 * bottom one goes when no older entry that it covers stays (table-outputs.ts watches).
 */
import { assert } from '../../base/assert.js';
import { compareArrays, compareBytes } from '../../base/bytes.js';
import { SEQ_MAX } from '../../base/limits.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import { NEVER } from '../background/garbage-forecast.js';
import type { PieceWalk, RangeTombstones } from '../range-tombstones.js';

/** Copy the entry. */
export const KEEP = 0;
/** Copy it as a DELETE without value and expiry: it is expired for every reader. */
export const KEEP_AS_DELETE = 1;
/** A delete that may vanish: write it (as a DELETE) only if a later entry of the key is kept. */
export const HOLD = 2;
/** Like HOLD, but for an expired entry. */
export const HOLD_EXPIRED = 3;
/** A newer entry of the key hides it from every reader. */
export const DROP_SHADOWED = 4;
/** A range tombstone hides it from every reader. */
export const DROP_COVERED = 5;

/** A half-open range of encoded keys. */
export interface KeyRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
}

/**
 * What must stay readable. Plain data: part of job specs. The two version bounds speak of managed entries,
 * whose version was chosen by the writer. Ordinary entries (version = seq) are read by sequence number: readers that name
 * versions find the newest one beneath those.
 */
export interface Retention {
  /**
   * Sequence numbers that readers are pinned to, ascending, each once, and last the sequence number
   * visible when the job was made: snapshots taken later pin at least that.
   */
  readonly pinnedSeqs: readonly number[];
  /** Reads name no version, or one from here on. SEQ_MAX: no read names a version. */
  readonly keepVersionsFrom: number;
  /**
   * Tombstones up to this version may vanish at the bottom: no write that arrives later, and no newer
   * source, holds an entry that sorts after one of them. SEQ_MAX when versions always follow the
   * sequence numbers; 0 when older versions may arrive at any time.
   */
  readonly tombstoneFloor: number;
  /** Wall milliseconds of the oldest reader, or now: what expired by then is gone for all readers. */
  readonly nowMs: number;
  /** True if the safe point and the time advance by themselves. Tables then record a forecast of future garbage. Default: false. */
  readonly movesOn?: boolean;
}

export class DropRules {
  readonly #retention: Retention;
  readonly #pinned: readonly number[];
  readonly #movesOn: boolean;
  readonly #rangeTombstones: RangeTombstones;
  readonly #older: RangeWalk;
  readonly #vacated: RangeWalk;
  #keyIsBottom: boolean;
  /** True if the current key lies in a vacated range, where all entries are dropped. */
  #isVacated: boolean;
  /** The minimum sequence numbers among the newer entries of the current key. */
  readonly #hiding: HidingSeqs;
  /** True if the entry just decided is kept only for a snapshot. */
  isStale: boolean;
  /** With `movesOn`, the value of `keepVersionsFrom` at which the entry just decided becomes garbage. NEVER if none is known. */
  goesFrom: number;
  /** Like goesFrom, but the value of `nowMs` at which the entry becomes garbage. */
  goesAtMs: number;

  /**
   * `rangeTombstones` are those of the inputs. `olderRanges`: where tables that are not among the inputs
   * may hold older data of the same keys. `vacated`: keys of which nothing stays. Both sorted and disjoint.
   */
  constructor(
    retention: Retention,
    rangeTombstones: RangeTombstones,
    olderRanges: readonly KeyRange[],
    vacated: readonly KeyRange[] = [],
  ) {
    this.#retention = retention;
    this.#pinned = retention.pinnedSeqs;
    this.#movesOn = retention.movesOn === true;
    this.#rangeTombstones = rangeTombstones;
    this.#older = new RangeWalk(olderRanges);
    this.#vacated = new RangeWalk(vacated);
    this.#keyIsBottom = false;
    this.#isVacated = false;
    this.#hiding = new HidingSeqs(retention.keepVersionsFrom);
    this.isStale = false;
    this.goesFrom = NEVER;
    this.goesAtMs = NEVER;
    checkPinned(this.#pinned);
  }

  /** Keys come in ascending order, each once. */
  startKey(keyBytes: Uint8Array, keyStart: number, keyLength: number): void {
    this.#keyIsBottom = !this.#older.holds(keyBytes, keyStart, keyLength);
    this.#isVacated = this.#vacated.holds(keyBytes, keyStart, keyLength);
    this.#hiding.clear();
  }

  /** What to do with the next entry of the current key; entries come in internal order. */
  decide(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    version: number,
    seq: number,
    kind: number,
    expiresAt: number,
  ): number {
    if (this.#isVacated) {
      this.isStale = false;
      return DROP_COVERED;
    }
    const isManaged = version !== seq;
    const seqMax = leastReaderOf(this.#pinned, seq);
    const least = this.#hiding.least(isManaged, version);
    const isShadowed = least <= seqMax;
    this.isStale = least !== Number.POSITIVE_INFINITY;
    this.goesFrom = this.#movesOn ? this.#hiding.lastVersion : NEVER;
    this.#hiding.add(version, seq);
    if (isShadowed) return DROP_SHADOWED;
    if (!this.#rangeTombstones.isEmpty) {
      if (this.#isCovered(keyBytes, keyStart, keyLength, version, seq, seqMax)) return DROP_COVERED;
      this.isStale ||= this.#isCovered(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX);
      if (this.#movesOn) this.#noteCovered(keyBytes, keyStart, keyLength, version, seq);
    }
    const isExpired = expiresAt !== NO_EXPIRY && expiresAt <= this.#retention.nowMs;
    const isGone = kind === KIND_DELETE || isExpired;
    this.goesAtMs = this.#movesOn && !isGone && expiresAt !== NO_EXPIRY ? expiresAt : NEVER;
    if (!isGone) return KEEP;
    const canVanish = !isManaged || version <= this.#retention.tombstoneFloor;
    if (this.#keyIsBottom && this.#movesOn) this.goesFrom = Math.min(this.goesFrom, version);
    if (this.#keyIsBottom && canVanish) return kind === KIND_DELETE ? HOLD : HOLD_EXPIRED;
    return kind === KIND_DELETE ? KEEP : KEEP_AS_DELETE;
  }

  /** An entry under versioned range deletes becomes garbage, at the latest, when the safe point reaches the newest of them. */
  #noteCovered(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    version: number,
    seq: number,
  ): void {
    const tombstones = this.#rangeTombstones;
    if (tombstones.covers(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX, SEQ_MAX))
      this.goesFrom = Math.min(this.goesFrom, tombstones.newestVersion);
  }

  /** Returns true if a range tombstone covers the entry for every reader at or above `seqMax` that sees the entry. */
  #isCovered(
    keyBytes: Uint8Array,
    keyStart: number,
    keyLength: number,
    version: number,
    seq: number,
    seqMax: number,
  ): boolean {
    const versionMax = Math.max(version === seq ? 0 : version, this.#retention.keepVersionsFrom);
    return this.#rangeTombstones.covers(
      keyBytes,
      keyStart,
      keyLength,
      version,
      seq,
      seqMax,
      versionMax,
      version === seq,
    );
  }
}

/** Tests keys, in ascending order, for membership in a list of sorted, disjoint ranges. */
class RangeWalk {
  readonly #ranges: readonly KeyRange[];
  /** The first range whose upper bound is above the last key. */
  #at: number;

  constructor(ranges: readonly KeyRange[]) {
    this.#ranges = ranges;
    this.#at = 0;
  }

  holds(keyBytes: Uint8Array, keyStart: number, keyLength: number): boolean {
    const ranges = this.#ranges;
    for (; this.#at < ranges.length; this.#at++) {
      const { lower, upper } = ranges[this.#at] as KeyRange;
      if (compareBytes(upper, 0, upper.length, keyBytes, keyStart, keyLength) <= 0) continue;
      return compareBytes(lower, 0, lower.length, keyBytes, keyStart, keyLength) <= 0;
    }
    return false;
  }
}

/**
 * The running minima over the entries of a key, or the tombstones of a fragment, that came so far, in internal order:
 * what the next one may be shadowed by.
 */
class HidingSeqs {
  readonly #keepVersionsFrom: number;
  /** The lowest seq among the ordinary entries. */
  #ofOrdinary: number;
  /** Least seq of those with version <= keepVersionsFrom. */
  #ofUnkept: number;
  /** Least seq of those with version #version. */
  #ofVersion: number;
  #version: number;

  constructor(keepVersionsFrom: number) {
    this.#keepVersionsFrom = keepVersionsFrom;
    this.#ofOrdinary = Number.POSITIVE_INFINITY;
    this.#ofUnkept = Number.POSITIVE_INFINITY;
    this.#ofVersion = Number.POSITIVE_INFINITY;
    this.#version = -1;
  }

  clear(): void {
    this.#ofOrdinary = Number.POSITIVE_INFINITY;
    this.#ofUnkept = Number.POSITIVE_INFINITY;
    this.#ofVersion = Number.POSITIVE_INFINITY;
    this.#version = -1;
  }

  /** The version of the previous entry, which is the lowest so far. NEVER if there is none. */
  get lastVersion(): number {
    return this.#version < 0 ? NEVER : this.#version;
  }

  /** Returns the lowest seq among the entries that could shadow an entry of this version, or Infinity if there are none. */
  least(isManaged: boolean, version: number): number {
    if (!isManaged) return Math.min(this.#ofOrdinary, this.#ofUnkept);
    if (version <= this.#keepVersionsFrom) return this.#ofUnkept;
    return version === this.#version ? this.#ofVersion : Number.POSITIVE_INFINITY;
  }

  add(version: number, seq: number): void {
    if (version !== this.#version) {
      this.#version = version;
      this.#ofVersion = Number.POSITIVE_INFINITY;
    }
    if (seq < this.#ofVersion) this.#ofVersion = seq;
    if (version === seq && seq < this.#ofOrdinary) this.#ofOrdinary = seq;
    if (version <= this.#keepVersionsFrom && seq < this.#ofUnkept) this.#ofUnkept = seq;
  }
}

/** The least sequence number of a reader that sees `seq`: a pinned one, or a later one, which may be any. */
function leastReaderOf(pinned: readonly number[], seq: number): number {
  let low = 0;
  let high = pinned.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((pinned[middle] as number) >= seq) high = middle;
    else low = middle + 1;
  }
  return low < pinned.length ? (pinned[low] as number) : seq;
}

/** The tombstones of a fragment that must be written, newest first, as parallel arrays. */
export interface KeptTombstones {
  readonly versions: readonly number[];
  readonly seqs: readonly number[];
  /** At the bottom: the tombstone may be left out where no older entry stays. */
  readonly canVanish: readonly boolean[];
}

/**
 * The range tombstones to write. Within each fragment, shadowed tombstones are omitted, and adjacent fragments with equal lists
 * are merged. The lists are computed on demand, because those of many overlapping tombstones that must all be kept could exhaust
 * memory.
 */
export class KeptFragments {
  readonly #walk: PieceWalk;
  readonly #retention: Retention;
  readonly #olderRanges: readonly KeyRange[];
  readonly #ranges: KeyRange[];
  /** Per fragment one of the pieces that were joined to it. */
  readonly #pieces: number[];
  #madeAt: number;
  #made: KeptTombstones;

  /** `tombstones` must not change afterwards. */
  constructor(tombstones: RangeTombstones, retention: Retention, olderRanges: readonly KeyRange[]) {
    this.#walk = tombstones.walk();
    this.#retention = retention;
    this.#olderRanges = olderRanges;
    this.#ranges = [];
    this.#pieces = [];
    this.#madeAt = -1;
    this.#made = NONE_KEPT;
    this.#join();
  }

  get count(): number {
    return this.#ranges.length;
  }

  /** Ascending, disjoint. */
  range(at: number): KeyRange {
    return this.#ranges[at] as KeyRange;
  }

  /** Not empty: the newest tombstone of a fragment is always kept here. */
  kept(at: number): KeptTombstones {
    if (at !== this.#madeAt) {
      this.#madeAt = at;
      this.#made = this.#keptOf(this.#pieces[at] as number);
    }
    return this.#made;
  }

  #join(): void {
    let last = NONE_KEPT;
    for (let piece = 0; piece < this.#walk.pieces; piece++) {
      const next = this.#keptOf(piece);
      if (next.seqs.length === 0) continue;
      const { lower, upper } = this.#walk.range(piece);
      const before = this.#ranges.at(-1);
      const isNext = before !== undefined && compareArrays(before.upper, lower) === 0;
      if (isNext && isSame(last, next)) {
        this.#ranges[this.#ranges.length - 1] = { lower: before.lower, upper };
      } else {
        this.#ranges.push({ lower, upper });
        this.#pieces.push(piece);
      }
      last = next;
    }
  }

  #keptOf(piece: number): KeptTombstones {
    const walk = this.#walk;
    const { pinnedSeqs, keepVersionsFrom, tombstoneFloor } = this.#retention;
    const isBottom = !meetsAny(this.#olderRanges, walk.range(piece));
    const leastPinned = pinnedSeqs[0] ?? -1;
    const versions: number[] = [];
    const seqs: number[] = [];
    const canVanish: boolean[] = [];
    const hiding = new HidingSeqs(keepVersionsFrom);
    walk.moveTo(piece);
    for (let i = 0; i < walk.count; i++) {
      const version = walk.version(i);
      const seq = walk.seq(i);
      const isManaged = version !== seq;
      const isShadowed = hiding.least(isManaged, version) <= leastReaderOf(pinnedSeqs, seq);
      hiding.add(version, seq);
      if (isShadowed) continue;
      versions.push(version);
      seqs.push(seq);
      canVanish.push(isBottom && (!isManaged || version <= tombstoneFloor));
      // Every reader sees this one: it shadows all that are older.
      if (walk.isOrdinary && seq <= leastPinned) break;
    }
    return { versions, seqs, canVanish };
  }
}

const NONE_KEPT: KeptTombstones = { versions: [], seqs: [], canVanish: [] };

function isSame(a: KeptTombstones, b: KeptTombstones): boolean {
  return (
    a.seqs.length === b.seqs.length &&
    a.seqs.every(
      (seq, i) =>
        seq === b.seqs[i] && a.versions[i] === b.versions[i] && a.canVanish[i] === b.canVanish[i],
    )
  );
}

function meetsAny(ranges: readonly KeyRange[], range: KeyRange): boolean {
  return ranges.some((other) => rangesMeet(other, range));
}

/** What is left of a range outside of others, which are sorted and disjoint. */
export function outsideOf(range: KeyRange, others: readonly KeyRange[]): KeyRange[] {
  const pieces: KeyRange[] = [];
  let { lower } = range;
  for (const other of others) {
    if (compareArrays(other.upper, lower) <= 0) continue;
    if (compareArrays(other.lower, range.upper) >= 0) break;
    if (compareArrays(other.lower, lower) > 0) pieces.push({ lower, upper: other.lower });
    lower = other.upper;
  }
  if (compareArrays(lower, range.upper) < 0) pieces.push({ lower, upper: range.upper });
  return pieces;
}

/** Do two half-open ranges share a key? */
export function rangesMeet(a: KeyRange, b: KeyRange): boolean {
  return compareArrays(a.lower, b.upper) < 0 && compareArrays(b.lower, a.upper) < 0;
}

function checkPinned(pinned: readonly number[]): void {
  for (let i = 1; i < pinned.length; i++) {
    assert(
      (pinned[i - 1] as number) < (pinned[i] as number),
      'drop rules: pinned sequence numbers ascend',
    );
  }
}

/**
 * Decides which entries a flush or compaction may drop. The code does no I/O. docs/internals/compaction.md has the
 * proof sketch.
 *
 * The entries of a key come in internal order: version descending, then sequence number (seq) descending. A *managed*
 * entry has a version that the writer chose. An *ordinary* entry has its seq as its version, and sorts by that version
 * like any other.
 *
 * A *reader* is a pair (s, V). It sees entries with seq <= s and version <= V, and the first of them decides the key's
 * value. The job must preserve the results of every reader whose s is pinned or above all pinned numbers, and whose V
 * is unbounded or at least keepVersionsFrom. An entry e = (v, q) is *shadowed* if every such reader that sees e also
 * sees a newer entry e' of the key. It is enough to check the reader with the least s and V:
 *
 *   s(q) = least pinned seq >= q, or q itself     V(v) = max(v, keepVersionsFrom)
 *   e is shadowed by e' = (v', q') > (v, q)  when  v' <= V(v)  and  q' <= s(q)
 *
 * Ordinary entries have no history by version: a newer ordinary entry with q' <= s(q) shadows one regardless of
 * keepVersionsFrom. A managed entry above that bound does not, so the newest ordinary entry stays readable beneath it.
 *
 * The same rules hold with a range tombstone in place of e'. Shadowing is transitive, so it does not matter whether e'
 * is dropped too. Only the least q' matters, so three running minima decide (HidingSeqs).
 *
 * A delete, or an expired entry, hides the entries that sort after it. It may be dropped ("vanish") if there are none:
 * the job keeps no later entry of the key (HOLD), no older table may hold the key (`#keyIsBottom`), and no such entry
 * can be written later (`tombstoneFloor`). Likewise, a range tombstone at the bottom is dropped if no older entry that
 * it covers is kept, which table-outputs.ts checks.
 */

import { assert } from '../../base/assert.js';
import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { SEQ_MAX } from '../../base/limits.js';
import { rangesMeet } from '../encoded-ranges.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import type { PieceWalk, RangeTombstones } from '../range-tombstones.js';
import { NEVER } from '../sst/garbage-forecast.js';

/** Copy the entry. */
export const KEEP = 0;
/** Copy it as a DELETE without value and expiry: it is expired for every reader. */
const KEEP_AS_DELETE = 1;
/** A delete that may vanish: write it (as a DELETE) only if a later entry of the key is kept. */
export const HOLD = 2;
/** Like HOLD, but for an expired entry. */
export const HOLD_EXPIRED = 3;
/** A newer entry of the key hides it from every reader. */
export const DROP_SHADOWED = 4;
/** A range tombstone hides it from every reader. */
export const DROP_COVERED = 5;

/**
 * What must stay readable. It is plain data, because it is part of a job spec. The two version bounds protect only
 * managed entries.
 */
export interface Retention {
  /**
   * Sequence numbers that readers are pinned to, ascending, each once, and last the sequence number
   * visible when the job was made: snapshots taken later pin at least that.
   */
  readonly pinnedSeqs: readonly number[];
  /**
   * Reads at this version or above, and reads without a version, must be preserved. In a cluster this is the GC safe
   * point. SEQ_MAX means that no read names a version.
   */
  readonly keepVersionsFrom: number;
  /**
   * Managed tombstones up to this version may be dropped at the bottom. The caller guarantees that no later write, and
   * no newer table or memtable, holds an entry that sorts after one of them. It is SEQ_MAX if versions always follow
   * the sequence numbers, and 0 if older versions may arrive at any time.
   */
  readonly tombstoneFloor: number;
  /** Wall milliseconds of the oldest reader, or now: what expired by then is gone for all readers. */
  readonly nowMs: number;
  /**
   * True if `keepVersionsFrom` (the safe point) and `nowMs` advance by themselves, as in a cluster. The forecast of a
   * table then covers old versions too. Default: false.
   */
  readonly movesOn?: boolean;
}

export class DropRules {
  readonly #retention: Retention;
  readonly #pinned: readonly number[];
  readonly #movesOn: boolean;
  readonly #rangeTombstones: RangeTombstones;
  readonly #older: RangeWalk;
  readonly #vacated: RangeWalk;
  #keyIsBottom = false;
  /** True if the current key lies in a vacated range, where all entries are dropped. */
  #isVacated = false;
  /** The minimum sequence numbers among the newer entries of the current key. */
  readonly #hiding: HidingSeqs;
  /**
   * True if the entry just decided is kept only for a snapshot. The output table counts it as stale bytes, which can
   * trigger a later cleanup.
   */
  isStale = false;
  /**
   * With `movesOn`, the value of `keepVersionsFrom` at which the entry just decided becomes garbage. NEVER if none is
   * known.
   */
  goesFrom: number = NEVER;
  /** The value of `nowMs` at which the entry just decided expires, or NEVER. */
  goesAtMs: number = NEVER;

  /**
   * `rangeTombstones` are those of the inputs. `olderRanges` are the ranges in which tables outside the job may hold
   * older entries. `vacated` are ranges that are being removed from the tree (range-cut.ts): all their entries
   * are dropped, even those that a snapshot sees. Both lists are sorted and disjoint.
   */
  constructor(
    retention: Retention,
    rangeTombstones: RangeTombstones,
    olderRanges: readonly EncodedRange[],
    vacated: readonly EncodedRange[] = [],
  ) {
    this.#retention = retention;
    this.#pinned = retention.pinnedSeqs;
    this.#movesOn = retention.movesOn === true;
    this.#rangeTombstones = rangeTombstones;
    this.#older = new RangeWalk(olderRanges);
    this.#vacated = new RangeWalk(vacated);
    this.#hiding = new HidingSeqs(retention.keepVersionsFrom);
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
    this.goesAtMs = !isGone && expiresAt !== NO_EXPIRY ? expiresAt : NEVER;
    if (!isGone) return KEEP;
    const canVanish = !isManaged || version <= this.#retention.tombstoneFloor;
    if (this.#keyIsBottom && this.#movesOn) this.goesFrom = Math.min(this.goesFrom, version);
    if (this.#keyIsBottom && canVanish) return kind === KIND_DELETE ? HOLD : HOLD_EXPIRED;
    return kind === KIND_DELETE ? KEEP : KEEP_AS_DELETE;
  }

  /**
   * An entry under versioned range deletes becomes garbage, at the latest, when the safe point reaches the newest of
   * them.
   */
  #noteCovered(keyBytes: Uint8Array, keyStart: number, keyLength: number, version: number, seq: number): void {
    const tombstones = this.#rangeTombstones;
    if (tombstones.covers(keyBytes, keyStart, keyLength, version, seq, SEQ_MAX, SEQ_MAX)) {
      this.goesFrom = Math.min(this.goesFrom, tombstones.newestVersion);
    }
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
  readonly #ranges: readonly EncodedRange[];
  /** The first range whose upper bound is above the last key. */
  #at = 0;

  constructor(ranges: readonly EncodedRange[]) {
    this.#ranges = ranges;
  }

  holds(keyBytes: Uint8Array, keyStart: number, keyLength: number): boolean {
    const ranges = this.#ranges;
    for (; this.#at < ranges.length; this.#at++) {
      const { lower, upper } = ranges[this.#at] as EncodedRange;
      if (compareBytes(upper, 0, upper.length, keyBytes, keyStart, keyLength) <= 0) continue;
      return compareBytes(lower, 0, lower.length, keyBytes, keyStart, keyLength) <= 0;
    }
    return false;
  }
}

/**
 * Running minima of the sequence numbers seen so far among the entries of one key, or the tombstones of one piece, in
 * internal order. They determine whether the next entry is shadowed.
 */
class HidingSeqs {
  readonly #keepVersionsFrom: number;
  /** The lowest seq among the ordinary entries. */
  #ofOrdinary: number = Number.POSITIVE_INFINITY;
  /**
   * The lowest seq among the entries with version <= keepVersionsFrom. No preserved read can exclude these entries by
   * version.
   */
  #ofUnkept: number = Number.POSITIVE_INFINITY;
  /** The lowest seq among the entries whose version is `#version`, the version of the previous entry. */
  #ofVersion: number = Number.POSITIVE_INFINITY;
  #version = -1;

  constructor(keepVersionsFrom: number) {
    this.#keepVersionsFrom = keepVersionsFrom;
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

  /**
   * Returns the lowest seq among the entries that could shadow an entry of this version, or Infinity if there are none.
   */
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

/**
 * Returns s(q) of the file header: the lowest pinned sequence number >= `seq`, or `seq` itself if there is none,
 * because a future snapshot may pin exactly that number.
 */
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
 * The range tombstones to write. The bounds of the input tombstones cut the key space into *pieces*
 * (range-tombstones.ts). Shadowed tombstones are omitted from each piece, and adjacent pieces with equal lists are
 * merged into one *fragment*. The lists are computed on demand, because those of many overlapping tombstones that must
 * all be kept could exhaust memory.
 */
export class KeptFragments {
  readonly #walk: PieceWalk;
  readonly #retention: Retention;
  readonly #olderRanges: readonly EncodedRange[];
  readonly #ranges: EncodedRange[] = [];
  /** For each fragment, the index of its first piece. All pieces of a fragment have the same list. */
  readonly #pieces: number[] = [];
  /** The index of the fragment whose list is cached in `#made`, or -1. */
  #madeAt = -1;
  #made: KeptTombstones = NONE_KEPT;

  /** `tombstones` must not change afterwards. */
  constructor(tombstones: RangeTombstones, retention: Retention, olderRanges: readonly EncodedRange[]) {
    this.#walk = tombstones.walk();
    this.#retention = retention;
    this.#olderRanges = olderRanges;
    this.#join();
  }

  get count(): number {
    return this.#ranges.length;
  }

  /** Ascending, disjoint. */
  range(at: number): EncodedRange {
    return this.#ranges[at] as EncodedRange;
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
      // All tombstones are ordinary and every reader sees this one, so it shadows all older ones.
      if (walk.isOrdinary && seq <= leastPinned) break;
    }
    return { versions, seqs, canVanish };
  }
}

const NONE_KEPT: KeptTombstones = { versions: [], seqs: [], canVanish: [] };

function isSame(a: KeptTombstones, b: KeptTombstones): boolean {
  return (
    a.seqs.length === b.seqs.length &&
    a.seqs.every((seq, i) => seq === b.seqs[i] && a.versions[i] === b.versions[i] && a.canVanish[i] === b.canVanish[i])
  );
}

function meetsAny(ranges: readonly EncodedRange[], range: EncodedRange): boolean {
  return ranges.some((other) => rangesMeet(other, range));
}

function checkPinned(pinned: readonly number[]): void {
  for (let i = 1; i < pinned.length; i++) {
    assert((pinned[i - 1] as number) < (pinned[i] as number), 'drop rules: pinned sequence numbers ascend');
  }
}

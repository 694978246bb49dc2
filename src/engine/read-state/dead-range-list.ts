/**
 * A sorted list of disjoint dead ranges, in bounded memory. dead-ranges.ts keeps their claims true. Dropping a range is
 * always safe.
 */

import { compareArrays, compareBytes, indexAbove } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';

export interface DeadRange extends EncodedRange {
  /** The range has no row for a reader whose sequence number, version and wall-clock time are at least these. */
  readonly seq: number;
  readonly version: number;
  readonly nowMs: number;
  /** The lowest `seq` of the ranges that were merged into this one. It only guides further merges. */
  readonly firstSeq: number;
  /** An estimate of the dead keys in the range. */
  readonly keys: number;
}

/** The memory of a list. About 5,000 ranges with short keys fit. */
export const LIST_BYTES_MAX: number = 3 * MIB;
/** The heap memory of a range, without the bytes of its bounds. */
const RANGE_BYTES = 560;
/**
 * This many adjacent ranges stay apart. If all were merged, a snapshot from just before a queue's last delete could
 * skip nothing.
 */
const CHAIN_MAX = 6;

const bytesOf = ({ lower, upper }: DeadRange): number => RANGE_BYTES + lower.length + upper.length;

export class DeadRangeList {
  /** The totals of all ranges. Callers must not modify them. */
  keys = 0;
  bytes = 0;
  readonly #ranges: DeadRange[] = [];
  readonly #uppers: Uint8Array[] = [];

  get isEmpty(): boolean {
    return this.#ranges.length === 0;
  }

  at(index: number): DeadRange | undefined {
    return index < 0 ? undefined : this.#ranges[index];
  }

  /** Returns the index of the range that contains the key, or -1. */
  indexOf(key: Uint8Array, start: number, length: number): number {
    const index = indexAbove(this.#uppers, key, start, length);
    const lower = this.#ranges[index]?.lower;
    return lower !== undefined && compareBytes(lower, 0, lower.length, key, start, length) <= 0 ? index : -1;
  }

  /** True if the range at `index` begins exactly where its predecessor ends. */
  continuesAt(index: number): boolean {
    const before = this.at(index - 1);
    const range = this.at(index);
    if (before === undefined || range === undefined) return false;
    // A range that a scan has continued after a skip shares the array of that bound.
    return before.upper === range.lower || compareArrays(before.upper, range.lower) === 0;
  }

  /** Adds a range that is not empty. It replaces the parts of other ranges that it overlaps. */
  add(range: DeadRange): void {
    this.remove(range);
    const index = indexAbove(this.#uppers, range.lower, 0, range.lower.length);
    this.#splice(index, 0, [range]);
    this.#shortenChain(index);
    this.#evict();
  }

  /** Removes the keys of a range that is not empty. */
  remove({ lower, upper }: EncodedRange): void {
    const ranges = this.#ranges;
    const from = indexAbove(this.#uppers, lower, 0, lower.length);
    let to = from;
    while (to < ranges.length && compareArrays((ranges[to] as DeadRange).lower, upper) < 0) to++;
    if (to === from) return;
    const [first, last] = [ranges[from] as DeadRange, ranges[to - 1] as DeadRange];
    const rest: DeadRange[] = [];
    if (compareArrays(first.lower, lower) < 0) rest.push(partOf(first, first.lower, lower));
    if (compareArrays(upper, last.upper) < 0) rest.push(partOf(last, upper, last.upper));
    this.#splice(from, to - from, rest);
    this.#evict();
  }

  clear(): void {
    this.#splice(0, this.#ranges.length, []);
  }

  copyFrom(other: DeadRangeList): void {
    this.#splice(0, this.#ranges.length, other.#ranges);
  }

  /**
   * Merges the neighbours whose sequence numbers differ least in relation to their age, so ranges grow geometrically
   * with age.
   */
  #shortenChain(index: number): void {
    let [from, to] = [index, index + 1];
    while (this.continuesAt(from)) from--;
    while (this.continuesAt(to)) to++;
    const ranges = this.#ranges;
    let newest = 0;
    for (let i = from; i < to; i++) newest = Math.max(newest, (ranges[i] as DeadRange).seq);
    for (; to - from > CHAIN_MAX; to--) {
      let best: { index: number; loss: number; range: DeadRange } | undefined;
      for (let i = from; i + 1 < to; i++) {
        const range = unionOf(ranges[i] as DeadRange, ranges[i + 1] as DeadRange);
        const loss = (range.seq - range.firstSeq) / (newest - range.seq + 1);
        if (best === undefined || loss < best.loss) best = { index: i, loss, range };
      }
      if (best !== undefined) this.#splice(best.index, 2, [best.range]);
    }
  }

  /** Halves a full list, and keeps the ranges that save the most steps. */
  #evict(): void {
    if (this.bytes <= LIST_BYTES_MAX) return;
    let room = LIST_BYTES_MAX / 2;
    const largestFirst = [...this.#ranges].sort((a, b) => b.keys - a.keys);
    const kept = new Set(largestFirst.filter((range) => (room -= bytesOf(range)) >= 0));
    this.#splice(
      0,
      largestFirst.length,
      this.#ranges.filter((range) => kept.has(range)),
    );
  }

  #splice(index: number, count: number, added: readonly DeadRange[]): void {
    this.#uppers.splice(index, count, ...added.map(({ upper }) => upper));
    for (const range of this.#ranges.splice(index, count, ...added)) this.#count(range, -1);
    for (const range of added) this.#count(range, 1);
  }

  #count(range: DeadRange, sign: number): void {
    this.keys += sign * range.keys;
    this.bytes += sign * bytesOf(range);
  }
}

function partOf({ seq, version, nowMs, firstSeq, keys }: DeadRange, lower: Uint8Array, upper: Uint8Array): DeadRange {
  return { lower, upper, seq, version, nowMs, firstSeq, keys: Math.ceil(keys / 2) };
}

/** `b` must begin where `a` ends. */
function unionOf(a: DeadRange, b: DeadRange): DeadRange {
  return {
    lower: a.lower,
    upper: b.upper,
    seq: Math.max(a.seq, b.seq),
    version: Math.max(a.version, b.version),
    nowMs: Math.max(a.nowMs, b.nowMs),
    firstSeq: Math.min(a.firstSeq, b.firstSeq),
    keys: a.keys + b.keys,
  };
}

/**
 * Finds the watched ranges that contain a key. The bounds of all ranges cut the key space into pieces, and a segment
 * tree is built over those. A lookup costs O(log n) plus one step per match, so a write pays only for the watchers that
 * want it.
 *
 * New ranges wait in a short list, which is searched linearly, until the tree is rebuilt.
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';

const RECENT_MAX = 32;

export class RangeIndex<T extends EncodedRange> {
  readonly #all = new Set<T>();
  /** Not in the tree yet. */
  #recent: T[] = [];
  /** The distinct bounds of the ranges in the tree, ascending. Piece i is [#bounds[i], #bounds[i + 1]). */
  #bounds: Uint8Array[] = [];
  /** The ranges stored at each node of the array-based tree, whose leaves are the pieces. */
  #nodes: (T[] | undefined)[] = [];
  #leaves = 0;
  /** The number of deleted ranges that are still in the tree. */
  #stale = 0;

  get size(): number {
    return this.#all.size;
  }

  [Symbol.iterator](): IterableIterator<T> {
    return this.#all.values();
  }

  add(range: T): void {
    this.#all.add(range);
    this.#recent.push(range);
  }

  delete(range: T): void {
    if (!this.#all.delete(range)) return;
    const at = this.#recent.indexOf(range);
    if (at >= 0) this.#recent.splice(at, 1);
    else this.#stale++;
  }

  /** Calls `visit` with each range that holds the key bytes[start, start + length). */
  find(bytes: Uint8Array, start: number, length: number, visit: (range: T) => void): void {
    if (this.#recent.length > RECENT_MAX || this.#stale > this.#all.size) this.#build();
    for (const range of this.#recent) if (holds(range, bytes, start, length)) visit(range);
    const piece = this.#pieceOf(bytes, start, length);
    if (piece < 0) return;
    for (let node = this.#leaves + piece; node >= 1; node >>= 1) {
      const ranges = this.#nodes[node];
      if (ranges === undefined) continue;
      for (const range of ranges) if (this.#stale === 0 || this.#all.has(range)) visit(range);
    }
  }

  /** Returns the index of the last bound at or below the key, or -1. */
  #pieceOf(bytes: Uint8Array, start: number, length: number): number {
    let low = 0;
    let high = this.#bounds.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const bound = this.#bounds[middle] as Uint8Array;
      if (compareBytes(bound, 0, bound.length, bytes, start, length) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }

  #build(): void {
    const ranges = [...this.#all];
    const sorted = ranges.flatMap(({ lower, upper }) => [lower, upper]).sort(compareArrays);
    this.#bounds = sorted.filter((bound, i) => i === 0 || compareArrays(sorted[i - 1] as Uint8Array, bound) !== 0);
    this.#leaves = 1;
    while (this.#leaves < this.#bounds.length) this.#leaves *= 2;
    this.#nodes = new Array<T[] | undefined>(2 * this.#leaves).fill(undefined);
    for (const range of ranges) this.#insert(range);
    this.#recent = [];
    this.#stale = 0;
  }

  /** Stores a range at the fewest nodes that together cover its pieces. */
  #insert(range: T): void {
    const { lower, upper } = range;
    let from = this.#leaves + this.#pieceOf(lower, 0, lower.length);
    let to = this.#leaves + this.#pieceOf(upper, 0, upper.length);
    for (; from < to; from >>= 1, to >>= 1) {
      if ((from & 1) === 1) this.#put(from++, range);
      if ((to & 1) === 1) this.#put(--to, range);
    }
  }

  #put(node: number, range: T): void {
    const ranges = this.#nodes[node];
    if (ranges === undefined) this.#nodes[node] = [range];
    else ranges.push(range);
  }
}

export function holds({ lower, upper }: EncodedRange, bytes: Uint8Array, start: number, length: number): boolean {
  return (
    compareBytes(lower, 0, lower.length, bytes, start, length) <= 0 &&
    compareBytes(upper, 0, upper.length, bytes, start, length) > 0
  );
}

/** True if [lower, upper) overlaps the range. */
export function meets(range: EncodedRange, lower: Uint8Array, upper: Uint8Array): boolean {
  return compareArrays(range.lower, upper) < 0 && compareArrays(lower, range.upper) < 0;
}

/**
 * Finds the newest of many range writes that contains a key. It keeps a sorted list of disjoint pieces, each labelled with the
 * newest range that covers it. Ranges are added in sequence order, so a new range replaces all pieces inside it and trims those
 * that it overlaps. There are thus fewer than twice as many pieces as ranges, and a lookup is one binary search.
 *
 * Ranges and bounds are not copied, so callers must not modify them.
 */
import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { firstAt, firstBehind, spanOf } from '../encoded-ranges.js';

/** A write of every key in [lower, upper). */
export interface RangeWrite extends EncodedRange {
  readonly seq: number;
}

/** A part of a range. */
interface Piece extends EncodedRange {
  readonly range: RangeWrite;
}

export class NewestRanges {
  /** The number of ranges added. */
  count = 0;
  #pieces: Piece[] = [];

  /** Adds a non-empty range. Its sequence number must not be lower than that of any earlier range. */
  add(range: RangeWrite): void {
    this.count++;
    const { lower, upper } = range;
    const from = firstBehind(this.#pieces, lower);
    const to = firstAt(this.#pieces, upper);
    const [first, last] = [this.#pieces[from], this.#pieces[to - 1]];
    const pieces: Piece[] = [{ lower, upper, range }];
    // `first` and `last` may be the same piece, in which case both of its ends remain.
    if (first !== undefined && from < to && compareArrays(first.lower, lower) < 0)
      pieces.unshift({ lower: first.lower, upper: lower, range: first.range });
    if (last !== undefined && from < to && compareArrays(last.upper, upper) > 0)
      pieces.push({ lower: upper, upper: last.upper, range: last.range });
    this.#pieces.splice(from, to - from, ...pieces);
  }

  /** The newest range that holds the key, or undefined. */
  find(key: Uint8Array): RangeWrite | undefined {
    return (spanOf(this.#pieces, key, 0, key.length) as Piece | undefined)?.range;
  }

  clear(): void {
    this.count = 0;
    this.#pieces = [];
  }
}

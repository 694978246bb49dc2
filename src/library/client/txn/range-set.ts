/**
 * The ranges that a batch or a transaction deletes. A set is immutable, so savepoints and open scans can keep it
 * without a copy. Ranges that overlap or touch are merged, because a store would count their common rows twice against
 * its limit.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { compareStarts, FIRST_KEY, type RowRange } from '../../../base/key-range.js';

export class RangeSet {
  static readonly EMPTY = new RangeSet([]);

  /** Disjoint ranges, sorted by family and then by key. */
  readonly list: readonly RowRange[];
  /** The size of all bounds. */
  readonly bytes: number;

  private constructor(list: readonly RowRange[]) {
    this.list = list;
    this.bytes = list.reduce((sum, { start, end }) => sum + lengthOf(start) + lengthOf(end), 0);
  }

  /** Returns the union of this set and a range that is not empty. */
  with(range: RowRange): RangeSet {
    const before = this.list.filter((one) => isApart(one, range));
    const after = this.list.filter((one) => isApart(range, one));
    const met = this.list.slice(before.length, this.list.length - after.length);
    const [first = range, last = range] = [met[0], met.at(-1)];
    const isFirstLower = compareStarts(first.start, range.start) < 0;
    const isLastHigher = range.end !== undefined && (last.end === undefined || compareArrays(last.end, range.end) > 0);
    const { start } = isFirstLower ? first : range;
    const { end } = isLastHigher ? last : range;
    return new RangeSet([...before, { family: range.family, start, end }, ...after]);
  }

  covers(family: number, key: Uint8Array): boolean {
    return this.find(family, key) !== undefined;
  }

  /** Returns the range that contains a key. */
  find(family: number, key: Uint8Array): RowRange | undefined {
    let [low, high] = [0, this.list.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const range = this.list[middle] as RowRange;
      if ((family - range.family || compareArrays(key, range.start ?? FIRST_KEY)) < 0) high = middle;
      else low = middle + 1;
    }
    const range = this.list[low - 1];
    if (range?.family !== family) return undefined;
    return range.end === undefined || compareArrays(key, range.end) < 0 ? range : undefined;
  }
}

const lengthOf = (bound: Uint8Array | undefined): number => bound?.length ?? 0;

/** True if `a` ends before `b` starts, with a gap between them. */
function isApart(a: RowRange, b: RowRange): boolean {
  if (a.family !== b.family) return a.family < b.family;
  return a.end !== undefined && compareArrays(a.end, b.start ?? FIRST_KEY) < 0;
}

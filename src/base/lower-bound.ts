/**
 * Binary search. A search that runs for each row or key is written inline instead, because a predicate costs a closure.
 */

/**
 * Returns the index of the first item for which `isBefore` is false, or the length. The items for which it is true must
 * come first.
 */
export function lowerBound<T>(items: readonly T[], isBefore: (item: T, index: number) => boolean): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T, middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A stable bottom-up merge sort that runs in steps. */

import type { Steps } from './steps.js';

/** Returns the items in order. The array `items` is used as scratch space. `compare` must not read rows. */
export async function sortInSteps<T>(steps: Steps, items: T[], compare: (a: T, b: T) => number): Promise<T[]> {
  const { length } = items;
  const runLength = Math.ceil(steps.portionMax / 4);
  let source: T[] = [];
  for (let at = 0; at < length; at += runLength) {
    const run = await steps.run(() => items.slice(at, at + runLength).sort(compare));
    for (const item of run) source.push(item);
  }
  let target = items;
  for (let width = runLength; width < length; width *= 2) {
    await steps.each(length, mergePass(source, target, width, compare));
    [source, target] = [target, source];
  }
  return source;
}

/**
 * Returns a function that merges neighbouring runs of `width` items. It must be called for consecutive ranges of
 * `target`.
 */
function mergePass<T>(
  source: readonly T[],
  target: T[],
  width: number,
  compare: (a: T, b: T) => number,
): (from: number, to: number) => void {
  let [left, middle, right, end] = [0, 0, 0, 0];
  return (from, to) => {
    for (let at = from; at < to; at++) {
      if (at === end) {
        left = at;
        right = middle = Math.min(at + width, source.length);
        end = Math.min(middle + width, source.length);
      }
      const isLeft = right === end || (left < middle && compare(source[left] as T, source[right] as T) <= 0);
      target[at] = source[isLeft ? left++ : right++] as T;
    }
  };
}

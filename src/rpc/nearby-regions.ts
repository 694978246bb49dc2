/** Selects the regions for a status request that names keys. Stores and PD both answer such requests. */
import { compareArrays } from '../base/bytes/bytes.js';
import type { NearKeys } from './messages/admin.js';

/** The most regions on each side of the keys, for all keys of a request together. */
export const NEARBY_REGIONS_MAX = 256;

/** `sorted` is in key order, and `startOf` returns the start key of one of its regions. */
export function regionsNear<T>(
  sorted: readonly T[],
  startOf: (region: T) => Uint8Array | undefined,
  { keys, count }: NearKeys,
): T[] {
  const each = Math.min(count, Math.floor(NEARBY_REGIONS_MAX / keys.length));
  const found = new Set<T>();
  for (const key of keys) {
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const start = startOf(sorted[middle] as T);
      if (key === undefined || start === undefined || compareArrays(start, key) <= 0)
        low = middle + 1;
      else high = middle;
    }
    for (const region of sorted.slice(Math.max(0, low - each), low + each)) found.add(region);
  }
  return [...found];
}

/** Selects the regions for a status request that names keys. Stores and PD both answer such requests. */

import { compareStarts } from '../../base/key-range.js';
import { lowerBound } from '../../base/lower-bound.js';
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
    const next =
      key === undefined ? sorted.length : lowerBound(sorted, (region) => compareStarts(startOf(region), key) <= 0);
    for (const region of sorted.slice(Math.max(0, next - each), next + each)) found.add(region);
  }
  return [...found];
}

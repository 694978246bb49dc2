/** A region that a new cluster starts with. */

import { WHOLE_REGION } from '../../../base/cluster-ids.js';
import type { UserRange } from '../../../base/key-range.js';
export interface InitialRegion extends UserRange {
  readonly regionId: number;
  /** The store ids of its replicas. */
  readonly storeIds: readonly number[];
}

export function wholeRegion(storeIds: readonly number[]): InitialRegion {
  return { regionId: WHOLE_REGION, start: undefined, end: undefined, storeIds };
}

/**
 * The ids of the initial regions with a replica on this store. A spare store gets the first region, and waits to be
 * added to it.
 */
export function regionsOfStore(regions: readonly InitialRegion[], storeId: number): number[] {
  const own = regions.filter(({ storeIds }) => storeIds.includes(storeId));
  return (own.length > 0 ? own : regions.slice(0, 1)).map(({ regionId }) => regionId);
}

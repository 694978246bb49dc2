/** Finds the key ranges that no region covers. Pure. */

import { gapsBetweenRegions, HIDDEN_BOUND, isHiddenBound } from '../../base/hidden-bounds.js';
import { describeRange } from '../../base/key-range.js';
import { readableKey } from '../../base/text/escaped-text.js';
import type { ObservedRegion } from '../../library/client/admin/cluster-status.js';

/** Describes the gaps. The regions may overlap if a replica has missed a split. */
export function gapsOf(regions: readonly ObservedRegion[]): string[] {
  // An uninitialized peer has no bounds, but holds no key.
  const ranges = regions.map(({ best }) => best.status).filter((one) => one.rangeVersion !== 0);
  return gapsBetweenRegions(ranges).map((gap) => describeRange(gap, boundText));
}

/** Formats the bound of a region for a message. */
export const boundText = (bound: Uint8Array): string => (isHiddenBound(bound) ? HIDDEN_BOUND : readableKey(bound));

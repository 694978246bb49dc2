/** Filters the regions for `nokv regions`, and finds the key ranges that no known region covers. Pure. */

import { NokvError } from '../../base/errors.js';
import { gapsBetweenRegions, hasHiddenBound } from '../../base/hidden-bounds.js';
import { containsKey, type UserRange } from '../../base/key-range.js';
import type { RegionProblem } from '../../library/client/admin/replica-health.js';
import type { ReportedRegion } from './region-report.js';

/** The filters. One that is undefined matches all regions. */
export interface RegionFilter {
  readonly id?: number | undefined;
  /** Matches the regions that have any of these problems. */
  readonly problems?: readonly RegionProblem[] | undefined;
  /** Matches the region that contains this key. */
  readonly key?: Uint8Array | undefined;
  /** Keeps the regions with the highest value of this measure, in descending order. */
  readonly top?: RegionMeasure | undefined;
}

export const REGION_MEASURES = ['size', 'write', 'read'] as const;
export type RegionMeasure = (typeof REGION_MEASURES)[number];

/** How many regions `top` keeps. */
export const TOP_REGIONS = 20;

const MEASURES: Readonly<Record<RegionMeasure, (region: ReportedRegion) => number>> = {
  size: ({ bytes }) => bytes,
  write: ({ traffic }) => traffic.writtenBytes,
  read: ({ traffic }) => traffic.readBytes,
};

/** @throws NokvError NOKV_DENIED for a filter by key if the bounds are hidden from the user */
export function chooseRegions(
  regions: readonly ReportedRegion[],
  { id, problems, key, top }: RegionFilter,
): readonly ReportedRegion[] {
  if (key !== undefined && regions.some(hasHiddenBound)) {
    throw new NokvError('NOKV_DENIED', 'Cannot find the region of a key: the user has no grant of keys', {
      hint: 'Name the region by its id, or use a user who may read some keys',
    });
  }
  const found = regions.filter(
    (region) =>
      (id === undefined || region.id === id) &&
      (problems?.some((problem) => region.problems.includes(problem)) ?? true) &&
      (key === undefined || (region.members.length > 0 && containsKey(region, key))),
  );
  if (top === undefined) return found;
  const measure = MEASURES[top];
  return found.sort((a, b) => measure(b) - measure(a)).slice(0, TOP_REGIONS);
}

/**
 * Returns the key ranges whose region is unknown, because all its stores are unreachable. `regions` must be the
 * complete list.
 */
export function gapsIn(regions: readonly ReportedRegion[]): readonly UserRange[] {
  const known = regions.filter(({ members }) => members.length > 0);
  return known.length === 0 ? [] : gapsBetweenRegions(known);
}

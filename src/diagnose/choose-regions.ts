/** Filters the regions for `nokv regions`, and finds the key ranges that no known region covers. Pure. */
import { compareArrays } from '../base/bytes/bytes.js';
import type { RegionProblem } from '../client/admin/replica-health.js';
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

export function chooseRegions(
  regions: readonly ReportedRegion[],
  { id, problems, key, top }: RegionFilter,
): readonly ReportedRegion[] {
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

/** True if the range contains the key. An undefined bound is open. */
export function containsKey({ start, end }: KeyGap, key: Uint8Array): boolean {
  if (start !== undefined && compareArrays(key, start) < 0) return false;
  return end === undefined || compareArrays(key, end) < 0;
}

/** A key range that no known region covers, because all stores of its region are unreachable. */
export interface KeyGap {
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

/** `regions` must be the complete list, in key order. */
export function gapsIn(regions: readonly ReportedRegion[]): readonly KeyGap[] {
  const gaps: KeyGap[] = [];
  let end: Uint8Array | undefined = new Uint8Array(0);
  for (const region of regions.filter(({ members }) => members.length > 0)) {
    if (end === undefined) break;
    const start: Uint8Array = region.start ?? new Uint8Array(0);
    if (compareArrays(end, start) < 0)
      gaps.push({ start: end.length === 0 ? undefined : end, end: start });
    // Two regions overlap if a lagging replica still reports its range from before a split.
    if (region.end === undefined || compareArrays(region.end, end) > 0) end = region.end;
  }
  if (end !== undefined && end.length > 0) gaps.push({ start: end, end: undefined });
  return gaps;
}

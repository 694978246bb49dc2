/** Divides key ranges among stores, so that each key is read on exactly one of its replicas. Pure. */

import { compareStarts, gapsBetween, intersectRanges, isEmptyRange, type UserRange } from '../../base/key-range.js';
import { type ObservedRegion, observedRegions, type Statuses } from '../../library/client/admin/cluster-status.js';

export interface RangeAssignment {
  /** The ranges of each store, by its id. */
  readonly byStore: ReadonlyMap<number, readonly UserRange[]>;
  /** The keys of which no usable store has a replica. */
  readonly unassigned: readonly UserRange[];
}

/** `wanted` are disjoint ranges. The stores in `excluded` get none. */
export function assignRanges(
  statuses: Statuses,
  wanted: readonly UserRange[],
  excluded: ReadonlySet<number>,
): RangeAssignment {
  const byStore = new Map<number, UserRange[]>();
  const assigned: UserRange[] = [];
  for (const region of observedRegions(statuses)) {
    const replica = freshestReplica(region, excluded);
    const last = assigned.at(-1);
    if (replica === undefined || (last !== undefined && last.end === undefined)) continue;
    // The statuses were fetched at different times, so two regions overlap during a split or a merge.
    const range = intersectRanges(replica.status, { start: last?.end, end: undefined });
    if (isEmptyRange(range)) continue;
    assigned.push(range);
    const own = byStore.getOrInsert(replica.storeId, []);
    for (const part of partsWithin(wanted, range)) append(own, part);
  }
  return { byStore, unassigned: gapsBetween(assigned).flatMap((gap) => partsWithin(wanted, gap)) };
}

/** Returns the leader, or else the initialized replica that has applied most. */
function freshestReplica(
  { best, replicas }: ObservedRegion,
  excluded: ReadonlySet<number>,
): ObservedRegion['best'] | undefined {
  const others = replicas.toSorted((a, b) => b.status.applied - a.status.applied);
  return [best, ...others].find(
    ({ storeId, status }) => !excluded.has(storeId) && !['waiting', 'failed', 'removed'].includes(status.role),
  );
}

function partsWithin(ranges: readonly UserRange[], limit: UserRange): UserRange[] {
  return ranges.map((range) => intersectRanges(range, limit)).filter((part) => !isEmptyRange(part));
}

/** Joins adjacent ranges, which keeps the question and the report small. */
function append(ranges: UserRange[], next: UserRange): void {
  const last = ranges.at(-1);
  if (last?.end === undefined || compareStarts(last.end, next.start) !== 0) ranges.push(next);
  else ranges[ranges.length - 1] = { start: last.start, end: next.end };
}

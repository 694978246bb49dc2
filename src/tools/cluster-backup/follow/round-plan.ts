/**
 * Decides from the resolved ranges which changes the follower reads next. Pure. docs/internals/backups.md gives the
 * reasons.
 */

import { NokvError } from '../../../base/errors.js';
import { EPOCH_MS, timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import type { ResolvedRange } from './resolved-ts.js';

/** A range that may have changes with versions above `above`, which the log lacks. */
export interface ChangedRange extends ResolvedRange {
  readonly above: number;
}

export interface RoundPlan {
  readonly ranges: readonly ChangedRange[];
  /** The highest version to read. */
  readonly upTo: number;
  /**
   * False if the versions up to `upTo` have no common order across regions, so that only their end is a valid snapshot.
   */
  readonly isOrdered: boolean;
}

/** For each region and epoch of an earlier round, a version that all its later writes exceed. */
export type Floors = ReadonlyMap<string, number>;

/** How far the clock of a leader without PD may be behind PD's time without risking a gap. */
const SKEW_MS = 5_000;

/** The versions of one minute. A shorter backlog is read in one round. */
const SPAN_MIN = timestampOf(EPOCH_MS + 60_000);

const nameOf = ({ regionId, rangeVersion }: ResolvedRange): string => `${regionId} ${rangeVersion}`;

export function floorsOf(ranges: readonly ResolvedRange[]): Floors {
  return new Map(ranges.map((one) => [nameOf(one), one.maxVersion]));
}

/**
 * Returns the version after which the ranges have no change up to `upTo`. A rebuilt PD continues above it, but maybe
 * not above `upTo`.
 */
export function quietFromOf(ranges: readonly ResolvedRange[], upTo: number): number {
  const highest = ranges.reduce((most, { maxVersion }) => Math.max(most, maxVersion), 0);
  return Math.min(upTo, highest);
}

/** The version from which the history must be kept for a log at `position`, so that late writes can be found. */
export function lateWriteLimitOf(position: number): number {
  return Math.min(position, timestampOf(wallMsOf(position) - SKEW_MS));
}

/**
 * Plans the round after `position`, for ranges that are resolved at `goal`. Returns undefined if the next valid
 * snapshot lies beyond the goal. The log saw no change after `quietFrom`. The round reads from there, to find the
 * writes that a rebuilt PD has put below the position.
 * @throws NokvError NOKV_HISTORY_GONE
 */
export function planRound(
  resolved: readonly ResolvedRange[],
  position: number,
  goal: number,
  floors: Floors,
  quietFrom = position,
): RoundPlan | undefined {
  const ranges = resolved.flatMap((one) => changedRangeOf(one, position, floors, quietFrom) ?? []);
  const intervals = ranges.map(({ unordered }) => unordered).filter(({ to }) => to > position);
  intervals.sort((a, b) => a.from - b.from);
  const lastOrdered = (intervals[0]?.from ?? Infinity) - 1;
  if (lastOrdered > position) return { ranges, upTo: Math.min(goal, lastOrdered), isOrdered: true };
  let upTo = position + 1;
  for (const { from, to } of intervals) if (from <= upTo) upTo = Math.max(upTo, to);
  return upTo > goal ? undefined : { ranges, upTo, isOrdered: false };
}

/**
 * Returns how many versions of a backlog the next round reads. `last` is that number of the previous round, if it left
 * a backlog. Every round scans the whole backlog, so there must be few. But the lag shrinks only when a round ends, so
 * the first one is short.
 */
export function catchUpSpan(backlog: number, last: number | undefined): number {
  const span = last === undefined ? Math.ceil(backlog / 8) : 3 * last;
  return Math.min(backlog, Math.max(SPAN_MIN, span));
}

function changedRangeOf(
  range: ResolvedRange,
  position: number,
  floors: Floors,
  quietFrom: number,
): ChangedRange | undefined {
  const { unordered, maxVersion, safePoint } = range;
  const mayBeLate = unordered.to > position;
  const floor = Math.max(unordered.from - 1, floors.get(nameOf(range)) ?? 0);
  const above = mayBeLate ? Math.min(position, floor) : position;
  const kept = Math.max(quietFrom, safePoint);
  if (maxVersion <= above) return maxVersion > kept ? { ...range, above: kept } : undefined;
  if (safePoint > Math.max(above, lateWriteLimitOf(position))) {
    const message = `Region ${range.regionId} no longer keeps the changes after the end of the log`;
    throw new NokvError('NOKV_HISTORY_GONE', message);
  }
  // A leader whose clock was far behind may have written below today's safe point. Only the store can tell, so the read
  // begins below it. The version `from` is either an older one, or directly follows a timestamp of PD and is covered by
  // the check above.
  return { ...range, above: Math.min(kept, Math.max(above, Math.min(unordered.from, safePoint))) };
}

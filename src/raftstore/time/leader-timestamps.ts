/**
 * The timestamps of a region's leader. A region follows the clocks of its voters until it has reached PD, and those clocks can be far
 * ahead of PD's time. Rows may have expired by the region's time, so PD has to catch up: a transaction judges expiry by its timestamp, and
 * would see those rows again. See docs/internals/placement-driver.md.
 */
import { LEAP_MS_MAX, timestampOf, wallMsOf } from '../../base/time/timestamp.js';
import { type RegionMeta, voterStores } from '../region/metadata.js';
import type { TimestampAssigner } from '../write/timestamp-assignment.js';
import { CLOCK_LAG_MS_MAX } from './region-clock.js';
import type { StoreTimestamps } from './store-timestamps.js';

interface Leader {
  readonly region: RegionMeta;
  readonly order: Pick<TimestampAssigner, 'nowMs' | 'highest'>;
}

/** Allocates `count` timestamps above the region's versions and not far behind its time. Returns the first, or 0 if PD is unreachable. */
export async function leaderTimestamps(
  pd: StoreTimestamps,
  { region, order }: Leader,
  count: number,
): Promise<number> {
  const regionMs = order.nowMs();
  const first = await pd.next(count, order.highest(region));
  const leadMs = regionMs - wallMsOf(first);
  // Reads wait out a small lead. If PD followed that too, the cluster time would run as fast as the fastest monotonic clock.
  if (first === 0 || leadMs <= CLOCK_LAG_MS_MAX) return first;
  // PD would refuse a larger leap. No other clock has confirmed the time of a single voter, which must not expire the rows of all regions.
  if (leadMs >= LEAP_MS_MAX || voterStores(region).length === 1) return first;
  return pd.next(count, timestampOf(order.nowMs()));
}

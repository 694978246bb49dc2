/**
 * The timestamps of a region's leader. A region follows the clocks of its voters until it has reached PD, and those
 * clocks can be far ahead of PD's time. Rows may have expired by the region's time, so PD has to catch up: a
 * transaction judges expiry by its timestamp, and would see those rows again. See docs/internals/placement-driver.md.
 */

import { hasCode } from '../../../base/errors.js';
import { LEAP_MS_MAX, timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import { type RegionMeta, voterStores } from '../region/metadata.js';
import type { NodeClocks } from './node-clocks.js';
import { CLOCK_LAG_MS_MAX } from './region-clock.js';
import type { StoreTimestamps } from './store-timestamps.js';

interface Leader {
  readonly region: RegionMeta;
  readonly clocks: NodeClocks;
  readonly order: { nowMs(): number; highest(region: RegionMeta): number };
}

/**
 * Allocates `count` timestamps above the region's versions and not far behind its time. Returns the first, or 0 if PD
 * is unreachable.
 */
export async function leaderTimestamps(
  pd: StoreTimestamps,
  { region, order, clocks }: Leader,
  count: number,
): Promise<number> {
  const regionMs = order.nowMs();
  const first = await pd.next(count, order.highest(region));
  // Reads wait out a small lead.
  if (first === 0 || regionMs - wallMsOf(first) <= CLOCK_LAG_MS_MAX) return first;
  // The lead may stem from one wrong clock, which must not expire the rows of all regions. Several clocks therefore
  // have to confirm it now.
  const voters = voterStores(region);
  const confirmedMs = Math.min(order.nowMs(), clocks.confirmedBy(() => voters).nowMs());
  const leadMs = confirmedMs - wallMsOf(first);
  if (voters.length === 1 || leadMs <= CLOCK_LAG_MS_MAX || leadMs >= LEAP_MS_MAX) return first;
  // PD counts its earlier leaps towards the limit, so it may still refuse. That is no outage: in local order, the
  // region would write versions that PD refuses too.
  return pd
    .allocate(count, timestampOf(confirmedMs))
    .catch((error: unknown) => (hasCode(error, 'NOKV_INVALID') ? first : 0));
}

/**
 * The time source of a replica. It is PD's time if the region uses PD's timestamps and PD has answered, or else the
 * time that the clocks of the voters confirm.
 */

import { assignsOwnTimestamps, type RegionMeta, voterStores } from '../region/metadata.js';
import type { NodeClocks } from './node-clocks.js';
import type { TimeSource } from './region-clock.js';
import type { StoreTimestamps } from './store-timestamps.js';

interface TimeHost {
  readonly clocks: NodeClocks;
  readonly timestamps: StoreTimestamps | undefined;
}

/** `region` is called for every reading, because the voters and the range can change. */
export function regionTime({ clocks, timestamps }: TimeHost, region: () => RegionMeta): TimeSource {
  const voters = clocks.confirmedBy(() => voterStores(region()));
  const nowMs = (): number => {
    if (timestamps === undefined || assignsOwnTimestamps(region())) return voters.nowMs();
    // A single voter has no other clock to confirm its own, so it gives PD the chance to answer first.
    if (timestamps.isStarting && voterStores(region()).length === 1) return 0;
    return timestamps.nowMs || voters.nowMs();
  };
  return { ...voters, nowMs };
}

/** The time source of a replica: PD's time if PD orders the region and has been heard, and otherwise the time that the voters confirm. */
import { isOrderedAlone, type RegionRow, voterStores } from '../region/metadata.js';
import type { NodeClocks } from './node-clocks.js';
import type { TimeSource } from './region-clock.js';
import type { StoreTimestamps } from './store-timestamps.js';

interface TimeHost {
  readonly clocks: NodeClocks;
  readonly timestamps: StoreTimestamps | undefined;
}

/** `peer.row` is read at every call, because members and range change. */
export function regionTime(
  { clocks, timestamps }: TimeHost,
  peer: { readonly row: RegionRow },
): TimeSource {
  const voters = clocks.confirmedBy(() => voterStores(peer.row));
  const nowMs = (): number => {
    if (timestamps === undefined || isOrderedAlone(peer.row)) return voters.nowMs();
    // A single voter has no other clock to confirm its own, so it gives PD the chance to answer first.
    if (timestamps.isStarting && voterStores(peer.row).length === 1) return 0;
    return timestamps.nowMs || voters.nowMs();
  };
  return { ...voters, nowMs };
}

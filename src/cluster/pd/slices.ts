/** Long loops of PD run in slices, because the same thread serves timestamps. */

import type { Clock } from '../../base/env.js';
import type { Sliceable } from '../rpc/messages/status.js';

/**
 * A slice of regions takes less than a millisecond. A timestamp request needs several turns, and may wait for one slice
 * in each.
 */
export const SLICE_LENGTH = 250;

/**
 * Visits `items` slice by slice. The first slice is visited at once, and each other one in a later turn of the event
 * loop. The list must not change meanwhile.
 */
export async function forEachSlice<T>(
  clock: Pick<Clock, 'nextTurn'>,
  items: Sliceable<T>,
  visit: (slice: readonly T[]) => void,
): Promise<void> {
  for (let from = 0; from < items.length; from += SLICE_LENGTH) {
    if (from > 0) await clock.nextTurn();
    visit(items.slice(from, from + SLICE_LENGTH));
  }
}

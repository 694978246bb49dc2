/** Long loops of PD run in slices, because the same thread serves timestamps. */
import type { Clock } from '../base/env.js';

/** A slice of regions takes well under a millisecond. A timestamp request needs several turns, and may wait for one slice in each. */
const SLICE_LENGTH = 250;

/** Visits a copy of `items` slice by slice. The first slice is visited at once, and each other one in a later turn of the event loop. */
export async function forEachSlice<T>(
  clock: Pick<Clock, 'nextTurn'>,
  items: readonly T[],
  visit: (slice: readonly T[]) => void,
): Promise<void> {
  const all = items.slice();
  for (let from = 0; from < all.length; from += SLICE_LENGTH) {
    if (from > 0) await clock.nextTurn();
    visit(all.slice(from, from + SLICE_LENGTH));
  }
}

/**
 * Visits the regions of a cluster in key order while they split, merge and move. The results cover each key exactly
 * once. A change costs only the regions that it touches, so the walk ends on a cluster that changes all the time.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { compareStarts, overlaps, type UserRange } from '../../../base/key-range.js';

/** The walk gives up after this many changes without reaching a further key. */
const SETBACKS_MAX = 10;

export const regionChanged = (): NokvError =>
  new NokvError('NOKV_EPOCH', 'Cannot compare: a region keeps splitting, merging or moving');

/**
 * Returns the results in key order. `visit` works on the whole region that contains a key, where undefined stands for
 * the start of the key space. It rejects with NOKV_EPOCH if that region changes meanwhile, and is then called again.
 * @throws (rejects) NokvError NOKV_EPOCH if the walk makes no progress; the other errors of `visit`
 */
export async function walkRegions<T extends { readonly region: UserRange }>(
  visit: (key: Uint8Array | undefined) => Promise<T>,
): Promise<T[]> {
  // These results are adjacent, and begin at the start of the key space.
  const results: T[] = [];
  const nextKey = (): Uint8Array | undefined => results.at(-1)?.region.end;
  let furthest: Uint8Array | undefined;
  for (let setbacks = 0; setbacks < SETBACKS_MAX;) {
    const result = await visit(nextKey()).catch((error: unknown) => {
      if (!hasCode(error, 'NOKV_EPOCH')) throw error;
    });
    if (result !== undefined) {
      const { region } = result;
      // A merged region replaces the results for its keys. If one of those began earlier, its other keys have to be
      // visited again first.
      results.length = results.findLastIndex((one) => !overlaps(one.region, region)) + 1;
      if (compareStarts(region.start, nextKey()) === 0) {
        results.push(result);
        if (region.end === undefined) return results;
      }
    }
    if (compareStarts(nextKey(), furthest) > 0) [furthest, setbacks] = [nextKey(), 0];
    else setbacks++;
  }
  throw regionChanged();
}

/**
 * Scans region by region. A region refuses a read that spans regions if it could not reach PD at that time, or both
 * before and after it (docs/internals/transactions.md). It still serves that wall time to a request that stays within
 * the region. A transaction has the same version in all regions, so such requests show it whole or not at all.
 */

import { intersectRanges } from '../../base/key-range.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import type { ReadSnapshot, ScanCall, ScanResult } from '../../cluster/rpc/messages/kv.js';
import { resultOf } from './cluster-calls.js';
import { isHistoryGone } from './history-hold.js';
import type { Routes } from './routing/routes.js';

/** The snapshot at the end of a millisecond of wall time. */
export const atWallTime = (timeMs: number): ReadSnapshot => ({ version: 0, timeMs, regionId: 0 });

/**
 * Reads one page of an ascending scan in the region of its start. `end` is where the range ends in that region, and
 * `isEnd` refers to that bound. @throws (rejects) the errors of `run`
 */
export async function scanInRegion(
  routes: Routes,
  call: ScanCall & { readonly at: ReadSnapshot },
  run: (call: ScanCall) => Promise<Result>,
): Promise<ScanResult & Pick<ScanCall, 'end'>> {
  for (let attempt = 1; ; attempt++) {
    const { end } = intersectRanges(call, { start: undefined, end: routes.find(call.start)?.end });
    try {
      // The client remembers a snapshot object that has once spanned regions, so each request gets a copy.
      return { ...resultOf('scan', await run({ ...call, end, at: { ...call.at } })), end };
    } catch (error) {
      // The request may have spanned regions only because the route was missing or old. The client has the new route
      // now.
      if (!isHistoryGone(error) || attempt === 2) throw error;
    }
  }
}

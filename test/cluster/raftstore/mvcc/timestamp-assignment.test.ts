import { describe, expect, it } from 'vitest';
import { timestampOf } from '../../../../src/base/time/timestamp.js';
import { TimestampAssigner } from '../../../../src/cluster/raftstore/mvcc/timestamp-assignment.js';
import { NONE_REFUSED, type RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { RegionClock } from '../../../../src/cluster/raftstore/time/region-clock.js';

/**
 * The last write of the region, and the last timestamp that the store has received. The clock has stopped at the
 * former.
 */
const NOW_MS = Date.UTC(2026, 0);
const [WRITTEN, ISSUED] = [timestampOf(NOW_MS), timestampOf(NOW_MS + 60_000) + 7];

function leaderOf(refused = NONE_REFUSED): { order: TimestampAssigner; region: RegionMeta } {
  const region = { maxVersion: WRITTEN, nowMs: NOW_MS, safePoint: 0, refused } as RegionMeta;
  const clock = new RegionClock({ nowMs: () => NOW_MS, monotonicMs: () => 0 }, NOW_MS);
  const order = new TimestampAssigner(clock);
  order.reset(region);
  return { order, region };
}

describe('local order', () => {
  it.each([true, false])('begins above the last timestamp of the store, synced: %s', (isSynced) => {
    const { order, region } = leaderOf();
    if (isSynced) order.acceptFromPd(WRITTEN, region);
    order.switchToLocalOrder(region, ISSUED);
    expect([order.refuses(ISSUED), order.refuses(ISSUED + 1)]).toEqual([false, true]);
    expect(order.next(region, true).version).toBeGreaterThan(ISSUED);
  });

  it('begins at the last version if the store has not heard from PD', () => {
    const { order, region } = leaderOf();
    order.switchToLocalOrder(region, 0);
    expect(order.refused).toEqual({ from: WRITTEN, to: 0 });
  });

  it('stays above the snapshots that an earlier leader has kept', () => {
    const { order, region } = leaderOf({ from: ISSUED + 1, to: 0 });
    expect(order.refuses(ISSUED)).toBe(false);
    expect(order.next(region, true).version).toBeGreaterThan(ISSUED);
  });

  it('ends only at a timestamp above all its writes', () => {
    const { order, region } = leaderOf({ from: WRITTEN, to: 0 });
    order.proposed(ISSUED, NOW_MS);
    expect([order.acceptFromPd(ISSUED, region), order.isLocalOrder]).toEqual([false, true]);
    expect([order.acceptFromPd(ISSUED + 1, region), order.refused]).toEqual([true, { from: WRITTEN, to: ISSUED + 1 }]);
  });

  it.each([
    [WRITTEN - 1, WRITTEN - 5],
    [WRITTEN, ISSUED + 1],
  ])('covers the previous interval until the safe point has reached its end (%#)', (safePoint, from) => {
    const { order, region } = leaderOf({ from: WRITTEN - 5, to: WRITTEN });
    order.switchToLocalOrder({ ...region, safePoint }, ISSUED);
    expect(order.refused).toEqual({ from, to: 0 });
  });
});

describe('the order of PD', () => {
  it("begins only when PD has reached the region's versions, and again after each reset", () => {
    const { order, region } = leaderOf();
    expect([WRITTEN - 1, WRITTEN].map((timestamp) => order.acceptFromPd(timestamp, region))).toEqual([false, true]);
    order.reset(region);
    expect(order.isSyncedWithPd).toBe(false);
  });

  it('gives an entry a version just above all applied, proposed and observed ones', () => {
    const { order, region } = leaderOf();
    const next = (): number => order.next(region, true).version;
    order.acceptFromPd(WRITTEN, region);
    expect(order.next({ ...region, maxVersion: WRITTEN + 3, nowMs: NOW_MS + 9 }, true)).toEqual({
      version: WRITTEN + 4,
      timeMs: NOW_MS + 9,
    });
    for (const version of [WRITTEN + 5, 0]) order.proposed(version, NOW_MS);
    expect(next()).toBe(WRITTEN + 6);
    for (const timestamp of [WRITTEN + 9, WRITTEN + 7]) order.observe(timestamp);
    expect(next()).toBe(WRITTEN + 10);
  });
});

import { expect, it } from 'vitest';
import { StoreTimestamps } from '../../../../src/cluster/raftstore/time/store-timestamps.js';
import type { Pd } from '../../../../src/cluster/rpc/messages/pd.js';
import type { NodeStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';
import { regionOf, statusOf } from '../../pd/reports.js';

/** Counts the reports that a store with this many regions sends within twelve seconds. */
async function reportsWith(regions: number): Promise<number> {
  const clock = new SimClock();
  let reports = 0;
  const pd: Pd = {
    timestamps: () => Promise.resolve(1),
    ids: () => Promise.resolve(1),
    report: () => {
      reports++;
      return Promise.resolve({ safePoint: 0, released: 0 });
    },
    view: () => Promise.resolve('{}'),
    stores: () => Promise.resolve({ stores: [], operators: [] }),
  };
  const list = Array.from({ length: regions }, (_, i) => regionOf(i + 1, '', ''));
  const status: NodeStatus = statusOf(1, list);
  const timestamps = new StoreTimestamps(pd, clock);
  for (let i = 0; i < 120; i++) {
    timestamps.tick(() => status);
    clock.advance(100);
    await clock.nextTurn();
  }
  return reports;
}

it('a store with many regions reports less often', async () => {
  expect(await reportsWith(3)).toBe(12);
  expect(await reportsWith(2_000)).toBe(6);
  expect(await reportsWith(10_000)).toBe(3);
});

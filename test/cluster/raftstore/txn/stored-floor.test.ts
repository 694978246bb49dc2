/**
 * What a store may conclude from its safe point floor. safe-point-floor.long.test.ts has the scenarios with running
 * stores.
 */

import { expect, it, vi } from 'vitest';
import { SafePointFloor, type SafePointFloorHost } from '../../../../src/cluster/raftstore/txn/safe-point-floor.js';
import type { HibernateMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { type LeaderState, openLeader } from '../leader-state.js';

function floorOf({ env, db }: LeaderState): SafePointFloor {
  return new SafePointFloor({
    env,
    db,
    cluster: { restore: { finishedTs: 0 } },
  } as unknown as SafePointFloorHost);
}

it('counts only once it is synced, and never falls', async () => {
  await using leader = await openLeader();
  const floor = floorOf(leader);
  const commit = vi.spyOn(leader.db.db, 'commit').mockRejectedValueOnce(new Error('the disk is full'));
  await expect(floor.raiseTo(100)).rejects.toMatchObject({ code: 'NOKV_BUSY' });
  expect(floor.value).toBe(0);
  await Promise.all([floor.raiseTo(100), floor.raiseTo(90)]);
  expect([floor.value, floorOf(leader).value, commit.mock.lastCall?.[1]]).toEqual([100, 100, 'disk']);
  const regions = [99, 100].map((safePoint) => ({ ...leader.region, safePoint }));
  expect(regions.map((region) => [floor.isAbove(region), floor.unrecordedBy(region)])).toEqual([
    [true, 100],
    [false, 0],
  ]);
});

it('is reported for a hibernating region only as far as all followers have confirmed it for the current log', async () => {
  await using leader = await openLeader();
  const floor = floorOf(leader);
  await floor.raiseTo(100);
  const { region } = leader;
  const peer = { region, term: 2, isLeader: true, hibernateUntilMs: 1 };
  const reportAfter = (storeId: number, fields: Partial<HibernateMessage>): number => {
    floor.confirm(peer, storeId, {
      term: 2,
      index: region.applied,
      floor: 200,
      ...fields,
    } as HibernateMessage);
    return floor.reportedFor(peer);
  };
  expect(reportAfter(2, {})).toBe(region.safePoint);
  for (const fields of [{ term: 1 }, { index: region.applied - 1 }]) {
    expect(reportAfter(3, fields)).toBe(region.safePoint);
  }
  expect([reportAfter(3, { floor: 80 }), reportAfter(3, {})]).toEqual([80, 100]);
});

it('wakes a limited number of overdue leaders each second', async () => {
  await using leader = await openLeader();
  let nowMs = 0;
  const floor = new SafePointFloor({
    env: { clock: { monotonicMs: () => nowMs } },
    db: leader.db,
    cluster: { restore: { finishedTs: 0 }, record: { identity: 0 } },
  } as unknown as SafePointFloorHost);
  const peer = { region: leader.region, term: 2, isLeader: true, hibernateUntilMs: 1 };
  const wakesAt = (ms: number): number => {
    nowMs = ms;
    floor.tick(leader.region.safePoint + 1);
    return Array.from({ length: 1000 }).filter(() => !floor.spares(peer)).length;
  };
  expect([wakesAt(0), wakesAt(500), wakesAt(1000)]).toEqual([250, 0, 250]);
});

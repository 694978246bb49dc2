/**
 * The work of a store with many regions follows its load, also while another store is down and when that store returns.
 */

import { afterEach, expect, it, vi } from 'vitest';
import { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { MSG_PRE_VOTE } from '../../../../src/raft/core/messages.js';
import { type SimulatedCluster, startCluster, timesOf } from '../../../support/simulated-cluster.js';

const keysOf = (regions: number): string[] => Array.from({ length: regions }, (_, i) => `k${100 + i}`);

const awakeLeaders = ({ peers }: SimulatedCluster): number =>
  peers.filter((peer) => peer.isLeader && peer.hibernateUntilMs === 0).length;

async function start(keys: readonly string[], tickMs = 100): Promise<SimulatedCluster> {
  const pd = { schedule: { isBalancing: false } };
  const world = await startCluster({ cuts: keys.slice(1), times: timesOf(tickMs, 100), pd });
  await world.pass(3_000);
  return world;
}

afterEach(() => vi.restoreAllMocks());

it.each([
  [4, 4],
  [40, 0],
])('with %i regions, %i leaders are awake a second after a read of each', async (regions, awake) => {
  const keys = keysOf(regions);
  const world = await start(keys);
  const db = await world.connect();
  await world.settled(db.getMany(keys));
  await world.pass(1_000);
  expect(awakeLeaders(world)).toBe(awake);
  await world.settled(db.close());
});

it('wakes the regions for a returning store a few at a time, and its replicas do not campaign', async () => {
  const keys = keysOf(100);
  const world = await start(keys);
  const db = await world.connect();
  world.kill(3);
  await world.pass(5_000);
  await world.settled(Promise.all(keys.map((key) => db.put(key, 'missed'))));
  await world.settled(db.close());
  await world.pass(5_000);
  expect(awakeLeaders(world)).toBe(0);

  const step = vi.spyOn(Peer.prototype, 'step');
  await world.restart(3);
  const counts = [awakeLeaders(world)];
  for (let i = 0; i < 60; i++) {
    await world.pass(50);
    counts.push(awakeLeaders(world));
  }
  expect(counts.find((count) => count > 0)).toBeLessThanOrEqual(2 * 32);
  expect(step.mock.calls.filter(([{ type }]) => type === MSG_PRE_VOTE)).toEqual([]);
  const appliedOn = (storeId: number): unknown[] => keys.map((_, i) => world.peer(storeId, i + 1)?.region.applied);
  expect(appliedOn(3)).toEqual(appliedOn(1));
  expect(world.peers.filter((peer) => peer.leader === 0 || peer.hibernateUntilMs === 0)).toHaveLength(0);
});

it('answers the first read at a timestamp in each region without waiting for a tick', async () => {
  const [keys, tickMs] = [keysOf(8), 400];
  const world = await start(keys, tickMs);
  await world.pass(5_000);
  const db = await world.connect();
  const { clock } = world.storeEnvs.get(1)!;
  const startMs = clock.monotonicMs();
  const tookMs = await world.settled(db.count().then(() => clock.monotonicMs() - startMs));
  expect(tookMs).toBeLessThan(tickMs);
  await world.settled(db.close());
});

/** The scrub and the comparison of replicas in a whole cluster, up to the repair that they start. */

import { describe, expect, it } from 'vitest';
import { KIND_DELETE, KIND_PUT } from '../../src/engine/entry.js';
import { FAMILY_DEFAULT } from '../../src/engine/key.js';
import type { ClusterNode } from '../../src/server/store/node.js';
import { type SimulatedCluster, startCluster, timesOf } from '../support/simulated-cluster.js';

const OFTEN = { intervalMs: 1_000, bytesPerSecond: 2 ** 26 };
const KEY = Buffer.from('n1');

async function started(): Promise<SimulatedCluster> {
  const times = timesOf(50, 10);
  const world = await startCluster({ cuts: ['m'], scrub: OFTEN, compare: OFTEN, times });
  const client = await world.connect();
  for (const key of ['a', 'n1', 'n2']) await world.settled(client.put(key, 'right'));
  await world.pass(200);
  return world;
}

const nodesOf = (world: SimulatedCluster): ClusterNode[] => [...world.nodes.values()];
const valueOn = ({ db }: ClusterNode): string => Buffer.from(db.reader.get(FAMILY_DEFAULT, KEY, 1) ?? []).toString();
const alarmsOf = (world: SimulatedCluster): string[] =>
  nodesOf(world).flatMap(({ store, regions }) =>
    regions.alarms.list.map(({ kind, regionId }) => `${store.options.storeId} ${kind} ${regionId}`),
  );
const countOf = (world: SimulatedCluster, name: string): number[] =>
  nodesOf(world).map(({ comparer }) => (comparer.metrics as Record<string, number>)[name] ?? 0);

/** Changes a row of one replica behind Raft's back, with valid checksums. */
function diverge(world: SimulatedCluster, { db }: ClusterNode, value: string): Promise<unknown> {
  const version = db.reader.newestVersion(FAMILY_DEFAULT, KEY);
  const row = {
    family: FAMILY_DEFAULT,
    key: KEY,
    value: Buffer.from(value),
    expiresAt: 0,
    version,
  };
  return world.settled(db.db.commit([{ ...row, kind: value === '' ? KIND_DELETE : KIND_PUT }], 'os'));
}

describe('the comparison of replicas', () => {
  it.each([
    ['a follower with another value', false, 'wrong'],
    ['a leader that lacks a row', true, ''],
  ])('replaces %s, and no other replica', async (_, isLeader, value) => {
    const world = await started();
    const odd = nodesOf(world).find(({ regions }) => regions.peers.get(2)?.isLeader === isLeader) as ClusterNode;
    await diverge(world, odd, value);
    await world.until(() => alarmsOf(world).includes(`${odd.store.options.storeId} replica-mismatch 2`), 5_000);
    await world.until(() => alarmsOf(world).length === 0, 20_000);
    expect(nodesOf(world).map(valueOn)).toEqual(['right', 'right', 'right']);
    expect(countOf(world, 'mismatches')).toEqual(nodesOf(world).map((node) => Number(node === odd)));
  });

  it('replaces nothing while no majority agrees', async () => {
    const world = await started();
    world.kill(3);
    await diverge(world, world.nodes.get(1) as ClusterNode, 'wrong');
    await world.pass(4_000);
    expect(
      alarmsOf(world)
        .filter((alarm) => alarm.includes('replica'))
        .sort(),
    ).toEqual(['1 replica-mismatch 2', '2 replica-mismatch 2']);
    expect([1, 2].map((id) => valueOn(world.nodes.get(id) as ClusterNode))).toEqual(['wrong', 'right']);
    await world.restart(3);
    await world.until(() => alarmsOf(world).length === 0, 20_000);
    expect(nodesOf(world).map(valueOn)).toEqual(['right', 'right', 'right']);
  });

  it('leaves hibernating regions asleep', async () => {
    const world = await started();
    const isAsleep = (): boolean =>
      nodesOf(world).every(({ store }) => [...store.peers].every((peer) => peer.hibernateUntilMs > 0));
    await world.until(isAsleep, 10_000);
    const before = countOf(world, 'regions');
    await world.world.run(2_200, () => !isAsleep());
    expect(countOf(world, 'regions').map((count, i) => count - (before[i] ?? 0) >= 4)).toEqual([true, true, true]);
  });
});

it('the scrub has a corrupt table repaired that no request reads', async () => {
  const world = await startCluster({ cuts: ['m'], scrub: OFTEN });
  await world.settled((await world.connect()).put('n1', 'right'));
  await world.pass(200);
  const node = world.nodes.get(2) as ClusterNode;
  await world.settled(node.db.db.flush());
  const { disk } = world.machine(2);
  const table = `/store/${disk.list('/store').find((name) => name.endsWith('.sst'))}`;
  disk.rot(table, 10, 4);
  await world.until(() => alarmsOf(world).includes('2 corrupt-replica 2'), 5_000);
  await world.until(() => alarmsOf(world).length === 0, 20_000);
  expect([disk.stat(table), valueOn(node)]).toEqual([undefined, 'right']);
});

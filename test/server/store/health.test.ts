/** /health judges a store by the replicas that it has, and not by those that it has given away. */

import { expect, it } from 'vitest';
import { healthOf } from '../../../src/server/store/node-endpoint.js';
import type { ClusterNode } from '../../../src/server/store/node.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';

const health = (world: SimulatedCluster, storeId: number): string => healthOf(world.nodes.get(storeId) as ClusterNode);

it.each([
  ['its only replica', []],
  ['one of two replicas', ['m']],
])('a store that has given away %s is healthy, also after a restart', async (_, cuts) => {
  const world = await startCluster({ stores: [1, 2, 3], cuts });
  await world.until(() => world.leaders().length === 1);
  const store = world.leader() === 3 ? 2 : 3;
  await world.settled(world.admin().removePeer({ region: 1, store, wait: undefined }));
  await world.until(() => world.nodes.get(store)?.regions.pending.has(1) === true);
  await world.pass(3000);
  expect(health(world, store)).toBe('');
  world.kill(store);
  await world.settled(world.startStore(store));
  await world.pass(3000);
  expect(health(world, store)).toBe('');
});

it('a store that has joined is healthy once it has a replica of any region', async () => {
  const world = await startCluster({ stores: [1, 2, 3], cuts: ['m'] });
  await world.join(4);
  expect(health(world, 4)).toMatch(/^waiting/);
  await world.settled(world.admin().addPeer({ region: 2, store: 4, addr: world.address(4), wait: undefined }));
  await world.pass(3000);
  expect(health(world, 4)).toBe('');
});

/** A recovery does without a silent store only if PD shows that the store has been removed. */

import { expect, it } from 'vitest';
import { applyRecovery } from '../../../../../src/library/client/admin/recover/apply.js';
import { planRecovery, type RecoveryPlan } from '../../../../../src/library/client/admin/recover/plan.js';
import { type SimulatedCluster, startCluster, timesOf } from '../../../../support/simulated-cluster.js';

/** Only store 1 and PD survive. Store 4 has no replicas, and the configuration of store 1 names it. */
async function afterLoss({ isRemoved }: { isRemoved: boolean }): Promise<SimulatedCluster> {
  const world = await startCluster({
    stores: [1, 2, 3, 4],
    members: [1, 2, 3],
    times: timesOf(100),
  });
  await world.pass(3000);
  world.kill(4);
  await world.pass(11_000);
  if (isRemoved) await world.settled(world.admin().stores({ kind: 'stores', step: 'remove', storeId: 4 }));
  for (const storeId of [2, 3]) world.kill(storeId);
  await world.pass(3000);
  return world;
}

const planOf = (world: SimulatedCluster, lost = [2, 3]): Promise<RecoveryPlan> =>
  world.settled(planRecovery(world.clientEnv(), lost, { addresses: world.addresses }));

it('recovers without a removed store, which may still be named as lost', async () => {
  const world = await afterLoss({ isRemoved: true });
  await expect(planOf(world, [2])).rejects.toThrow(/no answer from store 3$/);
  expect((await planOf(world, [2, 3, 4])).lostStores).toEqual([2, 3, 4]);
  const applied = applyRecovery(world.clientEnv(), await planOf(world), {
    addresses: world.addresses,
  });
  expect(await world.settled(applied)).toMatchObject({ bannedStores: [2, 3], regions: [{}] });
});

it('waits for an empty store that PD still lists', async () => {
  await expect(planOf(await afterLoss({ isRemoved: false }))).rejects.toThrow('no answer from store 4');
});

it('takes neither a silent nor a rebuilt PD as proof of a removal', async () => {
  const world = await afterLoss({ isRemoved: true });
  world.kill('pd');
  await expect(planOf(world)).rejects.toThrow('no answer from store 4');
  world.machine('pd').replaceDisk();
  await world.settled(world.startPd({ isFirstStart: true }));
  await world.pass(5000);
  expect((await world.settled(world.admin().stores())).stores).toMatchObject([{ storeId: 1 }]);
  await expect(planOf(world)).rejects.toThrow('no answer from store 4');
});

it('waits for a removed store that got a replica while PD and the survivor were down', async () => {
  const world = await afterLoss({ isRemoved: true });
  for (const node of ['pd', 1] as const) world.kill(node);
  await world.restart(2, 3, 4);
  await world.pass(5000);
  await world.settled(world.admin().addPeer({ region: 1, store: 4, wait: 30_000 }));
  for (const storeId of [2, 3, 4]) world.kill(storeId);
  await world.restart('pd', 1);
  await world.pass(5000);
  await expect(planOf(world)).rejects.toThrow('no answer from store 4');
});

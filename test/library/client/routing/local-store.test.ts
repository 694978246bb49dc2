/** The node through which a client inside a store requests its timestamps. The test runs in simulated time. */

import { expect, it, vi } from 'vitest';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { FaultWorld, IDS } from '../../../cluster/raftstore/fitness/fault-world.js';

it('requests timestamps from the local store while it leads a region, and from another leader afterwards', async () => {
  const world = new FaultWorld(1, 1);
  await world.begin();
  const remote = world.leader(2);
  const local = (remote % IDS.length) + 1;
  const lead = async (storeId: number): Promise<void> => {
    await world.transferTo(storeId);
    await world.until(() => world.leader(1) === storeId);
  };
  await lead(local);
  const { calls, nodes } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
  nodes.localStoreId = local;
  const spies = IDS.map((id) => vi.spyOn(world.node(id).store, 'handle'));
  /** Reads region 1 and then region 2, and returns the stores that get the next request for a timestamp. */
  const askedStores = async (): Promise<number[]> => {
    for (const key of ['a', 'z']) {
      const keys = [Buffer.from(key)];
      const get = {
        kind: 'get',
        family: FAMILY_DEFAULT,
        keys,
        bytesMax: 0,
        at: undefined,
      } as const;
      await world.settled(calls.run('get', get, 0));
    }
    for (const spy of spies) spy.mockClear();
    await world.settled(calls.snapshot());
    return IDS.filter((_, i) => spies[i]!.mock.calls.some(([{ call }]) => call.kind === 'timestamp'));
  };
  expect(await askedStores()).toEqual([local]);
  await lead(remote);
  await world.pass(1000);
  expect(await askedStores()).toEqual([remote]);
});

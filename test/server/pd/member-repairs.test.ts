/**
 * Members of PD run the repairs of a store, although a plain status call makes them answer with the routes of the data.
 */

import { expect, it } from 'vitest';
import { PD_REGION, pdStoreId } from '../../../src/cluster/rpc/pd-region.js';
import { storeCalls } from '../../../src/server/store/store-calls.js';
import { startCluster } from '../../support/simulated-cluster.js';

it('a node that inspects a member of PD gets the replica and the address of that member', async () => {
  const world = await startCluster({ stores: [1], cuts: ['m'] });
  await world.pass(2_500);
  const call = storeCalls(world.clientEnv(), world.pd!, {});
  const [storeId, address] = [pdStoreId(1), world.address('pd')];
  expect(await world.settled(call(storeId, address, { kind: 'status' }, 0))).toMatchObject({
    regions: [{ regionId: PD_REGION }],
    stores: [{ storeId, address }],
  });
});

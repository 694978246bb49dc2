/** Regions become one while others are split, under clients that notice nothing. */

import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { repetitions } from '../../support/depth.js';
import { startCluster } from '../../support/simulated-cluster.js';
import { expectAllMoney, whileMoneyMoves } from './support/money.js';

const SEEDS = Array.from({ length: repetitions(1, 2) }, (_, i) => 203 + 2 * i);

it.each(SEEDS)('merge while clients scan and move money, seed %i', async (seed) => {
  const world = await startCluster({ seed, cuts: ['k050', 'k100', 'k150'] });
  const db = await world.connect();
  const env = world.clientEnv();
  const merge = (region: number, into?: number) =>
    world.settled(new ClusterAdmin(world.addresses, { env }).merge(region, into));
  const split = (key: string) => world.settled(new ClusterAdmin(world.addresses, { env }).split(Buffer.from(key)));
  await whileMoneyMoves(world, db, async () => {
    await world.pass(500);
    expect(await merge(2, 1)).toEqual({ region: 2, into: 1 });
    await world.pass(300);
    const { newRegion } = await split('k020');
    await world.pass(300);
    // The lower one goes into the upper one.
    expect(await merge(newRegion, 3)).toEqual({ region: newRegion, into: 3 });
    expect(await merge(3)).toEqual({ region: 3, into: 1 });
    await world.pass(300);
    // One region has all keys again.
    await merge(4);
  });
  expect(world.regions()).toBe(1);
  // The id of the merged region is not reused.
  await expect(world.settled(new ClusterAdmin(world.addresses, { env }).transferLeader(3, 2))).rejects.toThrow(
    'There is no region 3',
  );
  await split('k070');
  await world.settled(expectAllMoney(db));
  await world.settled(db.close());
});

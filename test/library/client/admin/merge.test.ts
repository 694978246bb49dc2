/** The refusals of a merge, and their hints. */

import { expect, it } from 'vitest';
import { startCluster } from '../../../support/simulated-cluster.js';

it('refuses to merge region 1 away with a hint about regions, not about connections', async () => {
  const world = await startCluster({ cuts: ['m'] });
  const admin = world.admin();
  await world.pass(2000);
  await expect(world.settled(admin.merge(1))).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('Merge region 2 into it') as string,
    hint: expect.stringContaining('nokv regions') as string,
  });
});

it('asks to start a store that is down', async () => {
  const world = await startCluster({ cuts: ['m'] });
  await world.pass(2000);
  world.kill(3);
  await world.pass(10_000);
  await expect(world.settled(world.admin().merge(2))).rejects.toMatchObject({
    code: 'NOKV_IO',
    hint: expect.stringMatching(/^Store 3 does not answer\. Start it/) as string,
  });
});

it('suggests a complete command for regions on different stores, which removes no replica', async () => {
  const world = await startCluster({ cuts: ['m'], pdSize: 0 });
  const admin = world.admin();
  const suggested = (): Promise<unknown> =>
    world.settled(admin.merge(2)).catch((error: unknown) => (error as { hint: string }).hint.split('nokv regions ')[1]);
  await world.pass(2000);
  for (const region of [1, 2]) await world.settled(admin.transferLeader(region, 1));
  await world.settled(admin.removePeer({ region: 2, store: 3, wait: 60_000 }));
  await world.pass(5000);
  expect(await suggested()).toBe('add-peer --region 2 --store 3');
  await world.settled(admin.removePeer({ region: 1, store: 2, wait: 60_000 }));
  await world.pass(5000);
  expect(await suggested()).toBe('replace-peer --region 2 --store 2 --new-store 3');
  await world.settled(admin.addPeer({ region: 2, store: 3, wait: 60_000 }));
  expect(await suggested()).toBe('add-peer --region 1 --store 2');
});

/** Adding a replica on a store that has none yet, so that only PD knows its address. */

import { expect, it } from 'vitest';
import { SpreadingWorld } from '../../../cluster/pd/spreading-world.js';

it('gets the address of a store without replicas from PD', async () => {
  const world = await new SpreadingWorld().start();
  await world.join(4);
  await world.pass(3000);
  expect(world.voters().get(1)).toEqual([1, 2, 3]);
  const admin = world.admin({}, [world.address(1)]);
  const change = { region: 1, replaces: 2, wait: 30_000 };
  await expect(world.settled(admin.addPeer({ ...change, store: 4 }))).resolves.toMatchObject({
    voters: [1, 3, 4],
  });
  await expect(world.settled(admin.addPeer({ region: 1, store: 9, wait: 0 }))).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    message: 'Cannot add store 9: it does not answer at any known address',
  });
});

/**
 * What a node's flags name is only a starting point: PD's other members are learned, and removed stores are ignored.
 */

import { describe, expect, it } from 'vitest';
import { succeeds } from '../../support/outcomes.js';
import { SpreadingWorld } from './spreading-world.js';

/** True if store 1 reaches PD's leader within a few seconds. */
const reachesPd = (world: SpreadingWorld): Promise<boolean> => succeeds(world.report());

async function restart(world: SpreadingWorld): Promise<void> {
  world.kill(1);
  await world.restart(1);
}

describe('a store that is given one member of PD', () => {
  it.each([1, 2, 3])('learns the others from member %d, and remembers them', async (member) => {
    const world = new SpreadingWorld({ stores: [1], pdSize: 3 });
    world.givenPdMembers = [member];
    await world.start();
    expect((await world.report()).stores).toMatchObject([{ storeId: 1, state: 'up' }]);
    await world.pass(5_000);
    world.killPd(member);
    await restart(world);
    expect(await reachesPd(world)).toBe(true);
  });

  it('ignores the remembered members when it is given another address', async () => {
    const world = new SpreadingWorld({ stores: [1], pdSize: 3 });
    world.givenPdMembers = [1];
    await world.start();
    await world.pass(5_000);
    world.killPd(2);
    world.givenPdMembers = [2];
    await restart(world);
    expect(await reachesPd(world)).toBe(false);
  });
});

it('a removed store is no longer reported, although the other stores are configured with it', async () => {
  const world = await new SpreadingWorld(
    { cuts: ['m'], stores: [1, 2, 3, 4], members: [1, 2, 3] },
    { isBalancing: false },
  ).start();
  const admin = world.admin({}, [world.address(1)]);
  const silent = async (): Promise<string[]> =>
    [...(await world.settled(admin.statuses()))].flatMap(([address, status]) =>
      status === undefined ? [address] : [],
    );
  world.kill(4);
  await world.pass(11_000);
  expect(await silent()).toEqual(['10.0.0.4:20170']);
  const raising = world.settled(admin.raiseVersion());
  await expect(raising).rejects.toThrow('store 4');
  // The commands of this release refuse a cluster whose version has yet to be raised.
  const hint = expect.stringContaining('"nokv stores remove" with the release that the nodes run') as string;
  await expect(raising).rejects.toMatchObject({ hint });
  await world.report({ kind: 'stores', step: 'remove', storeId: 4 });
  expect(await silent()).toEqual([]);
  await world.settled(admin.raiseVersion());
  world.kill(3);
  expect(await silent()).toEqual(['10.0.0.3:20170']);
  // Without PD's answer, a removed store looks like an empty one that is down.
  world.killPd(1);
  expect(await silent()).toEqual(['10.0.0.3:20170', '10.0.0.4:20170']);
});

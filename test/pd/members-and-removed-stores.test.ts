/** What a node's flags name is only a starting point: PD's other members are learned, and removed stores are ignored. */
import { describe, expect, it } from 'vitest';
import { ClusterAdmin } from '../../src/client/admin/cluster-admin.js';
import { SpreadingWorld } from './spreading-world.js';

const STORE = '10.0.0.1:20170';

/** True if store 1 reaches PD's leader within a few seconds. */
const reachesPd = (world: SpreadingWorld): Promise<boolean> =>
  world.ask().then(
    () => true,
    () => false,
  );

async function restart(world: SpreadingWorld): Promise<void> {
  world.kill(1);
  await world.settled(world.startStore(1, [1], [1], 'again'));
}

describe('a store that is given one member of PD', () => {
  it.each([1, 2, 3])('learns the others from member %d, and remembers them', async (member) => {
    const world = new SpreadingWorld(1, [], 3);
    world.givenPdMembers = [member];
    await world.start([1]);
    expect((await world.ask()).stores).toMatchObject([{ storeId: 1, state: 'up' }]);
    await world.world.run(5_000);
    world.killPd(member);
    await restart(world);
    expect(await reachesPd(world)).toBe(true);
  });

  it('ignores the remembered members when it is given another address', async () => {
    const world = new SpreadingWorld(1, [], 3);
    world.givenPdMembers = [1];
    await world.start([1]);
    await world.world.run(5_000);
    world.killPd(2);
    world.givenPdMembers = [2];
    await restart(world);
    expect(await reachesPd(world)).toBe(false);
  });
});

it('a removed store is no longer reported, although the other stores are configured with it', async () => {
  const world = await new SpreadingWorld(1, ['m'], 1, { isBalancing: false }).start(
    [1, 2, 3, 4],
    [1, 2, 3],
  );
  const admin = new ClusterAdmin([STORE], { env: world.clientEnv() });
  const silent = async (): Promise<string[]> =>
    [...(await world.settled(admin.statuses()))].flatMap(([address, status]) =>
      status === undefined ? [address] : [],
    );
  world.kill(4);
  await world.world.run(11_000);
  expect(await silent()).toEqual(['10.0.0.4:20170']);
  await expect(world.settled(admin.raiseVersion())).rejects.toThrow('store 4');
  await world.ask({ kind: 'stores', step: 'remove', storeId: 4 });
  expect(await silent()).toEqual([]);
  await world.settled(admin.raiseVersion());
  world.kill(3);
  expect(await silent()).toEqual(['10.0.0.3:20170']);
  // Without PD's answer, a removed store looks like an empty one that is down.
  world.killPd(1);
  expect(await silent()).toEqual(['10.0.0.3:20170', '10.0.0.4:20170']);
});

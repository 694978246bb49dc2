/** PD moves regions automatically, without disturbing clients. */

import { expect, it } from 'vitest';
import { DEAD_MS, SpreadingWorld } from './spreading-world.js';

const CUTS = ['d', 'h', 'l', 'p', 't'];
const REGIONS = CUTS.length + 1;
const ONE_SPARE = { stores: [1, 2, 3, 4], members: [1, 2, 3] };

/** Writes and reads in all regions. The returned function stops the load and returns the number of rounds. */
async function busy(world: SpreadingWorld): Promise<() => Promise<number>> {
  const db = await world.connect({}, world.runningAddresses.slice(0, 1));
  let isOver = false;
  let writes = 0;
  const work = async (): Promise<void> => {
    for (; !isOver; writes++) {
      const key = `${String.fromCharCode(97 + (writes % 26))}${writes % 50}`;
      await db.put(key, String(writes));
      expect(Buffer.from((await db.get(key)) ?? []).toString()).toBe(String(writes));
      await world.nap(100);
    }
  };
  const running = work();
  running.catch(() => undefined);
  return async () => {
    isOver = true;
    await world.settled(running);
    await world.settled(db.close());
    return writes;
  };
}

const isSpread = (world: SpreadingWorld, stores: readonly number[]): boolean => {
  const voters = [...world.voters().values()];
  const isWhole = voters.length === REGIONS && voters.every((ids) => ids.length === 3);
  const isOnThem = voters.flat().every((id) => stores.includes(id));
  const counts = stores.map((id) => voters.filter((ids) => ids.includes(id)).length);
  const leaders = stores.map((id) => world.leaderCount(id));
  const isEven = (some: readonly number[]): boolean => Math.max(...some) - Math.min(...some) <= 1;
  return isWhole && isOnThem && isEven(counts) && isEven(leaders);
};

it('spreads replicas and leaders over stores that join', async () => {
  const world = await new SpreadingWorld({ cuts: CUTS }).start();
  const end = await busy(world);
  await world.join(4);
  await world.join(5);
  await world.until(() => isSpread(world, [1, 2, 3, 4, 5]));
  expect(await end()).toBeGreaterThan(50);
  await world.pass(30_000);
  const { stores, operators } = await world.report();
  expect(stores.map(({ state }) => state)).toEqual(['up', 'up', 'up', 'up', 'up']);
  // Once the cluster is balanced, PD schedules no more operators.
  expect(operators.filter(({ state }) => state !== 'done')).toEqual([]);
});

it('replaces the replicas of a dead store, and informs the store when it returns', async () => {
  const world = await new SpreadingWorld({ seed: 2, cuts: CUTS, ...ONE_SPARE }).start();
  await world.until(() => isSpread(world, [1, 2, 3, 4]));
  const end = await busy(world);
  world.kill(2);
  const ms = await world.until(() => isSpread(world, [1, 3, 4]));
  expect(ms).toBeGreaterThan(DEAD_MS);
  expect(ms).toBeLessThan(DEAD_MS + 60_000);
  await world.restart(2);
  await world.until(() => isSpread(world, [1, 2, 3, 4]));
  expect(await end()).toBeGreaterThan(50);
});

it('drains a store before its removal', async () => {
  const world = await new SpreadingWorld({ seed: 3, cuts: CUTS, ...ONE_SPARE, pdSize: 3 }).start();
  const end = await busy(world);
  const remove = { kind: 'stores', step: 'remove', storeId: 3 } as const;
  await expect(world.report(remove)).rejects.toMatchObject({
    code: 'NOKV_INVALID',
    hint: expect.stringContaining('nokv stores drain 3') as string,
  });
  await world.report({ kind: 'stores', step: 'drain', storeId: 3 });
  // The draining state survives a change of the PD leader.
  for (const member of [1, 2]) {
    world.killPd(member);
    await world.settled(world.startPd({ member }));
    await world.pass(3_000);
  }
  await world.until(() => isSpread(world, [1, 2, 4]));
  await world.pass(3_000);
  expect((await world.report()).stores[2]).toMatchObject({ state: 'drained', replicas: 0 });
  await expect(world.report(remove)).rejects.toThrow('its node runs');
  world.kill(3);
  await world.pass(11_000);
  expect((await world.report(remove)).stores.map(({ storeId }) => storeId)).toEqual([1, 2, 4]);
  expect(await end()).toBeGreaterThan(50);
});

it('reports why a drain is blocked, and continues when it can', async () => {
  const world = await new SpreadingWorld({ seed: 4, cuts: CUTS }).start();
  await world.report({ kind: 'stores', step: 'drain', storeId: 1 });
  await world.pass(20_000);
  const { operators } = await world.report();
  expect(operators.find(({ state }) => state === 'refused')).toMatchObject({
    regions: REGIONS,
    from: 1,
    reason: 'store 1 is drained, and no other store can take its replicas',
  });
  // The store leads no region any more, so its node may be stopped for a while.
  expect(world.leaderCount(1)).toBe(0);
  await world.report({ kind: 'stores', step: 'return', storeId: 1 });
  await world.until(() => isSpread(world, [1, 2, 3]));
});

it('restores the replicas of a store that has lost its disk', async () => {
  const world = await new SpreadingWorld({ seed: 5, cuts: CUTS }).start();
  const end = await busy(world);
  await world.loseDisk(2);
  await world.until(() => world.voters().size === REGIONS && !isSpread(world, [1, 2, 3]));
  await world.until(() => isSpread(world, [1, 2, 3]));
  await end();
});

it('merges small neighbours that are on different stores', async () => {
  const merging = { mergeMs: 20_000, regionsMin: 2 };
  const world = await new SpreadingWorld({ seed: 6, cuts: CUTS, ...ONE_SPARE }, merging).start();
  const end = await busy(world);
  await world.until(() => isSpread(world, [1, 2, 3, 4]), 20_000);
  await world.until(() => world.voters().size === 2);
  await end();
});

it('declares no store dead because of an outage of PD itself', async () => {
  const world = await new SpreadingWorld({
    seed: 7,
    cuts: CUTS,
    stores: [1, 2, 3, 4, 5],
    members: [1, 2, 3],
  }).start();
  await world.until(() => isSpread(world, [1, 2, 3, 4, 5]));
  await world.pass(10_000);
  const before = (await world.report()).operators.length;
  world.freezePd(1, 5 * DEAD_MS);
  await world.pass(5 * DEAD_MS + 10_000);
  const { stores, operators } = await world.report();
  expect(stores.map(({ state }) => state)).toEqual(['up', 'up', 'up', 'up', 'up']);
  expect(operators).toHaveLength(before);
});

it('rebuilds the empty replicas of a dead store without a wait for each', async () => {
  const cuts = Array.from({ length: 11 }, (_, i) => `k${10 + i}`);
  const world = await new SpreadingWorld(
    { seed: 8, cuts, ...ONE_SPARE },
    { isBalancing: false, deadMs: 4_000 },
  ).start();
  world.kill(3);
  const { regions } = world.nodes.get(4)!;
  await world.until(() => [...regions.peers.values()].some(({ region }) => region.state === 'live'));
  const isRepaired = (): boolean => [...world.voters().values()].filter((ids) => ids.join() === '1,2,4').length === 12;
  // This is simulated time, from the first snapshot on. One repeated pull per region would take eleven seconds.
  expect(await world.until(isRepaired)).toBeLessThan(2_000);
});

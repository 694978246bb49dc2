/** PD keeps a store with a small or filling disk from running out of space. */

import { expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { ENGINE } from '../../support/simulated-world.js';
import { SpreadingWorld } from './spreading-world.js';

const STORES = [1, 2, 3, 4];
const SMALL = 3;
const VALUE_BYTES = 32 * KIB;
const CUTS = Array.from({ length: 23 }, (_, i) => String.fromCharCode(98 + i));

/** Three stores hold all regions at first. The stores keep 512 KiB free. */
async function start(capacityOf: (storeId: number) => number, valueLogFileBytes: number): Promise<SpreadingWorld> {
  const world = new SpreadingWorld(
    {
      stores: STORES,
      members: [1, 2, 3],
      cuts: CUTS,
      raftLog: { segmentBytes: 32 * KIB, cacheBytes: MIB },
      limits: { keptBytes: 32 * KIB, keptBytesMax: 128 * KIB },
      engine: { ...ENGINE, valueLogFileBytes },
      regionBytes: 512 * KIB,
    },
    { reserveBytesMin: 512 * KIB },
  );
  for (const id of STORES) world.machine(id).disk.setCapacity(capacityOf(id));
  return world.start();
}

/** Writes incompressible rows all over the key space, and calls `check` after each. */
async function write(world: SpreadingWorld, bytes: number, pauseMs: number, check = (): void => {}): Promise<void> {
  const client = await world.connect();
  const random = new Prng(1);
  const value = Uint8Array.from({ length: VALUE_BYTES }, () => random.below(256));
  for (let row = 0; row < bytes / VALUE_BYTES; row++) {
    await world.settled(client.put(`${String.fromCharCode(97 + random.below(24))}${random.below(1e9)}`, value));
    await world.pass(pauseMs);
    check();
  }
  await world.settled(client.close());
}

const replicasOn = (world: SpreadingWorld, storeId: number): number =>
  [...world.voters().values()].filter((ids) => ids.includes(storeId)).length;

it('takes three times the size of one small disk among four, which never gets full', async () => {
  const capacity = 4 * MIB;
  const world = await start((id) => (id === SMALL ? capacity : 32 * MIB), 256 * MIB);
  await write(world, 3 * capacity, 120, () => expect(world.nodes.get(SMALL)?.regions.space.isFull).toBe(false));
  await world.pass(15_000);
  expect([...world.voters().values()].map(({ length }) => length)).toEqual(Array(world.regions()).fill(3));
  expect(replicasOn(world, SMALL)).toBeGreaterThan(0);
  const { stores, operators } = await world.report();
  expect(operators.filter(({ state }) => state === 'running' || state === 'refused')).toEqual([]);
  const { diskBytes = 0, freeBytes = 0 } = stores[SMALL - 1] ?? {};
  expect((diskBytes + freeBytes) / capacity).toBeCloseTo(1, 1);
});

it('moves some replicas off a store whose disk another program has filled, and the store frees their space', async () => {
  // The store can only collect segments whose live values fit into the space that it has left.
  const world = await start(() => 32 * MIB, 256 * KIB);
  await write(world, 6 * MIB, 20);
  await world.pass(15_000);
  const { disk } = world.machine(SMALL);
  const [replicas, usedBytes] = [replicasOn(world, SMALL), disk.usedBytes];
  disk.setCapacity(usedBytes + 400 * KIB);
  const isFull = (): boolean => world.nodes.get(SMALL)?.regions.space.isFull === true;
  await world.until(isFull);
  await world.until(() => !isFull() && disk.usedBytes < 0.75 * usedBytes, 40_000);
  await world.pass(20_000);
  expect(replicasOn(world, SMALL)).toBeGreaterThanOrEqual(replicas / 3);
  expect((await world.report()).operators.filter(({ agoMs }) => agoMs < 10_000)).toEqual([]);
});

import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { withUnsampledTables } from '../../engine/unsampled-tables.js';
import { SpreadingWorld } from './spreading-world.js';

const STORES = [1, 2, 3, 4];
const PREFIXES = ['a', 'b', 'c', 'd'];

it('after an upgrade has corrected the sizes of regions, the cluster settles without moving a replica back', async () => {
  const engine = { memtableBytes: 16 * MIB, compression: 'lz4' } as const;
  const world = await new SpreadingWorld({
    cuts: [...PREFIXES.slice(1), 'u', 'u3', 'u6'],
    engine,
  }).start();
  const put = (prefix: string, length: number, bytes: number) =>
    Array.from({ length }, (_, i) => ({ type: 'put', key: `${prefix}${i}`, value: 'x'.repeat(bytes) }) as const);
  // A store that never samples its tables reports the sizes of an earlier release.
  for (const { db } of world.nodes.values()) db.endSampling();
  await withUnsampledTables(async () => {
    const db = await world.connect();
    for (const prefix of PREFIXES) await world.settled(db.batch(put(prefix, 30, 100_000)));
    await world.settled(db.batch(put('u', 2000, 20)));
    await world.settled(db.close());
    for (const node of world.nodes.values()) await world.settled(node.db.db.flush());
    await world.join(4);
    world.nodes.get(4)!.db.endSampling();
    await world.pass(30_000);
  });
  expect([...world.nodes.get(4)!.store.peers].length).toBeGreaterThan(2);

  /** The store of each peer that a region has had, by region id and peer id. */
  const peers = new Map<number, Map<number, number>>();
  const watch = async (seconds: number): Promise<number> => {
    for (let second = 0; second < seconds; second++) {
      for (const { regionId, region, isLeader } of world.peers) {
        if (isLeader) peers.set(regionId, new Map([...(peers.get(regionId) ?? []), ...region.stores]));
      }
      await world.pass(1000);
    }
    return [...peers.values()].reduce((sum, { size }) => sum + size, 0);
  };
  const before = await watch(1);
  for (const storeId of STORES) {
    world.kill(storeId);
    const own = {
      regionBytes: 2 * MIB,
      stores: world.storeAddresses(storeId === 4 ? [4] : [1, 2, 3]),
    };
    const joined = storeId === 4 ? { isJoining: true } : {};
    await world.settled(world.startStore(storeId, { ...own, ...joined }));
    await watch(5);
  }
  const after = await watch(45);
  expect(await watch(30)).toBe(after);
  expect(world.regions()).toBe(2 * PREFIXES.length + 3);
  const moves = after - before - 3 * PREFIXES.length;
  expect(moves).toBeLessThanOrEqual(PREFIXES.length);
  for (const own of peers.values()) expect(new Set(own.values()).size).toBe(own.size);
});

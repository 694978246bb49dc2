import { expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { withUnsampledTables } from '../../engine/unsampled-tables.js';
import { SpreadingWorld } from './spreading-world.js';

it('PD merges no region while its store only guesses where the large values lie', async () => {
  const world = await new SpreadingWorld(
    { cuts: ['b', 'c', 'u', 'x', 'y'], engine: { memtableBytes: 16 * MIB } },
    { mergeMs: 10_000, regionsMin: 2, mergeBytes: 512 * KIB },
  ).start();
  const put = (prefix: string, length: number, bytes: number) =>
    Array.from({ length }, (_, i) => ({ type: 'put', key: `${prefix}${i}`, value: 'x'.repeat(bytes) }) as const);
  const starts = (): string[] =>
    [...world.nodes.get(1)!.store.peers].map(({ region }) => Buffer.from(region.start ?? []).toString()).sort();
  // The stores stay in the state that follows a start, when they have not read their old tables yet.
  for (const { db } of world.nodes.values()) db.endSampling();
  await withUnsampledTables(async () => {
    const db = await world.connect();
    for (const prefix of ['a', 'b', 'c']) await world.settled(db.batch(put(prefix, 10, 100_000)));
    await world.settled(db.batch(put('u', 2000, 300)));
    await world.settled(db.close());
    for (const node of world.nodes.values()) await world.settled(node.db.db.flush());
  });
  await world.pass(25_000);
  expect(starts()).toEqual(['', 'b', 'c', 'u', 'x', 'y']);

  for (const storeId of world.storeIds) {
    world.kill(storeId);
    await world.restart(storeId);
  }
  await world.until(() => world.regions() < 6);
  await world.pass(15_000);
  expect(starts()).toEqual(['', 'b', 'c', 'u', 'x']);
});

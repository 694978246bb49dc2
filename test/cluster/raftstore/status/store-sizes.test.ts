import { expect, it } from 'vitest';
import { emptyRegion } from '../../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { type OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { StoreSizes } from '../../../../src/cluster/raftstore/status/store-sizes.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import { startGroup } from '../store-group.js';

it("a replica that waits for its first snapshot counts none of its store's data as its size", async () => {
  await using group = await startGroup(1);
  for (let i = 0; i < 20; i++) await group.put(`k${i}`, 'v'.repeat(1000));
  const { db } = group.leader() as OpenedStore;
  await db.db.flush();
  const sizes = new StoreSizes(createSimEnv(1), db);
  const row = emptyRegion(7, 70, new Map());
  expect(sizes.bytesOf({ ...row, epochVersion: 1 })).toBeGreaterThan(10_000);
  expect(sizes.bytesOf(row)).toBe(0);
});

it('reports a guess for as long as it returns the sizes of that guess', () => {
  const env = createSimEnv(1);
  // The database has one object for its sizes, which other callers refresh too.
  const shared = { isGuessing: true, bytesIn: () => (shared.isGuessing ? 1000 : 4e8) };
  const db = { sizes: () => shared, db: { workdir: '/' } };
  const sizes = new StoreSizes(env, db as unknown as OpenedStore['db']);
  const region = { ...emptyRegion(7, 70, new Map()), epochVersion: 1 };
  expect(sizes.bytesOf(region)).toBe(1000);
  shared.isGuessing = false;
  expect([sizes.isGuessing, sizes.bytesOf(region)]).toEqual([true, 1000]);
});

/** Which reads bring blocks into a full cache. */
import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { openSim } from '../db-fixture.js';

const ROWS = 8000;
const EXPIRED_EVERY = 200;
const keyOf = (i: number): string => `key${100_000 + i}`;

/** Returns the blocks that these reads admit, after random gets have filled the cache. */
async function blocksAdmittedBy(read: (db: Db, random: Prng) => void): Promise<number> {
  const { db, env } = await openSim({ cacheBytes: MIB, memtableBytes: 8 * MIB });
  const value = 'v'.repeat(400);
  await db.batch(Array.from({ length: ROWS }, (_, i) => ({ type: 'put', key: keyOf(i), value })));
  for (let i = 0; i < ROWS; i += EXPIRED_EVERY) await db.put(keyOf(i), value, { ttlMs: 1000 });
  await db.flush();
  env.clock.advance(2000);
  const random = new Prng(1);
  for (let i = 0; i < 3000; i++) db.get(keyOf(random.below(ROWS)));
  const before = db.stats().cache.block.inserts;
  read(db, random);
  return db.stats().cache.block.inserts - before;
}

it('admits few blocks for random gets, and more for those that cache no rows', async () => {
  const plain = await blocksAdmittedBy((db, random) => {
    for (let i = 0; i < 3000; i++) db.get(keyOf(random.below(ROWS)));
  });
  const atSnapshot = await blocksAdmittedBy((db, random) => {
    using snapshot = db.snapshot();
    for (let i = 0; i < 3000; i++) db.get(keyOf(random.below(ROWS)), { snapshot });
  });
  expect(plain).toBeLessThan(atSnapshot / 3);
});

it('admits the blocks of hot keys that have no row', async () => {
  const admitted = await blocksAdmittedBy((db) => {
    for (let i = 0; i < 4000; i++) expect(db.get(keyOf(EXPIRED_EVERY * (i % 40)))).toBeUndefined();
  });
  expect(admitted).toBeGreaterThan(20);
});

it('admits the blocks of gets of neighbouring keys', async () => {
  const admitted = await blocksAdmittedBy((db) => {
    for (let i = 0; i < ROWS; i++) db.get(keyOf(i));
  });
  expect(admitted).toBeGreaterThan(ROWS / 40);
});

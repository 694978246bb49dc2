/** How point reads divide a full cache between rows and blocks. */

import { expect, it, vi } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { openSim } from '../db-fixture.js';

const EXPIRED_EVERY = 200;
const keyOf = (i: number): string => `key${100_000 + i}`;

/** Returns a database whose cache holds about 2,100 of its rows. */
async function filled(rows: number) {
  const { db, env } = await openSim({ cacheBytes: MIB, memtableBytes: 8 * MIB });
  const value = 'v'.repeat(400);
  await db.batch(Array.from({ length: rows }, (_, i) => ({ type: 'put', key: keyOf(i), value })));
  for (let i = 0; i < rows; i += EXPIRED_EVERY) await db.put(keyOf(i), value, { ttlMs: 1000 });
  await db.flush();
  env.clock.advance(2000);
  const random = new Prng(1);
  /** Returns the share of these gets that read a block from the file. */
  const missRateOf = (gets: number, rowOf: (i: number) => number): number => {
    const misses = (): number => db.stats().cache.block.missesL0;
    const before = misses();
    for (let i = 0; i < gets; i++) db.get(keyOf(rowOf(i)));
    return (misses() - before) / gets;
  };
  const uniform = (): number => random.below(rows);
  // The rank has a zipfian distribution, and the prime scatters the hot rows over all blocks.
  const skewed = (): number => (Math.floor(rows ** random.fraction()) * 7919) % rows;
  return { db, missRateOf, uniform, skewed };
}

it('gives the memory to the rows under skewed gets, even if blocks have filled it before', async () => {
  const { db, missRateOf, uniform, skewed } = await filled(5000);
  for (let i = 0; i < 2000; i++) db.scan({ gte: keyOf(uniform()), limit: 2 }).take(2);
  expect(db.stats().cache.block.usedBytes).toBeGreaterThan(MIB / 2);
  missRateOf(20_000, skewed);
  expect(db.stats().cache.rows.bytes).toBeGreaterThan(MIB / 2);
});

it('keeps all blocks under uniform gets if they fit, although their rows would not', async () => {
  const { missRateOf, uniform } = await filled(1900);
  missRateOf(20_000, uniform);
  expect(missRateOf(5000, uniform)).toBeLessThan(0.05);
});

it('admits the blocks of hot keys that have no row', async () => {
  const { missRateOf, uniform, skewed } = await filled(8000);
  missRateOf(10_000, skewed);
  expect(missRateOf(8000, () => EXPIRED_EVERY * (uniform() % 40))).toBeLessThan(0.25);
});

it('admits the blocks of gets of neighbouring keys', async () => {
  const { missRateOf, skewed } = await filled(8000);
  missRateOf(10_000, skewed);
  missRateOf(3000, (i) => i);
  expect(missRateOf(5000, (i) => 3000 + i)).toBeLessThan(0.25);
});

it('admits blocks again after rows have taken all memory', async () => {
  const { missRateOf, skewed } = await filled(16_000);
  // An expired key would admit its block, because it has no row.
  const live = (row: number): number => (row % EXPIRED_EVERY === 0 ? row + 1 : row);
  missRateOf(20_000, () => live(skewed() % 8000));
  // Forty readers take turns, and each reads its own keys in order. Every other get is for one of a few hot keys.
  const inOrder = (i: number): number => 8000 + 130 * (i % 40) + (Math.floor(i / 40) % 130);
  const mixed = (i: number): number => live(i % 2 === 0 ? inOrder(i / 2) : skewed() % 100);
  missRateOf(15_000, mixed);
  expect(missRateOf(8000, mixed)).toBeLessThan(0.25);
});

it('caches rows again after scans have taken all memory', async () => {
  const { db, missRateOf, skewed } = await filled(16_000);
  const live = (row: number): number => (row % EXPIRED_EVERY === 0 ? row + 1 : row);
  missRateOf(20_000, () => live(skewed()));
  // These gets make the cache decide that blocks need more memory. Scans do not revise that decision.
  missRateOf(2500, (i) => live(8000 + 130 * (i % 40) + Math.floor(i / 40)));
  const random = new Prng(2);
  for (let i = 0; i < 20_000 && db.stats().cache.rows.bytes > 0; i++) {
    db.scan({ gte: keyOf(random.below(3000)), limit: 1 }).take(1);
  }
  expect(db.stats().cache.rows.bytes).toBe(0);
  missRateOf(20_000, () => live(skewed()));
  expect(db.stats().cache.rows.bytes).toBeGreaterThan(MIB / 2);
});

it('keeps a borrowed value of an uncached block while another database reads', async () => {
  const [first, second] = [await openSim({ cacheBytes: 0 }), await openSim({ cacheBytes: 0 })];
  for (const [{ db }, letter] of [
    [first, 'a'],
    [second, 'b'],
  ] as const) {
    await db.put('key', letter.repeat(300));
    await db.flush();
  }
  const found = first.db.borrow('key')!;
  second.db.get('key');
  expect(Buffer.from(found.toEntry().value).toString()).toBe('a'.repeat(300));
});

it('lets the file system of one database read from another', async () => {
  const [first, second] = [await openSim({ cacheBytes: 0 }), await openSim({ cacheBytes: 0 })];
  await Promise.all([first.db.put('key', 'a'.repeat(300)), second.db.put('key', 'b'.repeat(300))]);
  const open = first.env.fs.open.bind(first.env.fs);
  let nestedReads = 0;
  vi.spyOn(first.env.fs, 'open').mockImplementation((...args) => {
    const file = open(...args);
    const read = file.read.bind(file);
    file.read = (...range) => {
      const count = read(...range);
      if (second.db.has('key')) nestedReads++;
      return count;
    };
    return file;
  });
  await second.db.flush();
  await first.db.flush();
  const before = nestedReads;
  expect(Buffer.from(first.db.get('key')!).toString()).toBe('a'.repeat(300));
  expect(nestedReads).toBeGreaterThan(before);
});

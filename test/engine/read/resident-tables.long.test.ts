/**
 * Whole databases with resident tables: their answers against the general search, and their memory against
 * `cacheBytes`.
 */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import type { BatchInput } from '../../../src/base/arguments/types.js';
import { CorruptionError } from '../../../src/base/errors.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import type { GetOptions } from '../../../src/engine/requests.js';
import { openSim, text, WORKDIR } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';

const KEYS = 400;
const VERSIONS = 1000;
const keyOf = (i: number): string => `key${100_000 + i}`;

function bufferBytes(): number {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  // The second collection waits until the first has freed its buffers.
  collect();
  collect();
  return process.memoryUsage().arrayBuffers;
}

function randomWrite(random: Prng, isVersioned: boolean): BatchInput {
  // A few keys get many versions.
  const i = random.below(random.chance(1, 4) ? 4 : KEYS);
  const key = keyOf(i);
  const version = isVersioned ? { version: 1 + random.below(VERSIONS) } : {};
  if (random.chance(1, 200)) return { type: 'deleteRange', start: key, end: keyOf(i + 3), ...version };
  if (random.chance(1, 10)) return { type: 'del', key, ...version };
  const value = `${random.u32()}`.padEnd(random.chance(1, 8) ? 300 : random.below(60), '.');
  const ttl = random.chance(1, 8) ? { ttlMs: random.chance(1, 2) ? 1 : 1e9 } : {};
  return { type: 'put', key, value, ...version, ...ttl };
}

function answerOf(db: Db, key: string, options: GetOptions): string | undefined {
  try {
    return text(db.get(key, options));
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return `corrupt: ${String(error.details['file'])} at ${String(error.details['offset'])}`;
  }
}

describe('resident tables', () => {
  it.each([1, 2, 3, 4, 5, 6, 7, 8])('answer as tables without a cache do (seed %i)', async (seed) => {
    const random = new Prng(seed);
    const [isVersioned, isCompressed, isCorrupt] = [1, 2, 4].map((bit) => (seed & bit) !== 0);
    const { db, env } = await openSim({
      compression: isCompressed === true ? 'lz4' : 'none',
      memtableBytes: 256 * KIB,
      blockBytes: 1024,
      valueThreshold: 200,
      autoCompaction: false,
    });
    for (let run = 0; run < 4; run++) {
      await db.batch(Array.from({ length: 400 }, () => randomWrite(random, isVersioned === true)));
      await (run === 1 ? db.compact() : db.flush());
    }
    await db.close();
    env.clock.advance(10);
    for (const name of isCorrupt === true ? env.fs.list(WORKDIR) : []) {
      if (name.endsWith('.sst')) env.fs.rot(`${WORKDIR}/${name}`, random.below(4000), 1);
    }

    await using general = await openDb(env, WORKDIR, { readOnly: true, cacheBytes: 0 });
    // In the small cache, rows, blocks and the pages of hash indexes evict each other.
    for (const cacheBytes of [280 * KIB, 4 * MIB]) {
      await using resident = await openDb(env, WORKDIR, { readOnly: true, cacheBytes });
      let failures = 0;
      for (let i = 0; i < 2500; i++) {
        const key = keyOf(random.below(KEYS + 10));
        const at = random.chance(1, 2) ? { version: 1 + random.below(2 * VERSIONS) } : {};
        const found = answerOf(resident, key, { ...at, reuse: random.chance(1, 2) });
        const expected = answerOf(general, key, at);
        if (found !== expected) expect(found, `read ${i} of ${key}`).toBe(expected);
        if (found?.startsWith('corrupt') === true) failures++;
      }
      expect(failures > 0).toBe(isCorrupt);
      expect(resident.stats().cache.block.resident.hashHits).toBeGreaterThan(0);
    }
  });

  it('stay within cacheBytes, and follow the reads when not all of them fit', async () => {
    const [cacheBytes, tables, rows] = [2 * MIB, 8, 3000];
    const options = { cacheBytes, memtableBytes: 2 * MIB, compression: 'lz4' } as const;
    const { db } = await openForTest({
      ...options,
      autoCompaction: false,
      l0SlowdownTrigger: 20,
      l0StopTrigger: 30,
    });
    for (let table = 0; table < tables; table++) {
      const keys = Array.from({ length: rows }, (_, i) => keyOf(table * rows + i));
      await db.batch(keys.map((key) => ({ type: 'put', key, value: key.padEnd(150, '.') })));
      await db.flush();
    }
    const random = new Prng(1);
    /** Reads random rows of some tables, and returns how many of the reads went to the disk. */
    const read = (first: number, count: number, reads: number): number => {
      const before = db.stats().cache.block.missesL0;
      for (let i = 0; i < reads; i++) {
        const key = keyOf(first * rows + random.below(count * rows));
        if (text(db.get(key, { reuse: true })) !== key.padEnd(150, '.')) throw new Error(key);
      }
      return db.stats().cache.block.missesL0 - before;
    };
    const before = bufferBytes();
    for (const first of [0, 6]) {
      read(first, 1, 12_000);
      expect(read(first, 1, 2000)).toBeLessThan(40);
      expect(db.stats().cache.block.resident.tables).toBe(1);
    }
    expect(read(0, tables, 4000)).toBeGreaterThan(0);
    const { block, index } = db.stats().cache;
    expect(block.memoryBytes).toBeLessThanOrEqual(cacheBytes);
    const scratchBytes = 256 * KIB;
    const grown = bufferBytes() - before;
    expect(grown).toBeGreaterThan(cacheBytes / 2);
    expect(grown).toBeLessThanOrEqual(cacheBytes + index.indexBytes + scratchBytes);
  });
});

it('a table does not keep a block alive that is too large for the cache', async () => {
  const valueBytes = 4.5 * MIB;
  const options = { cacheBytes: 0, memtableBytes: 5 * MIB, valueThreshold: 5 * MIB };
  const { db } = await openForTest({ ...options, autoCompaction: false });
  const keys = ['a', 'b', 'c', 'd', 'e'];
  for (const key of keys) {
    await db.put(key, new Uint8Array(valueBytes));
    await db.flush();
  }
  const before = bufferBytes();
  for (const key of keys) expect(db.has(key)).toBe(true);
  // The point reader refers to the entries of its last two lookups.
  expect(bufferBytes() - before).toBeLessThan(3 * valueBytes);
});

import { describe, expect, it } from 'vitest';
import { CorruptionError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { PAYLOAD_SLOTS, READ_SLOTS } from '../../../src/engine/sst/scan-window.js';
import { truncate } from '../../support/files.js';
import { type OpenedDb, rowsOf, text } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';
import { checkCorruptDatabase, checkSoundDatabase, expectSamePaths, openRandom } from './random-database.js';

const ROWS = 300;
const valueAt = (i: number): string => `value ${i}`.padEnd(1000, '.');
const freeSlots = (): number[] => [READ_SLOTS.free.length, PAYLOAD_SLOTS.free.length];

/** Opens a database of one table, with the keys from k1000 on. */
async function openTable(options: OpenOptions): Promise<OpenedDb> {
  const opened = await openForTest({ blockBytes: 4096, autoCompaction: false, ...options });
  for (let i = 0; i < ROWS; i++) void opened.db.put(`k${1000 + i}`, valueAt(i));
  await opened.db.put('last', '');
  await opened.db.flush();
  return opened;
}

/** Returns the number of reads that `read` makes, and of the blocks in them. */
function readsOf(db: Db, read: () => unknown): number[] {
  const before = db.stats().cache.readahead;
  read();
  const { reads, blocks } = db.stats().cache.readahead;
  return [reads - before.reads, blocks - before.blocks];
}

describe('the flat cursor agrees with the general cursor', () => {
  it('on intact databases', async () => {
    let rows = 0;
    for (let seed = 1; seed <= 6; seed++) rows += await checkSoundDatabase(seed);
    expect(rows).toBeGreaterThan(3000);
  });

  it('on the rows before a corrupt block, and on the error', async () => {
    let failures = 0;
    for (let seed = 1; seed <= 4; seed++) failures += await checkCorruptDatabase(seed);
    expect(failures).toBeGreaterThan(20);
  });

  it('when no window is free', async () => {
    const taken = [READ_SLOTS.free.splice(0), PAYLOAD_SLOTS.free.splice(0)] as const;
    try {
      for (let seed = 7; seed <= 9; seed++) await checkSoundDatabase(seed);
    } finally {
      READ_SLOTS.free.push(...taken[0]);
      PAYLOAD_SLOTS.free.push(...taken[1]);
    }
  });

  it('and gives its windows back', async () => {
    const random = new Prng(10);
    const before = freeSlots();
    const opened = await openRandom(random);
    expectSamePaths(opened, random, 8);
    expect(freeSlots()).toEqual(before);
    opened.db.scan().next();
    await opened.db.close();
    expect(freeSlots()).toEqual(before);
  });
});

describe.each(['none', 'lz4'] as const)('a forward scan with compression %s', (compression) => {
  it('keeps its rows apart from those of more scans than there are windows', async () => {
    const { db } = await openTable({ compression });
    const scans = Array.from({ length: 80 }, (_, i) => db.scan({ gte: `k${1000 + i}` }));
    for (let step = 0; step < 12; step++) {
      const values = scans.map((scan) => text(scan.next()?.value));
      expect(values).toEqual(scans.map((_, i) => valueAt(i + step)));
    }
  });

  it('reports a table that was cut, and returns no stale bytes of its window', async () => {
    const { db, env } = await openTable({ compression, cacheBytes: 0 });
    expect(rowsOf(db.scan())).toHaveLength(ROWS + 1);
    const [table] = db.parts.tree.current.tables();
    truncate(env.fs, table?.reader.path as string, 10);
    expect(() => db.scan().next()).toThrow(CorruptionError);
  });
});

describe('the reads of a forward scan', () => {
  it('cover its limit at once, end at its upper bound, and grow otherwise', async () => {
    const { db } = await openTable({ compression: 'none', cacheBytes: 0 });
    // A block holds three rows.
    expect(readsOf(db, () => rowsOf(db.scan({ gte: 'k1031', limit: 1 })))).toEqual([1, 1]);
    expect(readsOf(db, () => rowsOf(db.scan({ gte: 'k1031', limit: 29 })))).toEqual([1, 10]);
    expect(readsOf(db, () => rowsOf(db.scan({ gte: 'k1031', lt: 'k1034' })))).toEqual([1, 2]);
    expect(readsOf(db, () => rowsOf(db.scan()))).toEqual([6, 101]);
  });

  it('skip the blocks that hold only older versions of a key', async () => {
    const { db } = await openForTest({ compression: 'none', cacheBytes: 0, autoCompaction: false });
    for (let version = 1001; version <= 1300; version++) void db.put('a', valueAt(0), { version });
    await db.put('b', '1');
    await db.flush();
    const [, blocks] = readsOf(db, () => expect(rowsOf(db.scan({ limit: 2 }))).toHaveLength(2));
    expect(blocks).toBeLessThan(8);
  });

  it('leave uncompressed blocks out of the cache, unless single blocks are read again', async () => {
    const { db } = await openTable({ compression: 'none' });
    for (let i = 0; i < 3; i++) rowsOf(db.scan({ limit: 40 }));
    expect(db.stats().cache.block.inserts).toBe(0);
    const reads = [1, 2, 3].map(() => readsOf(db, () => rowsOf(db.scan({ limit: 1 })))[0]);
    expect(reads).toEqual([1, 1, 0]);
  });

  it('put compressed blocks into the cache', async () => {
    const { db } = await openTable({ compression: 'lz4' });
    const rows = rowsOf(db.scan({ limit: 40 }));
    expect(readsOf(db, () => expect(rowsOf(db.scan({ limit: 40 }))).toEqual(rows))).toEqual([0, 0]);
  });
});

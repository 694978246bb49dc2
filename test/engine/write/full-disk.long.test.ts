/**
 * Full disks. A database that has filled its own can be opened, emptied and written to again; one whose disk others
 * have filled can be opened and read, and writes resume by themselves.
 */

import { describe, expect, it } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { readContent } from '../../crash/history.js';
import { abandon, type Opened, openOn, SMALL } from '../../crash/simulation.js';
import { IS_FULL } from '../../support/depth.js';
import { KEY, keyIf } from '../../support/encryption.js';

const CAPACITY = 3_000_000;
const INLINE: OpenOptions = { ...SMALL, valueThreshold: 100_000 };
/** All of it fits into one memtable, whose log and table do not fit side by side. */
const ONE_MEMTABLE: OpenOptions = { valueThreshold: 100_000, compression: 'none' };

const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`;

/** Writes until writes are refused persistently, and returns the number of stored rows. */
async function fill({ db, env }: Opened): Promise<number> {
  let rows = 0;
  for (let refusals = 0; refusals < 20;) {
    try {
      await db.put(keyOf(rows), Buffer.alloc(900, `${rows}.`));
      rows++;
    } catch (error) {
      expect(error).toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none', retryable: true });
      refusals++;
      await env.clock.run(600);
    }
  }
  return rows;
}

/** Deletes from `start` on, as many as are taken, and twice a second tries again. */
async function deleteRows({ db, env }: Opened, start: number, end: number): Promise<void> {
  let refusals = 0;
  for (let i = start; i < end;) {
    try {
      await db.del(keyOf(i));
      i++;
    } catch (error) {
      expect(error).toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
      expect(++refusals, `at ${i}`).toBeLessThan(50);
      await db.compact().catch(() => undefined);
      await env.clock.run(500);
    }
  }
}

describe.each([
  ['values in the value log', SMALL],
  ['values in tables', INLINE],
  ['one memtable', ONE_MEMTABLE],
  ['a key', { ...SMALL, ...KEY }],
])('a database that has filled its own disk, with %s', (_, options) => {
  it.each(['closed', 'killed'])('is opened, emptied and written to again: %s', async (end) => {
    const fs = new MemFs({ seed: 1, capacity: CAPACITY });
    const first = await openOn(fs, options);
    const rows = await fill(first);
    expect(rows * 900).toBeGreaterThan(CAPACITY * 0.6);
    let disk = fs;
    if (end === 'closed') {
      await first.db.close();
    } else {
      disk = fs.killClone();
      abandon(first);
    }
    const again = await openOn(disk, options);
    expect(readContent(again.db).size).toBe(rows);
    await deleteRows(again, 0, Math.floor(rows * 0.9));
    await again.db.compact();
    await again.db.collectValueLog({ ratio: 0.1 });
    expect(disk.freeBytes('/')).toBeGreaterThan(CAPACITY * 0.5);
    await again.db.put('new', Buffer.alloc(CAPACITY / 10));
    const content = readContent(again.db);
    expect(content.size).toBe(rows - Math.floor(rows * 0.9) + 1);
    await again.db.close();
  });
});

describe('a disk that large values fill at a stroke', () => {
  const value = (i: number): Buffer => Buffer.alloc(10_000, `${i}.`);
  type Fill = (db: Opened['db'], from: number) => Promise<unknown>[];
  const writesAtOnce: Fill = (db, from) =>
    Array.from({ length: 500 }, (_, i) => db.put(keyOf(from + i), value(from + i)));
  const largeBatch: Fill = (db, from) => [
    db.batch(
      Array.from({ length: 500 }, (_, i) => ({
        type: 'put' as const,
        key: keyOf(from + i),
        value: value(from + i),
      })),
    ),
  ];

  // Compressed values take gigabytes of writes to fill the disk.
  const variants: OpenOptions[] = [{ compression: 'none' }, ...(IS_FULL ? [{}] : [])];

  describe.each(variants)('with options %j', (options) => {
    it.each([
      ['writes at once', writesAtOnce, 4_000_000],
      ['batches', largeBatch, 24_000_000],
    ])('can be made smaller: %s', async (_, write, capacity) => {
      const fs = new MemFs({ seed: 1, capacity });
      const { db } = await openOn(fs, options);
      for (let from = 0, isFull = false; !isFull; from += 500) {
        const results = await Promise.allSettled(write(db, from));
        isFull = results.some(({ status }) => status === 'rejected');
      }
      const rows = [...db.scan({ keysOnly: true })].length;
      expect(rows * 10_000).toBeGreaterThan(capacity * 0.5);
      await db.deleteRange(keyOf(0), keyOf(Math.floor(rows * 0.6)));
      await db.compact();
      await db.collectValueLog();
      await db.put('new', value(0));
      expect(fs.freeBytes('/')).toBeGreaterThan(capacity * 0.4);
      await db.close();
    });
  });
});

describe.each([false, true])('a disk that others have filled, encrypted %s', (isEncrypted) => {
  const options = { ...SMALL, ...keyIf(isEncrypted) };

  it.each(['closed', 'killed'])('does not keep a database from opening: %s', async (end) => {
    const fs = new MemFs({ seed: 1 });
    const first = await openOn(fs, options);
    for (let i = 0; i < 100; i++) await first.db.put(keyOf(i), Buffer.alloc(900, `${i}.`));
    fs.setCapacity(fs.usedBytes);
    let disk = fs;
    if (end === 'closed') {
      await first.db.close();
    } else {
      disk = fs.killClone();
      abandon(first);
    }
    disk.setCapacity(disk.usedBytes);
    const again = await openOn(disk, options);
    expect(readContent(again.db).size).toBe(100);
    for (const write of [() => again.db.put('a', '1'), () => again.db.del(keyOf(1))]) {
      await expect(write()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
    }
    // A write that was refused then must not appear after another kill.
    const killed = await openOn(disk.killClone(), options);
    expect(readContent(killed.db).size).toBe(100);
    await killed.db.close();
    disk.setCapacity(undefined);
    await again.env.clock.run(1000);
    await again.db.put('a', '1');
    await again.db.flush();
    await again.db.close();
    const last = await openOn(disk, options);
    expect(readContent(last.db).size).toBe(101);
    await last.db.close();
  });
});

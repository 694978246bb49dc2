import { describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { openSim, rowsOf, text, TINY } from '../db-fixture.js';

/** The values are short, long or in the value log. They come from two tables and the memtable. */
async function openRows(): Promise<Db> {
  const { db } = await openSim({ ...TINY, autoCompaction: false });
  for (let i = 100; i < 500; i++) {
    const length = i % 50 === 0 ? 5000 : (i * 7) % 900;
    await db.put(`key${i}`, `${i}`.padEnd(length, '.'));
  }
  await db.flush();
  // Neighbours come from two tables, some of them one by one.
  for (let i = 102; i < 500; i += i < 300 ? 3 : 1 + (i % 9)) await db.put(`key${i}`, `new ${i}`.padEnd(i, '-'));
  await db.flush();
  await db.put('key300', 'newer');
  return db;
}

describe('rows with reused memory', () => {
  it.each([{}, { reverse: true }, { limit: 77 }, { prefix: 'key3' }, { keysOnly: true }])(
    'stay valid until the next one is read (%j)',
    async (options) => {
      await using db = await openRows();
      expect(rowsOf(db.scan({ ...options, reuse: true }))).toEqual(rowsOf(db.scan(options)));
    },
  );

  it('stay valid for a whole batch of take', async () => {
    await using db = await openRows();
    const [scan, plain] = [db.scan({ reuse: true }), db.scan()];
    for (const count of [1, 3, 250, 7, 500]) {
      expect(rowsOf(scan.take(count))).toEqual(rowsOf(plain.take(count)));
    }
  });

  it('also work with async iteration', async () => {
    await using db = await openRows();
    const rows: (string | undefined)[] = [];
    for await (const { value } of db.scan({ reuse: true })) rows.push(text(value));
    expect(rows).toEqual(Array.from(db.scan(), ({ value }) => text(value)));
  });

  it('are not overwritten by another scan, even after their own has reached its limit', async () => {
    await using db = await openRows();
    const last = db.scan({ limit: 5, reuse: true }).take(5);
    const outer = db.scan({ gte: 'key110', reuse: true });
    const row = outer.next();
    expect(rowsOf(db.scan({ gte: 'key400', reuse: true }))).toHaveLength(100);
    expect(text(row?.value)).toBe('110'.padEnd(770, '.'));
    expect(rowsOf(last)).toEqual(rowsOf(db.scan({ limit: 5 })));
  });

  it('keep their keys and their short values in a scan of any length', async () => {
    await using db = await openRows();
    const kept = (reuse: boolean): unknown[] =>
      [...db.scan({ reuse })].map((row) => (row.value.length <= 64 ? row : row.key));
    expect(kept(true)).toEqual(kept(false));
  });

  it.each(['key110', 'key300'])('outlive a scan that is left early (%s)', async (gte) => {
    const db = await openRows();
    await db.put('key300', 'in the memtable'.repeat(9));
    const expected = db.scan({ gte, limit: 1 }).next();
    const [row] = db.scan({ gte, reuse: true });
    const value = row?.value;
    rowsOf(db.scan({ reuse: true }));
    await db.close();
    expect({ key: row?.key, value }).toEqual(expected);
  });

  it.each([{}, { limit: 10 }])('do no harm after the end of their scan (%j)', async (options) => {
    await using db = await openRows();
    let last: Uint8Array = new Uint8Array(0);
    for (const { value } of db.scan({ ...options, prefix: 'key11', reuse: true })) last = value;
    const expected = rowsOf(db.scan({ reverse: true }));
    rowsOf(db.scan({ reuse: true }));
    // A late write to the value must not reach the blocks of another scan.
    const other = db.scan({ reverse: true });
    const first = other.take(1);
    new Uint8Array(last.buffer).fill(7);
    expect(rowsOf([...first, ...other])).toEqual(expected);
  });

  it('can be overwritten by the caller without harm to the database', async () => {
    await using db = await openRows();
    await db.put('key300', 'in the memtable'.repeat(9));
    const expected = rowsOf(db.scan());
    const scan = db.scan({ reuse: true });
    for (let i = 0; i < 250; i++) {
      const row = scan.next();
      expect((row?.value.byteOffset as number) % 8).toBe(0);
      for (const bytes of [row?.key, row?.value]) new Uint8Array(bytes?.buffer as ArrayBuffer).fill(7);
    }
    scan.seek('');
    expect(rowsOf(scan)).toEqual(expected);
    expect(rowsOf(db.scan())).toEqual(expected);
  });

  it('are correct if the rows between them are deleted and block buffers are reused', async () => {
    const prng = new Prng(6);
    const { db } = await openSim({ blockBytes: 4096, cacheBytes: 0, autoCompaction: false });
    // All values have the same length, so they are at the same offsets in their blocks.
    for (let i = 10_000; i < 12_000; i++) await db.put(`key${i}`, `${i}`.repeat(100));
    await db.flush();
    for (let i = 10_000; i < 12_000; i++) {
      i += 1 + prng.below(3);
      const gap = prng.below(40);
      if (gap > 0) await db.deleteRange(`key${i}`, `key${i + gap}`);
      i += gap - 1;
    }
    for (const reverse of [false, true]) {
      const plain = rowsOf(db.scan({ reverse }));
      expect(rowsOf(db.scan({ reverse, reuse: true }))).toEqual(plain);
      expect(rowsOf(db.scan({ reverse, reuse: true }).take(2000))).toEqual(plain);
    }
    await db.close();
  });
});

/** findLargest. */

import { describe, expect, it } from 'vitest';
import { type Db, openDb } from '../../../src/engine/db.js';
import { findLargest, type Largest } from '../../../src/tools/diagnose/largest.js';
import { createDbEnv } from '../../engine/db-fixture.js';

const textOf = (key: Uint8Array | undefined): string | undefined => key && String(Buffer.from(key));

async function found(db: Db, count: number, depth: number): Promise<Largest> {
  return findLargest(db, {}, { count, depth, onProgress: () => Promise.resolve() });
}

async function opened(rows: Readonly<Record<string, number>>): Promise<Db> {
  const db = await openDb(createDbEnv(), '/db', { valueThreshold: 500 });
  for (const [key, bytes] of Object.entries(rows)) await db.put(key, 'v'.repeat(bytes));
  return db;
}

describe('findLargest', () => {
  it('adds up prefixes, and names the largest keys, values in the value log too', async () => {
    await using db = await opened({
      'user:1:name': 10,
      'user:1:photo': 4000,
      'user:2:name': 20,
      'log/a': 100,
      '!sub!x': 50,
      row1: 5,
      'row1:x': 1,
      row2: 6,
      plain: 7,
    });
    await db.flush();
    const { rows, bytes, prefixes, keys } = await found(db, 10, 1);
    expect(rows).toBe(9);
    expect(bytes).toBe([...db.scan()].reduce((sum, r) => sum + r.key.length + r.value.length, 0));
    expect(prefixes.map((one) => [textOf(one.prefix), one.rows, one.largest_value_bytes])).toEqual([
      ['user:', 3, 4000],
      ['log/', 1, 100],
      ['!sub!', 1, 50],
      ['row', 2, 6],
      [undefined, 1, 7],
      ['row1:', 1, 1],
    ]);
    expect([textOf(keys[0]?.key), keys[0]?.value_bytes]).toEqual(['user:1:photo', 4000]);
    expect(keys).toHaveLength(9);
    const deeper = await found(db, 2, 2);
    expect(deeper.prefixes.map((one) => textOf(one.prefix))).toEqual(['user:1:', undefined]);
    expect(deeper.keys.map(({ key }) => textOf(key))).toEqual(['user:1:photo', 'log/a']);
  });

  it('finds nothing in nothing', async () => {
    await using db = await opened({});
    expect(await found(db, 5, 1)).toEqual({ rows: 0, bytes: 0, prefixes: [], keys: [] });
  });
});

it('findLargest reports its progress among deleted rows, so that Ctrl-C can end it', async () => {
  const db = await opened({ z: 600 });
  const keys = Array.from({ length: 5000 }, (_, i) => `k${i}`);
  await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v' })));
  await db.batch(keys.map((key) => ({ type: 'del', key })));
  const reports: number[] = [];
  const onProgress = (rows: number) => Promise.resolve(void reports.push(rows));
  const { rows, bytes } = await findLargest(db, {}, { count: 1, depth: 1, onProgress });
  expect({ rows, bytes, first: reports[0] }).toEqual({ rows: 1, bytes: 601, first: 0 });
  await db.close();
});

/** The steps of visitRowSizes must be short enough for Ctrl-C on a slow disk, and must not follow each row. */

import { expect, it } from 'vitest';
import { type Db, openDb } from '../../../src/engine/db.js';
import { visitRowSizes } from '../../../src/tools/row-store/row-sizes.js';
import { createDbEnv } from '../../engine/db-fixture.js';

const LARGE = 32 * 1024;
const keysOf = (rows: number, bytes: number) => Array.from({ length: rows }, (_, i) => `${i}`.padEnd(bytes));

async function opened(keys: string[], value: string): Promise<Db> {
  const db = await openDb(createDbEnv(), '/db', { valueThreshold: 500 });
  for (const key of keys) await db.put(key, value);
  await db.flush();
  return db;
}

async function walk(db: Db) {
  const seen = { rows: 0, bytes: 0, steps: 0 };
  await visitRowSizes(
    db,
    {},
    (row) => {
      seen.rows++;
      seen.bytes += row.value_bytes;
    },
    () => (++seen.steps > 1000 ? Promise.reject(new Error('The walk makes no progress')) : Promise.resolve()),
  );
  return seen;
}

it('ends a step after a few large keys', async () => {
  await using db = await opened(keysOf(100, LARGE), 'v');
  expect(await walk(db)).toEqual({ rows: 100, bytes: 100, steps: 12 });
});

it('does not end a step for the values of the value log, which it does not read', async () => {
  await using db = await opened(keysOf(100, 10), 'v'.repeat(LARGE));
  expect(await walk(db)).toEqual({ rows: 100, bytes: 100 * LARGE, steps: 0 });
});

it('ends steps among large deleted keys, and gets past them when it knows that they are dead', async () => {
  const keys = keysOf(600, LARGE);
  await using db = await opened(keys, 'v');
  using _ = db.snapshot();
  for (const key of keys) await db.del(key);
  await db.put('z', 'live');
  await db.flush();
  const first = await walk(db);
  expect(first).toMatchObject({ rows: 1, bytes: 4 });
  expect(first.steps).toBeGreaterThanOrEqual(4);
  for (let i = 0; i < 3; i++) expect(await walk(db)).toMatchObject({ rows: 1, bytes: 4 });
});

import { expect, it } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { createDbEnv, WORKDIR } from '../db-fixture.js';

const rowsOf = (prefix: string, count: number, bytes: number) =>
  Array.from({ length: count }, (_, i) => ({
    type: 'put' as const,
    key: `${prefix}${i}`,
    value: new Uint8Array(bytes),
  }));

// The number of small rows decides where the blocks of the table begin.
it.each([2000, 2010, 2025])('finds large values whose pointers share a block with %i small rows', async (small) => {
  await using db = await openDb(createDbEnv(), WORKDIR, {});
  await db.batch([...rowsOf('event:', small, 40), ...rowsOf('file:', 8, 500 * KIB), ...rowsOf('user:', small, 40)]);
  await db.flush();
  const { rows, bytes } = db.estimate({ prefix: 'file:' });
  expect(rows).toBeGreaterThanOrEqual(8);
  expect(bytes / (8 * 500 * KIB)).toBeCloseTo(1, 1);
  await db.clear({ prefix: 'file:' });
  expect(db.estimate({ prefix: 'file:' })).toEqual({ rows: 0, bytes: 0 });
});

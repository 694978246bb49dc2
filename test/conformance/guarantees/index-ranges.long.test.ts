/**
 * The guarantees of isolation and durability for the scans and counts of an index, for range deletes and for `drop`.
 */

import { expect } from 'vitest';
import { attempt, CONFLICT, contentOf, fill, guarantee, guaranteeUnless, keysOf, type Txn } from './guarantee.js';

const indexed = guaranteeUnless('has no indexes');

indexed('a scan of an index reads one snapshot', async ({ rows, other }) => {
  const keys = keysOf(110);
  await fill(rows, keys);
  const scan = (await rows.index('n', { fields: ['n'] })).scan();
  await scan.next();
  await fill(other.rows, [...keys.slice(-5), 'z'], 2);
  expect(await scan.take(999)).toEqual(keys.slice(1).map((key) => ({ key, value: { n: 1 } })));
});

indexed('a commit validates what it has scanned or counted in an index', async ({ rows, other }) => {
  const byN = await rows.index('n', { fields: ['n'] });
  const ends = [];
  await fill(rows, 'a');
  for (const call of ['scan', 'count'] as const) {
    const read = async (txn: Txn): Promise<void> => {
      const [index, range] = [txn.in(byN), { prefix: [1] } as const];
      await (call === 'scan' ? index.scan(range).take(9) : index.count(range));
      txn.put('zz', { n: 9 });
    };
    ends.push([
      await attempt(rows, read, () => other.rows.put(call, { n: 1 })),
      await attempt(rows, read, () => other.rows.put('a', { n: 1, text: call })),
      await attempt(rows, read, () => other.rows.put(`${call} outside`, { n: 2 })),
    ]);
  }
  // A count has not read the row, so a change of its other fields is no conflict.
  expect(ends).toEqual([
    [CONFLICT, CONFLICT, 'ok'],
    [CONFLICT, 'ok', 'ok'],
  ]);
});

guarantee('a range delete conflicts with a new row in its range', async ({ rows, other }) => {
  await fill(rows, 'az');
  const remove = async (txn: Txn): Promise<void> => {
    txn.deleteRange('a', 'zz');
    await txn.get('zzz');
  };
  expect(await attempt(rows, remove, () => fill(other.rows, 'p'))).toBe(CONFLICT);
  expect(await contentOf(rows)).toBe('a=1 p=1 z=1');
});

indexed('a drop survives a power loss', async ({ second, form, restart }) => {
  await second.put('a', { n: 1 }, { durability: 'disk' });
  await second.drop();
  form.cutPower();
  expect(await (await restart()).second.check()).toMatchObject({ rows: 0, indexes: [] });
});

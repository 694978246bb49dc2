/** Tests the sections "Modifying a row" and "Modifying a row in a transaction" of docs/reference/guarantees.md. */

import { expect, vi } from 'vitest';
import { contentOf, guarantee, type Row, type Rows, times } from './guarantee.js';

const increment = ({ n }: Row): Row => ({ n: n + 1 });

guarantee('modify loses no change of another program, and creates no row', async ({ rows, other }) => {
  await rows.put('a', { n: 0 });
  const results = await times(8, (i) => (i % 2 === 0 ? rows : other.rows).modify('a', increment));
  expect(new Set(results.map((row) => row?.n)).size).toBe(8);
  await rows.put('z', { n: 0 });
  const deleting = async (row: Row): Promise<Row> => {
    await Promise.resolve();
    await other.rows.del('z');
    return row;
  };
  expect(await rows.modify('z', deleting)).toBeUndefined();
  expect(await contentOf(rows)).toBe('a=8');
});

guarantee('modify keeps the expiry time unless it gets a TTL', async ({ rows, advance }) => {
  for (const key of 'az') await rows.put(key, { n: 0 }, { ttlMs: 1000 });
  const { expiresAt } = (await rows.getEntry('a'))!;
  await rows.modify('a', increment);
  await rows.modify('z', increment, { ttlMs: 60_000 });
  expect(await rows.getEntry('a')).toMatchObject({ value: { n: 1 }, expiresAt });
  await rows.modify('a', (row) => advance(2000).then(() => increment(row)));
  expect(await contentOf(rows)).toBe('z=1');
});

guarantee('modify sees a put that was not awaited', async ({ rows, form, advance }) => {
  const [, row] = await Promise.all([rows.put('a', { n: 1 }), rows.modify('a', increment)]);
  expect(row).toEqual({ n: 2 });
  void advance(100).then(form.holdSyncs());
  const fn = vi.fn(increment);
  await Promise.all([rows.put('a', { n: 10 }, { durability: 'disk' }), rows.modify('a', fn)]);
  expect([fn.mock.calls, await contentOf(rows)]).toEqual([[[{ n: 10 }]], 'a=11']);
});

guarantee('modify refuses a primitive for an object, and a part of an object that was changed', async ({ rows }) => {
  type Ticket = Row & { done: unknown; tags: string[]; sub: { done: unknown } };
  const ticket: Ticket = { n: 1, done: false, tags: ['new'], sub: { done: true } };
  const mistakes: ((row: Ticket) => unknown)[] = [
    (row) => (row.done = true),
    (row) => (row.done = null),
    (row) => row.tags.push('bug'),
    (row) => Promise.resolve((row.done = 'yes')),
    (row) => (row.done = new Date(0)),
    (row) => Promise.resolve((row.sub.done = ['b'])),
    (row) => Object.assign(row.sub, { done: false }),
    (row) => row.tags.splice(0, 1),
    // These functions leave every value as it is.
    (row) => row.n,
    (row) => (row.done = false),
    (row) => (row.sub.done = true),
    (row) => (row.tags = ['new']),
    (row) => row.sub,
    (row) => Promise.resolve().then(() => (row.sub.done = true)),
    function (ticket) {
      return (ticket.done = false);
    },
  ];
  await rows.put('a', ticket);
  for (const fn of mistakes as Parameters<Rows['modify']>[1][]) {
    await expect(rows.modify('a', fn)).rejects.toThrow('Return the whole row');
    await expect(rows.transaction((txn) => txn.modify('a', fn))).rejects.toMatchObject({
      code: 'NOKV_INVALID',
    });
  }
  expect(await rows.modify('a', (row) => Object.assign(row, { n: 2 }))).toEqual({
    ...ticket,
    n: 2,
  });
  const unwrap = vi.fn((row: Row) => ({ ...(row as Ticket).sub }) as never);
  expect([await rows.modify('a', unwrap), unwrap.mock.calls.length]).toEqual([ticket.sub, 1]);
  await rows.put('a', ticket);
  const migrate = (row: Row) => {
    (row as Ticket).sub.done = 2;
    return (row as Ticket).sub as never;
  };
  await expect(rows.modify('a', migrate)).rejects.toThrow('returned a part of its argument');
  expect(await rows.get('a')).toEqual(ticket);
});

guarantee('modify of a transaction commits with it, and applies once', async ({ rows, second, other }) => {
  await rows.put('a', { n: 0 });
  const failing = second.transaction(async (txn) => {
    await txn.in(rows).modify('a', increment);
    throw new Error('own');
  });
  await expect(failing).rejects.toThrow('own');
  await times(4, (i) => {
    const program = i % 2 === 0 ? { rows, second } : other;
    return program.second.transaction(async (txn) => {
      const row = await txn.in(program.rows).modify('a', increment);
      txn.put(`k${row?.n}`, { n: 1 });
    });
  });
  expect([await contentOf(rows), await contentOf(second)]).toEqual(['a=4', 'k1=1 k2=1 k3=1 k4=1']);
});

guarantee('modify of a transaction sees its writes, and keeps their expiry', async ({ rows, advance }) => {
  await rows.put('a', { n: 0 }, { ttlMs: 1000 });
  for (const key of 'bcd') await rows.put(key, { n: 0 });
  await rows.transaction(async (txn) => {
    txn.del('b');
    txn.put('z', { n: 10 }, { ttlMs: 1000 });
    await txn.modify('c', increment, { ttlMs: 1000 });
    for (const key of 'aabcdzz') await txn.modify(key, increment);
    const savepoint = txn.savepoint();
    await txn.modify('d', increment);
    txn.rollbackTo(savepoint);
  });
  expect(await contentOf(rows)).toBe('a=2 c=2 d=1 z=12');
  await advance(2000);
  expect(await contentOf(rows)).toBe('d=1');
});

guarantee('concurrent calls of modify in a transaction keep their order, and lose no write', async ({ rows }) => {
  for (const key of 'abz') await rows.put(key, { n: 0 });
  await rows.transaction(async (txn) => {
    await times(4, async (i) => txn.modify('a', ({ n }) => ({ n: 10 * n + i + 1 })));
    const calls = [txn.modify('b', increment), txn.modify('z', increment)];
    txn.put('b', { n: 50 });
    txn.deleteRange('y', 'zz');
    for (const call of calls) await call;
  });
  // On a cluster, the put precedes the function, which then gets its row.
  expect(await contentOf(rows)).toMatch(/^a=1234 b=5[01]$/);
});

guarantee('a transaction fails instead of losing a write to its own modify', async ({ rows, advance }) => {
  await rows.put('a', { n: 0 });
  const slow = (row: Row): Promise<Row> => advance(10).then(() => increment(row));
  const twice = rows.transaction((txn) => times(2, async () => txn.modify('a', slow)));
  await expect(twice).rejects.toThrow('while the function ran');
  const nested = rows.transaction((txn) =>
    txn.modify('a', async (row) => (await txn.modify('a', increment), increment(row))),
  );
  await expect(nested).rejects.toThrow('while the function ran');
  const unawaited = rows.transaction((txn) => {
    void txn.modify('a', slow);
    txn.put('z', { n: 1 });
  });
  await expect(unawaited).rejects.toThrow('was not awaited');
  await advance(100);
  expect(await contentOf(rows)).toBe('a=0');
});

guarantee('rollbackTo cancels the running calls of modify', async ({ rows, advance }) => {
  for (const key of 'ab') await rows.put(key, { n: 0 });
  const slow = (row: Row): Promise<Row> => advance(10).then(() => increment(row));
  await rows.transaction(async (txn) => {
    const savepoint = txn.savepoint();
    const call = txn.modify('a', slow);
    expect(() => txn.savepoint()).toThrow('was not awaited');
    txn.rollbackTo(savepoint);
    await expect(call).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    await txn.modify('b', slow);
  });
  let cancelled: Promise<unknown> | undefined;
  await rows.transaction((txn) => {
    const savepoint = txn.savepoint();
    cancelled = Promise.resolve(txn.modify('a', slow)).catch(() => 'failed');
    txn.rollbackTo(savepoint);
    txn.put('z', { n: 1 });
  });
  expect([await cancelled, await contentOf(rows)]).toEqual(['failed', 'a=0 b=1 z=1']);
});

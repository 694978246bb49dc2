/** `add`, `min` and `max`, conditions, versions of rows and `keepExpiry` in an embedded database. */

import { describe, expect, it, vi } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { newEnv, openBytes } from './fixture.js';

async function openCounters(options: OpenOptions = {}) {
  const env = newEnv();
  const encodings = { keyEncoding: 'utf8', valueEncoding: 'json' } as const;
  return { env, db: await openDb(env, '/db', { ...options, ...encodings }) };
}

describe('add, min and max', () => {
  it('return the new number, in every encoding that has numbers', async () => {
    const db = await openBytes();
    for (const valueEncoding of ['json', 'msgpack', 'utf8'] as const) {
      const rows = db.collection(valueEncoding, { valueEncoding });
      const results = [rows.add('n', 300), rows.min('n', 7), rows.max('n', 2), rows.add('n', -0.5)];
      expect(await Promise.all(results)).toEqual([300, 7, 7, 6.5]);
      expect(rows.get('n')).toBe(valueEncoding === 'utf8' ? '6.5' : 6.5);
    }
    expect([await db.min('a', 4), await db.max('b', -4), await db.add('a', 1)]).toEqual([4, -4, 5]);
    expect(await db.add('m', 200, { valueEncoding: 'msgpack' })).toBe(200);
    expect(db.getEntry('m', { valueEncoding: 'msgpack' })?.value).toBe(200);
  });

  it.each([{}, { durability: 'disk' }, { valueThreshold: 1 }] as const)(
    'see the writes that are not visible yet, in order, with %o',
    async (options) => {
      const { db } = await openCounters(options);
      const writes = [db.put('n', 1000)];
      const results = [db.add('n', 1)];
      await Promise.resolve();
      results.push(db.add('n', 1));
      writes.push(db.del('n'));
      results.push(db.add('n', 5));
      writes.push(db.deleteRange('a', 'z'));
      results.push(db.add('n', 7));
      writes.push(db.deleteRange('o', 'z'));
      results.push(db.add('n', 1));
      await Promise.all(writes);
      expect([await Promise.all(results), db.get('n')]).toEqual([[1001, 1002, 5, 7, 8], 8]);
    },
  );

  it('share their syncs, and stay exact while memtables fill', async () => {
    const { db, env } = await openCounters({ durability: 'disk', memtableBytes: 65_536 });
    const results = await Promise.all(Array.from({ length: 5000 }, () => db.add('n', 1)));
    expect(results).toEqual(results.map((_, i) => i + 1));
    expect(db.stats().txns_started).toBe(0);
    await db.close();
    expect((await openDb(env, '/db', { valueEncoding: 'json' })).get('n')).toBe(5000);
  });

  it('do not count an operation that has failed', async () => {
    const { db, env } = await openCounters();
    await db.add('n', 1);
    env.fs.injectFault({ op: 'write', errno: 'ENOSPC' });
    await expect(db.add('n', 10)).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    expect(await db.add('n', 1)).toBe(2);
  });

  it('set the expiry only when they create the key', async () => {
    const { db, env } = await openCounters();
    const expiresAt = env.clock.nowMs() + 100;
    await db.add('n', 1, { ttlMs: 100 });
    env.clock.advance(60);
    expect(await db.add('n', 1, { ttlMs: 100 })).toBe(2);
    expect(db.getEntry('n')).toMatchObject({ value: 2, expiresAt });
    env.clock.advance(40);
    expect(await db.add('n', 1)).toBe(1);
    expect(db.getEntry('n')?.expiresAt).toBe(0);
  });

  it('refuse bad operands, other values and overflows, and write nothing then', async () => {
    const { db } = await openCounters();
    await db.put('text', 'seven');
    await db.put('large', Number.MAX_SAFE_INTEGER);
    await expect(db.add('n', '1' as never)).rejects.toThrow(TypeError);
    for (const operand of [NaN, Infinity, 2 ** 53]) await expect(db.max('n', operand)).rejects.toThrow(RangeError);
    await expect(db.add('n', 1, { ifAbsent: true } as never)).rejects.toThrow('unknown name');
    await expect(db.add('n', 1, { valueEncoding: 'ordered' })).rejects.toThrow('must be json');
    await expect(db.add('large', 1)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    const batch = db.batch([
      { type: 'add', key: 'n', value: 1 },
      { type: 'add', key: 'text', value: 1 },
    ]);
    await expect(batch).rejects.toThrow('Cannot update key text: its value is not a number');
    expect(db.getMany(['n', 'text', 'large'])).toEqual([undefined, 'seven', 2 ** 53 - 1]);
  });

  it.each([{}, { ifAbsent: true }])('follow the earlier operations of a batch with %o', async (condition) => {
    const { db } = await openCounters();
    const stock = db.collection('stock', { valueEncoding: 'msgpack' });
    await db.batch(['a', 'b', 'c'].map((key) => ({ type: 'put', key, value: 100 })));
    await db.batch([
      { type: 'put', key: 'new', value: 1, ...condition },
      { type: 'add', key: 'new', value: 1 },
      { type: 'add', key: 'a', value: 1 },
      { type: 'min', key: 'a', value: 50 },
      { type: 'deleteRange', start: 'b', end: 'c' },
      { type: 'add', key: 'b', value: 1 },
      { type: 'add', key: 'b', value: 1 },
      { type: 'add', key: 'c', value: 1 },
      { type: 'add', in: stock, key: 'tea', value: -200 },
    ]);
    expect([db.getMany(['new', 'a', 'b', 'c']), stock.get('tea')]).toEqual([[2, 50, 2, 101], -200]);
  });
});

describe.each([{}, { durability: 'disk' }, { valueThreshold: 1 }] as const)('conditional writes with %o', (options) => {
  it('take effect in the order of their calls, and see the writes that are not visible yet', async () => {
    const { db } = await openCounters(options);
    const writes = [
      db.put('a', 1, { ifAbsent: true }),
      db.del('a'),
      db.put('b', 1, { ifAbsent: false }),
      db.put('b', 2),
      db.put('b', 3, { ifValue: 2 }),
      db.put('c', 100, { ifAbsent: true }),
      db.add('c', -1),
      db.del('c', { ifValue: 100 }),
      db.put('d', 1),
      db.clear({ prefix: 'd' }),
      db.batch([
        { type: 'put', key: 'd', value: 2 },
        { type: 'put', key: 'd', value: 3, ifAbsent: true },
      ]),
    ];
    const ends = await Promise.allSettled(writes);
    expect(ends.flatMap(({ status }, i) => (status === 'rejected' ? [i] : []))).toEqual([7]);
    expect(db.getMany(['a', 'b', 'c', 'd'])).toEqual([undefined, 3, 99, 3]);
  });

  it('fail only when the write that they have lost to is visible', async () => {
    const { db } = await openCounters(options);
    const winner = db.put('k', 1);
    expect(await db.put('k', 2, { ifAbsent: true }).catch(() => db.get('k'))).toBe(1);
    await winner;
  });

  it('report no conflict with a write that has failed', async () => {
    const { db, env } = await openCounters(options);
    await db.put('other', 1);
    env.fs.injectFault({ op: 'write', errno: 'ENOSPC' });
    const ends = await Promise.allSettled([db.put('k', 1), db.put('k', 2, { ifAbsent: true })]);
    expect(ends).toMatchObject(Array(2).fill({ reason: { code: 'NOKV_NO_SPACE' } }));
  });
});

describe('a conditional write', () => {
  it('sees a pending range delete from its start key up to, but not including, its end key', async () => {
    const db = await openDb(newEnv(), '/db');
    const keys = ['a', 'b', 'c', 'd'];
    await Promise.all(keys.map((key) => db.put(key, 'old')));
    const deleted = db.deleteRange('b', 'd');
    const ends = await Promise.allSettled(keys.map((key) => db.put(key, 'new', { ifAbsent: true })));
    await deleted;
    expect(ends.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled', 'rejected']);
  });

  it('keeps its place and its expected value while it waits for room', async () => {
    const db = await openDb(newEnv(), '/db', { memtableBytes: 65_536 });
    const writes = Array.from({ length: 1000 }, (_, i) => db.put(`${i}`, new Uint8Array(900)));
    const expected = Buffer.from('old');
    writes.push(db.put('k', 'old'), db.put('k', 'new', { ifValue: expected }));
    writes.push(db.del('k', { ifValue: 'new' }));
    expected.fill(0);
    await Promise.all(writes);
    expect([db.has('k'), db.stats().write.stall_count > 0]).toEqual([false, true]);
  });

  it('reports an unmet condition although the disk is full', async () => {
    const { db, env } = await openCounters();
    env.fs.setCapacity(env.fs.usedBytes + 400_000);
    await db.put('k', 1);
    const large = 'v'.repeat(200_000);
    const ends = await Promise.allSettled([db.put('k', large, { ifAbsent: true }), db.put('k', large, { ifValue: 1 })]);
    expect(ends).toMatchObject([{ reason: { code: 'NOKV_CONFLICT' } }, { reason: { code: 'NOKV_NO_SPACE' } }]);
  });

  it('has one time for its conditions, its updates and its TTLs', async () => {
    const { db, env } = await openCounters();
    let nowMs = env.clock.nowMs();
    vi.spyOn(env.clock, 'nowMs').mockImplementation(() => ++nowMs);
    await db.batch([
      { type: 'put', key: 'a', value: 1, ttlMs: 1, ifAbsent: true },
      { type: 'put', key: 'b', value: 1, ttlMs: 1 },
      { type: 'add', key: 'b', value: 1 },
    ]);
    const [a, b] = ['a', 'b'].map((key) => [...db.versions(key)][0]);
    expect(b).toMatchObject({ value: 2, expiresAt: a?.expiresAt });
    // The row expires at each reading of the clock in turn.
    for (let ttlMs = 1; ttlMs < 20; ttlMs++) {
      await db.put('k', 1, { ttlMs });
      await Promise.allSettled([db.put('k', 2, { ifValue: 1, keepExpiry: true })]);
      expect([...db.versions('k')][0]?.expiresAt).toBeGreaterThan(0);
    }
  });
});

describe('atomic operations in a transaction', () => {
  it('cause no conflicts', async () => {
    const { db } = await openCounters({ durability: 'disk' });
    const order = (i: number) =>
      db.update((txn) => {
        txn.put(`order:${i}`, txn.get('price') ?? 1);
        txn.add('orders', 2);
        txn.add('orders', -1);
        txn.max('last', i);
      });
    await Promise.all(Array.from({ length: 50 }, (_, i) => order(i)));
    expect(db.getMany(['orders', 'last'])).toEqual([50, 49]);
  });

  it.each(['serializable', 'snapshot'] as const)('conflict once they are read, with %s', async (isolation) => {
    const { db } = await openCounters();
    await db.put('n', 10);
    const [byGet, byScan] = [db.begin({ isolation }), db.begin({ isolation })];
    for (const txn of [byGet, byScan]) txn.add('n', 1);
    expect([byGet.get('n'), [...byScan.scan()]]).toEqual([11, [{ key: 'n', value: 11 }]]);
    await db.add('n', 1);
    for (const txn of [byGet, byScan]) await expect(txn.commit()).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  });

  it('apply to the row that was read, even if it has expired since', async () => {
    const { db, env } = await openCounters();
    const expiresAt = env.clock.nowMs() + 100;
    await db.put('stock', 5, { expiresAt });
    await db.update((txn) => {
      if (txn.has('stock')) txn.add('stock', -1);
      env.clock.advance(100);
    });
    expect([...db.versions('stock')][0]).toMatchObject({ value: 4, expiresAt });
  });

  it('build on its own writes, and are undone with a savepoint', async () => {
    const { db } = await openCounters();
    await db.batch(['a', 'b', 'c'].map((key) => ({ type: 'put', key, value: 100 })));
    await db.update((txn) => {
      txn.put('a', 1);
      txn.del('b');
      for (const key of ['a', 'b', 'c']) txn.add(key, 1);
      const savepoint = txn.savepoint();
      txn.min('c', 0);
      txn.rollbackTo(savepoint);
    });
    expect(db.getMany(['a', 'b', 'c'])).toEqual([2, 1, 101]);
  });
});

describe('the version and the expiry of a row', () => {
  it('decide a conditional write, even if the value is the same again', async () => {
    const { db } = await openCounters();
    const unmet = { code: 'NOKV_CONFLICT', details: { reason: 'condition' } };
    await db.put('k', 'a', { ifVersion: db.getEntry('k')?.version });
    const first = db.getEntry('k')?.version;
    await expect(db.put('k', 'b', { ifVersion: undefined })).rejects.toMatchObject(unmet);
    await db.put('k', 'a');
    await expect(db.del('k', { ifVersion: first })).rejects.toMatchObject(unmet);
    const second = db.getEntry('k')?.version;
    await db.compact();
    expect(db.view((txn) => txn.getEntry('k'))).toEqual({
      value: 'a',
      version: second,
      expiresAt: 0,
    });
    await db.del('k', { ifVersion: second });
    await expect(db.put('k', 'c', { ifVersion: second })).rejects.toMatchObject(unmet);
    await expect(db.put('k', 'c', { ifVersion: 0 })).rejects.toThrow(RangeError);
    await expect(db.put('k', 'c', { ifVersion: 1, ifAbsent: true })).rejects.toThrow(RangeError);
  });

  it('stay with keepExpiry in a put, a conditional put and a transaction', async () => {
    const { db, env } = await openCounters();
    const expiresAt = env.clock.nowMs() + 100;
    const keep = { keepExpiry: true, ttlMs: 100 };
    await db.put('k', 1, keep);
    env.clock.advance(10);
    await db.put('k', 2, keep);
    await db.put('k', 3, { ...keep, ifValue: 2 });
    await db.update((txn) => {
      txn.put('k', 4, keep);
      txn.add('k', 1);
      expect(txn.getEntry('k')).toEqual({ value: 5, version: 0, expiresAt });
    });
    expect(db.getEntry('k')).toMatchObject({ value: 5, expiresAt });
    await expect(db.put('k', 6, { keepExpiry: 1 as never })).rejects.toThrow(TypeError);
  });
});

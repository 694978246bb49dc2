/**
 * The part of the conformance suite for `add`, `min`, `max`, versions and `keepExpiry`. The keys lie in different
 * regions.
 */

import { expect } from 'vitest';
import type { DatabaseTransaction } from '../../src/library/types/database.js';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;

const times = <T>(count: number, run: (i: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, i) => run(i)));
const conflict = (reason: string) => ({ code: 'NOKV_CONFLICT', details: { reason } });

export function testAtomicOperations(test: Test): void {
  test('returns the new number, in each encoding of numbers', async ({ db, bytes }) => {
    expect(await db.add('a', 100)).toBe(100);
    expect([await db.min('a', 7), await db.max('a', 3), await db.max('h', -0.5)]).toEqual([7, 7, -0.5]);
    const packed = db.collection<string, number>('packed', {
      keyEncoding: 'utf8',
      valueEncoding: 'msgpack',
    });
    await packed.put('n', 300);
    expect([await packed.add('n', -600), await packed.get('n')]).toEqual([-300, -300]);
    expect(await bytes.add('z', 200, { valueEncoding: 'msgpack' })).toBe(200);
    expect(await bytes.getEntry('z', { valueEncoding: 'msgpack' })).toMatchObject({ value: 200 });
  });

  test('writes nothing if a key holds no number or would overflow', async ({ db }) => {
    await db.put('p', 'text', { valueEncoding: 'utf8' });
    await db.put('z', Number.MAX_SAFE_INTEGER);
    const refusal = { code: 'NOKV_ENCODING', outcome: 'none', details: { key: 'p' } };
    await expect(db.add('p', 1)).rejects.toMatchObject(refusal);
    await expect(db.add('z', 1)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
      details: { key: 'z' },
    });
    await db.collection('jobs').put('p', null as never);
    await expect(db.collection('jobs').add('p', 1)).rejects.toThrow('key p of the collection jobs');
    await expect(db.add('a', NaN)).rejects.toThrow(RangeError);
    const batch = db.batch(['a', 'p'].map((key) => ({ type: 'add', key, value: 1 })));
    await expect(batch).rejects.toMatchObject(refusal);
    expect(await db.get('a')).toBeUndefined();
  });

  test('applies the operations of a batch in order', async ({ db }) => {
    await db.batch(['a', 'h', 'p', 'z'].map((key) => ({ type: 'put', key, value: 100 })));
    await db.batch([
      { type: 'add', key: 'a', value: 1 },
      { type: 'min', key: 'a', value: 50 },
      { type: 'add', key: 'h', value: 7 },
      { type: 'deleteRange', start: 'h', end: 'i' },
      { type: 'add', key: 'h', value: 1 },
      { type: 'put', key: 'p', value: 1, ifValue: 100 },
      { type: 'add', key: 'p', value: 1 },
      { type: 'add', key: 'z', value: 1 },
    ]);
    expect(await db.getMany(['a', 'h', 'p', 'z'])).toEqual([50, 1, 2, 101]);
  });

  test('shows a transaction its own operations, which then conflict', async ({ db }) => {
    await db.batch(['a', 'c'].map((key) => ({ type: 'put', key, value: 10 })));
    const [byGet, byScan] = [db.begin({ isolation: 'snapshot' }), db.begin({ isolation: 'snapshot' })];
    for (const txn of [byGet, byScan]) {
      txn.del('c');
      for (const key of ['a', 'c', 'h']) txn.add(key, 1);
    }
    expect(await byGet.getMany(['a', 'c', 'h'])).toEqual([11, 1, 1]);
    expect((await byScan.scan().take(9)).map(({ value }) => value)).toEqual([11, 1, 1]);
    await db.add('a', 1);
    for (const txn of [byGet, byScan]) await expect(txn.commit()).rejects.toMatchObject(conflict('write'));
  });

  test('writes only at the version that was read', async ({ db }) => {
    await db.put('a', 1, { ifVersion: (await db.getEntry('a'))?.version });
    const first = (await db.getEntry('a'))?.version;
    await db.put('a', 1);
    const both = (ifVersion: number | undefined) =>
      db.batch([
        { type: 'del', key: 'a', ifVersion },
        { type: 'put', key: 'z', value: 2 },
      ]);
    for (const stale of [first, undefined]) await expect(both(stale)).rejects.toMatchObject(conflict('condition'));
    await both((await db.view(async (txn) => txn.getEntry('a')))?.version);
    expect(await db.getMany(['a', 'z'])).toEqual([undefined, 2]);
  });

  test('adds to a number that has whitespace around it', async ({ db }) => {
    await db.put('a', ' 41\r\n', { valueEncoding: 'utf8' });
    expect([await db.get('a'), await db.add('a', 1)]).toEqual([41, 42]);
  });

  test('tells a transaction what to use instead of a condition', async ({ db }) => {
    for (const condition of [{ ifVersion: 1 }, { ifAbsent: true }, { ifValue: 1 }] as object[]) {
      await expect(db.update((txn) => txn.put('a', 1, condition))).rejects.toThrow('getEntry');
      await expect(db.update((txn) => txn.del('a', condition))).rejects.toThrow('getEntry');
    }
  });

  test('accepts the expiry that getEntry returns for a row without one', async ({ db }) => {
    await db.put('a', 1);
    const expiry = { expiresAt: (await db.getEntry('a'))?.expiresAt ?? -1 };
    await db.put('a', 2, { ttlMs: 9000 });
    await db.put('a', 3, expiry);
    await db.batch([{ type: 'put', key: 'h', value: 3, ...expiry }]);
    await db.update((txn) => txn.put('p', 3, expiry));
    await db.add('z', 3, expiry);
    for (const key of 'ahpz') expect(await db.getEntry(key)).toMatchObject({ value: 3, expiresAt: 0 });
  });

  test('refuses an expiry time in seconds or as a duration, and accepts other times of the past', async ({ db }) => {
    const expiry = { expiresAt: 1_800_000_000 };
    await db.put('a', 1);
    const writes: (() => Promise<unknown>)[] = [
      () => db.put('a', 2, expiry),
      () => db.put('a', 2, { expiresAt: expiry.expiresAt + 0.5 }),
      () => db.batch([{ type: 'put', key: 'a', value: 2, ...expiry }]),
      () => db.add('a', 1, expiry),
      () => db.modify('a', (n) => n + 1, expiry),
      () => db.update((txn) => txn.put('a', 2, expiry)),
      () => db.update((txn) => txn.add('a', 1, expiry)),
    ];
    for (const write of writes) await expect(write()).rejects.toThrow('is a time in seconds');
    for (const expiresAt of [1000, 3_600_000, 999_999_999]) {
      await expect(db.put('a', 2, { expiresAt })).rejects.toThrow('pass a duration as ttlMs');
    }
    expect(await db.get('a')).toBe(1);
    for (const expiresAt of [1, Date.UTC(2000, 0, 1)]) await db.put('a', 2, { expiresAt });
    expect(await db.get('a')).toBeUndefined();
  });

  testExpiryDuringTransactions(test);

  test('keeps the expiry of an existing key', async ({ db, advance }) => {
    await db.add('a', 1, { ttlMs: 500 });
    const expiresAt = (await db.getEntry('a'))?.expiresAt;
    expect(expiresAt).toBeGreaterThan(0);
    await advance(20);
    await db.add('a', 1, { ttlMs: 500 });
    await db.put('a', 5, { keepExpiry: true });
    await db.update(async (txn) => {
      txn.put('a', 6, { keepExpiry: true, ttlMs: 9000 });
      txn.add('a', 1);
      txn.put('z', 1);
      expect(await txn.getEntry('a')).toEqual({ value: 7, version: 0, expiresAt });
    });
    expect(await db.getEntry('a')).toMatchObject({ value: 7, expiresAt });
    await advance(600);
    expect([await db.add('a', 1), (await db.getEntry('a'))?.expiresAt]).toEqual([1, 0]);
  });
}

type Step = (txn: DatabaseTransaction<string, number>, key: string) => unknown;

const READS: Readonly<Record<string, Step>> = {
  get: (txn, key) => txn.get(key),
  getEntry: (txn, key) => txn.getEntry(key),
  getAsync: (txn, key) => txn.getAsync(key),
  has: (txn, key) => txn.has(key),
  scan: (txn, key) => txn.scan({ gte: key, lte: key }).take(9),
  keys: (txn, key) => txn.scan({ gte: key, lte: key, keysOnly: true, reverse: true }).take(9),
};
const UPDATES: Readonly<Record<string, Step>> = {
  keepExpiry: (txn, key) => txn.put(key, 4, { keepExpiry: true }),
  add: (txn, key) => txn.add(key, -1),
  max: (txn, key) => txn.max(key, 7, { ttlMs: 60_000 }),
};

function testExpiryDuringTransactions(test: Test): void {
  const levels = [{ isolation: 'serializable' }, { isolation: 'snapshot' }, { detectConflicts: false }] as const;
  for (const level of levels) {
    const title = `brings back no row that was read and has expired, with ${JSON.stringify(level)}`;
    test(title, async ({ db, advance }) => {
      const cases = Object.entries(READS).flatMap(([readName, read]) =>
        Object.entries(UPDATES).flatMap(([updateName, update]) => [
          { key: `a ${readName} ${updateName}`, steps: [read, update] },
          { key: `h ${updateName} ${readName}`, steps: [update, read] },
        ]),
      );
      await db.batch(cases.map(({ key }) => ({ type: 'put', key, value: 5, ttlMs: 500 })));
      const transactions = await times(cases.length, async (i) => {
        const [txn, { key, steps }] = [db.begin(level), cases[i] as (typeof cases)[0]];
        for (const step of steps) await step(txn, key);
        // Some of the commits span two regions.
        if (i % 4 < 2) txn.put(`z${i}`, 1);
        return txn;
      });
      expect(await db.count()).toBe(cases.length);
      await advance(600);
      for (const txn of transactions) {
        await txn.commit().catch((error: unknown) => expect(error).toMatchObject({ code: 'NOKV_CONFLICT' }));
      }
      expect(await db.scan({ lt: 'z' }).take(99)).toEqual([]);
    });
  }

  test('commits in spite of an expired row that it has not both read and updated', async ({ db, advance }) => {
    await db.batch(['a', 'c', 'h'].map((key) => ({ type: 'put', key, value: 5, ttlMs: 500 })));
    const txn = db.begin({ isolation: 'snapshot' });
    expect(await txn.getMany(['c', 'h'])).toEqual([5, 5]);
    txn.add('a', 1);
    txn.put('h', 6);
    await advance(600);
    await txn.commit();
    expect(await db.getMany(['a', 'c', 'h'])).toEqual([1, undefined, 6]);
  });

  test('adds without a conflict to an expiring row that it has read before, with snapshot isolation', async ({
    db,
  }) => {
    await db.put('a', 5, { ttlMs: 60_000 });
    const txn = db.begin({ isolation: 'snapshot' });
    await txn.get('a');
    txn.add('a', 1);
    await db.put('a', 10);
    await txn.commit();
    expect(await db.getEntry('a')).toMatchObject({ value: 11, expiresAt: 0 });
  });
}

export function testLargeReadSet(test: Test): void {
  test('keeps an expiry after more reads than it records', async ({ db, advance }) => {
    const keys = Array.from({ length: 140 }, (_, i) => `a${i}`.padEnd(60_000, '.'));
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 1, ttlMs: 60_000 })));
    await db.put('z', 5, { ttlMs: 2000 });
    const txn = db.begin({ isolation: 'snapshot' });
    expect((await txn.scan().take(999)).length).toBe(141);
    txn.add('z', -1);
    txn.add('p', 1);
    await advance(2100);
    await txn.commit();
    expect(await db.getMany(['p', 'z'])).toEqual([1, undefined]);
  });
}

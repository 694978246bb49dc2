/** The part of the conformance suite for `modify` of plain handles. */

import { expect, expectTypeOf, vi } from 'vitest';
import type { TypedClient } from '../../src/library/client/index.js';
import type { Db } from '../../src/library/types/embedded.js';
import { IS_FULL } from '../support/depth.js';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;

const increment = (n: number): number => n + 1;

export function testModify(test: Test): void {
  test('changes a row of a database or collection, and leaves an absent row absent', async ({ db }) => {
    for (const rows of [db, db.collection('jobs')]) {
      const fn = vi.fn(increment);
      expect(await rows.modify('a', fn, { ttlMs: 9000 })).toBeUndefined();
      expect([fn.mock.calls, await rows.has('a')]).toEqual([[], false]);
      await rows.put('a', -1);
      expect(await rows.modify('a', increment)).toBe(0);
      expect(await rows.modify('a', (n) => Promise.resolve(n + 5), { durability: 'disk' })).toBe(5);
      expect(await rows.getEntry('a')).toMatchObject({ value: 5, expiresAt: 0 });
    }
  });

  test('works on bytes, copies its arguments, and takes encodings', async ({ bytes }) => {
    await bytes.put('a', '1');
    const [key, options] = [Buffer.from('a'), { expiresAt: 0 }];
    const call = bytes.modify(key, (value) => `${value.length}2`, options);
    key.fill(0);
    options.expiresAt = 1;
    expect(await call).toEqual(Buffer.from('12'));
    const text = await bytes.modify('a', (value) => value.concat('3'), { valueEncoding: 'utf8' });
    expectTypeOf(text).toEqualTypeOf<string | undefined>();
    expect(text).toBe('123');
  });

  test('keeps the exact expiry time unless the options set another', async ({ db, advance }) => {
    const expiryAfter = async (options: object): Promise<number> => {
      await db.modify('a', increment, options);
      return (await db.getEntry('a'))!.expiresAt;
    };
    await db.put('a', 1, { ttlMs: 9000 });
    const { expiresAt } = (await db.getEntry('a'))!;
    await advance(100);
    expect(await expiryAfter({ ttlMs: undefined })).toBe(expiresAt);
    expect(await expiryAfter({ ttlMs: 60_000 })).toBeGreaterThan(expiresAt + 50_000);
    expect(await expiryAfter({ expiresAt })).toBe(expiresAt);
    expect(await expiryAfter({ expiresAt: 0 })).toBe(0);
  });

  test('revives no row that expires or is deleted while its function runs', async ({ db, advance }) => {
    await db.put('a', 1, { ttlMs: 1000 });
    const slow = vi.fn(() => advance(2000).then(() => 2));
    await db.modify('a', slow);
    expect(slow).toHaveBeenCalledOnce();
    await db.put('z', 1);
    expect(await db.modify('z', () => Promise.resolve().then(() => db.del('z').then(() => 2)))).toBeUndefined();
    expect(await db.count()).toBe(0);
  });

  test('runs again after a conflict, within its retries and its timeout', async ({ db, advance }) => {
    const overtaken = async (n: number): Promise<number> => {
      await Promise.resolve();
      if (n === 1) await db.put('a', 10);
      return n + 1;
    };
    await db.put('a', 1);
    expect(await db.modify('a', overtaken)).toBe(11);
    await db.put('a', 1);
    await expect(db.modify('a', overtaken, { retries: 0 })).rejects.toMatchObject({
      code: 'NOKV_CONFLICT',
      userKey: 'a',
    });
    const late = db.modify('a', () => advance(500).then(() => 0), { timeoutMs: 200 });
    await expect(late).rejects.toMatchObject({ code: 'NOKV_TXN_EXPIRED' });
    expect(await db.get('a')).toBe(10);
  });

  test('loses none of many concurrent changes of one row', async ({ db }) => {
    const length = IS_FULL ? 1000 : 30;
    await db.put('a', 0);
    const values = await Promise.all(Array.from({ length }, () => db.modify('a', increment)));
    expect([new Set(values).size, await db.get('a')]).toEqual([length, length]);
  });

  test('sees the earlier writes of its key that were not awaited', async ({ db }) => {
    const rows = db.collection('jobs');
    const after = async (write: Promise<unknown>): Promise<unknown> =>
      (await Promise.all([write, rows.modify('a', increment, { retries: 0 })]))[1];
    expect(await after(rows.put('a', 1))).toBe(2);
    expect(await after(rows.put('a', 10, { durability: 'disk' }))).toBe(11);
    expect(await after(rows.add('a', 10))).toBe(22);
    expect(await after(rows.put('a', 0, { ifAbsent: true }).catch(() => undefined))).toBe(23);
    expect(await after(rows.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 30 }))))).toBe(31);
    expect(await after(rows.del('a'))).toBeUndefined();
    expect(await after(Promise.all([rows.put('a', 1), rows.deleteRange('a', 'b')]))).toBeUndefined();
    expect(await after(Promise.all([rows.clear(), rows.put('a', 40)]))).toBe(41);
    expect(await after(rows.clear())).toBeUndefined();
    expect(await rows.count()).toBe(0);
  });

  test('works in a transaction, on bytes, with encodings and through in', async ({ db, bytes }) => {
    const jobs = db.collection('jobs');
    await Promise.all([db.put('a', 1), jobs.put('a', 10), bytes.put('b', '1')]);
    await db.transaction(async (txn) => {
      expect(await txn.modify('a', increment)).toBe(2);
      expect(await txn.in(jobs).modify('a', (n) => Promise.resolve(n + 5))).toBe(15);
      expect(await txn.modify('absent', () => expect.fail('the row is absent'))).toBeUndefined();
      expect([await txn.get('a'), await db.get('a')]).toEqual([2, 1]);
    });
    expect([await db.get('a'), await jobs.get('a'), await db.has('absent')]).toEqual([2, 15, false]);
    await bytes.transaction(async (txn) => {
      const key = Buffer.from('b');
      const call = txn.modify(key, (value) => `${value.length}2`);
      key.fill(0);
      expect(await call).toEqual(Buffer.from('12'));
      const text = await txn.modify('b', (value) => value.concat('3'), { valueEncoding: 'utf8' });
      expectTypeOf(text).toEqualTypeOf<string | undefined>();
    });
    expect(await bytes.get('b', { valueEncoding: 'utf8' })).toBe('123');
  });

  test('refuses bad arguments in a transaction, which can continue', async ({ db }) => {
    await db.put('a', 1);
    const txn = db.begin();
    const attempt = async (fn: unknown, options?: unknown): Promise<unknown> =>
      txn.modify('a', fn as never, options as never);
    await expect(attempt(2)).rejects.toThrow(/pass a function/);
    await expect(attempt(() => undefined)).rejects.toThrow(/returned undefined/);
    await expect(attempt(() => Promise.reject(new Error('own')))).rejects.toThrow('own');
    for (const options of [null, { retries: 1 }, { durability: 'disk' }, { ttlMs: 1, expiresAt: 1 }]) {
      await expect(attempt(increment, options)).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    }
    expect(await attempt(increment)).toBe(2);
    await txn.commit();
    await expect(attempt(increment)).rejects.toMatchObject({ code: 'NOKV_TXN_DONE' });
    const reading = db.begin({ readOnly: true });
    await expect(async () => reading.modify('a', increment)).rejects.toMatchObject({
      code: 'NOKV_READ_ONLY',
    });
    reading.rollback();
    expect(await db.get('a')).toBe(2);
  });

  test('rejects bad arguments and results, and writes nothing', async ({ db }) => {
    await db.put('a', 1);
    const before = await db.getEntry('a');
    // @ts-expect-error The function must return a value.
    await expect(db.modify('a', () => undefined)).rejects.toThrow(/returned undefined/);
    await expect(db.modify('a', () => 1n as never)).rejects.toThrow(TypeError);
    await expect(db.modify('a', () => Promise.reject(new Error('own')))).rejects.toThrow('own');
    await expect(db.modify('a', 2 as never)).rejects.toThrow(/pass a function/);
    await expect(db.modify(1 as never, increment)).rejects.toThrow(TypeError);
    const ofExpiry = [{ ttl: 1 }, { ttlMs: 0 }, { ttlMs: 1, expiresAt: 1 }];
    for (const options of [null, ...ofExpiry, { retries: -1 }, { timeoutMs: -1 }, { durability: 1 }]) {
      const call = db.modify('absent', increment, options as never);
      await expect(call).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    }
    expect(await db.getEntry('a')).toEqual(before);
  });
}

interface Ticket {
  readonly status: 'open' | 'closed';
}

/** Only the compiler checks this function: a literal keeps its type, also on a union of handles. */
export async function closeTicket(db: Db<string, Ticket> | TypedClient<string, Ticket>): Promise<Ticket | undefined> {
  await db.modify('a', (ticket) => ({ ...ticket, status: 'open' }), { ttlMs: 1 });
  await db.begin().modify('a', (ticket) => ({ ...ticket, status: 'open' }), { ttlMs: 1 });
  return db.modify('a', (ticket) => ({ ...ticket, status: 'closed' }));
}

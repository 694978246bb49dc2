/** Tests the reads and writes of indexes that are stale or have an unfinished backfill. */

import { beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { markCollection } from '../../../src/library/indexes/tools/tools.js';
import { ClaimFilter } from '../../../src/library/indexes/write/claim-filter.js';
import type { Database } from '../../../src/library/types/database.js';
import { newEnv } from '../embedded/fixture.js';
import {
  CITY,
  defineUsers,
  EMAIL,
  expectIndexesToMatch,
  type Form,
  FORMS,
  keyAt,
  putUsers,
  stoppingEarly,
  storedKey,
  type User,
  userAt,
  type Users,
} from './fixture.js';

const DUPLICATE = { code: 'NOKV_DUPLICATE' };
const keysOf = (users: Users) => (users as unknown as DefinedRows).keys;
const putRaw = (db: Database, key: string, user: User): Promise<void> =>
  db.put(storedKey(['users', '\0r'], key), JSON.stringify(user));
const outcomesOf = (calls: Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'ok',
        (error: unknown) => (error as { code: string }).code,
      ),
    ),
  );

/** Returns a collection whose unique index is stale and has no entries. */
async function staleUsers(db: Database, count: number): Promise<Users> {
  const users = await defineUsers(db);
  await users.index('email', EMAIL);
  await putUsers(users, count);
  await db.clear({ prefix: storedKey(['users', '\0i1']) });
  await markCollection(db, ['users']);
  return users;
}

describe.each(FORMS.filter(([name]) => name !== 'a shared handle'))('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));

  test('a stale index refuses exactly the real duplicates', async ({ db, other }) => {
    const [users, rival] = [await staleUsers(db, 4), await defineUsers(other)];
    await expect(users.put('a', userAt(0))).rejects.toMatchObject({
      details: { existingKey: keyAt(0) },
    });
    await expect(users.transaction((txn) => txn.put('a', userAt(1)))).rejects.toMatchObject(DUPLICATE);
    const put = (key: string, i: number) => ({ type: 'put', key, value: userAt(i) }) as const;
    await expect(users.batch([put('a', 0), put(keyAt(0), 0)])).rejects.toMatchObject(DUPLICATE);
    await expect(users.batch([put('a', 7), put('b', 7)])).rejects.toMatchObject(DUPLICATE);
    await users.batch([put(keyAt(0), 1), put(keyAt(1), 0)]);
    const handOver = [users.del(keyAt(2)), users.put('a', userAt(2)), users.put(keyAt(2), userAt(2))];
    expect(await outcomesOf(handOver)).toEqual(['ok', 'ok', DUPLICATE.code]);
    const race = await outcomesOf([users.put('b', userAt(8)), rival.put('c', userAt(8))]);
    expect(race.sort()).toEqual([DUPLICATE.code, 'ok']);
    // The second mark leaves the bytes of the definition as they are. The entry of the old address now names a row that
    // lacks it.
    await putRaw(db, 'a', userAt(9));
    await markCollection(db, ['users']);
    await expect(users.put('d', userAt(9))).rejects.toMatchObject(DUPLICATE);
    await users.put('d', userAt(2));
    await users.rebuild();
    await expectIndexesToMatch(users);
  });

  test('a stale index costs one pass for all new values, and none for other writes', async ({ db }) => {
    const users = await staleUsers(db, 10);
    const visits = vi.spyOn(ClaimFilter.prototype, 'add');
    onTestFinished(() => visits.mockRestore());
    await users.put(keyAt(0), { email: '0@x' });
    await users.del(keyAt(1));
    expect(visits).toHaveBeenCalledTimes(0);
    for (let i = 10; i < 15; i++) await users.put(keyAt(i), userAt(i));
    expect(visits).toHaveBeenCalledTimes(9);
  });

  test('a stale index needs no pass for a duplicate whose entry is intact', async ({ db }) => {
    const users = await staleUsers(db, 3);
    await users.put('a', userAt(7));
    const visits = vi.spyOn(ClaimFilter.prototype, 'add');
    onTestFinished(() => visits.mockRestore());
    await expect(users.put('b', userAt(7))).rejects.toMatchObject({
      details: { existingKey: 'a' },
    });
    expect(visits).toHaveBeenCalledTimes(0);
  });

  test('the rebuild of a stale index serves no reads, and finds a duplicate that was edited', async ({ db }) => {
    const users = await staleUsers(db, 201);
    const byEmail = await users.index('email', EMAIL);
    await putRaw(db, 'z', userAt(0));
    await expect(users.rebuild(stoppingEarly())).rejects.toThrow('stopped');
    await expect(async () => byEmail.get(['1@x'])).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
    await expect(users.put('a', userAt(200))).rejects.toMatchObject(DUPLICATE);
    await users.put('z', { email: '0@x' });
    await expect(users.index('email', EMAIL)).rejects.toMatchObject(DUPLICATE);
    await users.del(keyAt(0));
    await users.index('email', EMAIL);
    expect((await byEmail.get(['0@x']))?.key).toBe('z');
  });

  test('healthy indexes serve reads after cancelled rebuilds', async ({ db }) => {
    const users = await defineUsers(db);
    const [byEmail, byCity] = [await users.index('email', EMAIL), await users.index('city', CITY)];
    await putUsers(users, 201);
    for (const i of [300, 303]) {
      await expect(users.rebuild(stoppingEarly())).rejects.toThrow('stopped');
      await users.put('a', userAt(i));
      expect((await byEmail.get(['200@x']))?.key).toBe(keyAt(200));
      expect((await byCity.page({ prefix: ['c0'], gte: ['c0', 198] })).rows).toMatchObject([
        { key: keyAt(198) },
        { key: 'a' },
      ]);
    }
    await markCollection(db, ['users']);
    await users.rebuild();
    expect(await db.count()).toBe(3 * 202 + 1);
  });

  test('check compares the entries that serve reads during a rebuild', async ({ db }) => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await putUsers(users, 201);
    await putRaw(db, 'z', userAt(300));
    await expect(users.rebuild(stoppingEarly())).rejects.toThrow('stopped');
    expect(await users.check()).toMatchObject({
      isConsistent: false,
      indexes: [{ state: 'rebuilding', entries: 201, missing: 1, extra: 0 }],
    });
  });

  test('a backfill ends at the key that was the last at its start', async ({ db }) => {
    const users = await defineUsers(db);
    await putUsers(users, 201);
    await expect(users.index('email', { ...EMAIL, ...stoppingEarly() })).rejects.toThrow('stopped');
    await users.put('z', { email: 'z' });
    const seen: number[] = [];
    const byEmail = await users.index('email', {
      ...EMAIL,
      onProgress: ({ rows }) => seen.push(rows),
    });
    expect([seen, (await byEmail.get(['z']))?.key]).toEqual([[201], 'z']);
  });

  test('workers that declare one index do its work once, also if the first stops', async ({ db, other }) => {
    const workers = [await defineUsers(db), await defineUsers(other), await defineUsers(other)];
    await putUsers(workers[0]!, 1400);
    const decodes = workers.map((users) => vi.spyOn(keysOf(users).format, 'valueFrom'));
    const calls = workers.map((users, i) => users.index('email', { ...EMAIL, ...(i === 0 && stoppingEarly()) }));
    expect((await outcomesOf(calls)).slice(1)).toEqual(['ok', 'ok']);
    const decoded = [...new Set(decodes)].reduce((sum, { mock }) => sum + mock.calls.length, 0);
    for (const spy of decodes) spy.mockRestore();
    // Each contest for the backfill costs the losers a step.
    expect(decoded).toBeLessThanOrEqual(1400 + 4 * 200);
    expect(await db.count()).toBe(2 * 1400 + 1);
  });

  test('a program that starts does not wait for the running rebuild of healthy indexes', async ({ db, other }) => {
    const [users, late] = [await defineUsers(db), await defineUsers(other)];
    const declare = (one: Users) => Promise.all([one.index('email', EMAIL), one.index('city', CITY)]);
    await declare(users);
    await putUsers(users, 2000);
    const stop = new AbortController();
    let starting: Promise<unknown> | undefined;
    const onProgress = (): void => void (starting ??= declare(late).finally(() => stop.abort()));
    await outcomesOf([users.rebuild({ signal: stop.signal, onProgress })]);
    await starting;
    expect(await users.indexes()).toMatchObject([{ state: 'rebuilding' }, { state: 'rebuilding' }]);
  });

  test('every worker learns of the duplicate that stops a new index', async ({ db, other }) => {
    const workers = [await defineUsers(db), await defineUsers(other)];
    await putUsers(workers[0]!, 600);
    await workers[0]!.put('z', userAt(0));
    const calls = workers.map((users) => users.index('email', EMAIL));
    expect(await outcomesOf(calls)).toEqual([DUPLICATE.code, DUPLICATE.code]);
  });
});

describe('an embedded database', () => {
  async function cancelledRebuild() {
    const env = newEnv();
    const db = await openDb(env, '/db');
    const users = await defineUsers(db);
    const byEmail = await users.index('email', EMAIL);
    await putUsers(users, 601);
    await expect(users.rebuild(stoppingEarly())).rejects.toThrow('stopped');
    return { env, db, users, byEmail };
  }

  it('lets a read-only program declare an index after a cancelled rebuild', async () => {
    const { env, db } = await cancelledRebuild();
    await db.close();
    await using reader = await openDb(env, '/db', { readOnly: true });
    const byEmail = await (await defineUsers(reader)).index('email', EMAIL);
    expect((await byEmail.get(['600@x']))?.key).toBe(keyAt(600));
  });

  it('serves no reads during a rebuild that release 0.7.0 has restarted after a mark', async () => {
    const { users, byEmail } = await cancelledRebuild();
    await keysOf(users).alter(({ nextId, indexes, ...rest }) => ({
      ...rest,
      nextId: nextId + 1,
      indexes: indexes.map((index) => ({ ...index, id: nextId })),
    }));
    expect(() => byEmail.get(['0@x'])).toThrow('has not finished');
  });

  it('lets no waiting worker create an index again that has been dropped', async () => {
    const users = await defineUsers(await openDb(newEnv(), '/db'));
    await putUsers(users, 2000);
    let dropping: Promise<unknown> | undefined;
    const onProgress = ({ rows }: { rows: number }): void => {
      if (rows >= 800) dropping ??= users.dropIndex('email');
    };
    await outcomesOf([0, 1].map(() => users.index('email', { ...EMAIL, onProgress })));
    await dropping;
    expect(await users.indexes()).toEqual([]);
  });

  it('keeps an index dropped although a younger one fails before its next step', async () => {
    const env = newEnv();
    const users = await defineUsers(await openDb(env, '/db'));
    await putUsers(users, 600);
    const nextTurn = vi.spyOn(env.clock, 'nextTurn');
    const onProgress = vi.fn().mockImplementationOnce(() => {
      nextTurn.mockImplementationOnce(async () => {
        await users.dropIndex('email');
        const younger = users.index('city', { fields: ['address.city'], unique: true });
        await expect(younger).rejects.toMatchObject({ code: DUPLICATE.code });
      });
    });
    const declared = users.index('email', { ...EMAIL, onProgress });
    expect(await outcomesOf([declared])).toEqual(['NOKV_NOT_FOUND']);
    expect(await users.indexes()).toEqual([]);
  });

  it('finishes concurrent declarations while the clock stands still', async () => {
    const { users } = await cancelledRebuild();
    await outcomesOf([stoppingEarly(), {}, {}].map((options) => users.index('email', { ...EMAIL, ...options })));
    expect(await users.indexes()).toMatchObject([{ state: 'ready' }]);
  });
});

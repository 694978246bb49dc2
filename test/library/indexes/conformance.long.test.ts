/** Tests the guarantees of defined collections on every form of database. */

import { beforeAll, describe, expect, it } from 'vitest';
import { DuplicateError } from '../../../src/base/errors.js';
import { INDEXES_MAX } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { CollectionKeys } from '../../../src/library/indexes/collection-keys.js';
import { definedPaths, markForRebuild, openDefined, openIndex } from '../../../src/library/indexes/tools/tools.js';
import { rejectionOf, succeeds } from '../../support/outcomes.js';
import { replaceMethod } from '../../support/patch.js';
import {
  CITY,
  defineUsers,
  EMAIL,
  ENCODINGS,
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
  writeAtRandom,
} from './fixture.js';

const failure = (call: () => unknown): Promise<unknown> => rejectionOf((async () => call())());
const keysOf = ({ rows }: { rows: { key: unknown }[] }): unknown[] => rows.map(({ key }) => key);

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });

  /** Runs a test on an empty database. */
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));
  const withIndexes = async () => {
    const users = await defineUsers(form.db);
    return {
      users,
      byEmail: await users.index('email', EMAIL),
      byCity: await users.index('city', CITY),
    };
  };

  test('finds no row by a unique lookup with a null value', async () => {
    const { users, byEmail, byCity } = await withIndexes();
    const byBoth = await users.index('both', { fields: ['email', 'joined'], unique: true });
    await Promise.all([users.put('a', {}), users.put('b', { email: 'b@x' })]);
    const found = [
      await byEmail.get([null]),
      await byBoth.get([null, null]),
      await byBoth.get(['b@x', null]),
      await users.transaction((txn) => txn.in(byEmail).get([null])),
    ];
    expect(found).toEqual([undefined, undefined, undefined, undefined]);

    // In all other reads, null is an ordinary value.
    expect(keysOf(await byBoth.page({ prefix: ['b@x', null] }))).toEqual(['b']);
    expect(await byCity.get([null, null])).toMatchObject({ key: 'a' });
    expect(keysOf(await byEmail.page({ prefix: [null] }))).toEqual(['a']);
    await users.dropIndex('email');
    expect(await failure(() => byEmail.get([null]))).toMatchObject({ code: 'NOKV_NOT_FOUND' });
  });

  test('refuses a path into the elements of an array, and indexes a position', async () => {
    const users = await defineUsers(form.db);
    const byFirst = await users.index('first', { fields: ['tags.0' as 'email'] });
    const [tagged, untagged] = [{ tags: ['x'] } as User, { tags: [] } as User];
    await Promise.all([users.put('a', tagged), users.put('b', untagged)]);
    expect([await byFirst.get(['x']), await byFirst.get([null])]).toMatchObject([{ key: 'a' }, { key: 'b' }]);
    const byName = users.index('name', { fields: ['tags.name' as 'email'], unique: true });
    expect(await rejectionOf(byName)).toMatchObject({
      code: 'NOKV_ENCODING',
      details: { field: 'tags.name' },
    });
  });

  test('gives a logger only the description of a collection and an index', async () => {
    const { users, byEmail } = await withIndexes();
    expect(JSON.parse(JSON.stringify([users, byEmail]))).toEqual([
      { name: 'users', ...ENCODINGS },
      { name: 'email', ...EMAIL },
    ]);
  });

  test('finds rows by a unique index, and pages through a compound one', async () => {
    const { users, byEmail, byCity } = await withIndexes();
    await putUsers(users, 9);
    for (let i = 0; i < 2; i++) {
      expect(await byEmail.get(['4@x'])).toEqual({ key: keyAt(4), value: userAt(4) });
      expect(await byEmail.get(['4'])).toBeUndefined();
    }
    const first = await byCity.page({ prefix: ['c1'], limit: 2 });
    expect(keysOf(first)).toEqual([1, 4].map(keyAt));
    const second = await byCity.page({ prefix: ['c1'], limit: 2, cursor: first.cursor });
    expect([keysOf(second), second.cursor]).toEqual([[keyAt(7)], undefined]);
    const range = { gt: ['c0'], lte: ['c2', 2], reverse: true } as const;
    expect(keysOf(await byCity.page(range))).toEqual([2, 7, 4, 1].map(keyAt));
    expect(keysOf(await byCity.page({ prefix: ['c2'], cursor: first.cursor }))).toEqual([2, 5, 8].map(keyAt));
    expect(await failure(() => byEmail.page({ cursor: first.cursor }))).toMatchObject({
      code: 'NOKV_INVALID',
    });
    for (const wrong of ['4@x', [], [undefined], [new Date(NaN)], [1n], ['a', 'b']]) {
      expect(await failure(() => byEmail.get(wrong as never))).toMatchObject({
        code: 'NOKV_INVALID',
      });
    }
    expect(keysOf(await users.page({ limit: 1, reverse: true }))).toEqual([keyAt(8)]);
  });

  test('gives writes that are not awaited their order and their own results', async () => {
    const { users, byEmail } = await withIndexes();
    const results = await Promise.allSettled([
      users.put('a', { email: 'x' }),
      users.put('b', { email: 'x' }),
      users.put('a', { email: 'y' }, { ifAbsent: true }),
      users.put('a', { email: 'y' }, { ifValue: { email: 'x' } }),
      users.put('b', { email: 'x' }),
      users.put('c', { email: [] as never }),
      users.put('c', { email: 'long'.repeat(2000) }),
      users.put('c', {}),
      users.put('d', { email: null }),
      users.put('e', { email: 'z' }, { expiresAt: 1 }),
      users.put('f', { email: 'z' }),
    ]);
    expect(results.map((result): unknown => (result.status === 'rejected' ? result.reason : 'ok'))).toMatchObject([
      'ok',
      {
        code: 'NOKV_DUPLICATE',
        outcome: 'none',
        details: { index: 'email', key: 'b', existingKey: 'a' },
      },
      { code: 'NOKV_CONFLICT', details: { reason: 'condition' } },
      'ok',
      'ok',
      { code: 'NOKV_ENCODING', details: { field: 'email' } },
      { code: 'NOKV_INVALID', details: { field: 'email' } },
      ...['ok', 'ok', 'ok', 'ok'],
    ]);
    expect(keysOf(await byEmail.page({ prefix: [null] }))).toEqual(['c', 'd']);
    const ifVersion = (await users.getEntry('a'))?.version;
    await users.batch([
      { type: 'put', key: 'a', value: { email: 'x' }, ifVersion },
      { type: 'put', key: 'b', value: { email: 'y' } },
    ]);
    expect(await failure(() => users.del('a', { ifVersion }))).toMatchObject({
      code: 'NOKV_CONFLICT',
    });
    const twins = ['g', 'h'].map((key) => ({ type: 'put', key, value: { email: 'twin' } }) as const);
    const duplicate = await failure(() => users.batch(twins));
    expect(duplicate).toMatchObject({ code: 'NOKV_DUPLICATE', name: 'NokvError' });
    expect(duplicate).toBeInstanceOf(DuplicateError);
    expect(await users.count()).toBe(5);
    await expectIndexesToMatch(users);
  });

  test('lets a row and its entries expire together', async ({ advance }) => {
    const { users, byEmail } = await withIndexes();
    await users.put('a', { email: 'x' }, { ttlMs: 5000 });
    await users.put('a', { email: 'y' }, { keepExpiry: true });
    await users.put('b', { email: 'z' }, { ttlMs: 5000 });
    await users.put('b', { email: 'z' });
    await expectIndexesToMatch(users);
    await advance(5100);
    expect(keysOf(await byEmail.page())).toEqual(['b']);
    await users.put('c', { email: 'y' });
    await expectIndexesToMatch(users);
  });

  test('watches and clears rows, and lists collections by their names', async ({ db }) => {
    const { users } = await withIndexes();
    const watch = users.watch();
    await users.put('a', { email: 'x' });
    expect((await watch.next()).value).toMatchObject({
      type: 'put',
      key: 'a',
      value: { email: 'x' },
    });
    await watch.return?.();
    await putUsers(users, 250);
    await users.clear({ gte: keyAt(1) });
    expect(await users.count()).toBe(2);
    await expectIndexesToMatch(users);
    await users.collection('archive').put('a', {});
    await (await db.collection('shop').define('orders', ENCODINGS)).put('o1', 5);
    expect([await db.collections(), await users.collections()]).toEqual([['shop', 'users'], ['archive']]);
    expect(await db.collection('shop').collections()).toEqual(['orders']);
    expect(await definedPaths(db)).toEqual([['shop', 'orders'], ['users']]);
    expect(await (await openDefined(db, ['shop', 'orders']))?.get('o1')).toBe(5);
    expect(await openDefined(db, ['shop'])).toBeUndefined();
  });

  test('runs transactions across defined and plain collections', async ({ db }) => {
    const { users, byEmail } = await withIndexes();
    const log = await db.define<number, Date>('log', {
      keyEncoding: 'ordered',
      valueEncoding: 'msgpack',
    });
    const counters = db.collection('counters', ENCODINGS);
    void users.put('a', { email: 'x' });
    await users.transaction(async (txn) => {
      txn.del('a');
      txn.put('b', { email: 'x' });
      expect((await txn.scan().take(5)).map(({ key }) => key)).toEqual(['b']);
      txn.put('c', { email: 'y' });
      expect((await txn.in(byEmail).get(['y']))?.key).toBe('c');
      txn.in(log).put(1, new Date(5));
      txn.in(counters).add('left', 1);
    });
    const refused = users.transaction((txn) => {
      txn.in(counters).add('left', 1);
      try {
        txn.put('d', { email: 'x' });
      } catch {
        // The transaction fails all the same.
      }
    });
    expect(await rejectionOf(refused)).toMatchObject({ code: 'NOKV_DUPLICATE' });
    expect([await log.get(1), await counters.get('left')]).toEqual([new Date(5), 1]);
    await db.transaction((txn) => txn.in(users).put('e', { email: 'e' }));
    await db.batch([{ type: 'del', in: users, key: 'e', ifValue: { email: 'e' } }]);
    expect(await failure(() => users.view((txn) => txn.del('b')))).toMatchObject({
      code: 'NOKV_READ_ONLY',
    });
    await expectIndexesToMatch(users);
  });

  /**
   * Commits a claim of an address after an index was created, or the address was claimed, behind its snapshot. Counts
   * the winners.
   */
  async function claimsAround(users: Users, isIndexNew: boolean): Promise<number> {
    const rival = await defineUsers(form.other);
    if (!isIndexNew) await users.index('email', EMAIL);
    let wins = 0;
    const claim = users.transaction(async (txn) => {
      txn.put('a', { email: 'x' });
      await txn.get('a');
      if (wins > 0) return;
      await rival.index('email', EMAIL);
      await rival.put('b', { email: 'x' });
      wins++;
    });
    return Number(await succeeds(claim)) + wins;
  }

  test('lets exactly one concurrent claim win', async ({ db }) => {
    expect(await claimsAround(await defineUsers(db), true)).toBe(1);
    await db.clear();
    expect(await claimsAround(await defineUsers(db), false)).toBe(1);
  });

  test('lets one claim win even under snapshot isolation', async ({ db }) => {
    const undo = replaceMethod(CollectionKeys.prototype, 'transaction', function (fn) {
      return this.host.store.transaction(fn, { isolation: 'snapshot' as never });
    });
    expect(await claimsAround(await defineUsers(db), true).finally(undo)).toBe(1);
  });

  test('keeps indexes equal to a scan through writes, TTLs, backfills and drops', async ({ db, other, advance }) => {
    const [users, old] = [await defineUsers(db), await defineUsers(other)];
    await users.index('email', EMAIL);
    const random = new Prng(7);
    const changes = [() => users.index('city', CITY), () => users.rebuild(), () => users.dropIndex('city')];
    for (let round = 0; round < 7; round++) {
      const writes = Array.from({ length: 12 }, (_, i) => writeAtRandom(i % 2 ? users : old, random));
      await Promise.all([changes[round % 3]?.(), ...writes]);
      await advance(400);
      if (round % 3 !== 2) await expectIndexesToMatch(users);
    }
  });

  test('resumes a backfill, and refuses to read the index meanwhile', async ({ db, other }) => {
    const users = await defineUsers(db);
    await putUsers(users, 250);
    await expect(users.index('email', { ...EMAIL, ...stoppingEarly() })).rejects.toThrow('stopped');
    expect(await users.indexes()).toEqual([{ name: 'email', ...EMAIL, state: 'building', backfilledRows: 200 }]);
    const unfinished = await openIndex((await openDefined(db, ['users']))!, 'email');
    expect(await failure(() => unfinished.get(['1@x']))).toMatchObject({ code: 'NOKV_CHANGED' });
    await users.put(keyAt(1), { email: 'moved' });
    await users.del(keyAt(240));
    const seen: number[] = [];
    await (await defineUsers(other)).index('email', { ...EMAIL, onProgress: ({ rows }) => seen.push(rows) });
    expect(seen).toEqual([249]);
    await expectIndexesToMatch(users);
  });

  test('refuses duplicates during a rebuild, and then deletes the old entries', async ({ db }) => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await putUsers(users, 201);
    for (let i = 0; i < 2; i++) await expect(users.rebuild(stoppingEarly())).rejects.toThrow('stopped');
    expect(await rejectionOf(users.put('z', userAt(200)))).toMatchObject({
      code: 'NOKV_DUPLICATE',
    });
    await users.index('email', EMAIL);
    expect(await db.count()).toBe(2 * 201 + 1);
  });

  test('drops a new index that meets duplicates, and leaves no entries of a dropped one', async ({ db }) => {
    const users = await defineUsers(db);
    await putUsers(users, 210);
    await users.put('z', userAt(3));
    expect(await rejectionOf(users.index('email', EMAIL))).toMatchObject({
      code: 'NOKV_DUPLICATE',
      details: { key: 'z', existingKey: keyAt(3) },
    });
    const byCity = await users.index('city', CITY);
    expect(await rejectionOf(users.index('city', EMAIL))).toMatchObject({ code: 'NOKV_INVALID' });
    expect([await users.dropIndex('city'), await users.dropIndex('city')]).toEqual([true, false]);
    expect(await failure(() => byCity.page())).toMatchObject({ code: 'NOKV_NOT_FOUND' });
    expect([await users.indexes(), await db.count()]).toEqual([[], 212]);
  });

  test('adopts a plain collection with its expiry times, and resumes', async ({ db }) => {
    const plain = db.collection<string, User>('users', ENCODINGS);
    await putUsers(plain, 250);
    await plain.put('z', {}, { ttlMs: 1e7 });
    const { expiresAt } = (await plain.getEntry('z'))!;
    expect(await rejectionOf(defineUsers(db))).toMatchObject({ code: 'NOKV_INVALID' });
    const misread = defineUsers(db, { adopt: true, keyEncoding: 'ordered' });
    expect(await rejectionOf(misread)).toMatchObject({ code: 'NOKV_ENCODING' });
    await expect(defineUsers(db, { adopt: true, ...stoppingEarly() })).rejects.toThrow('stopped');
    expect(await plain.count()).toBe(51);
    await expect(defineUsers(db)).rejects.toThrow('adoption has not finished');
    const users = await defineUsers(db, { adopt: true });
    expect([await users.count(), (await users.getEntry('z'))?.expiresAt]).toEqual([251, expiresAt]);
    await db.put(storedKey(['users'], 'stray'), '{}');
    expect(await users.check()).toMatchObject({ isConsistent: false, strayRows: 1 });
    await expect(defineUsers(db, { adopt: true })).rejects.toThrow('a plain handle has written');
  });

  test('finds and repairs what raw writes have broken', async ({ db }) => {
    const { users, byEmail } = await withIndexes();
    await putUsers(users, 3);
    await db.put(storedKey(['users', '\0r'], keyAt(1)), JSON.stringify({ ...userAt(1), email: '2@x' }));
    expect(await failure(() => byEmail.get(['1@x']))).toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(await users.check()).toMatchObject({
      isConsistent: false,
      indexes: [
        { entries: 3, missing: 1, extra: 1 },
        { entries: 3, missing: 0, extra: 0 },
      ],
    });
    expect(await markForRebuild(db, [{ start: undefined, end: storedKey(['a']) }])).toEqual([]);
    const touched = { start: storedKey(['users', '\0r']), end: undefined };
    expect(await markForRebuild(db, [touched])).toEqual([{ path: ['users'], indexes: ['email', 'city'] }]);
    expect(await failure(() => byEmail.get(['0@x']))).toMatchObject({ code: 'NOKV_UNHEALTHY' });
    expect(await rejectionOf(users.rebuild())).toMatchObject({ code: 'NOKV_DUPLICATE' });
    expect((await users.indexes()).map(({ state }) => state)).toEqual(['rebuilding', 'ready']);
    await users.put(keyAt(1), userAt(1));
    await users.rebuild({ index: 'email' });
    expect((await byEmail.get(['1@x']))?.key).toBe(keyAt(1));
    await expectIndexesToMatch(users);
  });

  test('refuses other encodings, unknown formats, and a missing definition', async ({ db }) => {
    const { users, byEmail } = await withIndexes();
    await users.put('a', {});
    await expect(defineUsers(db, { valueEncoding: 'msgpack' })).rejects.toThrow('other encodings');
    await expect(defineUsers(db, { valueEncoding: 'utf8' })).rejects.toThrow('json or msgpack');
    const key = storedKey(['users', '\0z'], 'def');
    await db.put(key, '{"format":2}');
    expect(await rejectionOf(defineUsers(db))).toMatchObject({ code: 'NOKV_FORMAT' });
    await db.del(key);
    await expect(defineUsers(db)).rejects.toThrow('no definition');
    expect(await rejectionOf(users.put('b', {}))).toMatchObject({ code: 'NOKV_NOT_FOUND' });
    expect(await failure(() => byEmail.get(['x']))).toMatchObject({ code: 'NOKV_NOT_FOUND' });
  });

  test('limits the number of indexes', async ({ db }) => {
    const users = await defineUsers(db);
    for (let i = 0; i < INDEXES_MAX; i++) await users.index(`i${i}`, CITY);
    await expect(users.index('more', CITY)).rejects.toThrow(`at most ${INDEXES_MAX} indexes`);
  });
});

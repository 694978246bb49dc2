/**
 * The conformance of the scans, counts and snapshots of an index, and of `deleteRange` and `drop`, on every form of
 * database.
 */

import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import type { DefinedRows } from '../../../src/library/indexes/defined-rows.js';
import { STEP_KEYS } from '../../../src/library/indexes/maintenance/clear.js';
import { startClusterForm } from '../../conformance/forms.js';
import { rejectionOf } from '../../support/outcomes.js';
import { wrapMethod } from '../../support/patch.js';
import {
  CITY,
  defineUsers,
  EMAIL,
  ENCODINGS,
  type Form,
  FORMS,
  keyAt,
  putUsers,
  stoppingEarly,
  storedKey,
  userAt,
  type Users,
} from './fixture.js';

const failure = (call: () => unknown): Promise<unknown> => rejectionOf((async () => call())());
const keysOf = (rows: readonly { key: unknown }[]): unknown[] => rows.map(({ key }) => key);
const NOT_FOUND = { code: 'NOKV_NOT_FOUND' };

async function all<R>(scan: AsyncIterable<R>): Promise<R[]> {
  const rows: R[] = [];
  for await (const row of scan) rows.push(row);
  return rows;
}

/** Runs `meanwhile` before the transaction with this number that the handle begins from now on. */
function beforeTransaction(users: Users, number: number, meanwhile: () => Promise<unknown>): void {
  const { keys } = users as unknown as DefinedRows;
  let begun = 0;
  wrapMethod(keys, 'transaction', async function (original, ...args) {
    if (++begun === number) await meanwhile();
    return original.apply(this, args);
  });
  onTestFinished(() => expect(begun).toBeGreaterThanOrEqual(number));
}

describe.each(FORMS)('on %s', (name, start) => {
  let form: Form;
  beforeAll(async () => {
    // One store saves most of a cluster's CPU time. The scenario `indexes` makes these calls with three.
    const cuts = ['\0r', '\0z'].map((part) => storedKey(['users', part]));
    form = await (name === 'a cluster' ? startClusterForm({ isStored: true, cuts, stores: [1] }) : start());
  });
  const test = (title: string, body: (form: Form) => Promise<void>): void =>
    it(title, () => form.settled(form.db.clear().then(() => body(form))));
  const filled = async (count: number, db = form.db) => {
    const users = await defineUsers(db);
    const [byEmail, byCity] = [await users.index('email', EMAIL), await users.index('city', CITY)];
    await putUsers(users, count);
    return { users, byEmail, byCity };
  };

  test('a scan and a count agree with a page', async () => {
    const { users, byCity } = await filled(120);
    const ranges = [{}, { prefix: ['c1'] }, { gt: ['c0'], lte: ['c2', 8] }, { gte: ['c2'], lt: ['c1'] }] as const;
    const counts = [];
    for (const range of ranges) {
      const { rows } = await byCity.page({ ...range, limit: 999 });
      expect(await all(byCity.scan(range))).toEqual(rows);
      expect(await byCity.scan({ ...range, reverse: true, limit: 7 }).take(9)).toEqual(rows.toReversed().slice(0, 7));
      expect(await users.view((txn) => txn.in(byCity).count(range))).toBe(rows.length);
      counts.push(await byCity.count(range));
    }
    expect(counts).toEqual([120, 40, 43, 0]);
    const scan = byCity.scan();
    const [first, more] = await Promise.all([scan.next(), scan.take(2)]);
    expect(keysOf([first!, ...more])).toEqual([0, 3, 6].map(keyAt));
    scan.close();
    expect([await scan.next(), await byCity.scan({ limit: 0 }).next()]).toEqual([undefined, undefined]);
  });

  test('a scan and a count see the entries of every kind of index', async ({ db }) => {
    const posts = await db.define<string, { tags: string[] }>('posts', ENCODINGS);
    const byTag = await posts.index('tag', {
      fields: ['tags'],
      each: 'tags',
      ignoreCase: ['tags'],
    });
    await Promise.all([posts.put('a', { tags: ['Bug', 'ui'] }), posts.put('b', { tags: ['bug'] })]);
    expect(keysOf(await all(byTag.scan()))).toEqual(['a', 'b', 'a']);
    expect(await byTag.count({ prefix: ['BUG'] })).toBe(2);
    await posts.deleteRange('a', 'b');
    expect(await byTag.count()).toBe(1);
    await posts.drop();
    expect(await db.count()).toBe(0);
  });

  test('a count reads no rows, and a scan reports each missing one', async ({ db }) => {
    const { users, byEmail } = await filled(3);
    await db.del(storedKey(['users', '\0r'], keyAt(0)));
    await db.put(storedKey(['users', '\0r'], keyAt(1)), 'no JSON');
    expect([await byEmail.count(), await users.view((txn) => txn.in(byEmail).count())]).toEqual([3, 3]);
    using scan = byEmail.scan();
    expect(await failure(() => scan.next())).toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(await failure(() => scan.next())).toMatchObject({ code: 'NOKV_ENCODING' });
    expect(keysOf(await scan.take(9))).toEqual([keyAt(2)]);
  });

  test('the limit of a scan does not count an entry that has outlived its row', async ({ db }) => {
    const { users, byEmail } = await filled(3);
    await users.put(keyAt(0), userAt(0), { ttlMs: 1e6 });
    await db.del(storedKey(['users', '\0r'], keyAt(0)));
    expect(keysOf(await all(byEmail.scan({ limit: 1 })))).toEqual([keyAt(1)]);
  });

  test('every read takes a snapshot, which outlasts a drop', async ({ db }) => {
    const { users, byEmail } = await filled(3);
    const at = { snapshot: await db.snapshot() };
    await users.drop();
    const reads = [
      (options: object) => byEmail.get(['1@x'], options),
      async (options: object) => (await byEmail.page(options)).rows.length,
      (options: object) => byEmail.count(options),
      async (options: object) => (await all(byEmail.scan(options))).length,
    ];
    expect(await Promise.all(reads.map(async (read) => read(at)))).toMatchObject([{ key: keyAt(1) }, 3, 3, 3]);
    expect(at.snapshot.isOpen).toBe(true);
    at.snapshot.close();
    for (const read of reads) {
      expect(await failure(() => read({ snapshot: undefined }))).toMatchObject(NOT_FOUND);
      expect(await failure(() => read(at))).toMatchObject({ code: 'NOKV_CLOSED' });
      for (const bad of [{ snapshot: {} }, { snapshot: null }, { keysOnly: true }]) {
        expect(await failure(() => read(bad))).toBeInstanceOf(TypeError);
      }
    }
  });

  test('bad arguments change nothing', async () => {
    const { users, byEmail } = await filled(3);
    expect(() => byEmail.scan({ limit: -1 })).toThrow(RangeError);
    expect(() => byEmail.scan({ prefix: 'a' as never })).toThrow('pass an array');
    await expect(byEmail.count({}, { signal: AbortSignal.abort(new Error('stopped')) })).rejects.toThrow('stopped');
    await expect(users.deleteRange('z', 'a')).rejects.toThrow('start must sort before end');
    await expect(users.deleteRange('a', undefined as never)).rejects.toThrow(TypeError);
    await expect(users.deleteRange('a', 'z', { ifAbsent: true } as never)).rejects.toThrow('unknown name');
    await expect((users as unknown as DefinedRows).drop('email')).rejects.toThrow('takes no arguments');
    expect(await users.count()).toBe(3);
  });

  test('a scan sees only the earlier writes of its transaction, and ends with it', async () => {
    const { users, byEmail } = await filled(6);
    const open = await users.transaction(async (txn) => {
      const savepoint = txn.savepoint();
      txn.del(keyAt(1));
      txn.put(keyAt(7), userAt(7));
      const [scan, count] = [txn.in(byEmail).scan(), txn.in(byEmail).count()];
      txn.deleteRange(keyAt(3), keyAt(9));
      txn.put(keyAt(2), userAt(8));
      expect([await count, await txn.in(byEmail).count()]).toEqual([6, 2]);
      const rows = await scan.take(3);
      txn.rollbackTo(savepoint);
      rows.push(...(await all(scan)));
      expect(rows.map(({ value }) => value)).toEqual([0, 2, 3, 4, 5, 7].map(userAt));
      const other = txn.in(byEmail).scan();
      await other.next();
      await other.next();
      return other;
    });
    expect(await failure(() => open.next())).toMatchObject({ code: 'NOKV_TXN_DONE' });
  });

  test('a range delete has its place in a batch and in a transaction', async ({ db }) => {
    const { users, byEmail } = await filled(5);
    const range = { type: 'deleteRange', start: keyAt(1), end: keyAt(4) } as const;
    const put = (key: string, i: number) => ({ type: 'put', key, value: userAt(i) }) as const;
    await expect(users.batch([range, put('a', 0)])).rejects.toMatchObject({
      code: 'NOKV_DUPLICATE',
    });
    expect(await users.count()).toBe(5);
    await users.batch([put(`${keyAt(1)}x`, 9), range, put(keyAt(2), 3)]);
    expect(keysOf(await all(byEmail.scan()))).toEqual([0, 2, 4].map(keyAt));
    await db.transaction((txn) => {
      txn.in(users).put(keyAt(1), userAt(1));
      txn.in(users).deleteRange(keyAt(0), keyAt(3));
      txn.in(users).put('a', userAt(0));
    });
    expect(keysOf(await all(byEmail.scan()))).toEqual(['a', keyAt(4)]);
    const plain = db.collection('plain', ENCODINGS);
    await Promise.all([
      db.batch([
        { ...put('b', 8), in: users },
        { ...put('b', 8), in: plain },
      ]),
      db.batch([
        { type: 'deleteRange', start: 'a', end: 'c', in: users },
        { ...put('c', 8), in: plain },
      ]),
      db.batch([
        { ...put('bb', 0), in: users },
        { ...put('d', 8), in: plain },
      ]),
    ]);
    expect(keysOf(await all(users.scan()))).toEqual(['bb', keyAt(4)]);
    expect(await users.check()).toMatchObject({ isConsistent: true, rows: 2 });
    expect(await plain.count()).toBe(3);
  });

  test('a drop leaves only the nested collections, and has its place among the writes', async ({ db }) => {
    const { users } = await filled(210);
    await rejectionOf(users.rebuild(stoppingEarly()));
    await users.collection('notes').put('a', {});
    await (await users.define('inner', ENCODINGS)).put('a', {});
    const calls = [users.put('a', {}), users.drop(), users.put('b', {}), users.drop()];
    expect(await Promise.all(calls.map(rejectionOf))).toMatchObject([undefined, undefined, NOT_FOUND, undefined]);
    expect([await db.count(), await users.collections()]).toEqual([3, ['inner', 'notes']]);
  });

  test('a drop ends beside a writer and a backfill', async ({ db, other, advance }) => {
    const { users } = await filled(210);
    const theirs = await defineUsers(other);
    const write = async (): Promise<void> => {
      for (let i = 0; ; i++) await theirs.put(keyAt(i % 9), userAt(1000 + i)).then(() => advance(1));
    };
    const ends = Promise.all([write(), theirs.index('joined', { fields: ['joined'] })].map(rejectionOf));
    await users.drop();
    expect((await ends).filter((end) => end !== undefined && !hasCode(end, 'NOKV_NOT_FOUND'))).toEqual([]);
    expect(await db.count()).toBe(0);
  });

  test('in a later definition, an old cursor is a position, and a handle needs the same encodings', async ({ db }) => {
    const { users, byEmail } = await filled(3);
    const { cursor } = await byEmail.page({ limit: 1 });
    await users.drop();
    await filled(3);
    expect(keysOf((await byEmail.page({ cursor })).rows)).toEqual([keyAt(1), keyAt(2)]);
    expect(keysOf((await byEmail.page({ cursor, prefix: ['2@x'] })).rows)).toEqual([keyAt(2)]);
    await users.drop();
    const later = await defineUsers(db, { keyEncoding: 'json' });
    await later.index('email', EMAIL);
    await later.put('a', userAt(1));
    const calls = [
      () => users.get('"a"'),
      () => all(users.scan()),
      () => byEmail.get(['1@x']),
      () => byEmail.count(),
      () => users.put('b', {}),
      () => users.deleteRange('!', 'z'),
      () => users.clear(),
      () => users.drop(),
      () => later.transaction((txn) => [txn.put('c', {}), txn.in(users).put('d', {})]),
    ];
    for (const call of calls) expect(String(await failure(call))).toContain('other encodings');
    expect(await later.check()).toMatchObject({ isConsistent: true, rows: 1 });
  });

  const paused: [string, number, (users: Users) => Promise<unknown>][] = [
    ['dropIndex', 2, (users) => users.dropIndex('email')],
    ['drop', 2, (users) => users.drop()],
    ['drop', 3, (users) => users.drop()],
  ];
  // With one database object, the second drop would wait for the first.
  for (const [call, number, run] of name === 'an embedded database' ? paused.slice(0, 1) : paused) {
    test(`step ${number} of a paused ${call} spares a later definition`, async ({ other }) => {
      const { users } = await filled(3);
      beforeTransaction(users, number, async () => {
        await (await defineUsers(other)).drop();
        await filled(3, other);
      });
      await run(users);
      expect(await users.check()).toMatchObject({
        isConsistent: true,
        rows: 3,
        indexes: { length: 2 },
      });
    });
  }

  test('a paused dropIndex spares an imported copy, which has the same generation', async ({ db }) => {
    const { users } = await filled(3);
    const copy = await all(db.scan());
    beforeTransaction(users, 2, async () => {
      await users.drop();
      await db.batch(copy.map(({ key, value }) => ({ type: 'put', key, value })));
    });
    await users.dropIndex('email');
    expect(await users.check()).toMatchObject({
      isConsistent: true,
      rows: 3,
      indexes: { length: 2 },
    });
  });

  if (name !== 'an embedded database') return;
  test('a drop deletes a whole step of entries that belong to no row', async ({ db }) => {
    const { users } = await filled(1);
    const keys = Array.from({ length: STEP_KEYS - 1 }, (_, i) => storedKey(['users', '\0i9'], keyAt(i)));
    await db.batch(keys.map((key) => ({ type: 'put', key, value: '' })));
    await users.drop();
    expect(await db.count()).toBe(0);
  });
});

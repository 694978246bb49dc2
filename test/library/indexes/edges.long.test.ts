/** Tests where defined collections meet outages, clocks, unusual values, and calls that run at the same time. */

import { beforeAll, describe, expect, it } from 'vitest';
import { openDb } from '../../../src/library/embedded/open.js';
import { rejectionOf } from '../../support/outcomes.js';
import { inDoubt, intercept } from '../client/support/intercept.js';
import { newEnv } from '../embedded/fixture.js';
import {
  CITY,
  cluster,
  defineUsers,
  EMAIL,
  ENCODINGS,
  type Form,
  FORMS,
  keyAt,
  putUsers,
  type User,
} from './fixture.js';

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));

  test('names the defined collection in a conflict', async ({ db }) => {
    const users = await defineUsers(db);
    await users.put('a', {});
    const error = await rejectionOf(users.put('a', {}, { ifAbsent: true }));
    expect(error).toMatchObject({ code: 'NOKV_CONFLICT', userKey: 'a', collection: 'users' });
  });

  test('gives the keys of a duplicate as the program wrote them', async ({ db }) => {
    const rows = await db.define<unknown, User>('rows', { ...ENCODINGS, keyEncoding: 'ordered' });
    await rows.index('email', EMAIL);
    await rows.put(7, { email: 'x' });
    const key = 'k'.repeat(500);
    expect(await rejectionOf(rows.put(key, { email: 'x' }))).toMatchObject({
      details: { key, existingKey: 7 },
    });
  });

  test('explains the usual mistakes', async ({ db }) => {
    await db.collection('users').put('a', 'no JSON');
    expect(await rejectionOf(defineUsers(db, { adopt: true }))).toMatchObject({
      code: 'NOKV_ENCODING',
      message: expect.stringMatching(/^Cannot adopt collection "users": .*key 'a'/) as unknown,
      hint: expect.stringContaining('No row has moved') as unknown,
    });
    await db.collection('users').del('a');
    const users = await defineUsers(db);
    await expect(users.index('email', ['email'] as never)).rejects.toThrow('{ fields: [');
    const byEmail = await users.index('email', EMAIL);
    await expect(db.batch([{ type: 'del', in: byEmail as never, key: 'a' }])).rejects.toThrow(
      'Cannot write to an index',
    );
  });

  test('finishes a rebuild of all indexes although one is dropped', async ({ db, other }) => {
    const [users, rival] = [await defineUsers(db), await defineUsers(other)];
    await users.index('city', CITY);
    await users.index('email', EMAIL);
    await putUsers(users, 401);
    let dropping: Promise<boolean> | undefined;
    const onProgress = (): void => void (dropping ??= rival.dropIndex('city'));
    await users.rebuild({ onProgress }).finally(() => dropping);
    expect(await users.indexes()).toMatchObject([{ name: 'email', state: 'ready' }]);
  });

  test('takes the arguments of a read in a transaction at its call', async ({ db }) => {
    const rows = await db.define<[number], User>('rows', { ...ENCODINGS, keyEncoding: 'ordered' });
    const byEmail = await rows.index('email', EMAIL);
    await rows.transaction(async (txn) => {
      txn.put([1], { email: 'x' });
      const [key, fields]: [[number], [string]] = [[1], ['x']];
      const [keys, range, bounds] = [[key], { gte: key }, { prefix: fields }];
      const scan = txn.scan(range);
      const reads = [
        txn.has(key),
        txn.getMany(keys),
        txn.page(range),
        txn.in(byEmail).get(fields),
        txn.in(byEmail).page(bounds),
      ].map((read) => Promise.resolve(read));
      [key[0], fields[0]] = [2, 'y'];
      const row = { key: [1], value: { email: 'x' } };
      const page = { rows: [row] };
      expect(await Promise.all(reads)).toMatchObject([true, [row.value], page, row, page]);
      expect(await scan.take(2)).toMatchObject([row]);
    });
  });

  test('frees the claim of a row that a transaction puts with a past expiry time', async ({ db }) => {
    const users = await defineUsers(db);
    const byEmail = await users.index('email', EMAIL);
    await users.transaction((txn) => {
      txn.put('a', { email: 'x' }, { expiresAt: 1 });
      txn.put('b', { email: 'x' });
      txn.put('a', { email: 'y' }, { keepExpiry: true });
    });
    expect([await byEmail.get(['x']), await byEmail.get(['y'])]).toMatchObject([{ key: 'b' }, { key: 'a' }]);
    expect(await users.check()).toMatchObject({ isConsistent: true });
  });

  test('shows a read in a transaction only the writes before it', async ({ db }) => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await users.transaction(async (txn) => {
      const reads = [1, 2, 3].map((joined) => {
        txn.put('a', { joined });
        return Promise.resolve(txn.get('a'));
      });
      expect(await Promise.all(reads)).toEqual([1, 2, 3].map((joined) => ({ joined })));
    });
  });

  test('lets a transaction await a write of its own collection', async ({ db }) => {
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    await users.transaction(async (txn) => {
      txn.put('a', { email: 'x' });
      await txn.get('a');
      await users.put('b', { email: 'y' });
      await db.sync();
    });
    expect(await users.count()).toBe(2);
  });

  test('indexes unusual numbers and text, or names the field', async ({ db }) => {
    const rows = await db.define<string, { n: number | bigint | string }>('rows', {
      keyEncoding: 'utf8',
      valueEncoding: 'msgpack',
    });
    const byN = await rows.index('n', { fields: ['n'], unique: true });
    const values = [-Infinity, -0, 5e-324, 2 ** 53, 2n ** 63n, 1e308, '', '\0', 'a\u{1f600}'];
    await Promise.all(values.map((n, i) => rows.put(keyAt(i), { n })));
    for (const [i, n] of values.entries()) expect((await byN.get([n]))?.key).toBe(keyAt(i));
    expect((await byN.page()).rows.map(({ key }) => key)).toEqual(values.map((_, i) => keyAt(i)));
    expect(await rejectionOf(rows.put('z', { n: 0 }))).toMatchObject({ code: 'NOKV_DUPLICATE' });
    const users = await defineUsers(db);
    await users.index('email', EMAIL);
    for (const put of [() => rows.put('z', { n: NaN }), () => users.put('z', { email: '\ud800' })]) {
      expect(await rejectionOf(put())).toMatchObject({ code: 'NOKV_ENCODING', outcome: 'none' });
    }
  });
});

describe('an embedded database', () => {
  it('skips the entry of a replaced row that a clock step has revived', async () => {
    const env = newEnv();
    const users = await defineUsers(await openDb(env, '/db'));
    const [byEmail, byCity] = [await users.index('email', EMAIL), await users.index('city', CITY)];
    const place = { address: { city: 'c' }, joined: 1 };
    await users.put('a', { email: 'x', ...place }, { ttlMs: 100 });
    await users.put('b', place);
    env.clock.advance(110);
    await users.put('a', { email: 'y' });
    env.clock.jumpWall(-20);
    expect(await byEmail.get(['x'])).toBeUndefined();
    expect((await byCity.get(['c', 1]))?.key).toBe('b');
    expect((await byEmail.page()).rows.map(({ key }) => key)).toEqual(['b', 'a']);
  });

  it('adopts a row with a custom version', async () => {
    const db = await openDb(newEnv(), '/db');
    await db.collection<string, User>('users', ENCODINGS).put('a', {}, { version: 1e12 });
    await defineUsers(db, { adopt: true });
    expect((await defineUsers(db)).get('a')).toEqual({});
  });
});

describe('a cluster', () => {
  it('lets a write with an unknown outcome take effect late, but not over a later put or del', async () => {
    const { world, db } = await cluster();
    const users = await world.settled(defineUsers(db));
    await world.settled(users.index('email', EMAIL));
    const lateWrite = async (key: string, later: () => Promise<void>): Promise<unknown> => {
      const held: (() => Promise<unknown>)[] = [];
      const release = intercept((call, handle) => {
        if (call.kind !== 'resolve') return handle();
        if (call.step.startsWith('commit')) held.push(handle);
        return inDoubt();
      });
      const error = await rejectionOf(users.put(key, { email: key }));
      expect(error).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'unknown' });
      release();
      await later();
      await (held[0] as () => Promise<unknown>)();
      return users.get(key);
    };
    const run = async (): Promise<void> => {
      expect(await lateWrite('a', () => users.put('a', {}))).toEqual({});
      expect(await lateWrite('b', () => users.del('b'))).toBeUndefined();
      expect(await lateWrite('c', () => users.put('d', { email: 'c' }))).toBeUndefined();
      expect(await lateWrite('e', () => users.put('f', {}))).toEqual({ email: 'e' });
      expect(await users.check()).toMatchObject({ isConsistent: true });
    };
    await world.settled(run());
  });

  it('fails all queued writes within two timeouts of an outage', async () => {
    const { world, other } = await cluster();
    await world.settled(defineUsers(other));
    const db = await world.connect({ timeoutMs: 1000 }, world.addresses);
    const users = await world.settled(defineUsers(db));
    for (const store of [1, 2, 3]) world.kill(store);
    const errors: unknown[] = [];
    const calls = [
      ...Array.from({ length: 1000 }, (_, i) => users.put(keyAt(i), {})),
      users.clear(),
      users.put('z', {}),
    ];
    for (const call of calls) call.catch((error: unknown) => errors.push(error));
    let isClosed = false;
    void db.close().then(() => (isClosed = true));
    await world.settled(world.nap(2500));
    expect([errors.length, isClosed]).toEqual([calls.length, true]);
    for (const error of errors) expect(error).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
  });
});

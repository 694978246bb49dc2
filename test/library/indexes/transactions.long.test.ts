/**
 * Tests defined collections in the transactions of a database: with savepoints, at both isolation levels, and under a
 * lock.
 */

import { beforeAll, describe, expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { markCollection } from '../../../src/library/indexes/tools/tools.js';
import type { Database } from '../../../src/library/types/database.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { pick } from '../../../src/tools/sim/pick.js';
import { startEmbedded } from '../../conformance/forms.js';
import { IS_FULL, seeds } from '../../support/depth.js';
import { defineUsers, EMAIL, ENCODINGS, type Form, FORMS, keyAt, putUsers, type User } from './fixture.js';

const DUPLICATE = { code: 'NOKV_DUPLICATE' };
const HOUR_MS = 3_600_000;

async function open(db: Database, name = 'users') {
  const users = await db.define<string, User>(name, ENCODINGS);
  return { users, byEmail: await users.index('email', EMAIL) };
}
type Opened = Awaited<ReturnType<typeof open>>;

interface Model {
  readonly tables: Map<string, { email: string; expires: boolean }>[];
  count: number;
  hasFailed: boolean;
}

/** Runs one random transaction beside its model, and returns the model of the stored state. */
async function playTransaction(db: Database, opened: Opened[], before: Model, random: Prng): Promise<Model> {
  const txn = db.begin({ isolation: pick(random, 'snapshot', 'serializable') });
  const saved: { savepoint: ReturnType<typeof txn.savepoint>; model: Model }[] = [];
  let model = structuredClone(before);
  for (let step = 0; step < 24; step++) {
    const at = random.below(opened.length);
    const [{ users, byEmail }, table] = [opened[at]!, model.tables[at]!];
    const [key, email] = [keyAt(random.below(3)), `${random.below(6)}@x`];
    const holder = [...table].find(([, row]) => row.email === email)?.[0];
    const kind =
      model.hasFailed && random.chance(1, 2)
        ? 'undo'
        : step === 0
          ? 'save'
          : pick(random, 'put', 'put', 'put', 'del', 'add', 'get', 'find', 'save', 'undo');
    try {
      if (kind === 'put') {
        const options = pick<{ ttlMs?: number; keepExpiry?: boolean }>(
          random,
          {},
          { ttlMs: HOUR_MS },
          { keepExpiry: true },
        );
        const expires = options.keepExpiry ? table.get(key)?.expires === true : 'ttlMs' in options;
        model.hasFailed ||= (holder ?? key) !== key;
        table.set(key, { email, expires });
        txn.in(users).put(key, { email }, options);
      } else if (kind === 'del') {
        table.delete(key);
        txn.in(users).del(key);
      } else if (kind === 'add') {
        model.count++;
        txn.in(db.collection('plain', ENCODINGS)).add('count', 1);
      } else if (kind === 'get') {
        expect([(await txn.in(users).get(key))?.email, model.hasFailed]).toEqual([table.get(key)?.email, false]);
      } else if (kind === 'find') {
        expect([(await txn.in(byEmail).get([email]))?.key, model.hasFailed]).toEqual([holder, false]);
      } else if (kind === 'save') {
        saved.push({ savepoint: txn.savepoint(), model: structuredClone(model) });
      } else {
        if (random.chance(1, 4)) saved.length = 1 + random.below(saved.length);
        txn.in(users).rollbackTo(saved.at(-1)!.savepoint);
        model = structuredClone(saved.at(-1)!.model);
      }
    } catch (error) {
      if (!model.hasFailed) throw error;
      expect(error).toMatchObject(DUPLICATE);
    }
  }
  await (model.hasFailed ? expect(txn.commit()).rejects.toMatchObject(DUPLICATE) : txn.commit());
  return model.hasFailed ? before : model;
}

describe.each(FORMS)('on %s', (formName, start) => {
  let form: Form;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (form: Form) => Promise<void>): void =>
    it(name, () => form.settled(form.db.clear().then(() => body(form))));

  for (const seed of seeds(1, 12)) {
    test(`matches a model through savepoints, seed ${seed}`, async ({ db }) => {
      const [opened, random] = [[await open(db), await open(db, 'admins')], new Prng(seed)];
      let model: Model = { tables: [new Map(), new Map()], count: 0, hasFailed: false };
      for (let round = 0; round < 10; round++) {
        model = await playTransaction(db, opened, model, random);
        expect((await db.collection('plain', ENCODINGS).get('count')) ?? 0).toBe(model.count);
        for (const [i, { users }] of opened.entries()) {
          for (const key of [0, 1, 2].map(keyAt)) {
            const row = await users.getEntry(key);
            expect(row && { ...row.value, expires: row.expiresAt > 0 }).toEqual(model.tables[i]!.get(key));
          }
        }
      }
      for (const { users } of opened) expect(await users.check()).toMatchObject({ isConsistent: true });
    });
  }

  test('remembers the TTL of a buffered row after a rollback', async ({ db, advance }) => {
    const { users, byEmail } = await open(db);
    await users.update(async (txn) => {
      for (const key of 'ab') txn.put(key, { email: key }, { ttlMs: 500 });
      await txn.get('a');
      txn.rollbackTo(txn.savepoint());
      txn.put('a', { email: 'a' });
      txn.put('b', { email: 'b' }, { keepExpiry: true });
    });
    await advance(1000);
    expect([(await byEmail.get(['a']))?.key, await users.has('b')]).toEqual(['a', false]);
  });

  test('checks a stale index against the buffered rows after a rollback', async ({ db }) => {
    const { users } = await open(db);
    await users.put('a', { email: 'x' });
    await markCollection(db, ['users']);
    using txn = users.begin();
    txn.del('a');
    await txn.get('a');
    txn.rollbackTo(txn.savepoint());
    txn.put('b', { email: 'x' });
    await txn.commit();
    await expect(db.update((one) => one.in(users).put('c', { email: 'x' }))).rejects.toMatchObject(DUPLICATE);
  });

  test('refuses the settings that could corrupt an index, but reads with them', async ({ db }) => {
    const { users, byEmail } = await open(db);
    await users.put('a', { email: 'x' });
    using txn = (db as Db).begin({ detectConflicts: false });
    expect(await txn.in(byEmail).get(['x'])).toMatchObject({ key: 'a' });
    expect(() => txn.in(users).del('a')).toThrow('detectConflicts');
    await db.view((view) => expect(() => view.in(users).put('a', {})).toThrow('Cannot put'));
  });

  test('shares its locks with other programs, and fences its rows', async ({ db, other }) => {
    const { users, byEmail } = await open(db);
    const lock = await users.lock('job');
    expect(await (await defineUsers(other)).tryLock('job')).toBeUndefined();
    await lock.transaction((txn) => txn.put('a', { email: 'x' }));
    await lock.unlock();
    await expect(lock.transaction((txn) => txn.del('a'))).rejects.toMatchObject({
      code: 'NOKV_LOCK_LOST',
    });
    await using leader = await users.election('boss').campaign('me');
    await leader.transaction((txn) => txn.put('b', { email: 'y' }));
    expect((await byEmail.page()).rows).toMatchObject([{ key: 'a' }, { key: 'b' }]);
  });

  test('takes a unique value that an earlier clear frees', async ({ db }) => {
    const { users } = await open(db);
    await putUsers(users, 3);
    await Promise.all([
      users.clear(),
      db.transaction((txn) => txn.in(users).put('z', { email: '2@x' }), { retries: 1 }),
    ]);
    expect((await users.page()).rows).toMatchObject([{ key: 'z' }]);
  });

  test('commits after a clear that was called after begin', async ({ db }) => {
    const { users } = await open(db);
    await putUsers(users, 3);
    const txn = db.begin().in(users);
    const ended: string[] = [];
    const cleared = users.clear().then(() => ended.push('clear'));
    txn.put('z', {});
    await Promise.all([cleared, txn.commit().then(() => ended.push('commit'))]);
    expect([ended, (await users.page()).rows]).toMatchObject([['clear', 'commit'], [{ key: 'z' }]]);
  });

  test('lets sync wait for a commit that has not been sent yet', async ({ db }) => {
    const { users } = await open(db);
    for (const key of ['alone', 'behind a clear']) {
      const cleared = key === 'alone' ? undefined : users.clear();
      const txn = db.begin();
      let isCommitted = false;
      txn.in(users).put(key, {});
      txn.onCommit(() => (isCommitted = true));
      const committed = txn.commit();
      await db.sync();
      expect(isCommitted, key).toBe(true);
      await Promise.all([cleared, committed]);
    }
  });

  test('waits only once for the clears of a collection', async ({ db }) => {
    const { users } = await open(db);
    const clears: Promise<void>[] = [];
    await db.transaction(async (txn) => {
      await Promise.resolve();
      if (clears.length < 5) clears.push(users.clear({ prefix: 'k' }));
      txn.in(users).put('z', {});
    });
    expect(await Promise.all(clears)).toHaveLength(2);
  });

  if (formName !== 'a cluster') return;

  test('fails a read that a rollback interrupts, and keeps the earlier writes', async ({ db }) => {
    const { users, byEmail } = await open(db);
    await users.update(async (txn) => {
      txn.put('a', { email: 'x' });
      const savepoint = txn.savepoint();
      txn.put('b', { email: 'y' });
      const read = txn.in(byEmail).page();
      txn.rollbackTo(savepoint);
      await expect(read).rejects.toThrow('before rollbackTo');
    });
    expect((await byEmail.page()).rows).toMatchObject([{ key: 'a' }]);
  });

  test('names the array that makes a transaction too large', async ({ db }) => {
    const posts = await db.define<string, { tags: string[] }>('posts', ENCODINGS);
    await posts.index('tag', { fields: ['tags'], each: 'tags' });
    const committed = db.update((txn) => {
      txn.put('k', Buffer.alloc(16 * MIB - 100));
      txn.in(posts).put('a', { tags: Array.from('abcdefgh') });
    });
    await expect(committed).rejects.toMatchObject({ details: { field: 'tags' } });
  });

  // This test allocates 256 MiB.
  if (!IS_FULL) return;

  test('limits the writes that wait in a transaction', async ({ db }) => {
    const files = await db.define('files', { keyEncoding: 'utf8', valueEncoding: 'msgpack' });
    const value = Buffer.alloc(8 * MIB);
    await files.update((txn) => {
      const savepoint = txn.savepoint();
      for (let i = 0; i < 31; i++) txn.put('a', value);
      expect(() => txn.put('a', value)).toThrow(expect.objectContaining({ code: 'NOKV_TXN_TOO_LARGE' }));
      txn.rollbackTo(savepoint);
      txn.put('a', 1);
    });
    expect(await files.get('a')).toBe(1);
  });
});

it('refuses custom versions, and the collections of another database', async () => {
  const form = await startEmbedded('one process', { isStored: true });
  const [db, foreign] = [form.db as Db, await form.settled(form.join({}, '/foreign'))];
  const { users, byEmail } = await form.settled(open(db));
  expect(() => db.begin({ readVersion: 99 }).in(users).del('a')).toThrow('readVersion');
  const txn = db.begin();
  txn.in(users).del('a');
  await expect(txn.commit({ version: 99 })).rejects.toThrow('custom version');
  expect(() => foreign.begin().in(users)).toThrow('another database');
  expect(() => foreign.begin().in(byEmail)).toThrow('another database');
  await expect(foreign.batch([{ type: 'del', in: users, key: 'a' }])).rejects.toThrow('another database');
});

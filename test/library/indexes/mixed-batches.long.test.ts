/** Tests the batches that write to several defined collections, or to defined and plain ones. */

import { beforeAll, describe, expect, it } from 'vitest';
import type { NokvError } from '../../../src/base/errors.js';
import type { Database } from '../../../src/library/types/database.js';
import { cluster, defineUsers, EMAIL, ENCODINGS, type Form, FORMS, type User } from './fixture.js';

type Subject = Pick<Form, 'db' | 'settled'>;

async function open(db: Database) {
  const [users, events] = [await defineUsers(db), await db.define<string, User>('events', ENCODINGS)];
  const plain = db.collection<string, number>('plain', ENCODINGS);
  const signUp = (key: string, email: string, token = key): Promise<void> =>
    db.batch([
      { type: 'put', in: events, key, value: {} },
      { type: 'add', in: plain, key: 'count', value: 1 },
      { type: 'put', in: plain, key: token, value: 0, ifAbsent: true },
      { type: 'put', in: users, key, value: { email } },
    ]);
  return { db, users, events, plain, signUp, byEmail: await users.index('email', EMAIL) };
}

const codesOf = async (calls: Promise<unknown>[]): Promise<string[]> =>
  (await Promise.allSettled(calls)).map((one) => (one.status === 'fulfilled' ? 'ok' : (one.reason as NokvError).code));

describe.each(FORMS)('on %s', (_name, start) => {
  let form: Subject;
  beforeAll(async () => {
    form = await start();
  });
  const test = (name: string, body: (opened: Awaited<ReturnType<typeof open>>) => Promise<void>): void =>
    it(name, async () => {
      const opened = await form.settled(form.db.clear().then(() => open(form.db)));
      await form.settled(body(opened));
      expect(await form.settled(opened.users.check())).toMatchObject({ isConsistent: true });
    });

  test('writes all parts of a batch or none', async ({ users, events, plain, signUp }) => {
    await signUp('a', 'x');
    const calls = [signUp('b', 'x'), signUp('c', 'y', 'a'), users.del('a'), signUp('d', 'x')];
    expect(await codesOf(calls)).toEqual(['NOKV_DUPLICATE', 'NOKV_CONFLICT', 'ok', 'ok']);
    await expect(calls[1]).rejects.toMatchObject({
      userKey: 'a',
      collection: 'plain',
      details: { reason: 'condition' },
    });
    expect([await users.count(), await events.count(), await plain.count(), await plain.get('count')]).toEqual([
      1, 2, 3, 2,
    ]);
  });

  test('keeps the order of batches that share only a unique value', async ({ signUp, byEmail }) => {
    await signUp('a', 'x');
    const calls = [signUp('b', 'x'), signUp('a', 'y', 't'), signUp('c', 'x'), signUp('d', 'x')];
    expect(await codesOf(calls)).toEqual(['NOKV_DUPLICATE', 'ok', 'ok', 'NOKV_DUPLICATE']);
    expect(await byEmail.get(['x'])).toMatchObject({ key: 'c' });
  });

  test('takes every plain operation, and swaps unique values across handles', async ({
    db,
    users,
    plain,
    signUp,
    byEmail,
  }) => {
    await Promise.all([signUp('a', 'x'), signUp('b', 'y'), plain.put('t', 1, { ttlMs: 3_600_000 })]);
    const [again, before, bytes] = [await defineUsers(db), (await plain.getEntry('t'))!, Buffer.from('raw')];
    const written = db.batch([
      { type: 'put', in: users, key: 'a', value: { email: 'y' }, ifValue: { email: 'x' } },
      { type: 'deleteRange', in: plain, start: 'a', end: 'd' },
      { type: 'min', in: plain, key: 'count', value: 7 },
      { type: 'put', in: plain, key: 't', value: 2, keepExpiry: true, ifVersion: before.version },
      { type: 'put', key: bytes, value: bytes },
      { type: 'put', in: again, key: 'b', value: { email: 'x' } },
    ]);
    bytes.fill(0);
    await written;
    expect((await byEmail.page()).rows).toMatchObject([{ key: 'b' }, { key: 'a' }]);
    expect(await plain.getMany(['a', 'count', 't'])).toEqual([undefined, 7, 2]);
    expect((await plain.getEntry('t'))?.expiresAt).toBe(before.expiresAt);
    expect(Buffer.from((await db.get('raw'))!).toString()).toBe('raw');
  });

  test('keeps its place between the clears of all its collections', async ({ db, users, events, signUp }) => {
    const calls = [signUp('a', 'x'), users.clear(), signUp('b', 'x'), events.clear(), signUp('c', 'y'), users.del('c')];
    await db.sync();
    expect([(await users.page()).rows, (await events.page()).rows]).toMatchObject([[{ key: 'b' }], [{ key: 'c' }]]);
    await Promise.all(calls);
  });

  test('writes nothing if an operation is invalid', async ({ db, users, events }) => {
    await db.put('text', 'no number');
    for (const bad of [
      null,
      { type: 'put', key: 5, value: 'v' },
      { type: 'put', key: 'k', value: 'v', ttl: 1 },
      { type: 'add', key: 'text', value: 1 },
      { type: 'add', in: events, key: 'k', value: 1 },
      { type: 'del', in: events, key: 'k', keyEncoding: 'ordered' },
      { type: 'deleteRange', start: 'a', end: Buffer.alloc(3, 0xff) },
    ]) {
      const [code] = await codesOf([db.batch([{ type: 'put', in: users, key: 'a', value: {} }, bad as never])]);
      expect(code).toMatch(/^NOKV_(INVALID|ENCODING)$/);
    }
    expect(await users.count()).toBe(0);
  });
});

it('fails the waiting batches together in an outage of a cluster, and then goes on', async () => {
  const form = await cluster();
  const { users, events, signUp } = await form.settled(form.join({ timeoutMs: 3000 }).then(open));
  for (const id of form.world.storeIds) form.world.kill(id);
  const startMs = form.nowMs();
  const calls = [users.del('z'), ...Array.from('abcdef', (email) => signUp('a', email))];
  expect(new Set(await form.settled(codesOf(calls)))).toEqual(new Set(['NOKV_TIMEOUT']));
  expect(form.nowMs() - startMs).toBeLessThan(2 * 3000);
  await form.settled(form.startNodes().then(() => form.advance(5000)));
  await form.settled(signUp('b', 'x'));
  expect(await form.settled(events.count())).toBe(1);
});

/**
 * The commits and reads that the calls of a defined collection share on a cluster. round-trips.test.ts counts what they
 * save.
 */

import { expect, it } from 'vitest';
import { intercept, refusal } from '../client/support/intercept.js';
import { cluster, defineUsers, EMAIL, ENCODINGS, keyAt, putUsers, userAt } from './fixture.js';

const IDS = Array.from({ length: 20 }, (_, i) => i);

async function start() {
  const form = await cluster();
  const users = await form.settled(defineUsers(form.db));
  const byEmail = await form.settled(users.index('email', EMAIL));
  return { form, users, byEmail };
}

it('commits the puts between transactions together, and shows each transaction the earlier puts', async () => {
  const { form, users } = await start();
  const seen = IDS.map((i) => {
    void users.put(keyAt(i), userAt(i));
    return users.transaction((txn) => txn.get(keyAt(i)));
  });
  expect(await form.settled(Promise.all(seen))).toEqual(IDS.map(userAt));
  const entries = await form.settled(Promise.all(IDS.map(async (i) => users.getEntry(keyAt(i)))));
  expect(new Set(entries.map((entry) => entry?.version)).size).toBe(1);
});

it('commits the mixed batches between transactions side by side', async () => {
  const { form, users } = await start();
  const timeOf = async (ids: readonly number[]): Promise<number> => {
    const fromMs = form.nowMs();
    const calls = ids.flatMap((i) => [
      form.db.batch([
        { type: 'put', in: users, key: keyAt(i), value: userAt(i) },
        { type: 'put', key: keyAt(i), value: 'plain' },
      ]),
      users.transaction(async (txn) => expect(await txn.get(keyAt(i))).toEqual(userAt(i))),
    ]);
    await form.settled(Promise.all(calls));
    return form.nowMs() - fromMs;
  };
  intercept((call, handle) => (call.kind === 'prewrite' ? form.advance(200).then(handle) : handle()));
  expect(await timeOf(IDS)).toBeLessThan(3 * (await timeOf([100])));
});

it('begins a transaction although the group of puts around it fails', async () => {
  const { form, users } = await start();
  intercept((call, handle) => (call.kind === 'prewrite' ? refusal('NOKV_REFUSED') : handle()));
  const calls = [users.put('a', userAt(1)), users.transaction((txn) => txn.get('a')), users.put('b', userAt(2))];
  const results = await form.settled(Promise.allSettled(calls));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'rejected']);
});

it('ends a group at a clear behind a transaction', async () => {
  const { form, users } = await start();
  const calls = [
    users.put('a', userAt(1)),
    users.transaction(() => undefined),
    users.clear(),
    users.put('b', userAt(2)),
  ];
  await form.settled(Promise.all(calls));
  expect(await form.settled(Promise.resolve(users.getMany(['a', 'b'])))).toEqual([undefined, userAt(2)]);
});

it('lets modify wait for the writes of its own collection only', async () => {
  const { form, users } = await start();
  const counters = await form.settled(form.db.define<string, number>('counters', ENCODINGS));
  intercept((call, handle) => (call.kind === 'prewrite' ? form.advance(2000).then(handle) : handle()));
  let isPut = false;
  const putting = users.put('a', userAt(1)).then(() => (isPut = true));
  void counters.put('n', 1);
  expect(await form.settled(counters.modify('n', (n) => n + 1))).toBe(2);
  expect(isPut).toBe(false);
  await form.settled(putting);
});

it('maintains an index that is created while the function of modify runs', async () => {
  const { form, users } = await start();
  await form.settled(users.put('a', userAt(1)));
  const other = await form.settled(defineUsers(form.other));
  const create = () => other.index('joined', { fields: ['joined'] });
  await form.settled(users.modify('a', (user) => create().then(() => ({ ...user, joined: 7 }))));
  const byJoined = await form.settled(create());
  expect((await form.settled(Promise.resolve(byJoined.get([7]))))?.key).toBe('a');
  expect(await form.settled(byJoined.count())).toBe(1);
});

it('deletes the old entry of bytes that modify changes in place', async () => {
  const { form } = await start();
  const files = await form.settled(form.db.define<string, { hash: Uint8Array }>('files'));
  const byHash = await form.settled(files.index('hash', { fields: ['hash'] }));
  await form.settled(files.put('f', { hash: Buffer.from('old') }));
  await form.settled(files.modify('f', ({ hash }) => ({ hash: hash.fill(1) })));
  expect(await form.settled(byHash.count())).toBe(1);
});

it.each(['page', 'scan', 'count', 'get'] as const)(
  'ignores the index that a %s has guessed, if it was replaced',
  async (name) => {
    const { form, users, byEmail } = await start();
    await form.settled(putUsers(users, 3));
    const reads = {
      page: async () => (await byEmail.page()).rows.length,
      scan: async () => (await byEmail.scan().take(10)).length,
      count: () => byEmail.count(),
      get: async () => users.view(async (txn) => ((await txn.in(byEmail).get(['1@x'])) ? 3 : 0)),
    };
    const other = await form.settled(defineUsers(form.other));
    expect(await form.settled(reads[name]())).toBe(3);
    await form.settled(other.dropIndex('email'));
    await expect(form.settled(reads[name]())).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
    await form.settled(other.index('email', EMAIL));
    // The first region has only the entries of the dropped index.
    intercept((call, handle, regionId) =>
      regionId === 1 && (call.kind === 'scan' || call.kind === 'get') && call.at?.regionId === 0
        ? refusal('NOKV_REFUSED')
        : handle(),
    );
    expect(await form.settled(reads[name]())).toBe(3);
  },
);

/** Counts the syncs of the calls that write many times, and cuts the power as soon as such a call has ended. */

import { describe, expect, it } from 'vitest';
import { VERSIONS } from '../../src/base/features.js';
import { CITY, defineUsers, keyAt, putUsers, userAt, type Users } from '../library/indexes/fixture.js';
import { type EmbeddedForm, ENCODINGS, startEmbedded } from './forms.js';

/** The rows take ten steps. */
const ROWS = 2000;
/** No rotation of the memtable adds its syncs, and no older owner syncs each step. */
const ROOMY = { open: { memtableBytes: 16 << 20 }, ownerVersion: VERSIONS.member.newest };

/** Returns the number of syncs of the WAL during `work`. */
async function syncsOf(form: EmbeddedForm, work: () => Promise<unknown>): Promise<number> {
  const disk = form.disks[0]!;
  const schedule = disk.onPendingSync!;
  let syncs = 0;
  disk.onPendingSync = (sync) => {
    if (sync.path.endsWith('.wal')) syncs++;
    schedule(sync);
  };
  await form.settled(work());
  disk.onPendingSync = schedule;
  return syncs;
}

async function withUsers(form: EmbeddedForm): Promise<Users> {
  const users = await form.settled(defineUsers(form.db));
  await form.settled(putUsers(users, ROWS));
  return users;
}

async function afterPowerCut(form: EmbeddedForm): Promise<Users> {
  form.cutPower();
  await form.settled(form.start());
  return form.settled(defineUsers(form.db));
}

const statesOf = async (users: Users): Promise<string[]> => (await users.indexes()).map(({ state }) => state);

describe.each(['one process', 'another member'] as const)('in %s', (name) => {
  it('builds, rebuilds and drops an index with a few syncs', async () => {
    const form = await startEmbedded(name, ROOMY);
    let users = await withUsers(form);
    expect(await syncsOf(form, () => users.index('city', CITY))).toBe(2);
    users = await afterPowerCut(form);
    expect(await form.settled(statesOf(users))).toEqual(['ready']);
    expect(await syncsOf(form, () => users.rebuild())).toBe(3);
    users = await afterPowerCut(form);
    expect(await form.settled(statesOf(users))).toEqual(['ready']);
    expect(await syncsOf(form, () => users.dropIndex('city'))).toBe(2);
    expect(await form.settled(statesOf(await afterPowerCut(form)))).toEqual([]);
  });

  it.each([
    ['clear', 1],
    ['drop', 2],
  ] as const)('ends a %s of a defined collection with its sync', async (call, syncs) => {
    const form = await startEmbedded(name, ROOMY);
    const users = await withUsers(form);
    expect(await syncsOf(form, () => users[call]())).toBeLessThanOrEqual(syncs);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(0);
  });

  it.each(['clear', 'drop'] as const)('shows a watch the deletes of a %s only after their sync', async (call) => {
    const form = await startEmbedded(name, ROOMY);
    const users = await withUsers(form);
    const watch = users.watch();
    const first = watch.next();
    await form.settled(form.advance(100));
    const resume = form.holdSyncs();
    const deleted = users[call]();
    expect(await form.settled(Promise.race([first, deleted, form.advance(500)]))).toBeUndefined();
    expect(await form.settled(users.count())).toBe(0);
    resume();
    await form.settled(deleted);
    expect(await form.settled(first)).toMatchObject({ value: { type: 'del', key: keyAt(0) } });
  });

  it('syncs the steps of a call that was aborted, so that watches go on', async () => {
    const form = await startEmbedded(name, ROOMY);
    const users = await withUsers(form);
    const stop = new AbortController();
    const options = { signal: stop.signal, onProgress: () => stop.abort(new Error('enough')) };
    await expect(form.settled(users.index('city', { ...CITY, ...options }))).rejects.toThrow('enough');
    expect(await syncsOf(form, () => form.advance(5000))).toBe(1);
  });

  it('does not sync a clear that has the durability os', async () => {
    const form = await startEmbedded(name, { open: { ...ROOMY.open, durability: 'os' } });
    const users = await withUsers(form);
    expect(await syncsOf(form, () => users.clear({ lt: keyAt(500) }))).toBe(0);
    expect(await syncsOf(form, () => users.clear({}, { durability: 'disk' }))).toBeGreaterThan(0);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(0);
  });

  it('adopts a plain collection with three syncs', async () => {
    const form = await startEmbedded(name, ROOMY);
    const rows = Array.from({ length: ROWS }, (_, i) => ({ type: 'put', key: keyAt(i), value: userAt(i) }) as const);
    await form.settled(form.db.collection('users', ENCODINGS).batch(rows));
    expect(await syncsOf(form, () => defineUsers(form.db, { adopt: true }))).toBe(3);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(ROWS);
  });

  it('syncs neither the queue of a lock nor its renewals', async () => {
    const form = await startEmbedded(name, ROOMY);
    const lock = await form.settled(form.other.lock('job', { ttlMs: 3000 }));
    const giveUp = new AbortController();
    const wait = async (): Promise<void> => {
      const waiting = form.db.lock('job', { signal: giveUp.signal });
      await form.advance(10_000);
      giveUp.abort(new Error('too late'));
      await expect(waiting).rejects.toThrow('too late');
      await form.advance(100);
    };
    expect(await syncsOf(form, wait)).toBe(0);
    expect(lock.isHeld).toBe(true);
  });

  it.each(['os', 'disk'] as const)('grants a lock and a leadership only after a sync under %s', async (durability) => {
    const form = await startEmbedded(name, { open: { durability } });
    const resume = form.holdSyncs();
    const calls = [form.db.lock('a'), form.db.tryLock('b'), form.db.election('c').campaign('me')];
    const granted = Promise.any(calls).then(() => 'granted');
    expect(await form.settled(Promise.race([granted, form.advance(1000)]))).toBeUndefined();
    resume();
    expect((await form.settled(Promise.all(calls))).map((lock) => lock?.isHeld)).toEqual([true, true, true]);
  });
});

it('lets an older owner sync each step of a clear, because it cannot hide them from watches', async () => {
  const form = await startEmbedded('another member', { ...ROOMY, ownerVersion: VERSIONS.member.oldest });
  const users = await withUsers(form);
  expect(await syncsOf(form, () => users.clear())).toBe(10);
  expect(await form.settled((await afterPowerCut(form)).count())).toBe(0);
});

/** Counts the syncs of the calls that write many times, and cuts the power as soon as such a call has ended. */

import { describe, expect, it } from 'vitest';
import { CITY, defineUsers, keyAt, putUsers, userAt, type Users } from '../indexes/fixture.js';
import { type EmbeddedForm, ENCODINGS, startEmbedded } from './forms.js';

/** The rows take ten steps. */
const ROWS = 2000;
/** No rotation of the memtable adds its syncs. */
const ROOMY = { memtableBytes: 16 << 20 };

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
    const form = await startEmbedded(name, { open: ROOMY });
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
    const form = await startEmbedded(name, { open: ROOMY });
    const users = await withUsers(form);
    expect(await syncsOf(form, () => users[call]())).toBeLessThanOrEqual(syncs);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(0);
  });

  it('does not sync a clear that has the durability os', async () => {
    const form = await startEmbedded(name, { open: { ...ROOMY, durability: 'os' } });
    const users = await withUsers(form);
    expect(await syncsOf(form, () => users.clear({ lt: keyAt(500) }))).toBe(0);
    expect(await syncsOf(form, () => users.clear({}, { durability: 'disk' }))).toBeGreaterThan(0);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(0);
  });

  it('adopts a plain collection with two syncs', async () => {
    const form = await startEmbedded(name, { open: ROOMY });
    const rows = Array.from({ length: ROWS }, (_, i) => ({ type: 'put', key: keyAt(i), value: userAt(i) }) as const);
    await form.settled(form.db.collection('users', ENCODINGS).batch(rows));
    expect(await syncsOf(form, () => defineUsers(form.db, { adopt: true }))).toBe(2);
    expect(await form.settled((await afterPowerCut(form)).count())).toBe(ROWS);
  });

  it('syncs neither the queue of a lock nor its renewals', async () => {
    const form = await startEmbedded(name, { open: ROOMY });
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

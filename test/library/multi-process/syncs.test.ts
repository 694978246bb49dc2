/** A write is visible to all members before its sync, and no result that rests on it arrives before that sync. */

import { expect, onTestFinished, test } from 'vitest';
import { VERSIONS } from '../../../src/base/features.js';
import { HEAD_NAME } from '../../../src/base/member-site.js';
import { Head } from '../../../src/library/multi-process/head.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { text } from '../../engine/db-fixture.js';
import { defineUsers, EMAIL } from '../indexes/fixture.js';
import { LocalMachine } from './local-machine.js';
import { killOwner } from './owner-death.js';

/** Returns a function that tells whether the promise has settled. */
function track(promise: Promise<unknown>): () => boolean {
  let isSettled = false;
  const note = (): void => void (isSettled = true);
  promise.then(note, note);
  return () => isSettled;
}

/** Starts two members. The host can then put `k`, whose sync ends only with `endSyncs`. */
async function start(version?: number) {
  const machine = new LocalMachine();
  machine.version = version;
  const opening = machine.open();
  // Only a member that is younger than a failed owner makes it retire when it connects, and the host is not.
  await machine.clock.nextTurn();
  machine.clock.advance(1);
  const [host, other] = [await opening, await machine.open()];
  await host.db.put('k', 'old');
  const { fs } = machine;
  const putUnsynced = async (db: Db = host.db): Promise<{ readonly written: Promise<void> }> => {
    fs.syncMode = 'manual';
    const written = db.put('k', 'new');
    written.catch(() => undefined);
    await machine.quiet();
    return { written };
  };
  const endSyncs = (errno?: string): void => {
    fs.syncMode = 'microtask';
    for (const sync of [...fs.pendingSyncs]) {
      if (errno === undefined) sync.complete();
      else sync.fail(errno);
    }
  };
  onTestFinished(() => endSyncs());
  return { machine, host, other, db: other.db, putUnsynced, endSyncs };
}

const readK = (db: Db): Promise<string | undefined> => db.transaction((txn) => text(txn.get('k')));

test.each<[string, (db: Db) => Promise<unknown>, string]>([
  ['a transaction without writes', readK, 'new'],
  ['a transaction that throws', (db) => db.transaction((txn) => Promise.reject(text(txn.get('k')))), 'new'],
  ['a manual commit without writes', (db) => db.begin().commit(), 'undefined'],
  ['a refused condition', (db) => db.put('k', 'mine', { ifValue: 'old' }), 'Conflict'],
  ['a write with the durability os', (db) => db.put('other', '', { durability: 'os' }), 'undefined'],
])('%s waits for the sync of a write that it can read', async (_, call, result) => {
  const { machine, db, putUnsynced, endSyncs } = await start();
  const { written } = await putUnsynced();
  expect(text(db.get('k'))).toBe('new');
  const called = call(db).then(String, String);
  const settled = [written, called].map(track);
  await machine.quiet();
  expect(settled.map((isSettled) => isSettled())).toEqual([false, false]);
  endSyncs();
  expect(await called).toContain(result);
});

test('a conflict without a retry waits for the sync of the write that has caused it', async () => {
  const { machine, db, putUnsynced, endSyncs } = await start();
  const txn = db.begin();
  txn.put('k', 'mine');
  await putUnsynced();
  const committed = txn.commit();
  const isSettled = track(committed);
  await machine.quiet();
  expect(isSettled()).toBe(false);
  endSyncs();
  await expect(committed).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
});

test('a duplicate that a transaction finds waits for the sync of the other row', async () => {
  const { machine, host, db, endSyncs } = await start();
  const [theirs, ours] = [await defineUsers(host.db), await defineUsers(db)];
  await ours.index('email', EMAIL);
  machine.fs.syncMode = 'manual';
  void theirs.put('a', { email: 'x' });
  await machine.quiet();
  const refused = ours.transaction((txn) => txn.put('b', { email: 'x' }));
  const isSettled = track(refused);
  await machine.quiet();
  expect(isSettled()).toBe(false);
  endSyncs();
  await expect(refused).rejects.toMatchObject({ code: 'NOKV_DUPLICATE' });
});

test('a watch that starts during a sync delivers that write after it', async () => {
  const { machine, db, putUnsynced, endSyncs } = await start();
  const before = db.watch();
  await putUnsynced();
  const during = db.watch();
  expect(during.token).toBe(before.token);
  const changes = [before.next(), during.next()];
  const isSettled = track(Promise.race(changes));
  await machine.quiet();
  expect(isSettled()).toBe(false);
  endSyncs();
  for (const change of changes) expect((await change).value).toMatchObject({ type: 'put' });
});

test('a transaction that has read only synced writes needs no owner', async () => {
  const { host, other, db } = await start();
  await host.db.put('k', 'unsynced by choice', { durability: 'os' });
  other.end!.isDeaf = true;
  expect(await readK(db)).toBe('unsynced by choice');
});

test.each([undefined, VERSIONS.member.oldest])(
  'a transaction outlasts the owner whose sync it awaits, if the next one speaks version %s',
  async (version) => {
    const { machine, host, other, db, putUnsynced, endSyncs } = await start();
    await putUnsynced();
    const read = readK(db);
    const isSettled = track(read);
    await machine.quiet();
    machine.version = version;
    const killed = killOwner(machine, host, [host, other]);
    endSyncs('EIO');
    await killed;
    expect(isSettled()).toBe(false);
    const outcome = await machine.settled(read);
    const { db: restarted } = await new LocalMachine(machine.fs.crashClone(LOSE_UNSYNCED)).open();
    expect(text(restarted.get('k'))).toBe(outcome);
  },
);

test('a member that connects again learns the result of its write only from the sync', async () => {
  const { machine, host, putUnsynced, endSyncs } = await start();
  const { written } = await putUnsynced();
  const isSettled = track(written);
  host.end!.destroy();
  await machine.settled(machine.clock.sleep(300));
  expect(isSettled()).toBe(false);
  endSyncs('EIO');
  await expect(machine.settled(written)).rejects.toMatchObject({ code: 'NOKV_READ_ONLY', outcome: 'unknown' });
});

test('the part of the head that older members read ends before an unsynced write', async () => {
  const { machine, putUnsynced, endSyncs } = await start();
  const file = machine.fs.open(`/db/${HEAD_NAME}`, 'update');
  const readHead = (): Head => {
    const head = new Head();
    head.read(file);
    return head;
  };
  const { visible: before } = readHead();
  const olderHead = new Uint8Array(40);
  file.read(olderHead, 0, 40, 0);
  const { written } = await putUnsynced();
  const { visible, synced } = readHead();
  expect([synced, visible.seq > before.seq]).toEqual([before, true]);
  endSyncs();
  await written;
  expect(readHead()).toMatchObject({ visible, synced: visible });
  // An older owner overwrites only that part, and the rest then means nothing.
  file.write(olderHead, 0, 40, 0);
  expect(readHead()).toMatchObject({ isValid: true, visible: before, synced: before });
});

test('the transactions of a hot key pass their turns on before the sync, and share it', async () => {
  const { machine, host, db } = await start();
  const increment = (member: Db): Promise<void> =>
    member.transaction((txn) => txn.put('n', String(Number(text(txn.get('n')) ?? 0) + 1)));
  const commits = Array.from({ length: 64 }, (_, i) => increment(i % 2 === 0 ? db : host.db));
  const isDone = track(Promise.all(commits));
  let syncs = 0;
  for (machine.fs.syncMode = 'manual'; !isDone(); syncs += machine.fs.pendingSyncs.length) {
    for (const sync of [...machine.fs.pendingSyncs]) sync.complete();
    // The disk is so slow that all transactions which need not wait for it have run.
    for (let rounds = 0; rounds < 64; rounds++) await machine.quiet();
  }
  expect([text(db.get('n')), syncs]).toEqual(['64', 2]);
});

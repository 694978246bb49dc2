/** What scans, counts, range deletes and drops cost and leave behind in an embedded database. */

import { expect, it, vi } from 'vitest';
import { DEFINED_RANGE_BYTES_MAX, DEFINED_RANGE_ROWS_MAX } from '../../../src/base/limits.js';
import { KeyBuffer } from '../../../src/engine/key.js';
import { SnapshotRegistry } from '../../../src/engine/read-state/snapshot.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { QueueRows } from '../../../src/library/indexes/embedded/queue-rows.js';
import { createDbEnv } from '../../engine/db-fixture.js';
import { rejectionOf } from '../../support/outcomes.js';
import { newEnv } from '../embedded/fixture.js';
import { LocalMachine } from '../multi-process/local-machine.js';
import { defineUsers, EMAIL, ENCODINGS, keyAt, putUsers, storedKey, type User, userAt } from './fixture.js';

async function filled(count: number) {
  const env = newEnv();
  const db = await openDb(env, '/db', { keyEncoding: 'stored' });
  const users = await db.define<string, User>('users', ENCODINGS);
  const byEmail = await users.index('email', EMAIL);
  await putUsers(users, count);
  return { env, db, users, byEmail };
}

it('releases the snapshot and the tables of a scan or a count on every exit', async () => {
  const { db, users, byEmail } = await filled(3);
  using created = vi.spyOn(SnapshotRegistry.prototype, 'create');
  expect([...byEmail.scan()]).toHaveLength(3);
  for (const _ of byEmail.scan()) break;
  for await (const _ of byEmail.scan()) break;
  await byEmail.scan({ limit: 2 }).take(2);
  byEmail.scan({ limit: 0 });
  byEmail.scan()[Symbol.dispose]();
  await byEmail.count();
  await db.del(storedKey(['users', '\0r'], keyAt(1)));
  expect(() => [...byEmail.scan()]).toThrow('does not match');
  await users.dropIndex('email');
  expect(() => byEmail.scan()).toThrow('dropped');
  await expect(byEmail.count()).rejects.toThrow('dropped');
  expect([(created.mock.contexts[0] as SnapshotRegistry).count, db.parts.holds.size]).toEqual([0, 0]);
});

it('counts without reading rows, and lets the event loop run', async () => {
  const { env, users, byEmail } = await filled(1100);
  for (const count of [() => byEmail.count(), () => users.view((txn) => txn.in(byEmail).count())]) {
    // Every point read encodes its key.
    using reads = vi.spyOn(KeyBuffer.prototype, 'encode');
    using turns = vi.spyOn(env.clock, 'nextTurn');
    expect(await count()).toBe(1100);
    expect(turns).toHaveBeenCalled();
    expect(reads.mock.calls.length).toBeLessThan(10);
    await byEmail.scan({ limit: 10 }).take(10);
    expect(reads.mock.calls.length).toBeGreaterThan(10);
  }
});

it('lets the event loop run during a loop of short scans', async () => {
  const { env, byEmail } = await filled(50);
  using turns = vi.spyOn(env.clock, 'nextTurn');
  let rows = 0;
  for (let i = 0; i < 50; i++) for await (const _ of byEmail.scan()) rows++;
  expect(rows).toBe(2500);
  expect(turns).toHaveBeenCalledOnce();
});

it.each([
  [DEFINED_RANGE_ROWS_MAX + 1, 1],
  [1024, DEFINED_RANGE_BYTES_MAX / 1024],
])('refuses a range of %i rows of %i bytes, but not the calls around it', async (rows, bytes) => {
  const { users } = await filled(3);
  const [key, value] = [storedKey(['users', '\0r'], keyAt(0)), new Uint8Array(bytes)];
  using _ = vi.spyOn(QueueRows.prototype, 'visitRange').mockImplementation((_range, visit) => {
    for (let i = 0; i < rows; i++) visit(key, value);
  });
  const calls = [users.put('a', {}), users.deleteRange('a', 'z'), users.put('b', {})];
  const refusal = { code: 'NOKV_TXN_TOO_LARGE', outcome: 'none', details: { collection: 'users' } };
  expect(await Promise.all(calls.map(rejectionOf))).toMatchObject([undefined, refusal, undefined]);
  expect(await users.count()).toBe(5);
});

it('deletes a range through an owner', async () => {
  const { env } = new LocalMachine().start();
  const users = await defineUsers(await openBytes(env, '/db', { multiProcess: true }));
  await users.index('email', EMAIL);
  await Promise.all([putUsers(users, 5), users.deleteRange(keyAt(1), 'z'), users.put('v', userAt(2))]);
  expect(await users.check()).toMatchObject({ isConsistent: true, rows: 2 });
});

it('finishes a drop after a crash at any operation of the disk', async () => {
  const { env, db, users } = await filled(210);
  await db.sync();
  const disks: (typeof env.fs)[] = [];
  env.fs.onOperation = () =>
    void disks.push(disks.length % 2 ? env.fs.killClone() : env.fs.crashClone({ seed: disks.length }));
  await users.drop();
  env.fs.onOperation = undefined;
  const states = new Set<string>();
  for (const disk of disks) {
    await using recovered = await openDb(createDbEnv(2, disk), '/db');
    const again = await defineUsers(recovered);
    const { isConsistent, rows, indexes } = await again.check();
    states.add(`${isConsistent} ${rows} ${indexes.length}`);
    await again.drop();
    expect(await recovered.count()).toBe(0);
  }
  expect(states).toEqual(new Set(['true 210 1', 'true 10 1', 'true 0 1', 'true 0 0']));
});

/** The users of a workdir in the change log. */

import { describe, expect, it, vi } from 'vitest';
import { backupToStore } from '../../../src/backup/create-backup.js';
import { CHUNK_BYTES_MAX } from '../../../src/backup/log/chain-writer.js';
import type { ChangeBatch } from '../../../src/backup/log/change-source.js';
import { decodeChunk, transactionsOf } from '../../../src/backup/log/chunk.js';
import { DatabaseSource } from '../../../src/backup/log/database-source.js';
import { startFollower } from '../../../src/backup/log/follower.js';
import { planRestoreAt } from '../../../src/backup/log/restore-plan.js';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { NokvError } from '../../../src/base/errors.js';
import { VERSIONS } from '../../../src/base/features.js';
import { MIB } from '../../../src/base/limits.js';
import { CATALOG_KEY } from '../../../src/base/rows/catalog-key.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { openBytes } from '../../../src/library/embedded/open-bytes.js';
import { WorkdirUsers } from '../../../src/server/access/workdir-users.js';
import { openDatabaseStore } from '../../../src/server/redis/redis-store.js';
import type { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { createDbEnv, TINY } from '../../engine/db-fixture.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { BACKUPS } from '../backup-fixture.js';
import { drive, pass } from './log-fixture.js';

const SYSTEM = { columnFamily: SYSTEM_FAMILY };

/** The follower passes each batch through `change`. */
async function followed(change = (batch: ChangeBatch): ChangeBatch => batch) {
  const env = createDbEnv(1);
  const db = await openBytes(env, '/db', TINY);
  await db.put(CATALOG_KEY, 'in the base', SYSTEM);
  const store = await openTarget(env, BACKUPS);
  class ChangedSource extends DatabaseSource {
    override async next(): Promise<ChangeBatch> {
      return change(await super.next());
    }
  }
  const backUp = () => backupToStore(db.parts, () => undefined, store);
  const follower = await startFollower(env, store, new ChangedSource(db.parts, backUp), {});
  const checkpoint = (): Promise<number> => drive(env.clock, follower.checkpoint());
  await checkpoint();
  return { env, db, store, follower, checkpoint, backUp };
}

async function usersAt(fs: MemFs, at: number | 'latest'): Promise<string | undefined> {
  const env = createDbEnv(2, fs.killClone());
  await restoreWith(env, BACKUPS, '/new', { at }, TINY);
  await using db = await openBytes(env, '/new', TINY);
  const row = db.get(CATALOG_KEY, SYSTEM);
  return row && Buffer.from(row).toString();
}

async function replayOf(fs: MemFs) {
  const env = createDbEnv(3, fs.killClone());
  return (await verifyWith(env, BACKUPS, { replay: true, tempDirectory: '/' })).replay?.stretches;
}

describe('a restore', () => {
  it('gives a workdir the users of its time', async () => {
    const { env, db, checkpoint } = await followed();
    const steps = [
      () => db.put(CATALOG_KEY, 'first', SYSTEM),
      () => db.del(CATALOG_KEY, SYSTEM),
      () => db.put(CATALOG_KEY, 'x'.repeat(50_000), SYSTEM),
      () => db.clear({ gte: 'a', lt: 'z', ...SYSTEM }),
    ];
    const times = [await checkpoint()];
    for (const step of steps) times.push(await step().then(checkpoint));
    const found = [];
    for (const at of times) found.push(await usersAt(env.fs, at));
    expect(found).toEqual(['in the base', 'first', undefined, 'x'.repeat(50_000), undefined]);
  });

  it('gives a cluster no users, also if it reads only the bodies of the chunks', async () => {
    const { db, store, checkpoint } = await followed();
    await db.put(CATALOG_KEY, 'changed', SYSTEM);
    await db.put('row', 'v');
    await checkpoint();
    const families: number[] = [];
    for await (const changes of (await planRestoreAt(store, 'latest')).changes()) {
      families.push(...changes.map(({ family }) => family));
    }
    for (const { name } of await store.list('log/')) {
      if (!name.endsWith('.chunk')) continue;
      const chunk = decodeChunk((await store.get(name))!, name);
      const bodyOnly = { ...chunk, header: { ...chunk.header, users: undefined } };
      for (const { changes } of transactionsOf(bodyOnly, name)) families.push(...changes.map(({ family }) => family));
    }
    expect(families).toEqual([FAMILY_DEFAULT, FAMILY_DEFAULT]);
  });
});

it('a gateway adds its users once to a log that has not recorded them', async () => {
  const asOlderRelease = (batch: ChangeBatch) => ({
    ...batch,
    transactions: [],
    reportsUsers: false,
  });
  const { env, db, store, follower, checkpoint } = await followed(asOlderRelease);
  await db.del(CATALOG_KEY, SYSTEM);
  await new WorkdirUsers(db.engine).change(() => ({
    ...EMPTY_CATALOG,
    revision: 1,
    change: 'a password',
  }));
  await checkpoint();
  await drive(env.clock, follower.stop());
  await drive(env.clock, db.close());
  const { clock } = env;
  const rewrite = vi.spyOn(WorkdirUsers.prototype, 'rewrite');
  const refusal = new NokvError('NOKV_REFUSED', 'Cannot store users', { retryable: false });
  rewrite.mockRejectedValueOnce(refusal);
  const refused = openDatabaseStore(createDbEnv(3, env.fs, { clock }), '/db', TINY, { target: BACKUPS });
  await expect(drive(clock, refused)).rejects.toBe(refusal);
  rewrite.mockRestore();
  for (const seed of [4, 5]) {
    const restarted = createDbEnv(seed, env.fs, { clock });
    const gateway = await drive(clock, openDatabaseStore(restarted, '/db', TINY, { target: BACKUPS }));
    await pass(clock, 2000);
    await drive(clock, gateway.close());
  }
  expect(await usersAt(env.fs, 'latest')).toContain('a password');
  const plan = await planRestoreAt(store, 'latest');
  const logged = [];
  for await (const changes of plan.changes({ includesUsers: true })) logged.push(...changes);
  expect([plan.backupId, logged.length]).toEqual([1, 1]);
});

it('counts the users towards the size of a chunk', async () => {
  const { env, db, store, checkpoint } = await followed();
  for (const letter of 'abcdefghijkl') await db.put(CATALOG_KEY, letter.repeat(MIB), SYSTEM);
  await checkpoint();
  const sizes = (await store.list('log/')).map(({ bytes }) => bytes);
  expect(Math.max(...sizes)).toBeLessThan(CHUNK_BYTES_MAX + 2 * MIB);
  expect((await usersAt(env.fs, 'latest'))?.[0]).toBe('l');
});

describe('the replay check', () => {
  const users = { kind: 'changed', columnFamily: 'system', key: CATALOG_KEY };
  it.each<[string, Partial<ChangeBatch>, object]>([
    ['passes a log that has the users', {}, { isEqual: true }],
    [
      'finds a change that the log has missed',
      { transactions: [] },
      { isEqual: false, difference: { changed: 1, keys: [users] } },
    ],
    ['passes a log that does not record them', { transactions: [], reportsUsers: false }, { isEqual: true }],
  ])('%s', async (_, fields, expected) => {
    const { env, db, checkpoint, backUp } = await followed((batch) => ({ ...batch, ...fields }));
    await db.put(CATALOG_KEY, 'changed', SYSTEM);
    await backUp();
    await checkpoint();
    expect(await replayOf(env.fs)).toMatchObject([expected]);
  });
});

it('a member logs the users through an owner of the previous release', async () => {
  const machine = new LocalMachine();
  machine.version = VERSIONS.member.oldest;
  const { db } = await machine.settled(machine.open(TINY));
  await machine.settled(db.put(CATALOG_KEY, 'in the base', SYSTEM));
  const follower = await machine.settled(db.followBackup(BACKUPS));
  await machine.settled(follower.checkpoint());
  await machine.settled(db.put(CATALOG_KEY, 'changed', SYSTEM));
  const at = await machine.settled(follower.checkpoint());
  await machine.settled(db.put('later', 'v'));
  await machine.settled(machine.clock.sleep(5));
  await machine.settled(db.backup(BACKUPS));
  await machine.settled(follower.checkpoint());
  expect(await usersAt(machine.fs, at)).toBe('changed');
  expect(await replayOf(machine.fs)).toMatchObject([{ isEqual: true }]);
});

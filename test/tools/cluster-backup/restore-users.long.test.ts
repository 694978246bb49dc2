/** The users and roles of a cluster in its backups and its change log, and their restore. */

import { describe, expect, it, vi } from 'vitest';
import { followBackup } from '../../../src/backup/log/follow-database.js';
import { openBorrowing } from '../../../src/backup/restore/database-sink.js';
import { type RestoreOptions, restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { isOwnName } from '../../../src/backup/target/own-names.js';
import { claimTarget, openTarget } from '../../../src/backup/target/target.js';
import { CATALOG_KEY, encodeCatalog } from '../../../src/base/auth/catalog-codec.js';
import * as edits from '../../../src/base/auth/catalog-edits.js';
import { EMPTY_CATALOG } from '../../../src/base/auth/catalog.js';
import { systemPut } from '../../../src/cluster/raftstore/system-rows.js';
import { STEP_DONE } from '../../../src/cluster/rpc/messages/restore-state.js';
import type { Credentials } from '../../../src/library/client/credentials.js';
import { connectAndBackUp } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { followCluster } from '../../../src/tools/cluster-backup/follow/follow-cluster.js';
import {
  type ClusterRestoreOptions,
  restoreIntoCluster,
} from '../../../src/tools/cluster-backup/restore/restore-cluster.js';
import { RestoreSession } from '../../../src/tools/cluster-backup/restore/restore-session.js';
import { UsersRestore } from '../../../src/tools/cluster-backup/restore/restore-users.js';
import { withAccount } from '../../base/auth/catalogs.js';
import { credentialsOf, SECRET, SecuredWorld } from '../../server/access/secured-world.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';
import { put, writeBackup } from './restore-fixture.js';

const AS_NODE = { secret: SECRET };
const ACCOUNTS = { app: { write: ['a/'] }, reader: { read: [''] } };
const NO_SECRET = { code: 'NOKV_INVALID', hint: expect.stringContaining('--no-users') as string };

const secured = (seed: number): Promise<SecuredWorld> => new SecuredWorld({ seed, stores: [1] }).start();
const open = (): Promise<SimulatedCluster> => new SimulatedCluster({ seed: 3, stores: [1] }).start();

/** Returns a cluster with a secret and one row, and the calls that fill its target. */
async function source(accounts: Parameters<SecuredWorld['addAccounts']>[0] | undefined) {
  const world = await secured(1);
  if (accounts !== undefined) await world.addAccounts(accounts);
  await world.settled((await world.connect(AS_NODE)).put('a/1', 'row'));
  const [env, { addresses }] = [world.clientEnv(), world];
  const store = await world.settled(openTarget(env, '/backups'));
  const backUp = (credentials: Credentials) =>
    world.settled(connectAndBackUp(env, { addresses, credentials }, store, {}));
  const follow = async (credentials: Credentials) => {
    const follower = await world.settled(followCluster(env, addresses, store, { credentials }));
    await world.settled(follower.checkpoint());
    return follower;
  };
  /** Copies the target to the machine of another cluster. */
  const copyTo = async (other: SimulatedCluster) => {
    const destination = await destinationOf(other);
    await other.settled((await other.settled(claimTarget(destination.store))).release());
    for (const { name } of await world.settled(store.list(''))) {
      if (isOwnName(name)) await other.settled(destination.store.put(name, (await world.settled(store.get(name)))!));
    }
    return destination;
  };
  const toWorkdir = (options?: RestoreOptions) => world.settled(restoreWith(env, '/backups', '/restored', options));
  return { world, env, backUp, follow, copyTo, toWorkdir };
}

async function destinationOf(world: SimulatedCluster) {
  const env = world.clientEnv();
  const store = await world.settled(openTarget(env, '/backups'));
  const cluster = { addresses: world.addresses, ...(world instanceof SecuredWorld && AS_NODE) };
  const restore = (options: ClusterRestoreOptions = {}) =>
    world.settled(restoreIntoCluster(env, cluster, store, { stagingDirectory: '/', ...options }));
  return { env, store, restore };
}

const namesOf = (world: SecuredWorld): string[][] => world.catalogs.map(({ users }) => users.map(({ name }) => name));
const rowAs = async (world: SecuredWorld, user: string) =>
  text(await world.settled((await world.connectAs(user)).get('a/1')));

describe('the full backup of a cluster', () => {
  it('brings its users back once, also after an interruption', async () => {
    const { backUp, copyTo } = await source(ACCOUNTS);
    await backUp(AS_NODE);
    const fresh = await secured(2);
    const { restore } = await copyTo(fresh);
    const { advance } = Object.getOwnPropertyDescriptors(RestoreSession.prototype);
    const spy = vi.spyOn(RestoreSession.prototype, 'advance').mockImplementation(function (this: RestoreSession, step) {
      return step === STEP_DONE ? Promise.reject(new Error('killed')) : advance.value!.call(this, step);
    });
    await expect(restore().finally(() => spy.mockRestore())).rejects.toThrow('killed');
    expect((await restore()).users).toEqual({ outcome: 'restored', users: 2, roles: 2, from: 'backup' });
    expect(await rowAs(fresh, 'app')).toBe('row');
    await fresh.change((catalog) => edits.removeUser(edits.removeUser(catalog, 'app'), 'reader'));
    expect(await restore()).toMatchObject({ wasRestored: true });
    expect(namesOf(fresh)).toEqual([[], []]);
  });

  it('leaves the users of the destination alone', async () => {
    const { backUp, copyTo } = await source(ACCOUNTS);
    await backUp(AS_NODE);
    const fresh = await (await secured(2)).addAccounts({ other: { read: [''] } });
    expect((await (await copyTo(fresh)).restore()).users).toEqual({ outcome: 'kept' });
    expect(namesOf(fresh)).toEqual([['other'], ['other']]);
  });

  it('is refused by a cluster without a secret before the first write, unless the users are not wanted', async () => {
    const { backUp, copyTo } = await source(ACCOUNTS);
    await backUp(AS_NODE);
    const fresh = await open();
    const [{ restore }, client] = [await copyTo(fresh), await fresh.connect()];
    await expect(restore()).rejects.toMatchObject(NO_SECRET);
    expect(await fresh.settled(client.count())).toBe(0);
    expect(await restore({ users: false })).not.toHaveProperty('users');
    expect(text(await fresh.settled(client.get('a/1')))).toBe('row');
  });

  it('records that its caller may not read the users', async () => {
    const { backUp, copyTo } = await source(ACCOUNTS);
    expect(await backUp(credentialsOf('reader'))).toMatchObject({ users: 'not-readable' });
    expect((await (await copyTo(await secured(2))).restore()).users).toEqual({ outcome: 'not-readable' });
  });

  it('of an earlier release is restored without a flag', async () => {
    const fresh = await open();
    const { env, store, restore } = await destinationOf(fresh);
    await fresh.settled(writeBackup(env, store, [put('a/1', 'row')]));
    expect(await restore()).toMatchObject({ compared: { rows: 1 }, users: { outcome: 'not-recorded' } });
  });
});

describe('the change log of a cluster', () => {
  it('restores the users of the chosen time', async () => {
    const { world, follow, copyTo } = await source(ACCOUNTS);
    const follower = await follow(AS_NODE);
    await world.addAccounts({ late: { read: ['a/'] } });
    await world.pass(100);
    const beforeMs = await world.settled(follower.checkpoint());
    await world.pass(100);
    await world.change((catalog) => edits.removeUser(catalog, 'app'));
    await world.settled(follower.stop());
    for (const [at, names] of [
      [beforeMs, ['app', 'reader', 'late']],
      ['latest', ['reader', 'late']],
    ] as const) {
      const fresh = await secured(2);
      expect((await (await copyTo(fresh)).restore({ at })).users).toMatchObject({ outcome: 'restored', from: 'log' });
      expect(namesOf(fresh)).toEqual([names, names]);
      expect(await rowAs(fresh, 'late')).toBe('row');
    }
  });

  it('is refused by a cluster without a secret before the first write, if only the log has users', async () => {
    const { world, follow, copyTo } = await source(undefined);
    const follower = await follow(AS_NODE);
    await world.addAccounts(ACCOUNTS);
    await world.settled(follower.stop());
    const fresh = await open();
    await expect((await copyTo(fresh)).restore({ at: 'latest' })).rejects.toMatchObject(NO_SECRET);
    expect(await fresh.settled((await fresh.connect()).count())).toBe(0);
  });

  it('goes on when its user loses the role admin', async () => {
    const { world, follow } = await source({ both: { read: [''], roles: ['admin'] } });
    const follower = await follow(credentialsOf('both'));
    await world.change((catalog) => edits.revokeRole(catalog, 'both', 'admin'));
    await world.settled((await world.connect(AS_NODE)).put('a/2', 'row'));
    await world.settled(follower.checkpoint());
    expect(follower.stats()).toMatchObject({ lastError: undefined, fullBackups: 1 });
  });
});

describe('the restore of a cluster into a workdir', () => {
  it.each(['an administrator', 'a reader', 'a follower'])('leaves out the users of %s only on request', async (by) => {
    const { world, env, backUp, follow, toWorkdir } = await source(by === 'a follower' ? undefined : ACCOUNTS);
    if (by === 'a follower') {
      const follower = await follow(AS_NODE);
      await world.addAccounts(ACCOUNTS);
      await world.settled(follower.stop());
    } else {
      await backUp(by === 'a reader' ? credentialsOf('reader') : AS_NODE);
    }
    await expect(toWorkdir()).rejects.toMatchObject(NO_SECRET);
    expect(env.fs.stat('/restored')).toBeUndefined();
    expect(await toWorkdir({ users: false })).toMatchObject({ usersLeftOut: true, compared: { rows: 1 } });
  });

  it('needs no option if the cluster had no users', async () => {
    const { backUp, toWorkdir } = await source(undefined);
    await backUp(AS_NODE);
    expect(await toWorkdir()).not.toHaveProperty('usersLeftOut');
  });
});

describe('the backup of a workdir with users', () => {
  async function withBackup(world: SimulatedCluster) {
    const destination = await destinationOf(world);
    const { env } = destination;
    const catalog = await world.settled(withAccount(env, EMPTY_CATALOG, 'app', { write: ['a/'] }));
    const db = await world.settled(openBorrowing(env, '/data', {}));
    await world.settled(db.put('a/1', 'row'));
    await world.settled(db.commit([systemPut(CATALOG_KEY, encodeCatalog(catalog))], 'disk'));
    const follower = await world.settled(followBackup(db.parts, '/backups'));
    await world.settled(follower.checkpoint());
    await world.settled(db.put('a/2', 'logged'));
    await world.settled(follower.stop());
    await world.settled(db.close());
    return destination;
  }

  it('brings them into a cluster, also in a run that continues in the log', async () => {
    const fresh = await secured(2);
    const { restore } = await withBackup(fresh);
    vi.spyOn(UsersRestore.prototype, 'finish').mockRejectedValueOnce(new Error('killed'));
    await expect(restore({ at: 'latest' })).rejects.toThrow('killed');
    expect((await restore({ at: 'latest' })).users).toMatchObject({ outcome: 'restored', users: 1 });
    expect(await rowAs(fresh, 'app')).toBe('row');
  });

  it('cannot be restored into a workdir without them', async () => {
    const fresh = await open();
    const { env } = await withBackup(fresh);
    await expect(fresh.settled(restoreWith(env, '/backups', '/restored', { users: false }))).rejects.toMatchObject({
      hint: expect.stringContaining('nokv user remove') as string,
    });
  });

  it('is refused by a cluster without a secret', async () => {
    const fresh = await open();
    await expect((await withBackup(fresh)).restore()).rejects.toMatchObject(NO_SECRET);
    expect(await fresh.settled((await fresh.connect()).count())).toBe(0);
  });
});

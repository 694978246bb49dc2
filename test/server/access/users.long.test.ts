/** Users on whole simulated clusters: what they can do, what they cannot reach indirectly, and how changes spread. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { openTarget } from '../../../src/backup/target/target.js';
import { CATALOG_KEY, encodeCatalog } from '../../../src/base/auth/catalog-codec.js';
import * as edits from '../../../src/base/auth/catalog-edits.js';
import { Prng } from '../../../src/base/prng.js';
import { timestampOf, wallMsOf } from '../../../src/base/time/timestamp.js';
import { findEvidence } from '../../../src/cluster/raftstore/recovery/txn-evidence.js';
import type { Call } from '../../../src/cluster/rpc/messages/calls.js';
import type { TransactionId } from '../../../src/cluster/rpc/messages/txn.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { decideLocks } from '../../../src/engine/store-rows/stored-locks.js';
import { resultOf } from '../../../src/library/client/cluster-calls.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import type { ReachedCluster } from '../../../src/library/client/reach-cluster.js';
import { CallQueue } from '../../../src/library/client/routing/call-queue.js';
import { followCluster } from '../../../src/tools/cluster-backup/follow/follow-cluster.js';
import { passwordOf } from '../../base/auth/catalogs.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { repetitions } from '../../support/depth.js';
import { text } from '../../support/utf8.js';
import { credentialsOf, SECRET, SecuredWorld } from './secured-world.js';

const DENIED = { code: 'NOKV_DENIED', outcome: 'none' };
/** The regions meet at "m". */
const ACCOUNTS = {
  app: { write: ['a/', 'x/'] },
  other: { write: ['b/', 'y/'] },
  reader: { read: ['y/'] },
  root: { roles: ['admin'] },
};

const started = async (seed = 1): Promise<SecuredWorld> =>
  (await new SecuredWorld({ seed, cuts: ['m'] }).start()).addAccounts(ACCOUNTS);

const rowOf = (key: string) => ({ family: FAMILY_DEFAULT, key: Buffer.from(key) });
const putOf = (key: string, value: string) =>
  ({ type: 'put', ...rowOf(key), value: Buffer.from(value), ttlMs: 0, expiresAt: 0 }) as const;

/** The steps of a two-phase commit, as one user sends them. */
class Steps {
  constructor(
    readonly world: SecuredWorld,
    readonly cluster: ReachedCluster,
  ) {}

  send(call: Call) {
    return this.world.settled(this.cluster.calls.run('test', call, 0));
  }

  timestamp(above = 0): Promise<number> {
    const { calls } = this.cluster;
    return this.world.settled(calls.timestamps.next(above, calls.nowMs() + 1000));
  }

  lock(transaction: TransactionId, key: string, value: string) {
    return this.send({
      kind: 'prewrite',
      transaction,
      conditions: [],
      operations: [putOf(key, value)],
    });
  }

  async settle(transaction: TransactionId, key: string, commitTs: number): Promise<string> {
    const step = commitTs === 0 ? 'roll-back' : 'commit';
    const call = {
      kind: 'resolve',
      transaction,
      key: Buffer.from(key),
      step,
      commitTs,
      isExpired: false,
    } as const;
    return resultOf('resolve', await this.send(call)).state;
  }
}

/** Increments a counter in each region, in one transaction, until `stop` is called. */
function startLoad(world: SecuredWorld, client: ClusterClient, keys = ['a/n', 'x/n']) {
  const state = { isOver: false, commits: 0 };
  const running = (async () => {
    while (!state.isOver) {
      await client.transaction(async (txn) => {
        for (const key of keys) txn.put(key, String(Number(text(await txn.get(key)) ?? 0) + 1));
      });
      state.commits++;
      await world.nap(80);
    }
  })();
  running.catch(() => undefined);
  /** Rejects if a call has failed. */
  return async function stop(): Promise<void> {
    state.isOver = true;
    await world.settled(running);
    expect(state.commits).toBeGreaterThan(3);
    const values = await world.settled(client.getMany(keys));
    expect(values.map(text)).toEqual(keys.map(() => String(state.commits)));
  };
}

describe('a user with prefixes', () => {
  it('has the whole client API within them, and nothing outside', async () => {
    const world = await started();
    const [app, other] = [await world.connectAs('app'), await world.connectAs('other')];
    const watch = app.watch({ prefix: 'x/' });
    await world.settled(other.put('b/1', 'hidden'));
    await world.settled(app.batch(['a/1', 'a/2', 'x/1'].map((key) => ({ type: 'put', key, value: 'v' }))));
    const { value: change } = await world.settled(watch.next());
    expect(change?.type === 'put' && text(change.key)).toBe('x/1');
    await world.settled(
      app.transaction(async (txn) => {
        for await (const { key } of txn.scan({ prefix: 'a/', reverse: true })) txn.put(`x/${text(key)}`, 'v');
      }),
    );
    expect(await world.settled(app.count({ prefix: 'x/' }))).toBe(3);
    const query = { prefix: 'x/', filter: () => true };
    expect(await world.settled(app.count(query))).toBe(3);
    expect((await world.settled(app.find(query))).rows).toHaveLength(3);
    expect((await world.settled(app.live(query).next())).value?.rows).toHaveLength(3);
    // A cursor of another user's row cannot widen the range.
    await world.settled(other.put('b/2', 'hidden'));
    const { cursor } = await world.settled(other.find({ prefix: 'b/', limit: 1 }));
    expect((await world.settled(app.find({ ...query, cursor }))).rows).toHaveLength(3);
    expect(await world.settled(app.count({ prefix: 'a/', gte: 'a/9', lt: 'a/1' }))).toBe(0);
    await world.settled(app.estimate({ prefix: 'a/' }));
    await world.settled(app.clear({ prefix: 'a/' }));
    const denied = [
      () => app.get('b/1'),
      () => app.count({ gte: 'a/' }),
      () => app.count({ ...query, prefix: 'b/' }),
      () => app.find({ ...query, prefix: 'b/' }),
      () => app.live({ ...query, prefix: 'b/' }).next(),
      () => app.clear({ prefix: 'b/' }),
      () => app.watch({ prefix: 'b/' }).next(),
      () => app.batch(['a/3', 'y/1'].map((key) => ({ type: 'put', key, value: 'v' }))),
    ];
    for (const call of denied) await expect(world.settled<unknown>(call())).rejects.toMatchObject(DENIED);
    expect(await world.settled(app.count({ prefix: 'a/' }))).toBe(0);
    expect(world.audit.of('audit: denied')[0]).toMatchObject({ user: 'app', action: 'get' });
    const logged = JSON.stringify(world.audit.lines);
    for (const hidden of ['b/1', SECRET, passwordOf('app')]) expect(logged).not.toContain(hidden);
  });

  it('gets its turn on a busy key, although it has read a key that it may not write', async () => {
    const world = await (await started()).addAccounts({ shop: { read: ['a/'], write: ['a/n'] } });
    const [shop, app] = [await world.connectAs('shop'), await world.connectAs('app')];
    const ordering = shop.transaction(async (txn) => {
      await txn.get('a/price');
      const last = await txn.get('a/n');
      // This write causes a conflict, unless it has to wait for the transaction.
      await Promise.race([app.add('a/n', 1), world.nap(100)]);
      txn.put('a/n', last ?? '0');
    });
    await world.settled(ordering);
  });

  it('gets a lock resolved without learning or reaching its primary key', async () => {
    const world = await started();
    const [owner, reader] = [new Steps(world, await world.reachAs('other')), await world.connectAs('reader')];
    const transaction = { startTs: await owner.timestamp(), primary: rowOf('b/primary') };
    for (const key of ['b/primary', 'y/1']) await owner.lock(transaction, key, 'new');
    const peeking = new Steps(world, await world.reachAs('reader'));
    const unchanged = [{ family: FAMILY_DEFAULT, rows: { key: Buffer.from('y/1') }, since: 1, expiresAt: 0 }];
    const [startTs, commitTs] = [await peeking.timestamp(), await peeking.timestamp()];
    const { calls } = peeking.cluster;
    const check = { kind: 'validate', unchanged, startTs, commitTs } as const;
    const queue = new CallQueue(world.clientEnv(), 1000, 10);
    queue.attach(peeking.cluster.nodes);
    await expect(
      world.settled(queue.run(calls.begin('test'), check, 0, calls.regionOf(Buffer.from('y/1')))),
    ).rejects.toMatchObject({
      code: 'NOKV_KEY_LOCKED',
      details: { primaryKey: '', isResolved: false },
    });
    await expect(peeking.settle(transaction, 'y/1', commitTs)).rejects.toMatchObject(DENIED);
    expect(await owner.settle(transaction, 'b/primary', await owner.timestamp())).toBe('committed');
    expect(text(await world.settled(reader.get('y/1')))).toBe('new');
    // The owner of this transaction dies.
    const orphan = { startTs: await owner.timestamp(), primary: rowOf('b/primary') };
    for (const key of ['b/primary', 'y/1']) await owner.lock(orphan, key, 'lost');
    expect(await world.settled(reader.count({ prefix: 'y/' }))).toBe(1);
    expect(text(await world.settled(reader.get('y/1')))).toBe('new');
  });

  /** Returns a transaction of the user `other`, and one that the user `app` forges with the same startTs. */
  async function withForgery() {
    const world = await started();
    const owner = new Steps(world, await world.reachAs('other'));
    const app = new Steps(world, await world.reachAs('app'));
    const startTs = await owner.timestamp();
    const real = { startTs, primary: rowOf('b/1') };
    return { world, owner, app, real, forged: { startTs, primary: rowOf('a/1') } };
  }

  it('cannot decide the transaction of another user by naming its startTs', async () => {
    const { world, owner, app, real, forged } = await withForgery();
    for (const key of ['b/1', 'y/1']) await owner.lock(real, key, 'new');
    await app.settle(forged, 'y/1', 0);
    const commitTs = await owner.timestamp();
    // The forged rollback is not applied yet when the leader evaluates the commit.
    const { store } = [...world.nodes.values()].find((node) => node.regions.peers.get(1)?.isLeader)!;
    const request = { leftMs: 1000, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
    const step = { kind: 'resolve', key: Buffer.from('b/1'), isExpired: false } as const;
    const calls: Call[] = [
      { ...step, transaction: forged, step: 'roll-back', commitTs: 0 },
      { ...step, transaction: real, step: 'commit', commitTs },
    ];
    await world.settled(Promise.all(calls.map((call) => store.handle({ ...request, call }, () => false))));
    const values = await world.settled((await world.connectAs('other')).getMany(['b/1', 'y/1']));
    expect(values.map(text)).toEqual(['new', 'new']);
  });

  it('cannot make a recovery or an export commit that transaction either', async () => {
    const { world, owner, app, real, forged } = await withForgery();
    await owner.lock(real, 'b/1', 'one half');
    await app.lock(forged, 'a/1', 'v');
    expect(await app.settle(forged, 'a/1', await app.timestamp())).toBe('committed');
    await world.pass(200);
    const [{ db }, { clock }] = [world.nodes.get(1)!, world.storeEnvs.get(1)!];
    const all = [{ start: undefined, end: undefined }];
    const evidence = await world.settled(findEvidence({ db, clock }, all, [real, forged]));
    expect(evidence.map(({ commitTs }) => commitTs > 0)).toEqual([false, true]);
    expect(decideLocks(db.db)).toMatchObject({
      writes: [],
      undecided: [{ startTs: real.startTs }],
    });
  });

  it.each([1_000_000, 256])(
    'cannot move the time of the cluster by using up timestamps, %i at a time',
    async (count) => {
      const world = await started();
      const app = new Steps(world, await world.reachAs('app'));
      const beganMs = wallMsOf(await app.timestamp());
      const beganUs = world.world.nowUs;
      const call = { kind: 'timestamp', count, above: 0, oldest: 0 } as const;
      const { calls } = app.cluster;
      for (let round = 0; round < 5; round++) {
        const requests = Array.from({ length: count > 256 ? 1 : 400 }, () => calls.run('test', call, 0));
        await world.settled(Promise.allSettled(requests));
        // PD's time follows the versions of the regions.
        for (const key of ['a/1', 'a/2']) {
          await app.send({ kind: 'write', conditions: [], operations: [putOf(key, 'v')] });
        }
      }
      const endMs = wallMsOf(await app.timestamp());
      expect(endMs - beganMs - (world.world.nowUs - beganUs) / 1000).toBeLessThan(10);
      const many = Array.from({ length: 3_000 }, () => calls.timestamps.next(0, calls.nowMs() + 1000));
      expect(new Set(await world.settled(Promise.all(many))).size).toBe(3_000);
    },
  );

  it('cannot move the time of the cluster', async () => {
    const world = await started();
    const app = new Steps(world, await world.reachAs('app'));
    const beganMs = wallMsOf(await app.timestamp());
    const beganUs = world.world.nowUs;
    await expect(app.timestamp(timestampOf(beganMs + 3_600_000))).rejects.toThrow();
    for (let step = 1; step <= 4; step++) {
      const startTs = timestampOf(beganMs + step * 4_900);
      const write = {
        kind: 'write',
        conditions: [],
        operations: [putOf('a/1', 'v')],
        startTs,
      } as const;
      app.cluster.calls.run('test', write, 0).catch(() => undefined);
      await world.pass(300);
    }
    const passedMs = (world.world.nowUs - beganUs) / 1000;
    expect(wallMsOf(await app.timestamp()) - beganMs - passedMs).toBeLessThan(5_500);
  });
});

it('a user who may read all keys can take and follow backups', async () => {
  const world = await (await started()).addAccounts({ backup: { read: [''] } });
  const owner = new Steps(world, await world.reachAs('other'));
  const env = world.clientEnv();
  const target = await world.settled(openTarget(env, '/backups'));
  const credentials = credentialsOf('backup');
  const follower = await world.settled(followCluster(env, world.addresses, target, { credentials }));
  // The log cannot advance until the lock of this dead client is resolved.
  await owner.lock({ startTs: await owner.timestamp(), primary: rowOf('b/1') }, 'b/1', 'lost');
  await world.settled((await world.connectAs('app')).put('x/1', 'v'));
  const writtenMs = env.clock.nowMs();
  await world.until(() => (follower.stats().checkpointMs ?? 0) > writtenMs, 9_000);
  // Only an administrator may read the users, which the log and the full backup each try once.
  const denied = world.audit.of('audit: denied').map(({ action }) => action);
  expect([['get'], ['get', 'history']]).toContainEqual(denied.toSorted());
  expect(follower.stats().lastError).toBeUndefined();
});

describe('a revocation', () => {
  it('ends a live list, but not one in the range that is still granted', async () => {
    const world = await started();
    const [reader, other] = [await world.connectAs('reader'), await world.connectAs('other')];
    const [wide, narrow] = [reader.live({ prefix: 'y/' }), reader.live({ prefix: 'y/1' })];
    await world.settled(Promise.all([wide.next(), narrow.next()]));
    const waiting = Promise.allSettled([wide.next(), narrow.next()]);
    await world.pass(500);
    await world.change((catalog) =>
      edits.grantPrefix(catalog, 'reader', { prefix: Buffer.from('y/1'), isWritable: false }),
    );
    await world.change((catalog) => edits.revokePrefix(catalog, 'reader', Buffer.from('y/')));
    await world.settled(other.put('y/1', 'after the revocation'));
    expect(await world.settled(waiting)).toMatchObject([{ reason: DENIED }, { value: { value: { rows: [{}] } } }]);
  });

  it('reaches open connections and waiting watches', async () => {
    const world = await started();
    const [reader, other] = [await world.connectAs('reader'), await world.connectAs('other')];
    const [revoked, removed] = [reader.watch({ prefix: 'y/' }).next(), other.watch({ prefix: 'b/' }).next()];
    for (const waiting of [revoked, removed]) waiting.catch(() => undefined);
    await world.pass(500);
    await world.change((catalog) => edits.revokeRole(catalog, 'reader', 'reader'));
    await world.settled(other.put('y/1', 'after the revocation'));
    await expect(world.settled(revoked)).rejects.toMatchObject(DENIED);
    await expect(world.settled(reader.get('y/1'))).rejects.toMatchObject(DENIED);
    await world.change((catalog) => edits.removeUser(catalog, 'other'));
    await expect(world.settled(removed)).rejects.toMatchObject({ code: 'NOKV_DENIED' });
    await expect(world.settled(other.get('y/1'))).rejects.toThrow('wrong user name or password');
  });

  it('of the administrator who makes it is confirmed by all nodes', async () => {
    const world = await started();
    const removing = world.admin(credentialsOf('root')).changeCatalog((catalog) => edits.removeUser(catalog, 'root'));
    expect((await world.settled(removing)).unconfirmed).toEqual([]);
    expect(world.audit.of('audit: admin request').at(-1)).toMatchObject({
      user: 'root',
      action: 'access',
    });
    expect(world.audit.of('audit: users changed').filter(({ change }) => change === 'remove user root')).toHaveLength(
      4,
    );
  });
});

it('does not take a denial for a confirmation from a node that has missed earlier changes', async () => {
  const world = await started();
  world.nodes.get(3)!.cluster.access.adopt = () => Promise.resolve();
  await world.change((catalog) => edits.grantRole(catalog, 'app', 'admin'));
  const removing = world.admin(credentialsOf('app')).changeCatalog((catalog) => edits.removeUser(catalog, 'other'));
  expect((await world.settled(removing)).unconfirmed).toEqual(['store 3']);
});

it('stops sending to a node that has only a retired secret', async () => {
  const world = await started();
  for (const [node, secret] of world.secrets) if (node !== 3) secret.replace(['new']);
  await world.pass(2_000);
  expect(world.nodes.get(3)!.server.connections.stores).toBe(0);
});

it('does not start a node that has users without a secret', async () => {
  const world = await started();
  world.kill(1);
  const open = { secret: undefined, allowEverybody: false, listen: { host: '127.0.0.1', port: 1 } };
  await expect(world.settled(world.startStore(1, open))).rejects.toThrow('has users');
  world.kill(1);
  await world.settled(world.startStore(1, { secret: undefined, allowEverybody: true }));
  world.kill('pd');
  await expect(world.settled(world.startPd(open))).rejects.toThrow('has users');
});

describe('the catalog', () => {
  it('spreads although its administrator dies after the commit, and reaches a node that was down', async () => {
    const world = await started();
    world.kill(3);
    const change = await world.change((catalog) => edits.removeUser(catalog, 'app'));
    expect(change.unconfirmed).toEqual(['store 3']);
    const after = edits.removeUser(change.after, 'other');
    const row = { family: FAMILY_REPLICATED_SYSTEM, key: CATALOG_KEY, value: encodeCatalog(after) };
    const operations = [{ type: 'put', ...row, ttlMs: 0, expiresAt: 0 } as const];
    await new Steps(world, await world.reachAs('root')).send({
      kind: 'write',
      conditions: [],
      operations,
    });
    await world.restart(3);
    await world.until(() => world.catalogs.every(({ revision }) => revision === after.revision), 4_000);
  });

  it('lets users log in at a node that has restarted alone after a power loss', async () => {
    const world = await started();
    for (const node of [1, 2, 3, 'pd'] as const) world.kill(node, 1);
    await world.restart(1);
    await world.connectAs('app');
    const { users } = await world.settled(world.admin(credentialsOf('root')).catalog());
    expect(users.map(({ name }) => name)).toEqual(Object.keys(ACCOUNTS));
  });

  it('survives the loss of its row', async () => {
    const world = await started();
    const operations = [{ type: 'del', family: FAMILY_REPLICATED_SYSTEM, key: CATALOG_KEY } as const];
    await new Steps(world, await world.reachAs('root')).send({
      kind: 'write',
      conditions: [],
      operations,
    });
    const { after } = await world.change((catalog) => edits.addRole(catalog, 'new'));
    expect(after.users).toHaveLength(4);
    expect(world.catalogs.map(({ revision }) => revision)).toEqual(Array(4).fill(after.revision));
  });

  it.each(Array.from({ length: repetitions(1, 3) }, (_, i) => i + 1))(
    'loses no acknowledged change of concurrent administrators while stores crash (seed %i)',
    async (seed) => {
      const [world, random] = [await started(seed), new Prng(seed)];
      const acknowledged: string[] = [];
      const administer = async (prefix: string): Promise<void> => {
        const admin = world.admin();
        for (const name of [1, 2, 3, 4].map((i) => `${prefix}${i}`)) {
          const adding = admin.changeCatalog((catalog) => edits.addRole(catalog, name));
          await adding.then(
            () => acknowledged.push(name),
            () => undefined,
          );
          await world.nap(random.below(300));
        }
      };
      const running = Promise.all(['p', 'q', 'r'].map(administer));
      for (let fault = 0; fault < 3; fault++) {
        await world.pass(10 + random.below(300));
        const storeId = 1 + random.below(3);
        world.kill(storeId, seed);
        await world.restart(storeId);
      }
      await world.settled(running);
      await world.pass(3_000);
      expect(acknowledged.length).toBeGreaterThan(5);
      for (const catalog of world.catalogs) {
        expect(catalog).toEqual(world.catalogs[0]);
        expect(catalog.roles.map(({ name }) => name)).toEqual(expect.arrayContaining(acknowledged));
      }
    },
  );
});

it('turns users on, and rotates a password and the secret, without a failed call', async () => {
  const directory = temporaryDirectory();
  const [passwordFile, secretFile] = [join(directory, 'password'), join(directory, 'secret')];
  writeFileSync(passwordFile, passwordOf('app'));
  writeFileSync(secretFile, SECRET);
  const world = await new SecuredWorld({ seed: 4, cuts: ['m'] }).start();
  const stopOfSecret = startLoad(world, await world.connect({ secretFile }), ['c/n', 'z/n']);
  const forgotten = await world.connect({ secret: SECRET, timeoutMs: 2000 });
  await world.addAccounts(ACCOUNTS);
  const app = await world.connect({ user: 'app', passwordFile });
  const stopOfUser = startLoad(world, app);
  await world.change((catalog, env) => edits.addPassword(env, catalog, 'app', 'new password'));
  writeFileSync(passwordFile, 'new password\n');
  await world.change((catalog) => edits.dropOldPasswords(catalog, 'app'));
  for (const texts of [[SECRET, 'new'], ['new', SECRET], ['new']]) {
    writeFileSync(secretFile, texts.join('\n--- also accept ---\n'));
    for (const secret of world.secrets.values()) {
      secret.replace(texts);
      await world.pass(400);
    }
  }
  await world.pass(1_500);
  await stopOfUser();
  await stopOfSecret();
  await expect(world.settled(forgotten.get('a/n'))).rejects.toThrow('another secret');
  await expect(world.connectAs('app')).rejects.toMatchObject({ code: 'NOKV_DENIED' });
});

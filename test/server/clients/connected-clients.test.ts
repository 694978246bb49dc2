/** `nokv clients` on a simulated cluster. A client whose links are cut looks to the nodes like a stopped one. */

import { describe, expect, it } from 'vitest';
import { clientRemarks, clientsJson, clientTable, programsOf } from '../../../src/cli/reports/client-report.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { obstacleOf } from '../../../src/library/client/admin/ask-nodes.js';
import type { ClientList } from '../../../src/library/client/admin/clients.js';
import { holdHistory } from '../../../src/library/client/history-hold.js';
import { type ConnectOptions, connectWithEnv } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { KeptLog } from '../../base/auth/catalogs.js';
import { type SimulatedCluster, startCluster } from '../../support/simulated-cluster.js';
import { credentialsOf, SecuredWorld } from '../access/secured-world.js';

const HOST = '10.0.3.1';

async function connectFrom(cluster: SimulatedCluster, host = HOST, options: ConnectOptions = {}) {
  const { env } = cluster.machineAt(host).start();
  return cluster.settled(connectWithEnv(env, cluster.addresses, options));
}

const listOf = (cluster: SimulatedCluster, admin = cluster.admin()) => cluster.settled(admin.clients());
const from = ({ connections }: ClientList, host = HOST) =>
  connections.filter(({ address }) => address.startsWith(`${host}:`));
const lockCount = (list: ClientList, host = HOST): number =>
  from(list, host).reduce((sum, { locks }) => sum + locks.reduce((own, { count }) => own + count, 0), 0);
const snapshotAge = (list: ClientList): number => Math.max(0, ...from(list).map((one) => one.snapshotAgeMs));
const remarksOf = (list: ClientList): string => clientRemarks(programsOf(list), list).join('\n');

function stop(cluster: SimulatedCluster, host = HOST): void {
  cluster.cut(
    cluster.machineAt(host),
    cluster.storeIds.map((id) => cluster.machine(id)),
  );
}

/** Stops a client after it has sent the prewrites of three keys in two regions. */
async function stopInCommit(cluster: SimulatedCluster, options: ConnectOptions = {}) {
  const client = await connectFrom(cluster, HOST, options);
  const write = () => client.batch(['a/1', 'a/2', 'z/1'].map((key) => ({ type: 'put', key, value: 'v' }) as const));
  await cluster.settled(write());
  await cluster.pass(1000);
  write().catch(() => undefined);
  await cluster.until(() => cluster.oldestLock() > 0);
  stop(cluster);
  await cluster.pass(100);
}

describe('the list of clients', () => {
  it('has the connections of a program to stores and PD, with their rates and watches', async () => {
    const cluster = await startCluster();
    const { env } = cluster.machineAt(HOST).start();
    const client = await cluster.settled(connectWithEnv(env, cluster.addresses, {}));
    const ofPd = await cluster.settled(reachCluster(env, cluster.address('pd')));
    void client.watch({ prefix: 'w' })[Symbol.asyncIterator]().next();
    for (let i = 0; i < 120; i++) {
      await cluster.settled(client.put('k', 'x'.repeat(10_000)).then(() => client.get('k')));
      await cluster.pass(100);
    }
    const list = await listOf(cluster);
    const [program, ...others] = programsOf(list);
    expect([program?.name, program?.isSilent, others, list.gaps]).toEqual([`${env.host.pid}@${HOST}`, false, [], []]);
    const atPd = list.connections.find(({ node }) => node === 'pd 1');
    expect(ofPd.nodes.localAddresses).toContain(atPd?.address);
    const [busiest] = list.connections.toSorted((a, b) => b.traffic.requests - a.traffic.requests);
    const { ms, requests, receivedBytes, sentBytes } = busiest!.traffic;
    expect([busiest?.node, busiest?.watches]).toEqual([`store ${cluster.leader()}`, 1]);
    expect(requests / ms).toBeGreaterThan(0.01);
    for (const bytes of [receivedBytes, sentBytes]) expect(bytes / requests / 5000).toBeCloseTo(1, 0);
    await cluster.pass(14_000);
    expect(from(await listOf(cluster)).map(({ traffic }) => traffic.receivedBytes < 1000)).not.toContain(false);
  });

  it('names a stopped client with its locks, and still does after they have been removed', async () => {
    const cluster = await startCluster({ cuts: ['m'] });
    const healthy = await connectFrom(cluster, '10.0.3.2');
    await stopInCommit(cluster);
    await cluster.pass(3500);
    await cluster.settled(cluster.admin().transferLeader(1, (cluster.leader(1) % 3) + 1));
    const locked = await listOf(cluster);
    expect([lockCount(locked), locked.otherLocks]).toEqual([3, []]);
    expect(programsOf(locked).map(({ isSilent }) => isSilent)).toEqual([true, false]);
    expect(remarksOf(locked)).toMatch(
      /^\d+@10.0.3.1 at 10.0.3.1 has sent nothing .* It holds 3 locks of 1 transaction/,
    );
    await cluster.settled(healthy.getMany(['a/1', 'z/1']));
    await cluster.until(() => cluster.oldestLock() === 0);
    expect(remarksOf(await listOf(cluster))).toContain('It has left 1 commit unfinished');
  });

  it('attributes nothing to a client whose transactions have ended', async () => {
    const cluster = await startCluster({ cuts: ['m'] });
    const client = await connectFrom(cluster);
    const add = () =>
      client.transaction(async (txn) => {
        for (const key of ['a', 'z']) txn.put(key, `${(await txn.get(key))?.length}`);
      });
    await cluster.settled(Promise.all(Array.from({ length: 8 }, add)));
    await cluster.pass(4000);
    expect(from(await listOf(cluster)).flatMap(({ committing }) => committing)).toEqual([]);
    for (let i = 0; i < 10; i++) {
      await cluster.pass(4000);
      expect(remarksOf(await listOf(cluster))).toBe('');
    }
    expect(snapshotAge(await listOf(cluster))).toBe(0);
  });

  it.each([[[]], [['m']]])('shows a snapshot while it is held, with regions cut at %j', async (cuts) => {
    const cluster = await startCluster({ cuts });
    const { env } = cluster.machineAt(HOST).start();
    const { calls } = await cluster.settled(reachCluster(env, cluster.addresses));
    const hold = await cluster.settled(holdHistory(env, calls));
    await cluster.pass(45_000);
    // The report of a transaction does not hide the hold.
    await cluster.settled(calls.timestamps.next(0, calls.nowMs() + 5000));
    expect(snapshotAge(await listOf(cluster)) / 1000).toBeCloseTo(45, -1);
    hold.release();
    await cluster.pass(45_000);
    expect(snapshotAge(await listOf(cluster))).toBe(0);
  });

  it('shows the snapshot of a stopped client until the node disconnects it, and then logs it', async () => {
    const cluster = await startCluster({ cuts: ['m'] });
    const log = new KeptLog();
    for (const env of cluster.storeEnvs.values()) env.log.write = (...line) => log.write(...line);
    await cluster.settled((await connectFrom(cluster)).snapshot());
    await cluster.pass(25_000);
    stop(cluster);
    await cluster.pass(35_000);
    expect(remarksOf(await listOf(cluster))).toMatch(
      /may be stopped or cut off. It holds a snapshot from 1 m \d s ago/,
    );
    await cluster.pass(30_000);
    expect(from(await listOf(cluster))).toEqual([]);
    expect(log.of('a silent client was disconnected')[0]?.['program']).toContain(`@${HOST}`);
  });

  it('names the nodes that are down or too old', async () => {
    const cluster = await startCluster();
    cluster.kill(3);
    expect((await listOf(cluster)).gaps).toEqual([expect.stringMatching(/^store 3 at 10.0.0.3:20170 gave no answer/)]);
    cluster.kill('pd');
    expect((await listOf(cluster)).gaps.join()).toMatch(/store 3 .*(PD cannot list|pd 1)/);
    const old = { storeId: 2, address: 'b:1', name: 'store 2', record: undefined, problem: '' };
    expect(obstacleOf({ ...old, versionMax: 4, nokvVersion: '0.10.0' }, 'clientList')).toBe(
      'store 2 at b:1 runs nokv 0.10.0, which is too old for this command',
    );
  });

  it('cuts and escapes the name that a client gives', async () => {
    const cluster = await startCluster();
    const { env } = cluster.machineAt(HOST).start();
    const host = { ...env.host, name: `\u001B[2J\n${'x'.repeat(1000)}` };
    await cluster.settled(connectWithEnv({ ...env, host }, cluster.addresses, {}));
    stop(cluster);
    await cluster.pass(25_000);
    const list = await listOf(cluster);
    expect(clientTable(programsOf(list)).rows[0]?.[0]).toHaveLength(100);
    expect(remarksOf(list)).toMatch(/^[ -~]+$/);
  });
});

describe('closing a connection', () => {
  it('releases no lock, and a running client reconnects under a new id', async () => {
    const cluster = await startCluster({ cuts: ['m'] });
    const running = await connectFrom(cluster, '10.0.3.2');
    await cluster.settled(running.put('b', '1'));
    await stopInCommit(cluster);
    await cluster.pass(1500);
    const before = await listOf(cluster);
    for (const { id, address } of before.connections) {
      expect(await cluster.settled(cluster.admin().closeClient(id))).toMatchObject({ id, address });
    }
    await cluster.settled(running.put('b', '2'));
    const after = await listOf(cluster);
    expect([from(after), from(after, '10.0.3.2').length > 0]).toEqual([[], true]);
    expect(after.connections.filter(({ id }) => before.connections.some((one) => one.id === id))).toEqual([]);
    expect(remarksOf(after)).toContain('No listed connection has taken 3 locks of 1 transaction');
    await cluster.until(() => cluster.oldestLock() === 0, 30_000);
  });

  it('refuses an id from before a restart, and text that is no id', async () => {
    const cluster = await startCluster({ stores: [1] });
    const client = await connectFrom(cluster);
    const { id } = from(await listOf(cluster))[0]!;
    expect(id).toMatch(/^store1-[\da-f]{12}-\d+$/);
    cluster.kill(1);
    await cluster.restart(1);
    await cluster.settled(client.put('k', 'v'));
    const [again] = from(await listOf(cluster));
    expect(again?.id.split('-')[1]).not.toBe(id.split('-')[1]);
    const codeOf = (text: string) =>
      cluster.settled(cluster.admin().closeClient(text)).catch((error: unknown) => (error as { code: string }).code);
    const withNewSerial = id.replace(/\d+$/, again!.id.split('-')[2]!);
    for (const stale of [id, withNewSerial, 'store7-0a-1']) expect(await codeOf(stale)).toBe('NOKV_NOT_FOUND');
    for (const wrong of ['', again!.address, 'store0-0a-1']) expect(await codeOf(wrong)).toBe('NOKV_INVALID');
    expect(from(await listOf(cluster)).map((one) => one.id)).toEqual([again?.id]);
  });
});

describe('with users', () => {
  const ACCOUNTS = {
    shop: { write: ['a/', 'z/'] },
    other: { write: ['o/'] },
    everything: { write: [''] },
    watcher: { roles: ['monitor'] },
    root: { roles: ['admin'] },
  };

  async function start(): Promise<SecuredWorld> {
    const world = await (await new SecuredWorld({ cuts: ['m'] }).start()).addAccounts(ACCOUNTS);
    await connectFrom(world, '10.0.3.2', credentialsOf('other'));
    await stopInCommit(world, credentialsOf('shop'));
    return world;
  }

  it('shows a restricted user no foreign connection, lock or key', async () => {
    const world = await start();
    const all = await listOf(world, world.admin(credentialsOf('watcher')));
    expect([lockCount(all), all.isOwnOnly, from(all)[0]?.user]).toEqual([3, false, 'shop']);
    expect(JSON.stringify([all, clientsJson(programsOf(all), all)])).not.toMatch(/a\/1|z\/1|Buffer/);
    // The startTs of the foreign transaction does not make its locks those of this user.
    const { startTs } = from(all).flatMap(({ locks }) => locks)[0]!;
    const { calls } = await world.reachAs('other');
    const [family, key] = [FAMILY_DEFAULT, Buffer.from('o/1')];
    const prewrite = { kind: 'prewrite', conditions: [], operations: [{ type: 'del', family, key }] } as const;
    await world.settled(calls.run('prewrite', { ...prewrite, transaction: { startTs, primary: { family, key } } }, 0));
    for (const user of ['other', 'everything']) {
      for (const address of [...world.addresses, world.address('pd')]) {
        const admin = world.admin(credentialsOf(user));
        const result = await world.settled(admin.call('clients', address, { kind: 'clients', step: 'list' }));
        expect([...new Set(result.connections.map((one) => one.user))]).toEqual([user]);
        expect([result.locks, result.program, result.isOwnOnly]).toEqual([[], '', true]);
      }
    }
    const own = await listOf(world, world.admin(credentialsOf('shop')));
    expect([own.connections.length, lockCount(own) >= 3, own.gaps]).toEqual([from(all).length, true, []]);
  });

  it('lets only an administrator close a connection, and audits both sides', async () => {
    const world = await start();
    const { id, address, program } = from(await listOf(world))[0]!;
    for (const user of ['shop', 'everything', 'watcher']) {
      const closing = world.settled(world.admin(credentialsOf(user)).closeClient(id));
      await expect(closing).rejects.toMatchObject({ code: 'NOKV_DENIED' });
    }
    await world.settled(world.admin(credentialsOf('root')).closeClient(id));
    expect(world.audit.of('audit: admin request').filter(({ action }) => action === 'clients')).toMatchObject([
      { user: 'root', step: 'close', connection: id },
    ]);
    expect(world.audit.of('audit: connection closed')).toMatchObject([
      { connection: id, user: 'shop', address, program },
    ]);
  });
});

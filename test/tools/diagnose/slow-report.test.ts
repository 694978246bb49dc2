/** Sets up incidents in simulated clusters, and tests that `nokv slow` names each cause and its client or store. */

import { describe, expect, it } from 'vitest';
import { tableLines } from '../../../src/cli/format/table.js';
import { groupTable, recordTable } from '../../../src/cli/reports/slow-text.js';
import { clusterView } from '../../../src/cli/top/cluster-view.js';
import { NODE_VIEW } from '../../../src/cluster/rpc/node-views.js';
import { SLOW_VIEW } from '../../../src/cluster/rpc/slow/slow-view.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { AdminOptions } from '../../../src/library/client/admin/cluster-admin.js';
import type { PdMemberOptions } from '../../../src/server/pd/member.js';
import { NodeMonitor } from '../../../src/server/store/node-monitor.js';
import type { NodeOptions } from '../../../src/server/store/node.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../../src/tools/diagnose/cluster-surveyor.js';
import { collectSlowRequests, groupRecords, heaviestOfEachCause } from '../../../src/tools/diagnose/slow-report.js';
import { latencySampler } from '../../../src/tools/diagnose/store-latency.js';
import type { SimProcess } from '../../../src/tools/sim/world/process.js';
import { KeptLog } from '../../base/auth/catalogs.js';
import { credentialsOf, SECRET, SecuredWorld } from '../../server/access/secured-world.js';
import type { ClusterOptions } from '../../support/simulated-cluster.js';

/** A cluster whose nodes answer their own views, as they do in `nokv serve` and `nokv pd`. */
class WatchedWorld extends SecuredWorld {
  readonly log = new KeptLog();
  readonly monitors = new Map<number, NodeMonitor>();
  readonly processes = new Map<number, SimProcess>();
  /** These stores answer like those of 0.10.0. */
  readonly oldStores = new Set<number>();

  override async startStore(storeId: number, own: Partial<NodeOptions> = {}): Promise<void> {
    const machine = this.machine(storeId);
    const start = machine.start.bind(machine);
    let monitor: NodeMonitor | undefined;
    machine.start = () => {
      const started = start();
      this.processes.set(storeId, started.process);
      monitor = new NodeMonitor(started.env, { workdir: '/store' }, undefined);
      this.monitors.set(storeId, monitor);
      return { ...started, env: { ...started.env, log: this.log } };
    };
    const localViews = (name: string): string | undefined => {
      if (!this.oldStores.has(storeId)) return monitor?.view(name);
      return name === NODE_VIEW ? JSON.stringify({ version: '0.10.0' }) : undefined;
    };
    await super.startStore(storeId, { ...own, localViews });
    monitor?.start(this.nodes.get(storeId)!, { stats: () => ({}) });
  }

  override async startPd(own: Partial<PdMemberOptions> = {}) {
    const started: { monitor?: NodeMonitor } = {};
    const env = await super.startPd({ ...own, localViews: (name) => started.monitor?.view(name) });
    started.monitor = new NodeMonitor(env, { workdir: '/pd' }, undefined);
    started.monitor.start(this.pd!, { stats: () => ({}) });
    return env;
  }

  /** Connects a user, and returns the client with a pattern for its address. */
  async client(user: string) {
    const db = await this.connectAs(user);
    const host = `10.0.2.${this.#clients}`;
    return { db, host, named: expect.stringMatching(new RegExp(`^${host}:\\d+ \\(${user}\\)$`)) as unknown };
  }

  #clients = 0;
  override clientEnv() {
    this.#clients++;
    return super.clientEnv();
  }

  surveyor(credentials: AdminOptions = { secret: SECRET }): ClusterSurveyor {
    return ClusterSurveyor.asNode(this.addresses.join(), { env: this.clientEnv(), ...credentials });
  }

  /** Forgets the waits of the cluster's start, by looking only at what follows. */
  #beginUs = 0;
  async begin(): Promise<void> {
    await this.pass(5000);
    this.#beginUs = this.world.nowUs;
  }

  async slow(credentials?: AdminOptions) {
    const sinceMs = (this.world.nowUs - this.#beginUs) / 1000 + 1000;
    const report = await this.settled(collectSlowRequests(this.surveyor(credentials), sinceMs));
    return { ...report, causes: heaviestOfEachCause(groupRecords(report.records, 'cause'), Infinity) };
  }
}

async function start(options: ClusterOptions = {}): Promise<WatchedWorld> {
  const world = await new WatchedWorld({ engine: {}, ...options }).start();
  await world.addAccounts({
    app: { write: [''] },
    batch: { write: [''] },
    shop: { read: ['shop:'], roles: ['monitor'] },
    clerk: { write: ['a', 'z'] },
    watcher: { roles: ['monitor'] },
  });
  await world.begin();
  return world;
}

describe('nokv slow', () => {
  it('names the client that writes 6 MB values, and shows a key only to its readers', async () => {
    const world = await start({ stores: [1] });
    const [app, batch] = [await world.client('app'), await world.client('batch')];
    for (const key of ['patient:1', 'patient:2']) await world.settled(batch.db.put(key, new Uint8Array(6e6)));
    await world.settled(app.db.put('shop:1', new Uint8Array(2e6)));
    await world.settled(app.db.put('shop:2', 'small'));
    await world.settled(app.db.get('shop:1'));
    const { causes, records } = await world.slow();
    expect(causes.find(({ name }) => name === 'size')).toMatchObject({ count: 4, culprit: batch.named });
    const large = records.filter(({ cause }) => cause === 'size');
    expect(groupRecords(large, 'prefix')).toMatchObject([
      { name: 'patient:', count: 2, node: 'store 1' },
      { name: 'shop:', count: 2, culprit: app.named },
    ]);
    expect(groupRecords(large, 'call').map(({ name }) => name)).toEqual(['write', 'get']);

    const outputOf = async (user: string): Promise<string> => {
      const report = await world.slow(credentialsOf(user));
      const admin = world.admin(credentialsOf(user));
      const { json } = await world.settled(admin.call('view', world.address(1), { kind: 'view', name: SLOW_VIEW }));
      const lines = [JSON.stringify(report), json];
      const tables = (['client', 'call', 'prefix'] as const).map((by) =>
        groupTable(groupRecords(report.records, by), by),
      );
      for (const { columns, rows } of [recordTable(report.records), ...tables]) {
        for await (const line of tableLines(columns, rows)) lines.push(line);
      }
      return lines.join('\n');
    };
    const anyFormOf = (key: string): RegExp => new RegExp(`${key}|${Buffer.from(key).toString('hex')}`);
    const [ofShop, ofWatcher] = [await outputOf('shop'), await outputOf('watcher')];
    expect(ofShop).toContain('shop:1');
    expect(ofShop).toContain('(hidden)');
    expect(ofShop).not.toMatch(anyFormOf('patient'));
    await expect(world.slow(credentialsOf('app'))).rejects.toMatchObject({ code: 'NOKV_DENIED' });
    const logged = JSON.stringify(world.log);
    expect(logged).toContain('slow request');
    for (const text of [ofWatcher, logged]) {
      for (const key of ['patient', 'shop:']) expect(text).not.toMatch(anyFormOf(key));
    }
  });

  it('names the store with a slow disk, and the doctor and top point to it', async () => {
    const world = await start({ stores: [1] });
    const { db } = await world.client('app');
    const surveyor = world.surveyor();
    const top = clusterView(() => surveyor.survey(), latencySampler(surveyor));
    const findings = async () =>
      diagnoseCluster(await world.settled(surveyor.examineFully()), { cluster: 'c' }).findings;
    expect((await findings()).map(({ id }) => id)).not.toContain('slow-requests');
    await world.settled(top.sample());
    world.machine(1).delaySyncs(1500);
    for (let i = 0; i < 50; i++) await world.settled(db.put(`k${i}`, 'v'));
    world.machine(1).delaySyncs(0);
    expect((await world.slow()).causes[0]).toMatchObject({ name: 'disk', node: 'store 1' });
    const [store] = (await world.settled(top.sample()))!.stores;
    expect(store!.write_p99_ms).toBeGreaterThan(1000);
    expect(await findings()).toContainEqual(
      expect.objectContaining({ id: 'slow-requests', commands: ['nokv slow --since 15m --cluster c'] }),
    );
    // The test has taken less than two minutes, and has one client.
    expect(JSON.stringify(world.log).match(/"call":"write"/g)!.length).toBeLessThanOrEqual(2);
  });

  it.each([
    ['leader', 'disk'],
    ['followers', 'replication'],
  ])('tells a slow disk of the %s from other waits', async (who, cause) => {
    const world = await start();
    const { db } = await world.client('app');
    const leader = world.leader();
    const slow = world.storeIds.filter((id) => (id === leader) === (who === 'leader'));
    for (const id of slow) world.machine(id).delaySyncs(600);
    for (let i = 0; i < 4; i++) await world.settled(db.put(`k${i}`, 'v'));
    const { records } = await world.slow();
    const writes = records.filter(({ call }) => call === 'write');
    expect(writes).toMatchObject([{ cause, node: `store ${leader}`, user: 'app' }]);
    const syncs = records.filter(({ call }) => call === 'sync');
    expect(new Set(syncs.map(({ node }) => node))).toEqual(new Set(slow.map((id) => `store ${id}`)));
  });

  it('names the stopped client that holds locks, to a reader and to a writer', async () => {
    const world = await start({ cuts: ['n'] });
    const [app, batch] = [await world.client('app'), await world.client('batch')];
    const rows = ['a', 'z'].map((key) => ({ type: 'put', key, value: 'v' }) as const);
    batch.db.batch(rows).catch(() => undefined);
    await world.until(
      () => world.oldestLock() > 0 || [1, 2].every((id) => world.peer(world.leader(id), id)!.requests.needsTicks),
    );
    world.cut(
      world.machineAt(batch.host),
      world.storeIds.map((id) => world.machine(id)),
    );
    await world.until(() => world.oldestLock() > 0);
    await world.settled(Promise.all([app.db.get('a'), app.db.put('z', 'w')]));
    const { causes, records } = await world.slow();
    expect(causes[0]).toMatchObject({ name: 'lock', culprit: batch.named });
    const waits = records.filter(({ cause, user }) => cause === 'lock' && user === 'app');
    expect(waits.map(({ call, key, holder }) => [call, key, holder?.user]).sort()).toEqual([
      ['get', 'a', 'batch'],
      ['write', 'z', 'batch'],
    ]);
    for (const wait of waits) expect(wait).toMatchObject({ count: 1, total_ms: wait.duration_ms });
  });

  /** Lets `batch` prewrite the keys a and z, which lie in two regions of one store. */
  async function lockTwoRegions() {
    const world = await start({ stores: [1], cuts: ['n'] });
    const { calls } = await world.reachAs('batch');
    const rowOf = (key: string) => ({ family: FAMILY_DEFAULT, key: Buffer.from(key) });
    const startTs = await world.settled(calls.timestamps.next(0, calls.nowMs() + 5000));
    const transaction = { startTs, primary: rowOf('a') };
    const prewriteOf = (key: string) =>
      ({ kind: 'prewrite', transaction, conditions: [], operations: [{ type: 'del', ...rowOf(key) }] }) as const;
    for (const key of ['a', 'z']) await world.settled(calls.run('prewrite', prewriteOf(key), 0));
    return { world, prewriteOf };
  }

  it('does not blame a lock on a user whose prewrite was denied', async () => {
    const { world, prewriteOf } = await lockTwoRegions();
    const { calls } = await world.reachAs('shop');
    await expect(world.settled(calls.run('prewrite', prewriteOf('z'), 0))).rejects.toMatchObject({
      code: 'NOKV_DENIED',
    });
    await world.settled((await world.client('app')).db.get('z'));
    const { records } = await world.slow();
    expect(records.filter(({ user }) => user === 'app')).toMatchObject([{ cause: 'lock', holder: { user: 'batch' } }]);
  });

  it('counts as a wait for a lock the time in which the node resolves it for a restricted user', async () => {
    const { world } = await lockTwoRegions();
    const { db } = await world.client('clerk');
    world.machine(1).delaySyncs(600);
    await world.settled(db.get('z'));
    const own = (await world.slow()).records.filter(({ user }) => user === 'clerk');
    expect(own).toMatchObject([{ cause: 'lock', count: 1, holder: { user: 'batch' } }]);
  });

  it('gets no view of PD from a store that is shutting down', async () => {
    const world = await start({ stores: [1] });
    // `nokv serve` closes the monitor first, and its server only after the leaders have been handed over.
    world.monitors.get(1)!.close();
    const { folders, gaps } = await world.settled(world.admin().keys());
    expect(folders.map(({ node }) => node)).toEqual(['pd 1']);
    expect(gaps).toEqual([expect.stringMatching(/^store 1 .*shutting down/)]);
    expect((await world.slow()).nodes[0]?.problem).toContain('shutting down');
  });

  it('names the stopped client that holds a reservation', async () => {
    const world = await start({ stores: [1] });
    const { db } = await world.client('app');
    const reads = [{ family: FAMILY_DEFAULT, rows: { key: Buffer.from('k') }, since: 0, expiresAt: 0 }];
    const call = { kind: 'reserve', holder: 7, leaseMs: 2000, waitedMs: 0, reads } as const;
    await world.settled(world.admin(credentialsOf('batch')).call('write', world.address(1), call, { regionId: 1 }));
    await world.settled(db.put('k', 'v'));
    expect((await world.slow()).records).toMatchObject([{ call: 'write', cause: 'lock', holder: { user: 'batch' } }]);
  });

  it('blames neither the disk nor replication for a blocked thread', async () => {
    const world = await start({ stores: [1] });
    const { db } = await world.client('app');
    const putting = db.put('k', 'v');
    await world.until(() => world.nodes.get(1)!.store.syncer.isSyncing);
    world.processes.get(1)!.stall(400_000);
    await world.settled(putting);
    await world.pass(100);
    const { records } = await world.slow();
    expect(records.map(({ call, cause }) => `${call} ${cause}`).sort()).toEqual(['pause thread', 'write thread']);
  });

  it('shows a wait for a timestamp', async () => {
    const world = await start({ cuts: ['n'] });
    const { db } = await world.client('app');
    await world.settled(db.put('a', 'v'));
    const links = world.cut(
      world.machine('pd'),
      world.storeIds.map((id) => world.machine(id)),
    );
    await world.settled(db.put('a', 'v'));
    for (const link of links) link.heal();
    await world.pass(3000);
    const { records } = await world.slow();
    expect(records.filter(({ call }) => call === 'write')).toMatchObject([{ cause: 'timestamp' }]);
  });

  it('records no watch, and names the nodes that are down or too old', async () => {
    const world = await start();
    const { db } = await world.client('app');
    void db
      .watch({ prefix: 'k' })
      [Symbol.asyncIterator]()
      .next()
      .catch(() => undefined);
    await world.pass(30_000);
    expect((await world.slow()).records).toEqual([]);
    world.oldStores.add(2);
    world.kill(3);
    expect((await world.slow()).nodes.map(({ node, problem }) => [node, problem])).toEqual([
      ['store 1', null],
      ['store 2', 'it runs 0.10.0, which is too old to record slow requests'],
      ['store 3', 'it does not answer'],
      ['PD member 1', null],
    ]);
  });
});

/** The identity, the version and the default isolation of whole clusters on simulated machines. */

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { VERSIONS } from '../../src/base/features.js';
import { PACKAGE_VERSION } from '../../src/base/version.js';
import type { InitialRegion } from '../../src/cluster/raftstore/region/initial-regions.js';
import type * as Records from '../../src/cluster/rpc/messages/cluster-record.js';
import type { ClusterAdmin } from '../../src/library/client/admin/cluster-admin.js';
import { ClusterClient as ByteClient } from '../../src/library/client/cluster-client.js';
import { type ClusterClient, connectWithEnv } from '../../src/library/client/index.js';
import { reachCluster } from '../../src/library/client/reach-cluster.js';
import type { NodeOptions } from '../../src/server/store/node.js';
import { PORT, SimulatedCluster, timesOf } from '../support/simulated-cluster.js';
import { SimulatedWorld } from '../support/simulated-world.js';

const past = vi.hoisted(() => ({
  /** First starts create the record of a cluster that was upgraded from release 0.4, which has no identity. */
  createsLegacy: false,
  /** Replaces the version at which first starts create a cluster. */
  version: undefined as number | undefined,
}));

vi.mock('../../src/cluster/rpc/messages/cluster-record.js', async (original) => {
  const records = await original<typeof Records>();
  const newClusterRecord: typeof records.newClusterRecord = (identity) => ({
    ...(past.createsLegacy ? records.LEGACY_RECORD : records.newClusterRecord(identity)),
    version: past.version ?? records.newClusterRecord(identity).version,
  });
  return { ...records, newClusterRecord };
});

beforeEach(() => {
  past.createsLegacy = false;
  past.version = undefined;
});

const COMMON = { clusterId: 'nokv', times: timesOf(50) };
const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

/** One of several clusters in a world. All have the same name and the same store ids. */
class Cluster extends SimulatedCluster {
  constructor(
    world: SimulatedWorld,
    subnet: number,
    storeCount: number,
    pdSize: number,
    regions?: readonly InitialRegion[],
  ) {
    super({
      ...COMMON,
      seed: world,
      subnet,
      stores: range(storeCount),
      pdSize,
      pd: COMMON,
      regions,
    });
  }

  get pdList(): string[] {
    return [...this.pdAddresses().values()];
  }

  get records(): Records.ClusterRecord[] {
    return [...this.nodes.values(), ...this.members.values()].map(({ cluster }) => cluster.record);
  }

  /** Starts all nodes in an order that depends on the seed, and waits for their first starts. */
  override async start(seed = 0): Promise<this> {
    const starts: (() => Promise<unknown>)[] = [
      ...this.storeIds.map((id) => () => this.startStore(id, { isFirstStart: true })),
      ...this.pdIds.map((member) => () => this.startPd({ member, isFirstStart: true })),
    ];
    const later = (i: number) => this.nap((seed * 137 * (i + 1) ** 2) % 900);
    await this.settled(Promise.all(starts.map((start, i) => later(i).then(start))));
    await this.until(() => [...this.nodes.values()].every((s) => s.regions.peers.size > 0));
    return this;
  }

  cutPower(storeId: number): void {
    this.kill(storeId, 1);
  }

  reboot(storeId: number, options: Partial<NodeOptions> = {}): Promise<void> {
    this.cutPower(storeId);
    return this.settled(this.startStore(storeId, options));
  }

  /** Waits until all running nodes have the same record with an identity, and returns it. */
  async agreed(): Promise<Records.ClusterRecord> {
    const isAgreed = (): boolean =>
      this.records.every(({ identity }) => identity !== 0) &&
      new Set(this.records.map((record) => JSON.stringify(record))).size === 1;
    await this.until(isAgreed, 15_000);
    return this.records[0]!;
  }

  client(storeId = 1): Promise<ClusterClient> {
    return this.connect({ clusterId: 'nokv', timeoutMs: 3000 }, [this.address(storeId)]);
  }

  /** Runs the function of a command against store 1. */
  command<T>(run: (admin: ClusterAdmin) => Promise<T>): Promise<T> {
    return this.settled(run(this.admin({}, [this.address(1)])));
  }

  /** The stores as the PD leader knows them. */
  get registered(): string[] {
    const leader = [...this.members.values()].find(({ service }) => service.leadership);
    return leader?.service.status().stores.map(({ address }) => address) ?? [];
  }
}

/** Two transactions read the same two keys and write one each. Returns how many commit. */
async function writeSkew(db: ClusterClient, options = {}): Promise<number> {
  const both = [db.begin(options), db.begin(options)];
  for (const txn of both) await txn.getMany(['k0', 'k1']);
  both.forEach((txn, i) => txn.put(`k${i}`, 'taken'));
  let commits = 0;
  for (const txn of both) {
    const [outcome] = await Promise.allSettled([txn.commit()]);
    if (outcome.status === 'fulfilled') commits++;
    else expect(outcome.reason).toMatchObject({ code: 'NOKV_CONFLICT' });
  }
  return commits;
}

describe.each([
  ['a new cluster', false, { version: 5, isolation: 'serializable' }],
  ['an existing cluster', true, { version: 4, isolation: 'snapshot' }],
])('%s', (_name, isLegacy, settings) => {
  beforeEach(() => {
    past.createsLegacy = isLegacy;
    if (isLegacy) past.version = VERSIONS.cluster.oldest;
  });

  it('gets one identity in every order of starts, also on stores that share no region', async () => {
    const identities = new Set<number>();
    for (const seed of range(3)) {
      const cut = Buffer.from('m');
      const cluster = new Cluster(new SimulatedWorld(seed), 1, 4, seed === 1 ? 3 : 1, [
        { regionId: 5, start: undefined, end: cut, storeIds: [2, 3, 4] },
        { regionId: 1, start: cut, end: undefined, storeIds: [1] },
      ]);
      const record = await (await cluster.start(seed)).agreed();
      expect(record).toMatchObject(settings);
      identities.add(record.identity);
    }
    expect(identities.size).toBe(3);
  });

  it('can be steered only at a version that all its nodes understand', async () => {
    const cluster = await new Cluster(new SimulatedWorld(1), 1, 1, 0).start();
    await cluster.agreed();
    const steering = cluster.command((admin) => admin.steer({ kind: 'log-level', value: 'warn' }));
    const outcome = await steering.then(() => 'steered', String);
    expect(outcome).toContain(isLegacy ? 'still at version 4' : 'steered');
  });

  it('refuses a store that is started with its PD by mistake', async () => {
    const world = new SimulatedWorld(1);
    const ours = await new Cluster(world, 1, 1, 1).start();
    const record = await ours.agreed();
    await world.until(() => ours.registered.length === 1);
    // The stray store of an existing cluster has no identity yet, and cannot get one: its second member is down.
    const other = await new Cluster(world, 2, 2, 0).start();
    other.cutPower(2);
    await other.reboot(1, { pd: ours.pdList });
    // This one waits for its first start.
    const fresh = new Cluster(world, 3, 2, 0);
    await world.settled(fresh.startStore(1, { pd: ours.pdList, isFirstStart: true }));
    const seen = new Set<string>();
    await world.world.run(4000, () => ours.registered.map((one) => seen.add(one)).length === 0);
    expect([...seen]).toEqual([ours.address(1)]);
    expect(ours.records).toEqual([record, record]);
    for (const { identity } of [...other.records, ...fresh.records]) {
      expect(identity).not.toBe(record.identity);
    }
  });

  it('keeps a store with wrong peers from taking its identity or changing its addresses', async () => {
    const world = new SimulatedWorld(2);
    const ours = await new Cluster(world, 1, 2, 0).start();
    const { identity } = await ours.agreed();
    const other = await new Cluster(world, 2, 2, 0).start();
    other.cutPower(2);
    const stores = [other.address(1), ours.address(2)].map((address, i) => ({
      storeId: i + 1,
      address,
    }));
    await other.reboot(1, { stores });
    await world.pass(3000);
    expect(other.records[0]?.identity).not.toBe(identity);
    expect(ours.nodes.get(2)?.store.addressBook.addressOf(1)).toBe(ours.address(1));
    await world.settled((await ours.client(2)).put('a', '1'));
  });
});

it('a store that is upgraded and moved at once learns the identity from its peers', async () => {
  past.createsLegacy = true;
  const world = new SimulatedWorld(12);
  const cluster = await new Cluster(world, 1, 2, 0).start();
  cluster.cutPower(2);
  // The others have agreed on an identity while store 2 was away.
  const first = cluster.nodes.get(1)!;
  await world.settled(first.cluster.merge({ ...first.cluster.record, identity: 77 }));
  const listen = { host: cluster.host(2), port: PORT + 1 };
  const moved = `${listen.host}:${listen.port}`;
  const stores = [cluster.address(1), moved].map((address, i) => ({ storeId: i + 1, address }));
  await world.settled(cluster.startStore(2, { listen, stores }));
  expect((await cluster.agreed()).identity).toBe(77);
  expect(first.store.addressBook.addressOf(2)).toBe(moved);
});

it('a PD that is rebuilt from empty disks learns the record from the stores', async () => {
  const world = new SimulatedWorld(3);
  const cluster = await new Cluster(world, 1, 1, 3).start();
  await cluster.agreed();
  await cluster.command((admin) => admin.setIsolation('snapshot'));
  const record = await cluster.agreed();
  for (const member of range(3)) cluster.killPd(member);
  const empty = { workdir: '/new', isFirstStart: true };
  await world.settled(Promise.all(range(3).map((member) => cluster.startPd({ member, ...empty }))));
  expect(await cluster.agreed()).toEqual({ ...record, version: 5, isolation: 'snapshot' });
});

it('the members of an empty PD choose the same one of two clusters that call it', async () => {
  const world = new SimulatedWorld(4);
  const [pd, a, b] = [new Cluster(world, 1, 0, 3), new Cluster(world, 2, 1, 0), new Cluster(world, 3, 1, 0)];
  const options = { pd: pd.pdList, isFirstStart: true };
  await world.settled(Promise.all([a.startStore(1, options), b.startStore(1, options)]));
  const { identity } = await (await pd.start()).agreed();
  await world.pass(3000);
  const chosen = [a, b].filter(({ records }) => records[0]?.identity === identity);
  expect(chosen).toHaveLength(1);
  expect(pd.registered).toEqual([chosen[0]?.address(1)]);
});

it('add-peer takes an empty store, and refuses one of another cluster', async () => {
  const world = new SimulatedWorld(5);
  const ours = await new Cluster(world, 1, 1, 0).start();
  const other = await new Cluster(world, 2, 2, 0).start();
  const add = (addr: string) => ours.command((admin) => admin.addPeer({ region: 1, store: 2, addr, wait: 9000 }));
  await expect(add(other.address(2))).rejects.toThrow('belongs to another cluster');
  const stores = [{ storeId: 2, address: ours.address(2) }];
  await world.settled(ours.startStore(2, { clusterId: '', isJoining: true, stores }));
  expect((await add(ours.address(2))).voters).toEqual([1, 2]);
  expect((await ours.agreed()).version).toBe(5);
});

describe('a client', () => {
  it('does not move to another cluster that takes over the address', async () => {
    const world = new SimulatedWorld(6);
    const cluster = await new Cluster(world, 1, 1, 0).start();
    const db = await cluster.client();
    await world.settled(db.put('zone', 'production'));
    await cluster.reboot(1, { workdir: '/staging', isFirstStart: true });
    await world.settled((await cluster.client()).put('zone', 'staging'));
    await expect(world.settled(db.get('zone'))).rejects.toThrow('belongs to another cluster');
    await cluster.reboot(1);
    expect(Buffer.from((await world.settled(db.get('zone')))!).toString()).toBe('production');
  });

  it('refuses the watch token of another cluster, and accepts one without an identity', async () => {
    const world = new SimulatedWorld(7);
    const db = await (await new Cluster(world, 1, 1, 0).start()).client();
    const other = await (await new Cluster(world, 2, 1, 0).start()).client();
    await world.settled(db.put('before', '0'));
    const first = db.watch().next();
    await world.settled(world.nap(200).then(() => db.put('a', '1').then(() => db.put('b', '2'))));
    const { token } = (await world.settled(first)).value!;
    expect(() => other.watch({ after: token })).toThrow('the token belongs to another cluster');
    for (const after of [token, token.split('~')[0]!]) {
      const { value } = await world.settled(db.watch({ after }).next());
      expect(value?.type === 'put' && Buffer.from(value.key).toString()).toBe('b');
    }
  });

  it('follows the default isolation of the cluster, unless a transaction names its own', async () => {
    const world = new SimulatedWorld(8);
    const cluster = await new Cluster(world, 1, 3, 0).start();
    const db = await cluster.client();
    expect(await world.settled(writeSkew(db))).toBe(1);
    expect(await world.settled(writeSkew(db, { isolation: 'snapshot' }))).toBe(2);
    cluster.cutPower(3);
    await cluster.command((admin) => admin.setIsolation('snapshot'));
    await world.pass(2000);
    expect(await world.settled(writeSkew(db))).toBe(2);
    expect(await world.settled(writeSkew(db, { isolation: 'serializable' }))).toBe(1);
    cluster.cutPower(2);
    await expect(cluster.command((admin) => admin.setIsolation('serializable'))).rejects.toThrow(
      /store 2 .* cannot be asked.*store 3 .* cannot be asked/,
    );
    await world.settled(cluster.startStore(3));
    expect((await cluster.agreed()).isolation).toBe('snapshot');
  });
});

describe('the cluster version', () => {
  /**
   * Starts a store that stands for one of release 0.10.0 at an outdated version. It is alone, and so refuses no node.
   */
  function startOutdated(world: SimulatedWorld): Promise<Cluster> {
    past.version = 3;
    return new Cluster(world, 1, 1, 0).start();
  }

  it('stays until it is raised, and then reaches all nodes and the connected clients', async () => {
    past.version = 4;
    const world = new SimulatedWorld(9);
    const cluster = await new Cluster(world, 1, 3, 3).start();
    await world.until(() => cluster.registered.length === 3);
    await cluster.reboot(2);
    const connect = async (): Promise<ByteClient> => {
      const env = cluster.clientEnv();
      const { calls, nodes } = await world.settled(reachCluster(env, cluster.addresses));
      return new ByteClient(env, calls, nodes);
    };
    const db = await connect();
    expect((await cluster.agreed()).version).toBe(4);
    expect(db.hasClusterFeature('objectRows')).toBe(false);
    const { before, after } = await cluster.command((admin) => admin.raiseVersion());
    expect([before.record.version, after.record.version]).toEqual([4, 5]);
    expect((await cluster.agreed()).version).toBe(5);
    await world.until(() => db.hasClusterFeature('objectRows'), 3000);
    expect((await connect()).hasClusterFeature('objectRows')).toBe(true);
  });

  it('decides whether a new defined collection may have the encoding object', async () => {
    past.version = 4;
    const world = new SimulatedWorld(9);
    const cluster = await new Cluster(world, 1, 1, 1).start();
    await world.until(() => cluster.registered.length === 1);
    const define = async (name: string, options = {}): Promise<string> => {
      const db = await world.settled(connectWithEnv(cluster.clientEnv(), cluster.addresses, {}));
      return (await world.settled(db.define(name, options))).valueEncoding;
    };
    expect(await define('old')).toBe('msgpack');
    await expect(define('new', { valueEncoding: 'object' })).rejects.toMatchObject({
      code: 'NOKV_FORMAT',
      hint: expect.stringContaining('nokv cluster upgrade') as string,
    });
    for (const name of ['old', 'new']) {
      await expect(define(name, { key: 'id' })).rejects.toThrow('with a key: the cluster version is too low');
    }
    await cluster.command((admin) => admin.raiseVersion());
    await cluster.agreed();
    expect([await define('old'), await define('new')]).toEqual(['msgpack', 'object']);
  });

  it('is raised only while all nodes answer', async () => {
    const world = new SimulatedWorld(9);
    const cluster = await new Cluster(world, 1, 3, 1).start();
    await world.until(() => cluster.registered.length === 3);
    const raise = () => cluster.command((admin) => admin.raiseVersion());
    cluster.cutPower(3);
    await expect(raise()).rejects.toThrow(/store 3 at \S+ cannot be asked/);
    await world.settled(cluster.startStore(3));
    cluster.kill('pd');
    await expect(raise()).rejects.toThrow('the control plane cannot be asked');
    await world.settled(cluster.startPd({ isFirstStart: true }));
    await cluster.agreed();
    const { after } = await raise();
    expect(after.nodes.map((node) => node.nokvVersion)).toEqual(Array(4).fill(PACKAGE_VERSION));
  });

  it.each([
    ['with an identity', false, 4],
    // The store runs this build, so it takes version 4 together with its identity while the command waits for that.
    ['without an identity', true, 5],
  ])('keeps clients out of an outdated cluster %s, but is shown and raised', async (_name, isLegacy, raised) => {
    past.createsLegacy = isLegacy;
    const world = new SimulatedWorld(9);
    const cluster = await startOutdated(world);
    const refusal = { code: 'NOKV_REFUSED', hint: expect.stringContaining('nokv cluster upgrade') as string };
    await expect(cluster.client()).rejects.toMatchObject(refusal);
    await expect(cluster.command((admin) => admin.setHistory(60_000))).rejects.toMatchObject(refusal);
    expect((await cluster.command((admin) => admin.settingsOfAnyVersion())).record.version).toBe(3);
    expect((await cluster.command((admin) => admin.raiseVersion())).after.record.version).toBe(raised);
    await world.settled((await cluster.client()).put('a', '1'));
  });

  it('is not raised by an empty store that joins, which learns nothing from an outdated cluster', async () => {
    const world = new SimulatedWorld(9);
    const cluster = await startOutdated(world);
    await world.settled(cluster.startStore(2, { isJoining: true, stores: cluster.storeAddresses([1, 2]) }));
    await world.pass(5000);
    expect(cluster.records).toMatchObject([{ version: 3 }, { identity: 0, version: 1, revision: 0 }]);
  });

  it('is not raised beyond this build, or by a request for another cluster', async () => {
    const world = new SimulatedWorld(10);
    const cluster = await new Cluster(world, 1, 1, 0).start();
    const record = await cluster.agreed();
    for (const change of [
      { version: record.version + 1 },
      { identity: 7, revision: 9 },
      { identity: 0, revision: 9 },
    ]) {
      const call = { kind: 'record', merge: { ...record, ...change } } as const;
      const asked = cluster.command((admin) => admin.call('record', cluster.address(1), call));
      await expect(asked).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
    }
    expect(cluster.records).toEqual([record]);
  });
});

/** An administrator steers a running cluster. The simulator's drill checks expiry, repairs and a failover of PD. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { IoError } from '../../src/base/errors.js';
import { MIB } from '../../src/base/limits.js';
import { Prng } from '../../src/base/prng.js';
import { EVICTIONS_MAX, NO_STEERING } from '../../src/cluster/rpc/messages/steering.js';
import { AdminSession } from '../../src/library/client/admin/admin-session.js';
import type { ClusterSettings } from '../../src/library/client/admin/cluster-settings.js';
import type { SteeringChange } from '../../src/library/client/admin/steer.js';
import { ConnectionPool } from '../../src/library/client/routing/connection-pool.js';
import { diagnoseCluster } from '../../src/tools/diagnose/checks/cluster-checks.js';
import { ClusterSurveyor } from '../../src/tools/diagnose/cluster-surveyor.js';
import { wrapMethod } from '../support/patch.js';
import { FOUR_REGIONS, type SimulatedCluster, startCluster, timesOf } from '../support/simulated-cluster.js';
import { credentialsOf, SecuredWorld } from './access/secured-world.js';

const HOUR_MS = 3_600_000;
const TIMES = timesOf(100, 20);

const evict = (world: SimulatedCluster, storeId: number, durationMs = HOUR_MS): Promise<unknown> =>
  world.settled(world.admin().steer({ kind: 'evict', storeId, durationMs }));
const leaders = (world: SimulatedCluster): number[] => [1, 2, 3, 4].map((regionId) => world.leader(regionId));
const terms = (world: SimulatedCluster): number[] => world.peers.map(({ term }) => term);

async function notesOf(world: SimulatedCluster): Promise<Record<string, readonly string[]>> {
  const [cluster, env] = [world.addresses.join(','), world.clientEnv()];
  const survey = await world.settled(ClusterSurveyor.asNode(cluster, { env }).examine());
  return Object.fromEntries(diagnoseCluster(survey, { cluster }).findings.map(({ id, evidence }) => [id, evidence]));
}

describe('an evicted store', () => {
  it('still votes, leads steadily when no other store can, and stays evicted after a restart', async () => {
    const world = await startCluster({ cuts: FOUR_REGIONS, times: TIMES, pd: { schedule: {} } });
    const db = await world.connect({}, world.addresses);
    await world.pass(3_000);
    // Simultaneous commands for different stores must both take effect.
    const both = [1, 2].map((storeId) => world.admin().steer({ kind: 'evict', storeId, durationMs: HOUR_MS }));
    await world.settled(Promise.all(both));
    await world.pass(8_000);
    expect(leaders(world)).toEqual([3, 3, 3, 3]);
    await expect(world.settled(world.admin().transferLeader(1, 2))).rejects.toThrow('free of leaders');

    world.kill(3);
    await world.pass(10_000);
    await world.settled(db.put('a', 'written by the evicted stores'));
    const before = terms(world);
    await world.pass(15_000);
    expect(terms(world)).toEqual(before);

    world.kill(1);
    await world.restart(1, 3);
    await world.pass(10_000);
    expect(leaders(world)).toEqual([3, 3, 3, 3]);
    const { operators, steering } = await world.settled(world.admin().stores());
    expect(operators.filter(({ state }) => state === 'failed')).toEqual([]);
    expect(steering?.evictions.map(({ storeId }) => storeId)).toEqual([1, 2]);
  });

  it('does not hold up the drain of the only store that may lead', async () => {
    const world = await startCluster({ stores: [1, 2, 3, 4], members: [1, 2, 3], times: TIMES, pd: { schedule: {} } });
    await world.pass(3_000);
    await world.settled(world.admin().steer({ kind: 'pause', durationMs: HOUR_MS }));
    for (const storeId of [1, 2]) await evict(world, storeId);
    await world.pass(6_000);
    await world.settled(world.admin().beginDrain(3));
    await world.pass(15_000);
    expect([world.peer(3), world.leader()]).toEqual([undefined, 4]);
  });

  it('is not proposed as the successor of a leader that is to be removed', async () => {
    const world = await startCluster({ pdSize: 0, times: TIMES });
    await world.pass(3_000);
    const store = world.leader();
    const [one, other] = [1, 2, 3].filter((id) => id !== store) as [number, number];
    for (const [evicted, successor] of [
      [one, other],
      [other, one],
    ] as const) {
      await evict(world, successor, 0);
      await evict(world, evicted);
      await world.pass(1_000);
      const removal = world.settled(world.admin().removePeer({ region: 1, store, wait: 0 }));
      await expect(removal).rejects.toThrow(`transfer-leader --region 1 --store ${successor}`);
    }
  });

  it('follows the clocks of the majority, also without PD', async () => {
    const world = await startCluster({ pdSize: 0, times: TIMES });
    await world.pass(3_000);
    const evicted = world.leader();
    world.machine(evicted).jumpClock(2 * HOUR_MS);
    await evict(world, evicted);
    await world.pass(6_000);
    expect([0, evicted]).not.toContain(world.leader());
    expect((await notesOf(world))['leaders-evicted']).toEqual([expect.stringMatching(/^store \d for another 59 m/)]);
    await evict(world, evicted, 0);
    await world.pass(1_000);
    await world.settled(world.admin().transferLeader(1, evicted));
    expect(await notesOf(world)).not.toHaveProperty('leaders-evicted');
    await expect(world.settled(world.admin().steer({ kind: 'pause', durationMs: HOUR_MS }))).rejects.toThrow('no PD');
  });
});

it('refuses an eviction that would make the record forget an active one, until that one is renewed', async () => {
  const world = await startCluster({ pdSize: 0, times: TIMES });
  await world.pass(3_000);
  await evict(world, 1);
  // The later entries of removed stores fill the record. They have ended, but a merge drops the oldest entry.
  const { cluster } = world.nodes.get(1)!;
  const next = cluster.record.steering!.evictions[0]!.revision + 1;
  const ended = Array.from({ length: EVICTIONS_MAX - 1 }, (_, i) => ({
    storeId: 100 + i,
    value: 0,
    revision: next + i,
  }));
  await world.settled(cluster.merge({ ...cluster.record, steering: { ...NO_STEERING, evictions: ended } }));
  await world.pass(3_000);
  const evicted = async (): Promise<unknown> =>
    (await notesOf(world))['leaders-evicted']?.map((text) => text.slice(0, 7));
  await expect(evict(world, 2)).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('would forget that of store 1') as string,
  });
  expect(await evicted()).toEqual(['store 1']);
  await evict(world, 1);
  await evict(world, 2);
  expect(await evicted()).toEqual(['store 1', 'store 2']);
});

it('lets a change win over an earlier one that has reached only a minority', async () => {
  const world = await startCluster({ times: TIMES, pd: { schedule: {} } });
  await world.pass(3_000);
  const steer = (change: SteeringChange): Promise<ClusterSettings> => world.settled(world.admin().steer(change));
  // The changes reach only store 3, which dies before it has passed them on.
  const others = ([1, 2, 'pd'] as const).map((node) => world.machine(node));
  const links = world.cut(world.machine(3), others);
  const { cluster } = world.nodes.get(3)!;
  const stop = wrapMethod(AdminSession.prototype, 'send', function (original, address, call, options) {
    const isLost = call.kind === 'record' && call.merge !== undefined && address !== world.address(3);
    return isLost ? Promise.reject(new Error('lost')) : original.call(this, address, call, options);
  });
  onTestFinished(stop);
  const changes = (durationMs: number, rate: number): SteeringChange[] => [
    { kind: 'evict', storeId: 1, durationMs },
    { kind: 'pause', durationMs },
    { kind: 'snapshot-rate', value: rate },
  ];
  const settings = (isFirst: boolean): (() => Promise<unknown>)[] => [
    () => world.settled(world.admin().setIsolation(isFirst ? 'serializable' : 'snapshot')),
    () => world.settled(world.admin().setHistory(isFirst ? 9 * HOUR_MS : HOUR_MS)),
    () => world.settled(world.admin().setEncryptionRule(isFirst ? 'lifted' : 'unset')),
  ];
  for (const change of changes(HOUR_MS, 9 * MIB)) await expect(steer(change)).rejects.toThrow('on most stores');
  for (const change of settings(true)) await expect(change()).rejects.toThrow('on most stores');
  expect(cluster.record.steering?.evictions).toHaveLength(1);
  world.kill(3);
  stop();
  await world.pass(1_000);
  for (const change of changes(0, MIB)) await steer(change);
  for (const change of settings(false)) await change();

  for (const link of links) link.heal();
  await world.restart(3);
  await world.pass(3_000);
  for (const node of world.nodes.values()) {
    const ended = { pause: { value: 0 }, snapshotRate: { value: MIB }, evictions: [{ storeId: 1, value: 0 }] };
    const latest = { isolation: 'snapshot', history: { value: HOUR_MS }, encryption: { value: 0 }, steering: ended };
    expect(node.cluster.record).toMatchObject(latest);
  }
});

it('waits only once for a store that does not answer', async () => {
  const world = await startCluster({ times: TIMES, pd: { schedule: {} } });
  await world.pass(3_000);
  const frozen = world.address(2);
  let dials = 0;
  const stop = wrapMethod(ConnectionPool.prototype, 'connect', async function (original, endpoint) {
    if (endpoint.address !== frozen) return original.call(this, endpoint);
    dials++;
    throw new IoError({ op: 'connect', path: frozen, errno: 'ETIMEDOUT' });
  });
  onTestFinished(stop);
  // If a user gives the address of that store first, discovery has to try it before it can begin.
  for (const [addresses, expected] of [
    [world.addresses, 1],
    [[frozen, world.address(1)], 2],
  ] as const) {
    dials = 0;
    const steered = world.admin({}, [...addresses]).steer({ kind: 'pause', durationMs: HOUR_MS });
    const problems = (await world.settled(steered)).nodes.filter(({ problem }) => problem !== '');
    expect(problems).toMatchObject([{ name: 'store 2', problem: expect.stringContaining('ETIMEDOUT') as string }]);
    expect(dials).toBe(expected);
  }
});

it('pauses balancing while PD is down, and refuses bad values', async () => {
  const world = await startCluster({ times: TIMES, pd: { schedule: {} } });
  await world.pass(3_000);
  await expect(evict(world, 9)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  for (const ms of [-1, 999, 31 * 24 * HOUR_MS, NaN]) await expect(evict(world, 1, ms)).rejects.toThrow('30 days');
  const tooLow = world.admin().steer({ kind: 'snapshot-rate', value: MIB - 1 });
  await expect(tooLow).rejects.toMatchObject({ code: 'NOKV_INVALID' });
  world.kill('pd');
  await world.settled(world.admin().steer({ kind: 'pause', durationMs: HOUR_MS }));
  await world.restart('pd');
  await world.pass(5_000);
  expect((await world.settled(world.admin().stores())).steering?.pauseLeftMs).toBeGreaterThan(HOUR_MS - 60_000);
  expect(Object.keys(await notesOf(world))).toEqual(['balancing-paused']);
});

it('changes the rate of a running snapshot, and returns to the flag', async () => {
  const world = await startCluster({ stores: [1], pdSize: 0, times: TIMES, snapshotRate: 16_384 });
  const [db, random] = [await world.connect(), new Prng(1)];
  const value = (): Uint8Array => Uint8Array.from({ length: 16_384 }, () => random.below(256));
  for (let i = 0; i < 128; i++) await world.settled(db.put(`k${i}`, value()));
  const copyTo = async (store: number): Promise<void> => {
    await world.join(store);
    const adding = world.admin().addPeer({ region: 1, store, addr: world.address(store), wait: 8_000 });
    await expect(world.settled(adding)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
  };
  const voters = (): number | undefined => world.peer(1)?.region.confState.voters.length;
  await copyTo(2);
  expect(voters()).toBe(1);
  await world.settled(world.admin().steer({ kind: 'snapshot-rate', value: 10 * MIB }));
  await world.pass(8_000);
  expect(voters()).toBe(2);
  expect((await notesOf(world))['flags-overridden']).toEqual(['snapshot-rate is 10.0 MiB per second']);
  await world.settled(world.admin().steer({ kind: 'snapshot-rate', value: 'default' }));
  await copyTo(3);
  expect(voters()).toBe(2);
});

it('needs an administrator, is audited, and reaches a store that was down', async () => {
  const world = await new SecuredWorld({ times: TIMES }).start();
  await world.addAccounts({ root: { roles: ['admin'] }, watcher: { roles: ['monitor'] } });
  world.kill(3);
  const changes = [
    { kind: 'log-level', value: 'debug' },
    { kind: 'snapshot-rate', value: 2 * MIB },
    { kind: 'pause', durationMs: HOUR_MS },
    { kind: 'evict', storeId: 3, durationMs: HOUR_MS },
  ] as const;
  for (const change of changes) {
    const denied = world.settled(world.admin(credentialsOf('watcher')).steer(change));
    await expect(denied).rejects.toMatchObject({ code: 'NOKV_DENIED' });
  }
  expect(world.nodes.get(1)!.cluster.record.steering).toBeUndefined();
  for (const change of changes) await world.settled(world.admin(credentialsOf('root')).steer(change));
  expect(world.audit.of('audit: admin request').at(-1)).toMatchObject({
    user: 'root',
    log_level: 'debug',
    snapshot_rate: 2 * MIB,
    balancing_pause: expect.stringMatching(/^until 20/) as string,
    leader_evictions: expect.stringMatching(/^store 3 until 20/) as string,
  });
  await world.restart(3);
  await world.pass(3_000);
  expect(world.nodes.get(3)!.cluster.record.steering).toEqual(world.nodes.get(1)!.cluster.record.steering);
});

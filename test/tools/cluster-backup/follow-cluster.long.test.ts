/** What the follower of a cluster costs while nothing happens, which writes reach its log, and when it starts again. */

import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import type { Call, Result } from '../../../src/cluster/rpc/messages/calls.js';
import type { ClusterRecord } from '../../../src/cluster/rpc/messages/cluster-record.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { REDIS_EMPTY_KEY } from '../../../src/engine/read/empty-key.js';
import { resultOf } from '../../../src/library/client/cluster-calls.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ingestIntoCluster } from '../../../src/tools/cluster-backup/ingest-into-cluster.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { intercept, keepSecondaryLock } from '../../library/client/support/intercept.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { FollowedWorld, rowsAfter, rowsOf } from './followed-world.js';
import { tableOf } from './plain-tables.js';

const times = timesOf(200, 10);

async function run(world: FollowedWorld, call: Call): Promise<Result> {
  const { calls } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
  return world.settled(calls.run('test', call, 0));
}

async function changeRecord(world: FollowedWorld, change: Partial<ClusterRecord>): Promise<void> {
  const admin = world.admin();
  const { record } = await world.settled(admin.settings());
  const call = { kind: 'record', merge: { ...record, ...change } } as const;
  for (const address of world.addresses) await world.settled(admin.call('record', address, call));
}

it('leaves idle regions asleep, and logs every family and a dead client’s commit', async () => {
  const world = await new FollowedWorld({ cuts: ['e', 'k', 'q', 's', 'w'], times }).start();
  const db = await world.connect();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.until(() => world.peers.every(({ hibernateUntilMs }) => hibernateUntilMs > 0));
  const lastIndexes = (): number[] => world.peers.map(({ log }) => log.lastIndex());
  const [before, requests] = [lastIndexes(), world.requests()];
  let lagMs = 0;
  for (let second = 0; second < 10; second++) {
    await world.pass(1_000);
    lagMs = Math.max(lagMs, follower.stats().lagMs);
    expect(world.peers.filter(({ hibernateUntilMs }) => hibernateUntilMs === 0)).toEqual([]);
  }
  expect(lastIndexes()).toEqual(before);
  // A second takes one timestamp and one request to each store.
  expect(world.requests() - requests).toBeLessThanOrEqual(11 * 4);
  expect(lagMs).toBeLessThan(4_000);

  const expiresAt = Math.floor(world.clientEnv().clock.nowMs()) + 3_600_000;
  await world.settled(db.put('d', 'expiring', { expiresAt }));
  await world.settled(db.put('f', 'locks', { columnFamily: 'lock' }));
  const note = (key: Uint8Array) =>
    ({
      type: 'put',
      family: FAMILY_REPLICATED_SYSTEM,
      key,
      value: key,
      ttlMs: 0,
      expiresAt: 0,
    }) as const;
  const operations = [note(REDIS_EMPTY_KEY), note(Buffer.from('redis/other'))];
  await run(world, { kind: 'write', conditions: [], operations });
  keepSecondaryLock('z');
  await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'both' }))));
  await world.settled(follower.checkpoint());
  const logged = await world.logged();
  expect(logged.map((one) => Object.fromEntries(rowsAfter([one])))).toEqual([
    { d: 'expiring' },
    { 'lock:f': 'locks' },
    { 'notes:redis/empty': 'redis/empty' },
    { a: 'both', z: 'both' },
  ]);
  expect(logged[0]?.changes).toMatchObject([{ expiresAt }]);
});

it('advances while a region is never idle, but only rejects conditional writes', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1] }).start();
  const db = await world.connect();
  const follower = await world.follow();
  await world.settled(db.put('a', 'taken'));
  await world.settled(follower.checkpoint());
  let isOver = false;
  const spin = async (delayMs: number): Promise<void> => {
    await world.nap(delayMs);
    while (!isOver) await db.put('a', 'mine', { ifAbsent: true }).catch(() => undefined);
  };
  const spinning = Promise.all(Array.from({ length: 12 }, (_, i) => spin(i * 0.3)));
  await world.pass(20);
  await world.settled(follower.checkpoint(), 200).finally(() => (isOver = true));
  await world.settled(spinning);
});

it('logs ingested rows and a value above the write limit, also if the region splits during the read', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const [db, env] = [await world.connect(), world.clientEnv()];
  const { calls } = await world.settled(reachCluster(env, world.addresses));
  await world.settled((await world.follow()).checkpoint());
  world.killFollower();
  const values = { a: 'small', b: 'b'.repeat(17 * MIB), c: 'c'.repeat(MIB), z: 'last' };
  const table = tableOf(Object.entries(values));
  await world.settled(ingestIntoCluster(env, calls, table));
  await world.settled(db.put('a', 'later'));
  let reads = 0;
  intercept(async (call, handle) => {
    if (call.kind === 'history' && ++reads === 2) await world.admin().split(Buffer.from('c'));
    return handle();
  });
  const follower = await world.follow({ sortBytes: 32 * MIB });
  await world.settled(follower.checkpoint());
  const rows = rowsAfter(await world.logged());
  const expected = Object.entries({ ...values, a: 'later' });
  expect(expected.filter(([key, value]) => rows.get(key) !== value).map(([key]) => key)).toEqual([]);
  expect([world.regions(), follower.stats().errors]).toEqual([3, 0]);
});

it.each([
  ['keeps running', false],
  ['is restarted', true],
])('logs a write below its checkpoint if the follower %s', async (_, isRestarted) => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1] }).start();
  const db = await world.connect();
  let follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.settled(db.put('z', 'early'));
  // PD's time runs ahead of the clocks. A store that starts while PD is away does not know that.
  const above = timestampOf(world.clientEnv().clock.nowMs() + 4_500);
  const call = { kind: 'timestamp', count: 1, above, oldest: 0 } as const;
  const { first } = resultOf('numbers', await run(world, call));
  await world.until(() => (follower.stats().checkpointMs ?? 0) > world.clientEnv().clock.nowMs());
  world.kill('pd');
  world.kill(1);
  if (isRestarted) world.killFollower();
  await world.restart(1);
  await world.settled(db.put('z', 'late'));
  const region = world.peers.find(({ regionId }) => regionId === 2)?.region;
  expect(region?.maxVersion).toBeLessThan(first);

  await world.restart('pd');
  if (isRestarted) follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.pass(2_000);
  expect(rowsAfter(await world.logged()).get('z')).toBe('late');
  // The times of the outage are not covered.
  expect(await world.windows()).toHaveLength(2);
  expect(await world.chains()).toHaveLength(1);
});

it('holds the history while a region is unavailable, but only up to its limit', async () => {
  const historyMs = 10_000;
  const world = new FollowedWorld({ cuts: ['n'], stores: [1], times: { ...times, tickMs: 500 } });
  world.world.simulation = new SeedHooks({ historyMs }, new Prng(1));
  await world.start();
  const db = await world.connect();
  const follower = await world.follow({ maxLagMs: 6 * historyMs });
  await world.settled(follower.checkpoint());
  let count = 0;
  const writeWhileStalled = async (windows: number): Promise<void> => {
    const undo = intercept(async (_, handle) => {
      const response = await handle();
      if (response.result?.kind !== 'survey') return response;
      const resolved = response.result.resolved.filter(({ regionId }) => regionId !== 2);
      return { ...response, result: { ...response.result, resolved } };
    });
    for (let i = 0; i < windows; i++) {
      await world.settled(db.put('a', String(++count)));
      await world.pass(historyMs);
    }
    expect(follower.stats().lastError).toMatch(/region at key 0x6e|behind/);
    undo();
  };
  const safePoint = (): number => world.peers[0]?.safePoint ?? 0;

  await writeWhileStalled(5);
  await world.settled(follower.checkpoint());
  expect((await world.logged()).length).toBe(5);
  expect(follower.stats()).toMatchObject({ gaps: 0, fullBackups: 1 });

  const stalledAt = timestampOf(world.clientEnv().clock.nowMs());
  await writeWhileStalled(16);
  expect(safePoint()).toBeGreaterThan(stalledAt);
  await world.settled(follower.checkpoint());
  expect(follower.stats()).toMatchObject({ gaps: 1, fullBackups: 2 });
  expect((await world.chains())[0]?.endReason).toContain('more than 60 s behind');
});

it('starts a new chain after lost history, a recovery and a restore', async () => {
  const world = new FollowedWorld({ stores: [1], times });
  world.world.simulation = new SeedHooks({ historyMs: 10_000 }, new Prng(1));
  await world.start();
  const db = await world.connect();
  await world.settled((await world.follow()).checkpoint());
  world.killFollower();
  for (let i = 0; i < 9; i++) {
    await world.settled(db.put('a', String(i)));
    await world.pass(10_000);
  }
  const follower = await world.follow();
  await world.settled(follower.checkpoint());

  await changeRecord(world, { bannedStores: [7] });
  await world.settled(follower.checkpoint());

  const { restore } = (await world.settled(world.admin().settings())).record;
  await changeRecord(world, { restore: { ...restore, value: 5, revision: 1 } });
  await world.until(() => follower.stats().lastError?.includes('being restored') === true);
  await expect(world.follow()).rejects.toThrow('a backup is being restored');
  await changeRecord(world, { restore: { ...restore, value: 0, revision: 2 } });
  const last = await world.follow();
  await world.settled(last.checkpoint());
  await world.settled(db.put('a', 'last'));
  await world.settled(last.stop());

  expect((await world.chains()).map(({ endReason }) => endReason)).toEqual([
    expect.stringContaining('no longer keeps the changes'),
    expect.stringContaining('was recovered'),
    expect.stringContaining('was restored'),
    undefined,
  ]);
  expect(rowsAfter(await world.logged())).toEqual(await world.settled(rowsOf(db)));
});

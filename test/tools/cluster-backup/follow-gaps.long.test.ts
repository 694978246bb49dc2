/** The follower of a cluster either logs a write or reports a gap, and the target restores what the cluster had. */

import { describe, expect, it } from 'vitest';
import { openTarget } from '../../../src/backup/target/target.js';
import { Prng } from '../../../src/base/prng.js';
import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import { applyRecovery } from '../../../src/library/client/admin/recover/apply.js';
import { planRecovery } from '../../../src/library/client/admin/recover/plan.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { backupCluster } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { restoreIntoCluster } from '../../../src/tools/cluster-backup/restore/restore-cluster.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { intercept } from '../../library/client/support/intercept.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { FollowedWorld, rowsAfter, rowsOf } from './followed-world.js';

const times = timesOf(200, 10);

const endsOf = async (world: FollowedWorld): Promise<(string | undefined)[]> =>
  (await world.chains()).map(({ endReason }) => endReason);

/** Keeps the follower from advancing until the returned function is called. */
const stall = (): (() => void) =>
  intercept(async (_, handle) => {
    const response = await handle();
    if (response.result?.kind !== 'survey') return response;
    return { ...response, result: { ...response.result, resolved: [] } };
  });

describe('a write without PD, when the safe point advances before the follower reads it', () => {
  it.each([
    ['is logged from the Raft log if the clock was behind', 15_000, false, [undefined]],
    ['is a gap if only the tables could have it', 15_000, true, [/no longer keeps/, undefined]],
    ['is logged from the tables if the clock was right', 0, true, [undefined]],
  ])('%s', async (_, behindMs, isSplit, ends) => {
    const world = new FollowedWorld({ cuts: ['n'], stores: [1], times });
    world.world.simulation = new SeedHooks({ historyMs: 30_000 }, new Prng(1));
    await world.start();
    const db = await world.connect();
    await world.settled(db.put('z', 'early'));
    const follower = await world.follow();
    await world.pass(20_000);
    await world.settled(follower.checkpoint());
    const resume = stall();
    world.kill('pd');
    world.kill(1);
    world.machine(1).jumpClock(-behindMs);
    await world.restart(1);
    await world.settled(db.put('z', 'late'));
    const leader = world.peers.find(({ regionId }) => regionId === 2) as Peer;
    const { maxVersion } = leader.region;
    world.machine(1).jumpClock(behindMs);
    await world.restart('pd');
    const passed = behindMs > 0 ? maxVersion : leader.requests.refused.from;
    await world.until(() => leader.safePoint > passed, 60_000);
    // The cache of recent changes does not reach back beyond a split.
    if (isSplit) await world.settled(world.admin().split(Buffer.from('t')));
    resume();

    await world.settled(follower.checkpoint());
    expect(await endsOf(world)).toEqual(ends.map((end): unknown => end && expect.stringMatching(end)));
    if (ends.length === 1) expect(rowsAfter(await world.logged()).get('z')).toBe('late');
  });
});

it('does not log the changes since an earlier outage of PD again', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const db = await world.connect();
  const follower = await world.follow();
  for (const key of ['x', 'y']) {
    await world.settled(follower.checkpoint());
    world.kill('pd');
    await world.settled(db.put(key, 'without PD'));
    const { errors } = follower.stats();
    await world.until(() => follower.stats().errors > errors);
    await world.restart('pd');
  }
  await world.settled(follower.checkpoint());
  const logged = await world.logged();
  expect(logged.map((one) => [...rowsAfter([one]).keys()])).toEqual([['x'], ['y']]);
});

it('passes over a hibernating leader that only the follower can reach', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], times }).start();
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  for (const regionId of [1, 2]) await world.settled(world.admin().transferLeader(regionId, 3));
  await world.until(() => world.peers.every(({ hibernateUntilMs }) => hibernateUntilMs > 0));
  world.partition(3, [1, 2]);
  const db = await world.connect({ timeoutMs: 60_000 });
  await world.settled(db.put('z', 'new leader'));
  await world.settled(follower.checkpoint());
  expect([...rowsAfter(await world.logged())]).toEqual([['z', 'new leader']]);
});

it.each([[['n']], [[]]])('begins a chain after a recovery, with the cuts %j', async (cuts) => {
  const world = await new FollowedWorld({ cuts, times }).start();
  const db = await world.connect({ timeoutMs: 60_000 });
  const follower = await world.follow();
  await world.settled(follower.checkpoint());
  await world.settled(db.put('z', 'kept'));
  await world.pass(1_000);
  world.kill(1);
  await world.settled(db.put('z', 'lost'));
  await world.settled(follower.checkpoint());
  expect(rowsAfter(await world.logged()).get('z')).toBe('lost');
  world.kill(2);
  world.kill(3);
  await world.restart(1);

  const [env, options] = [world.clientEnv(), { addresses: world.addresses.slice(0, 1) }];
  const plan = await world.settled(planRecovery(env, [2, 3], options));
  await world.settled(applyRecovery(env, plan, options));
  await world.settled(db.put('a', 'after'));
  const timeMs = await world.settled(follower.checkpoint());
  expect(await endsOf(world)).toEqual([expect.stringContaining('was recovered'), undefined]);
  expect(await world.rowsAt(timeMs)).toEqual(await world.settled(rowsOf(db)));
});

it('begins a chain for another cluster, and again after a restore into it', async () => {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  await world.settled((await world.connect()).put('z', 'first cluster'));
  const env = world.clientEnv();
  const full = await world.settled(openTarget(env, '/full'));
  await world.settled(backupCluster(env, await world.settled(reachCluster(env, world.addresses)), full));
  const first = await world.follow();
  const firstMs = await world.settled(first.checkpoint());

  world.kill('pd');
  world.kill(1);
  for (const host of ['10.0.0.1', '10.0.1.1']) world.machineAt(host).replaceDisk();
  await world.start();
  await world.until(() => /another cluster/.test(first.stats().lastError ?? ''), 60_000);
  const second = await world.follow();
  const emptyMs = await world.settled(second.checkpoint());

  const options = { stagingDirectory: '/staging' };
  await world.settled(restoreIntoCluster(env, { addresses: world.addresses }, full, options));
  const db = await world.connect();
  await world.settled(db.put('a', 'second cluster'));
  const lastMs = await world.settled(second.checkpoint());
  expect(await endsOf(world)).toEqual([undefined, expect.stringContaining('restored'), undefined]);
  expect([...(await world.rowsAt(firstMs))]).toEqual([['z', 'first cluster']]);
  expect([...(await world.rowsAt(emptyMs))]).toEqual([]);
  expect(await world.rowsAt(lastMs)).toEqual(await world.settled(rowsOf(db)));
});

it('takes its full backup over a network that needs 15 seconds for a table', async () => {
  const world = await new FollowedWorld({ stores: [1], times }).start();
  await world.settled((await world.connect()).put('a', 'large'));
  intercept(async (_, handle) => {
    const response = await handle();
    if (response.result?.kind === 'backup' && response.result.table) await world.nap(15_000);
    return response;
  });
  const timeMs = await world.settled((await world.follow()).checkpoint(), 40_000);
  expect([...(await world.rowsAt(timeMs))]).toEqual([['a', 'large']]);
});

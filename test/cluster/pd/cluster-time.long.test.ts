import { describe, expect, it, onTestFinished } from 'vitest';
import { Registry } from '../../../src/cluster/pd/registry.js';
import { callOnce } from '../../../src/cluster/rpc/net/call-once.js';
import type { TypedClient } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ALL_KEYS } from '../../../src/redis/backend.js';
import { ClusterBackend } from '../../../src/redis/backend/cluster/cluster-backend.js';
import { diagnoseCluster } from '../../../src/tools/diagnose/checks/cluster-checks.js';
import { clusterSurvey } from '../../../src/tools/diagnose/cluster-survey.js';
import { patch } from '../../support/patch.js';
import { TimeWorld } from './time-world.js';

type Db = TypedClient<string, string>;

const DAY_MS = 86_400_000;
const ALL = [1, 2, 3];

/** Checks that `expiresAt` and `asOf` mean the wall time that is `skewMs` after the true one. */
async function expectWallTime(world: TimeWorld, db: Db, skewMs = 0): Promise<void> {
  const expiresAt = world.nowMs + skewMs + 8_000;
  await world.settled(db.put('ticket', 'old', { expiresAt }));
  await world.pass(2_000);
  const asOf = world.nowMs + skewMs;
  await world.pass(2_000);
  await world.settled(db.put('ticket', 'new', { expiresAt }));
  expect(await world.settled(db.get('ticket', { asOf }))).toBe('old');
  const rows = await world.settled(db.scan({ prefix: 'ticket' }).take(10));
  expect(rows).toMatchObject([{ value: 'new', expiresAt }]);
  await world.pass(expiresAt - skewMs - world.nowMs + 500);
  expect(await world.settled(db.get('ticket'))).toBeUndefined();
}

/** The ids of the doctor's findings about clocks. */
async function clockFindings(world: TimeWorld): Promise<string[]> {
  const statuses = await world.settled(world.admin().statuses());
  const { findings } = diagnoseCluster(clusterSurvey(statuses, undefined, world.nowMs), {});
  return findings.map(({ id }) => id).filter((id) => /time|clock/.test(id));
}

describe.each([
  ['one region without PD', [ALL]],
  ['two regions with PD', [ALL, ALL]],
])('the time of %s', (_name, homes) => {
  it('ignores the leap of any one clock', async () => {
    const world = new TimeWorld(1, homes);
    const db = await world.begin();
    for (const node of world.all) {
      world.jumpClocks([node], 2 * DAY_MS);
      await world.pass(1_500);
      await world.settled(db.put('a', 'written meanwhile'));
      expect(await clockFindings(world)).toEqual(node === 'pd' ? [] : ['clock-wrong']);
      world.jumpClocks([node], -2 * DAY_MS);
      await world.pass(500);
    }
    await expectWallTime(world, db);
  });

  it('ignores a clock that is ahead when its node starts before all others', async () => {
    const world = new TimeWorld(2, homes);
    const db = await world.begin();
    for (const node of world.all) {
      world.killAll();
      world.jumpClocks([node], 2 * DAY_MS);
      await world.restart(node);
      await world.pass(15_000);
      await world.restart(...world.all.filter((other) => other !== node));
      await expectWallTime(world, db);
      world.jumpClocks([node], -2 * DAY_MS);
    }
  });

  it('follows a correction of all clocks, and a long shutdown', async () => {
    const world = new TimeWorld(3, homes);
    const db = await world.begin();
    world.jumpClocks(world.all, DAY_MS);
    await world.pass(2_500);
    await expectWallTime(world, db, DAY_MS);
    world.killAll();
    world.jumpClocks(world.all, 30 * DAY_MS);
    await world.restart(...world.all);
    await expectWallTime(world, db, 31 * DAY_MS);
  });

  it('is realigned after a leap of all clocks, and stays so through restarts', async () => {
    const world = new TimeWorld(4, homes);
    const db = await world.begin();
    await world.settled(db.put('expired', '1', { ttlMs: DAY_MS }));
    world.jumpClocks(world.all, 2 * DAY_MS);
    await world.pass(2_500);
    await world.settled(db.put('a', 'written meanwhile'));
    world.jumpClocks(world.all, -2 * DAY_MS);
    await world.pass(2_500);
    await world.settled(db.put('lease', '1', { ttlMs: 60_000 }));
    expect(await clockFindings(world)).toEqual(['time-ahead']);

    // A store that is down gets the offset from the others.
    world.kill(3);
    const { addedMs } = await world.settled(world.admin().realignTime());
    expect(Math.abs(addedMs - 2 * DAY_MS)).toBeLessThan(1_000);
    await world.restart(3);
    await expectWallTime(world, db);
    expect(await clockFindings(world)).toEqual([]);
    expect(await world.settled(db.getMany(['expired', 'lease']))).toEqual([undefined, '1']);

    world.killAll();
    await world.pass(60_000);
    await world.restart(...world.all);
    expect(await world.settled(db.getMany(['expired', 'lease']))).toEqual([undefined, undefined]);
    await expectWallTime(world, db);
    const again = await world.settled(world.admin().realignTime());
    expect(again).toEqual({ offsetMs: addedMs, addedMs: 0 });

    const expiresAt = world.nowMs + 3_000;
    const both = db.transaction(async (txn) => {
      for (const key of ['b', 'y']) txn.put(key, '1', { expiresAt });
      // The snapshot is in cluster time, which is two days past this expiry.
      expect(await txn.get('b')).toBe('1');
    });
    await world.settled(both);
    const copy = db.transaction(
      async (txn) => {
        txn.put('x', `${await txn.get('b')}${await txn.get('y')}`);
      },
      { isolation: 'serializable' },
    );
    await world.settled(copy);
    await world.pass(3_500);
    expect(await world.settled(db.getMany(['b', 'x', 'y']))).toEqual([undefined, '11', undefined]);
  });

  it('is wall time for digests after a realignment', async () => {
    const world = new TimeWorld(7, homes);
    const db = await world.begin();
    world.jumpClocks(world.all, 2 * DAY_MS);
    await world.pass(2_500);
    await world.settled(db.put('a', 'written meanwhile'));
    world.jumpClocks(world.all, -2 * DAY_MS);
    await world.pass(2_500);
    await world.settled(world.admin().realignTime());
    const expiresAt = world.nowMs + 60_000;
    await world.settled(db.put('ticket', '1', { expiresAt }));
    const digest = async (given?: number) => {
      const { asOf, families } = await world.settled(world.admin().digest({ asOf: given }));
      return { asOf, rows: families?.default.rows };
    };
    expect(await digest(expiresAt - 1)).toEqual({ asOf: expiresAt - 1, rows: 2 });
    expect(await digest(expiresAt)).toEqual({ asOf: expiresAt, rows: 1 });
    expect((await digest(Number.MAX_SAFE_INTEGER)).rows).toBe(1);
    const present = await digest();
    expect(present.rows).toBe(2);
    expect(Math.abs(present.asOf - world.nowMs)).toBeLessThan(2_000);
  });

  it('is wall time again for a Redis gateway and a stale reader that were connected during the leap', async () => {
    const world = new TimeWorld(6, homes);
    const db = await world.begin();
    const env = world.clientEnv();
    const redis = new ClusterBackend(env, await world.settled(reachCluster(env, world.addresses)));
    const redisLeadMs = async (): Promise<number> =>
      (await world.settled(Promise.resolve(redis.update(ALL_KEYS, (view) => view.nowMs)))) - world.nowMs;
    world.jumpClocks(world.all, DAY_MS);
    await world.pass(2_500);
    await world.settled(db.put('a', '1'));
    await world.settled(db.get('a'));
    world.jumpClocks(world.all, -DAY_MS);
    await world.pass(2_500);
    expect(await redisLeadMs()).toBeGreaterThan(DAY_MS - 1_000);
    await world.settled(world.admin().realignTime());
    await world.pass(10_000);
    expect(Math.abs(await redisLeadMs())).toBeLessThan(1_000);
    const stale = () => world.settled(db.get('a', { staleMs: 5_000 }));
    expect([await stale(), await stale(), await stale()]).toEqual(['1', '1', '1']);
  });
});

it('stores that start before PD count the time that they were down', async () => {
  const world = new TimeWorld(5, [ALL, ALL]);
  const db = await world.begin();
  await world.settled(db.put('a/ticket', 'valid', { ttlMs: 10_000 }));
  world.killAll();
  await world.pass(20_000);
  await world.restart(...world.storeIds);
  expect(await world.settled(db.get('a/ticket'))).toBeUndefined();
  await world.settled(db.put('a/lease', 'first', { ttlMs: 15_000 }));
  await world.restart('pd');
  await world.pass(14_000);
  expect(await world.settled(db.get('a/lease'))).toBe('first');
  await world.pass(1_500);
  expect(await world.settled(db.get('a/lease'))).toBeUndefined();
});

describe('a region whose voters started before PD with clocks that are ahead', () => {
  async function startAhead(homes: number[][], stores: number[], aheadMs: number) {
    const world = new TimeWorld(9, homes);
    const db = await world.begin();
    for (const key of ['a', 'z']) await world.settled(db.put(key, 'valid', { ttlMs: 100_000 }));
    world.killAll();
    world.jumpClocks(stores, aheadMs);
    await world.restart(...world.storeIds);
    await world.pass(4_000);
    const restartPd = async () => {
      await world.restart('pd');
      await world.pass(3_000);
    };
    // A read across regions gets its snapshot from PD.
    const readBoth = () => world.settled(db.transaction((txn) => txn.getMany(['a', 'z'])));
    return { world, db, restartPd, readBoth };
  }

  it.each(['before', 'after'])('keeps a row expired that it reported %s the return of PD', async (when) => {
    const { world, db, restartPd, readBoth } = await startAhead([ALL, ALL], [1, 2], 150_000);
    if (when === 'after') await restartPd();
    expect(await world.settled(db.get('a'))).toBeUndefined();
    if (when === 'before') await restartPd();
    expect(await readBoth()).toEqual([undefined, undefined]);
  });

  it('leaves the time of other regions alone when its single voter is joined by a second', async () => {
    const { world, db, restartPd, readBoth } = await startAhead([[1], [2, 3]], [1], 150_000);
    await restartPd();
    await world.settled(world.admin().addPeer({ region: 1, store: 2, wait: 30_000 }));
    await world.settled(db.put('a', 'new'));
    expect(await readBoth()).toEqual(['new', 'valid']);
  });

  it('serves on if PD refuses its lead after catching up with another region', async () => {
    const world = new TimeWorld(9, [
      [1, 2],
      [3, 4],
    ]);
    const db = await world.begin();
    world.killAll();
    world.jumpClocks([1, 2], 0.5 * DAY_MS);
    world.jumpClocks([3, 4], 1.25 * DAY_MS);
    await world.restart(...world.storeIds);
    await world.pass(4_000);
    await world.settled(db.getMany(['a']).then(() => db.get('z')));
    // PD would follow four wrong clocks of its own accord, so only two are wrong at a time.
    world.jumpClocks([3, 4], -1.25 * DAY_MS);
    await world.restart('pd');
    await world.pass(3_000);
    await world.settled(db.put('a', 'new'));
    world.jumpClocks([1, 2], -0.5 * DAY_MS);
    await world.pass(3_000);
    world.jumpClocks([3, 4], 1.25 * DAY_MS);
    await world.pass(3_000);
    await world.settled(db.put('z', 'new'));
    const both = db.transaction((txn) => txn.getMany(['a', 'z']));
    expect(await world.settled(both)).toEqual(['new', 'new']);
  });

  it.each([
    ['it has a single voter', [[1], [2]], [1], 150_000],
    ['its lead exceeds a day', [[1, 2], [3]], [1, 2], 2 * DAY_MS],
  ])('serves on and leaves the time of other regions alone if %s', async (_, homes, stores, aheadMs) => {
    const { world, db, restartPd, readBoth } = await startAhead(homes, stores, aheadMs);
    await restartPd();
    await world.settled(db.put('a', 'new'));
    expect(await readBoth()).toEqual(['new', 'valid']);
  });
});

it('a region with one replica takes the time from PD when its store restarts with a wrong clock', async () => {
  const world = new TimeWorld(7, [[1], [2]]);
  const db = await world.begin();
  await world.settled(db.put('z', 'valid', { ttlMs: DAY_MS }));
  world.kill(2);
  world.jumpClocks([2], 2 * DAY_MS);
  await world.restart(2);
  await world.pass(5_000);
  expect(await world.settled(db.get('z'))).toBe('valid');
  await expectWallTime(world, db);

  // Without PD the region still serves, by its own clock.
  world.killAll(['pd', 1]);
  await world.restart(1);
  await world.settled(db.put('a', 'alone'));
});

it('transactions commit beside plain writes in a leaped cluster whose PD was down', async () => {
  const world = new TimeWorld(8, [ALL, ALL]);
  const db = await world.begin();
  world.jumpClocks(world.all, 2 * DAY_MS);
  await world.pass(2_500);
  await world.settled(db.put('a', 'written meanwhile'));
  world.jumpClocks(world.all, -2 * DAY_MS);
  await world.pass(2_500);
  world.kill('pd');
  await world.pass(90_000);
  await world.settled(db.put('a', 'written without PD'));
  await world.restart('pd');
  await world.pass(3_000);
  for (let round = 0; round < 3; round++) {
    await world.settled(db.put('p', 'plain'));
    const both = db.transaction(
      async (txn) => {
        for (const key of ['b', 'y']) txn.put(key, `${(await txn.get(key)) ?? ''}x`);
      },
      { retries: 0 },
    );
    await world.settled(both);
  }
  expect(await world.settled(db.getMany(['b', 'y']))).toEqual(['xxx', 'xxx']);
});

it('ignores the clock of a single PD member that has stored no routes yet', async () => {
  const undo = patch(Registry.prototype, 'persistNext', () => () => Promise.resolve(false));
  onTestFinished(undo);
  const world = new TimeWorld(5, [ALL, ALL]);
  const db = await world.begin();
  await world.settled(db.put('a', 'written before'));
  world.killAll();
  undo();
  world.jumpClocks(['pd'], 2 * DAY_MS);
  await world.restart('pd');
  await world.pass(5_000);
  // A store's request for a timestamp can arrive before its first report.
  const call = { kind: 'timestamp', count: 1, above: 0, oldest: 0 } as const;
  const route = { regionId: 0, rangeVersion: 0, term: 0 };
  const request = { ...route, leftMs: 1000, requestId: undefined, call };
  const caller = { clusterId: '', storeId: 0, wantedStoreId: 0, tls: undefined, secret: undefined };
  const response = await world.settled(callOnce(world.clientEnv(), world.address('pd'), caller, request));
  expect(response.failure?.message).toMatch(/confirmed the time/);
  await world.restart(...ALL);
  await expectWallTime(world, db);
});

/** The work of a cluster's follower that catches up, and the states that its log then restores. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { DATA_FAMILIES } from '../../../src/engine/key.js';
import { ClusterDb } from '../../../src/engine/region/cluster-db.js';
import { timesOf } from '../../support/simulated-cluster.js';
import { FollowedWorld, type Rows, rowsOf } from './followed-world.js';

const times = timesOf(200, 10);

/** Counts the steps of the stores' catch-up scans, and the scans themselves. */
function countScans(): { scans: number; steps: number } {
  const counts = { scans: 0, steps: 0 };
  const original = Reflect.get(ClusterDb.prototype, 'changesSince');
  const spy = vi.spyOn(ClusterDb.prototype, 'changesSince');
  spy.mockImplementation(function (this: ClusterDb, ...call) {
    const walk = original.apply(this, call);
    const step = walk.step.bind(walk);
    walk.step = () => (counts.steps++, step());
    counts.scans++;
    return walk;
  });
  onTestFinished(() => spy.mockRestore());
  return counts;
}

async function withStoppedFollower() {
  const world = await new FollowedWorld({ cuts: ['n'], stores: [1], times }).start();
  const db = await world.connect();
  await world.settled((await world.follow()).checkpoint());
  world.killFollower();
  return { world, db };
}

it('scans a backlog at most three times, whatever its memory, and restores each time in it', async () => {
  const { world, db } = await withStoppedFollower();
  const states: [number, Rows][] = [];
  for (let i = 0; i < 40; i++) {
    const keys = [`a${(7 * i) % 13}`, `z${(5 * i) % 11}`];
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value: `${i}` }))));
    await world.pass(1000);
    const nowMs = Math.floor(world.clientEnv().clock.nowMs());
    if (i % 13 === 1) states.push([nowMs, await world.settled(rowsOf(db))]);
    await world.pass(1000);
  }
  // This removes the backlog from the part of the Raft logs that the leaders cache.
  for (const key of ['b', 'b', 'y', 'y']) {
    await world.settled(db.put(key, Buffer.alloc(1.2 * MIB), { columnFamily: 'lock' }));
  }
  const counts = countScans();
  await world.settled((await world.follow({ sortBytes: 2000 })).checkpoint());
  // Each of the two regions has all column families, and one has the empty Redis key.
  expect(counts.scans).toBeGreaterThan(0);
  expect(counts.scans).toBeLessThanOrEqual(3 * (2 * DATA_FAMILIES.length + 1));
  for (const [atMs, rows] of states) expect(await world.rowsAt(atMs)).toEqual(rows);
});

it('reads each row of a region once, although its backlog exceeds the memory of a scan', async () => {
  const { world, db } = await withStoppedFollower();
  const keys = Array.from({ length: 24 }, (_, i) => `a${(7 * i) % 24}`);
  for (const key of keys) await world.settled(db.put(key, Buffer.alloc(MIB)));
  const counts = countScans();
  await world.settled((await world.follow()).checkpoint());
  // A step reads one of these values, and each scan takes one more step to end.
  expect(counts.steps - counts.scans).toBeLessThanOrEqual(keys.length);
  const changes = (await world.logged()).flatMap((one) => one.changes);
  const logged = changes.map((one) => Buffer.from('key' in one ? one.key : []).toString());
  expect(logged.sort()).toEqual(keys.sort());
});

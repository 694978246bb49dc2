/** A replica that cannot read its locks when it starts. */

import { expect, it, onTestFinished } from 'vitest';
import type { KnownRoute } from '../../../../src/cluster/pd/routes.js';
import { nextSafePoints } from '../../../../src/cluster/pd/safe-points.js';
import { emptyRegion } from '../../../../src/cluster/raftstore/cluster/initial-metadata.js';
import { FAMILY_DEFAULT, locksOf } from '../../../../src/engine/key.js';
import { Salvager } from '../../../../src/engine/region/salvager.js';
import { wrapMethod } from '../../../support/patch.js';
import { CorruptGroup, valueOf } from './corrupt-group.js';

/** The lock of this value fills a block of its own. */
const LARGE = 'locked'.repeat(3000);

/** Lets PD release as much of its safe point as the last reports of the leaders allow. */
async function release({ pd, group }: CorruptGroup): Promise<void> {
  await group.pass(8_000);
  const leaders = pd.reports.flatMap(({ regions }) => regions).filter(({ role }) => role === 'leader');
  const routes = [1, 2].map((id) => ({ status: leaders.findLast(({ regionId }) => regionId === id) }) as KnownRoute);
  const facts = { nowMs: group.clock.nowMs(), oldestRead: 0, routes, isComplete: true };
  pd.points = nextSafePoints(pd.points, facts);
  await group.pass(3_000);
}

it('holds back the safe point, so that a healthy replica still finds the commit record of its lock', async () => {
  await using world = await new CorruptGroup(1).start();
  const { group, pd } = world;
  const id = world.transaction(await world.timestamp(), 'x');
  await world.lock(id, 'x', 'new');
  await world.lock(id, 'b', LARGE);
  const commitTs = await world.timestamp();
  expect(await world.settle(id, 'x', 'commit', commitTs)).toBe('committed');
  await group.pass(500);
  group.kill(3);
  for (const storeId of [1, 2]) {
    await world.finish(world.store(storeId).db.db.flush());
    world.corruptBlock(storeId, 'b', locksOf(FAMILY_DEFAULT));
    group.kill(storeId);
    await world.finish(group.start(storeId));
  }
  await group.pass(3_000);
  pd.points = { safePoint: await world.timestamp(), released: 0 };
  await release(world);
  await world.finish(group.start(3));
  await world.untilRepaired();
  await group.pass(3_000);
  await world.compactAll();
  expect(world.isLocked('b')).toBe(true);
  expect(await world.settle(id, 'x', 'ask')).toBe('committed');
  await world.settle(id, 'b', 'commit', commitTs);
  expect(await world.read('b')).toBe(LARGE);
  await release(world);
  expect(pd.points.released).toBe(pd.points.safePoint);
});

it('serves the only copy of a region after one bad read', async () => {
  await using world = await new CorruptGroup(2).start();
  const { group } = world;
  for (const storeId of [3, 2]) {
    await group.do({ kind: 'members', isAdded: false, storeId, peerId: 0, address: '' });
    await group.until(() => world.peerOn(1, 1)?.region.stores.size === storeId - 1);
  }
  await world.lock(world.transaction(await world.timestamp(), 'b'), 'b', LARGE);
  await world.finish(world.store(1).db.db.flush());
  const { file, details } = world.corruptBlock(1, 'b', locksOf(FAMILY_DEFAULT));
  // The second flip restores the byte as soon as a read has failed.
  let isBad = true;
  const undo = wrapMethod(Salvager.prototype, 'report', function (original, error) {
    if (isBad) world.corrupt(1, file, Number(details['offset']));
    isBad = false;
    return original.call(this, error);
  });
  onTestFinished(undo);
  group.kill(1);
  await world.finish(group.start(1));
  await group.pass(10_000);
  expect(isBad).toBe(false);
  expect([await world.read('a01'), await world.read('b')]).toEqual([valueOf('a01'), 'NOKV_KEY_LOCKED']);
});

it('reads no locks of other regions for an uninitialized peer, which a failed read would make vanish', async () => {
  await using world = await new CorruptGroup(1).start();
  await world.lock(world.transaction(await world.timestamp(), 'b'), 'b', LARGE);
  const { db, regions } = world.store(1);
  await world.finish(db.db.flush());
  const fault = world.disk(1).injectFault({ op: 'read', path: '.sst', errno: 'EMFILE', times: Infinity });
  expect(regions.startPeer(emptyRegion(77, 7, new Map())).locks.isEmpty).toBe(true);
  fault.cancel();
});

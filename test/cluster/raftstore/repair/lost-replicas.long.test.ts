/** Leaders replace the replicas that a store has lost, and stores drop the replicas of regions that no longer exist. */

import { describe, expect, it, vi } from 'vitest';
import { MERGED_MAX } from '../../../../src/cluster/raftstore/region/merge.js';
import { regionsCutAt } from '../../../support/simulated-world.js';
import { DEAD_MS, RepairWorld } from '../repair-world.js';

const ALL = [1, 2, 3];
const REPAIR_MS = 10_000;

describe('a store that comes back from an older disk image', () => {
  it.each([false, true])('gets a new replica under a new peer id (PD: %s)', async (hasPd) => {
    const world = await new RepairWorld({ pdSize: hasPd ? 1 : 0 }).start();
    const [image, oldId] = [world.image(3), world.peer(3)?.region.peerId];
    await world.put('k', 'after the image');
    await world.restore(3, image);
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(world.peer(3)?.region.peerId).not.toBe(oldId);
    expect(await world.getFrom(3, 'k')).toBe('after the image');
  });

  it('does not vote under its old peer id once the loss is detected, not even after a restart', async () => {
    const world = await new RepairWorld().start();
    const image = world.image(3);
    world.kill(2);
    await world.put('k', 'on stores 1 and 3 only');
    world.kill(3);
    world.machine(3).replaceDisk(image);
    await world.restart(3);
    await world.until(() => world.nodes.get(3)?.regions.pending.has(1) === true, REPAIR_MS);
    world.kill(1);
    world.kill(3);
    await world.restart(2);
    await world.restart(3);
    await world.pass(5_000);
    expect(world.leaderPeer()).toBeUndefined();
    await world.restart(1);
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(await world.getFrom(2, 'k')).toBe('on stores 1 and 3 only');
  });

  it('keeps running when its log commits a merge whose source it has not prepared', async () => {
    const world = await new RepairWorld({ pdSize: 1, regions: regionsCutAt(['m'], ALL) }).start();
    const image = world.image(3);
    await world.put('x', 'in the source');
    await world.run((admin) => admin.merge(2, 1));
    // A new leader knows nothing of what store 3 has acknowledged, and sends it the log.
    world.kill(3);
    await world.run((admin) => admin.transferLeader(1, 2));
    const note = vi.spyOn(world.world, 'note');
    await world.restore(3, image);
    await world.until(() => world.isWhole(ALL), 2 * REPAIR_MS);
    expect(note).toHaveBeenCalledWith(
      expect.stringMatching(/error replica has lost data .*"region":1.*take over region 2/),
    );
    expect(world.nodes.get(3)?.store.failure).toBe('');
    expect(await world.getFrom(3, 'x')).toBe('in the source');
  });
});

describe('a lost disk', () => {
  it('is noticed and refilled by a hibernating leader without PD, which raises an alarm meanwhile', async () => {
    const world = await new RepairWorld().start();
    await world.put('k', 'v');
    await world.until(() => world.leaderPeer()?.hibernateUntilMs !== 0);
    await world.loseDisk(3);
    const hasAlarm = (): boolean => world.nodes.get(1)?.regions.alarms.has('lost-replica', 1) === true;
    await world.until(hasAlarm, REPAIR_MS);
    await world.until(() => world.isWhole(ALL) && !hasAlarm(), REPAIR_MS);
    expect(await world.getFrom(3, 'k')).toBe('v');
  });

  it('is refilled if the store is started with --init again', async () => {
    const world = await new RepairWorld().start();
    await world.put('k', 'v');
    world.kill(3);
    world.machine(3).replaceDisk();
    await world.settled(world.startStore(3, { isFirstStart: true }));
    await world.until(() => world.isWhole(ALL), REPAIR_MS);
    expect(await world.getFrom(3, 'k')).toBe('v');
  });

  it('is refilled by the next leader if the first one dies halfway', async () => {
    const five = [1, 2, 3, 4, 5];
    const world = await new RepairWorld({ stores: five, regions: regionsCutAt([], five) }).start();
    await world.loseDisk(5);
    await world.until(() => world.peer(1)?.region.confState.learners.length === 1, REPAIR_MS);
    world.kill(1);
    await world.restart(1);
    await world.until(() => world.isWhole(five), REPAIR_MS);
  });

  it('is refilled in batches if it had many regions, while PD is down', async () => {
    const cuts = Array.from({ length: 19 }, (_, i) => `k${10 + i}`);
    const regions = regionsCutAt(cuts, ALL);
    const world = await new RepairWorld({ pdSize: 1, regions }).start();
    world.losePd();
    await world.loseDisk(3);
    let most = 0;
    await world.until(() => {
      const learning = regions.filter(({ regionId }) => world.peer(1, regionId)?.region.confState.learners.length);
      most = Math.max(most, learning.length);
      return regions.every(({ regionId }) => world.isWhole(ALL, regionId));
    }, 6 * REPAIR_MS);
    expect(most).toBeLessThan(regions.length);
  });

  it('of a learner does not stop the move that the learner belongs to', async () => {
    const world = await new RepairWorld({ stores: [1, 2, 3, 4] }).start();
    const join = { kind: 'join', clusterId: 'c-1' } as const;
    const { status } = await world.run((admin) => admin.call('status', world.address(4), join));
    const peerId = status.regions[0]?.peerId ?? 0;
    world.kill(4);
    const move = {
      kind: 'members',
      isAdded: true,
      storeId: 4,
      peerId,
      address: '',
      replaces: 3,
    } as const;
    await world.run((admin) => admin.call('status', world.address(1), move, { regionId: 1 }));
    await world.until(() => world.leaderPeer()?.region.confState.learners.includes(peerId) === true);
    await world.loseDisk(4);
    await world.until(() => world.isWhole([1, 2, 4]), REPAIR_MS);
  });
});

describe('a rebuilt PD', () => {
  it('replaces the replicas of a store that died before PD started', async () => {
    const world = await new RepairWorld({ pdSize: 1, stores: [1, 2, 3, 4] }).start();
    world.losePd();
    world.kill(3);
    await world.startEmptyPd();
    await world.until(() => world.isWhole([1, 2, 4]), DEAD_MS + 4 * REPAIR_MS);
  });
});

describe('a replica of a region that was merged away', () => {
  it('is dropped although no store remembers the merge, and no longer blocks a snapshot', async () => {
    const cuts = Array.from({ length: MERGED_MAX + 1 }, (_, i) => `k${10 + i}`);
    const regions = regionsCutAt(cuts, [1]).map((one) => (one.regionId === 2 ? { ...one, storeIds: ALL } : one));
    const world = await new RepairWorld({ pdSize: 1, regions }).start();
    world.kill(3);
    for (const store of [3, 2]) await world.run((admin) => admin.removePeer({ region: 2, store, wait: REPAIR_MS }));
    for (const { regionId } of regions.slice(1)) await world.run((admin) => admin.merge(regionId, 1));
    expect(world.leaderPeer()?.region.merged.map(({ regionId }) => regionId)).not.toContain(2);
    await world.restart(3);
    expect(world.peer(3, 2)?.region.state).toBe('live');
    await world.until(() => world.peer(3, 2) === undefined, REPAIR_MS);
    await world.run((admin) => admin.addPeer({ region: 1, store: 3, wait: REPAIR_MS }));
  });

  it('is not confused with a replica whose region only lacks a majority', async () => {
    const world = await new RepairWorld({ pdSize: 1 }).start();
    await world.run((admin) => admin.split(Buffer.from('m')));
    world.kill(1);
    world.kill(2);
    await world.pass(2 * REPAIR_MS);
    expect(world.nodes.get(3)?.regions.peers.size).toBe(2);
  });
});

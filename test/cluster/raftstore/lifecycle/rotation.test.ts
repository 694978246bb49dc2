/** A store keeps running its Raft loop while the log rotates. The tests hold the sync of the log's directory. */

import { describe, expect, it } from 'vitest';
import { DISK_SILENT } from '../../../../src/cluster/raftstore/fitness/write-stall.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { MemFs } from '../../../../src/tools/sim/env/mem-fs.js';
import { IDS, putCall, startGroup, type StoreGroup } from '../store-group.js';

const raftLog = { segmentBytes: 10_000, cacheBytes: 1e6 };
const LARGE = 'v'.repeat(raftLog.segmentBytes);

async function startLed() {
  const group = await startGroup(1, { raftLog });
  await group.put('a', '1');
  const leader = group.leader() as OpenedStore;
  const { storeId } = leader.store.options;
  return { group, leader, storeId, disk: group.disks.get(storeId) as MemFs };
}

/** Fills the segments, and keeps these stores in their rotation until the returned function is called. */
async function holdRotations(group: StoreGroup, ids: readonly number[]): Promise<() => void> {
  const held: (() => void)[] = [];
  const disks = ids.map((id) => group.disks.get(id) as MemFs);
  for (const disk of disks) {
    disk.onDirectorySync = (complete, path) => (path.endsWith('/raft') ? void held.push(complete) : complete());
  }
  await group.put('large', LARGE);
  await group.until(() => held.length === ids.length);
  expect(ids.every((id) => group.stores.get(id)?.log.isRotating)).toBe(true);
  return () => {
    for (const disk of disks) disk.onDirectorySync = undefined;
    for (const complete of held) complete();
  };
}

describe('a store whose Raft log rotates', () => {
  it('serves reads and keeps its leader, and answers a write only afterwards', async () => {
    const { group, leader } = await startLed();
    const terms = (): number[] => [...leader.store.peers].map(({ term }) => term);
    const before = terms();
    const release = await holdRotations(group, IDS);
    let isAnswered = false;
    const writing = group.ask(leader, putCall('b', '2'), group.name(), 10_000);
    void writing.then(() => (isAnswered = true));
    await group.pass(1_500);
    expect([await group.get('a'), isAnswered, leader.log.isRotating]).toEqual(['1', false, true]);
    release();
    expect((await group.settled(writing)).result?.kind).toBe('write');
    expect(terms()).toEqual(before);
    for (const id of IDS) group.kill(id, id);
    await group.startAll(false);
    expect([await group.get('b'), await group.get('large')]).toEqual(['2', LARGE]);
    await group.closeAll();
  });

  it('serves reads of a region under writes while only the leader rotates', async () => {
    const { group, leader, storeId } = await startLed();
    const release = await holdRotations(group, [storeId]);
    const writing = group.ask(leader, putCall('a', '2'), group.name(), 10_000);
    await group.pass(500);
    expect([await group.get('a'), group.leader() === leader]).toEqual(['1', true]);
    release();
    expect((await group.settled(writing)).result?.kind).toBe('write');
    expect(await group.get('a')).toBe('2');
    await group.closeAll();
  });

  it('hands its leadership over if the rotation hangs, and catches up afterwards', async () => {
    const { group, leader, storeId } = await startLed();
    const release = await holdRotations(group, [storeId]);
    void group.ask(leader, putCall('held', '1'), group.name(), 10_000);
    await group.until(() => ![leader, undefined].includes(group.leader()));
    expect(await group.get('held')).toBe('1');
    expect(leader.store.trouble).toBe(DISK_SILENT);
    expect((await group.put('b', '2')).result?.kind).toBe('write');
    release();
    const appliedOn = (one?: OpenedStore) => one?.regions.peers.get(1)?.region.applied;
    await group.until(() => appliedOn(leader) === appliedOn(group.leader()));
    expect(leader.store.trouble).toBe('');
    await group.closeAll();
  });

  it('stalls while it cannot sync the directory after a failed rotation, and then goes on', async () => {
    const { group, leader, disk } = await startLed();
    const fault = disk.injectFault({
      op: 'syncdir',
      errno: 'EMFILE',
      path: '/raft',
      times: Infinity,
    });
    await group.put('large', LARGE);
    void group.ask(leader, putCall('b', '2'), group.name());
    await group.until(() => leader.store.trouble.includes('EMFILE'));
    fault.cancel();
    await group.until(() => leader.store.trouble === '' && leader.log.position.fileNumber === 2);
    expect([leader.store.failure, await group.get('b')]).toEqual(['', '2']);
    await group.closeAll();
  });
});

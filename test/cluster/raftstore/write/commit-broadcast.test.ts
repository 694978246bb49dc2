/** When followers learn that an entry is committed. */

import { expect, it, onTestFinished } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { MSG_APP } from '../../../../src/raft/core/index.js';
import { type GroupOptions, putCall, startGroup } from '../store-group.js';

async function started(options?: GroupOptions) {
  const group = await startGroup(1, options);
  onTestFinished(() => group.closeAll());
  await group.put('a', '0');
  await group.pass();
  const leader = group.leader() as OpenedStore;
  const peers = [...group.stores.values()].flatMap(({ store }) => [...store.peers]);
  /** Delivers all messages without letting a tick pass. */
  const deliver = async (): Promise<void> => {
    for (let i = 0; i < 50; i++) await group.clock.nextTurn();
  };
  const lag = (): number => {
    const applied = peers.map(({ region }) => region.applied);
    return Math.max(...applied) - Math.min(...applied);
  };
  return { group, leader, peers, deliver, lag };
}

it('a write costs one message to each follower, which applies it at the next tick', async () => {
  const { group, leader, deliver, lag } = await started();
  let appends = 0;
  group.isLost = (message) => {
    if (message.kind === 'raft' && message.envelope.message.type === MSG_APP) appends++;
    return false;
  };
  for (const value of ['1', '2']) {
    appends = 0;
    const response = group.ask(leader, putCall('a', value), group.name());
    await deliver();
    expect([(await response).outcome, appends, lag()]).toEqual(['done', 2, 1]);
    await group.pass();
    expect(lag()).toBe(0);
  }
});

it('followers apply a stream of small writes at their next tick, and large ones at once', async () => {
  const { group, leader, deliver, lag } = await started();
  const put = async (value: string): Promise<void> => {
    void group.ask(leader, putCall('a', value), group.name());
    await deliver();
  };
  for (const value of ['1', '2', '3']) await put(value);
  expect(lag()).toBe(3);
  await group.pass();
  expect(lag()).toBe(0);
  for (const value of ['4'.repeat(200_000), '5']) await put(value);
  expect(lag()).toBe(1);
});

it('followers apply a closed timestamp at once', async () => {
  const { group, leader, peers, deliver, lag } = await started();
  const peer = peers.find(({ isLeader }) => isLeader) as Peer;
  const { applied } = peer.region;
  peer.requests.adminProposer?.proposeRangeChange({ closed: peer.region.maxVersion + 1 });
  leader.store.regions.schedule(peer);
  await deliver();
  expect([peer.region.applied, lag(), group.leader()]).toEqual([applied + 1, 0, leader]);
});

it('followers learn the last commit index before the leader hibernates', async () => {
  const { group, leader, peers, deliver } = await started({ hibernateTicks: 1 });
  void group.ask(leader, putCall('a', '1'), group.name());
  await deliver();
  await group.until(() => peers.some((peer) => peer.isLeader && peer.hibernateUntilMs > 0));
  expect(peers.map((peer) => peer.hibernateUntilMs > 0)).toEqual([true, true, true]);
});

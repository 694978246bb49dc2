/** Replicas leave and join a region while it keeps serving. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import type { ChangePeerCall } from '../../../../src/cluster/rpc/messages/admin.js';
import type { Call, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { NodeStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { repetitions } from '../../../support/depth.js';
import { utf8 } from '../../../support/utf8.js';
import { addressOf, IDS, putCall, startGroup, type StoreGroup } from '../store-group.js';

const votersOf = (group: StoreGroup): number => {
  const [peer] = [...(group.leader()?.store.peers ?? [])];
  return peer?.region.confState.voters.length ?? 0;
};

type Change = Pick<ChangePeerCall, 'isAdded' | 'storeId' | 'peerId' | 'replaces'>;

const callOf = (change: Change, address = ''): Call => ({ kind: 'members', ...change, address });

async function change(group: StoreGroup, change: Change, address = ''): Promise<void> {
  const answer = await group.do(callOf(change, address));
  expect(answer.failure?.message).toBeUndefined();
}

/** Repeats a configuration change as the command line does, because Raft ignores a change while another is pending. */
async function untilChanged(group: StoreGroup, voters: number, call: Change): Promise<void> {
  for (let i = 0; i < 20 && votersOf(group) !== voters; i++) {
    await group.do(callOf(call));
    await group.pass(1000);
  }
  expect(votersOf(group)).toBe(voters);
}

async function askOne(group: StoreGroup, storeId: number, call: Call): Promise<NodeStatus> {
  const opened = group.stores.get(storeId);
  if (opened === undefined) throw new Error('it does not run');
  const { result, failure } = await group.ask(opened, call);
  if (result?.kind !== 'status') throw new Error(failure?.message);
  return result.status;
}

const statusOf = (group: StoreGroup, storeId: number): Promise<NodeStatus> =>
  askOne(group, storeId, { kind: 'status' });

const peerIdOf = async (group: StoreGroup, storeId: number): Promise<number> =>
  (await statusOf(group, storeId)).regions[0]?.peerId ?? 0;

function valueAt(group: StoreGroup, storeId: number, key: string): string | undefined {
  const value = group.stores.get(storeId)?.db.reader.get(FAMILY_DEFAULT, utf8(key), 0);
  return value === undefined ? undefined : new TextDecoder().decode(value);
}

describe('the replicas of a region', () => {
  it('can include a new replica on a store that lost its disk, which votes once it has caught up', async () => {
    for (let seed = 1; seed <= repetitions(1, 4); seed++) {
      await using group = await startGroup(seed, {
        limits: { keptBytes: 2000, keptBytesMax: 4000 },
      });
      for (let i = 0; i < 50; i++) await group.put(`k${i}`, 'first'.padEnd(200, '.'));
      const leader = group.leader()?.store.options.storeId;
      const [lost, other] = IDS.filter((id) => id !== leader) as [number, number];
      group.kill(lost);
      group.disks.delete(lost);
      await group.start(lost, true);
      await group.pass(3000);
      await change(group, { isAdded: false, storeId: lost, peerId: 0 });
      await group.until(() => votersOf(group) === 2);
      await group.pass(3000);
      const peerId = await peerIdOf(group, lost);
      await change(group, { isAdded: true, storeId: lost, peerId });
      for (let i = 0; i < 10; i++) await group.put(`n${i}`, 'meanwhile');
      await group.until(() => votersOf(group) === 3);
      expect(valueAt(group, lost, 'k7')).toMatch(/^first/);
      // From here on, a quorum needs the vote of the new replica.
      group.kill(other, seed);
      expect((await group.put('last', 'word')).outcome).toBe('done');
      await group.until(() => valueAt(group, lost, 'last') === 'word');
      await group.closeAll();
      await group.startAll(false);
      expect(await group.get('last')).toBe('word');
      expect(votersOf(group)).toBe(3);
    }
  });

  it('do not count a replica that has no snapshot yet, however short the log is', async () => {
    await using group = await startGroup(5);
    await group.put('a', '1');
    const leader = group.leader()?.store.options.storeId;
    const lost = IDS.find((id) => id !== leader) as number;
    await change(group, { isAdded: false, storeId: lost, peerId: 0 });
    await group.until(() => votersOf(group) === 2);
    group.kill(lost);
    group.disks.delete(lost);
    await group.start(lost, true);
    await group.pass(3000);
    group.isLost = (note) => note.kind === 'snapshot-chunk';
    const peerId = await peerIdOf(group, lost);
    await change(group, { isAdded: true, storeId: lost, peerId });
    await group.pass(10_000);
    expect(votersOf(group)).toBe(2);
    group.isLost = () => false;
    await group.until(() => votersOf(group) === 3);
    expect(valueAt(group, lost, 'a')).toBe('1');
  });

  it('follow a leader that joined while they were down', async () => {
    await using group = await startGroup(12);
    await group.put('a', '1');
    const leader = group.leader()?.store.options.storeId;
    const away = IDS.find((id) => id !== leader) as number;
    group.cutOff.add(away);
    await group.join(4);
    const call = { kind: 'join', clusterId: 'test' } as const;
    const peerId = (await askOne(group, 4, call)).regions[0]?.peerId ?? 0;
    await change(group, { isAdded: true, storeId: 4, peerId }, addressOf(4));
    await group.until(() => votersOf(group) === 4);
    await group.do({ kind: 'lead', storeId: 4 });
    await group.until(() => group.leader()?.store.options.storeId === 4);
    await group.put('a', '2');
    group.cutOff.clear();
    await group.until(() => valueAt(group, away, 'a') === '2');
    expect(group.leader()?.store.options.storeId).toBe(4);
  });

  it('can remove a running store, and add it again', async () => {
    await using group = await startGroup(11);
    await group.put('a', '1');
    const leader = group.leader()?.store.options.storeId;
    const gone = IDS.find((id) => id !== leader) as number;
    await change(group, { isAdded: false, storeId: gone, peerId: 0 });
    await group.until(() => votersOf(group) === 2);
    await group.put('a', '2');
    await group.pass(3000);
    group.kill(gone);
    await group.start(gone);
    await group.pass(3000);
    const peerId = await peerIdOf(group, gone);
    await change(group, { isAdded: true, storeId: gone, peerId });
    await group.until(() => votersOf(group) === 3);
    await group.until(() => valueAt(group, gone, 'a') === '2');
  });

  it('leave no Raft log on a removed store, where it would also retain the log of other regions', async () => {
    await using group = await startGroup(12);
    for (let i = 0; i < 10; i++) await group.put(`k${i}`, '1');
    const leader = group.leader()?.store.options.storeId;
    const gone = IDS.find((id) => id !== leader) as number;
    const entries = (): number => group.stores.get(gone)?.log.region(1).lastIndex() ?? -1;
    expect(entries()).toBeGreaterThan(10);
    await change(group, { isAdded: false, storeId: gone, peerId: 0 });
    await group.until(() => entries() === 0);
    await group.pass(1000);
    group.kill(gone);
    await group.start(gone);
    expect(entries()).toBe(0);
    const peerId = await peerIdOf(group, gone);
    await change(group, { isAdded: true, storeId: gone, peerId });
    await group.until(() => valueAt(group, gone, 'k9') === '1');
  });

  it('add a store again under a new peer id each time, without a restart and under load', async () => {
    for (let seed = 21; seed <= 20 + repetitions(1, 3); seed++) {
      await using group = await startGroup(seed);
      await group.put('a', '1');
      const leader = group.leader()?.store.options.storeId;
      const gone = IDS.find((id) => id !== leader) as number;
      const ids = new Set([await peerIdOf(group, gone)]);
      for (let round = 0; round < 3; round++) {
        const leader = group.leader() as OpenedStore;
        const puts = Array.from({ length: 40 }, (_, i) =>
          group.ask(leader, putCall(`k${i}`, `${round}`), group.name(), 60_000),
        );
        await untilChanged(group, 2, { isAdded: false, storeId: gone, peerId: 0 });
        for (const { outcome } of await Promise.all(puts)) expect(outcome).toBe('done');
        await group.pass(2000);
        const peerId = await peerIdOf(group, gone);
        expect(ids).not.toContain(peerId);
        ids.add(peerId);
        await untilChanged(group, 3, { isAdded: true, storeId: gone, peerId });
        await group.until(() => valueAt(group, gone, 'k39') === `${round}`);
      }
      group.kill(gone);
      await group.start(gone);
      await group.put('a', '2');
      await group.until(() => valueAt(group, gone, 'a') === '2');
      expect(await peerIdOf(group, gone)).toBe([...ids].at(-1));
    }
  });

  it('add an unknown store, which remembers its cluster from then on', async () => {
    for (let seed = 31; seed <= 30 + repetitions(1, 3); seed++) {
      await using group = await startGroup(seed);
      await group.put('a', '1');
      await group.join(4);
      await group.pass(3000);
      group.kill(4, seed);
      await group.join(4, false);
      expect(await statusOf(group, 4)).toMatchObject({
        clusterId: '',
        stores: [{ storeId: 4 }],
        regions: [{ problem: expect.stringMatching(/^Waits to be added/) as string }],
      });
      const peerId = await peerIdOf(group, 4);
      await askOne(group, 4, { kind: 'join', clusterId: 'test' });
      await expect(askOne(group, 4, { kind: 'join', clusterId: 'other' })).rejects.toThrow(/belongs to cluster "test"/);
      group.kill(4, seed);
      await group.join(4);
      await change(group, { isAdded: true, storeId: 4, peerId }, addressOf(4));
      await group.until(() => votersOf(group) === 4);
      await group.until(() => valueAt(group, 4, 'a') === '1');
      for (const id of [...IDS, 4]) {
        const { stores } = await statusOf(group, id);
        expect(stores.map(({ address }) => address).sort()).toEqual([...IDS, 4].map(addressOf));
      }
      // The region metadata of the new store has all addresses, and that of the others has the new address.
      await group.closeAll();
      await group.startAll(false);
      await group.join(4);
      await group.put('a', '2');
      await group.until(() => valueAt(group, 4, 'a') === '2');
    }
  });

  it('inform a replica that was removed while it was down or partitioned, and it remembers the removal', async () => {
    for (let seed = 41; seed <= 40 + repetitions(2, 3); seed++) {
      await using group = await startGroup(seed);
      await group.put('a', '1');
      const leader = group.leader()?.store.options.storeId as number;
      const gone = IDS.find((id) => id !== leader) as number;
      const before = await peerIdOf(group, gone);
      if (seed === 41) group.cutOff.add(gone);
      else group.kill(gone, seed);
      await change(group, { isAdded: false, storeId: gone, peerId: 0 });
      await group.until(() => votersOf(group) === 2);
      await group.pass(5000);
      if (seed === 41) group.cutOff.delete(gone);
      else await group.start(gone);
      const roleOf = async (): Promise<string | undefined> => (await statusOf(group, gone)).regions[0]?.role;
      for (let i = 0; i < 50 && (await roleOf()) !== 'removed'; i++) await group.pass();
      group.kill(gone, seed);
      group.cutOff.add(gone);
      await group.start(gone);
      expect(await roleOf()).toBe('removed');
      expect(group.stores.get(gone)?.store.pendingStatus).toBe('');
      const peerId = await peerIdOf(group, gone);
      expect(peerId).not.toBe(before);
      group.cutOff.delete(gone);
      await change(group, { isAdded: true, storeId: gone, peerId });
      await group.until(() => votersOf(group) === 3);
    }
  });

  it('are swapped atomically, even if a store dies meanwhile or the leader is the one replaced', async () => {
    for (let seed = 51; seed <= 50 + repetitions(2, 6); seed++) {
      await using group = await startGroup(seed);
      await group.put('a', '1');
      await group.join(4);
      await group.pass(3000);
      const leader = group.leader()?.store.options.storeId as number;
      const leaves = seed % 2 === 0 ? leader : (IDS.find((id) => id !== leader) as number);
      const peerId = await peerIdOf(group, 4);
      await askOne(group, 4, { kind: 'join', clusterId: 'test' });
      const wanted = { isAdded: true, storeId: 4, peerId, replaces: leaves };
      await change(group, wanted, addressOf(4));
      const rowOf = (): RegionMeta | undefined =>
        [...(group.leader()?.store.peers ?? [])].find((peer) => peer.regionId === 1)?.region;
      const isJoint = (): boolean => (rowOf()?.confState.votersOutgoing.length ?? 0) > 0;
      // No other peer learns that the joint configuration may end.
      group.isLost = isJoint;
      await group.until(isJoint);
      expect(votersOf(group)).toBe(3);
      const now = group.leader()?.store.options.storeId as number;
      group.kill(now, seed);
      group.isLost = () => false;
      await (now === 4 ? group.join(4) : group.start(now));
      await group.until(() => rowOf()?.stores.size === 3 && rowOf()?.confState.learners.length === 0);
      const members = [...(rowOf()?.stores.values() ?? [])].sort();
      expect(members).toEqual([...IDS, 4].filter((id) => id !== leaves));
      expect(rowOf()?.leaving.size).toBe(0);
      await group.until(() => valueAt(group, 4, 'a') === '1');
    }
  });

  it('stay if their replacement is removed again', async () => {
    await using group = await startGroup(61);
    await group.put('a', '1');
    await group.join(4);
    await group.pass(3000);
    const leader = group.leader()?.store.options.storeId;
    const replaces = IDS.find((id) => id !== leader) as number;
    const peerId = await peerIdOf(group, 4);
    await askOne(group, 4, { kind: 'join', clusterId: 'test' });
    group.isLost = (note) => note.kind === 'snapshot-chunk';
    await change(group, { isAdded: true, storeId: 4, peerId, replaces }, addressOf(4));
    const stores = (): number =>
      [...(group.leader()?.store.peers ?? [])].find(({ isLeader }) => isLeader)?.region.stores.size ?? 0;
    await group.until(() => stores() === 4);
    await change(group, { isAdded: false, storeId: 4, peerId: 0 });
    await group.until(() => stores() === 3);
    group.isLost = () => false;
    await group.pass(5000);
    expect(votersOf(group)).toBe(3);
  });

  it('are reported for a term only by its leader, and never by a deposed leader', async () => {
    await using group = await startGroup(13);
    await group.put('a', '1');
    const old = group.leader() as OpenedStore;
    const term = [...old.store.peers][0]?.term ?? 0;
    const ask = (opened: OpenedStore, term: number): Promise<RpcResponse> =>
      group.ask(opened, { kind: 'status' }, undefined, 2000, term);
    const said = ask(old, term);
    await group.pass();
    expect(await said).toMatchObject({ outcome: 'done', result: { kind: 'status' } });
    group.cutOff.add(old.store.options.storeId);
    const unsure = ask(old, term);
    expect((await ask(old, 0)).outcome).toBe('done');
    await group.pass(3000);
    expect(await unsure).toMatchObject({ outcome: 'none' });
  });

  it('refuse a change that is invalid or would destroy the region', async () => {
    await using group = await startGroup(12);
    await group.put('a', '1');
    const leader = group.leader()?.store.options.storeId as number;
    const [one, other] = IDS.filter((id) => id !== leader) as [number, number];
    const messageOf = async (call: Change, address = ''): Promise<string | undefined> =>
      (await group.do(callOf(call, address))).failure?.message;
    const stranger = { isAdded: true, storeId: 9, peerId: 2 ** 41 };
    expect(await messageOf(stranger)).toMatch(/the address of store 9 is unknown/);
    expect(await messageOf(stranger, 'nowhere')).toMatch(/"nowhere" is not a valid address/);
    expect(await messageOf({ isAdded: false, storeId: 9, peerId: 0 })).toMatch(/is not a member/);
    expect(await messageOf({ isAdded: true, storeId: one, peerId: 5 })).toMatch(/is already a member/);
    expect(await messageOf({ isAdded: false, storeId: leader, peerId: 0 })).toMatch(/is the leader/);
    group.kill(one);
    await group.pass(3000);
    expect(await messageOf({ isAdded: false, storeId: other, peerId: 0 })).toMatch(/too few/);
  });
});

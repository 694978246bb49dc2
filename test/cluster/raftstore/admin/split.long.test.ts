/** Drives a split step by step, as an admin client does. */

import { describe, expect, it } from 'vitest';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { regionKey } from '../../../../src/cluster/raftstore/region/store-rows.js';
import type { Call, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { NodeStatus } from '../../../../src/cluster/rpc/messages/status.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { requestFor } from '../../rpc/request-for.js';
import { addressOf, IDS } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

const NEW = 9;
/** With these limits, a lagging replica needs a snapshot. */
const SHORT_LOGS = { limits: { keptBytes: 2000, keptBytesMax: 4000 } };
const STATUS: Call = { kind: 'status' };

async function statusIn(two: TwoRegions, asking: Promise<RpcResponse>): Promise<NodeStatus> {
  const { result, failure } = await two.group.settled(asking);
  if (result?.kind === 'status') return result.status;
  throw new Error(failure?.message);
}

/** Has each store allocate the peer id of its new replica. */
async function prepare(two: TwoRegions): Promise<{ storeId: number; peerId: number }[]> {
  const peers = [];
  for (const storeId of IDS) {
    const opened = two.group.stores.get(storeId) as OpenedStore;
    const call = { kind: 'join', clusterId: 'test' } as const;
    const { regions } = await statusIn(two, two.group.ask(opened, call, undefined, 2000, 0, NEW));
    const peerId = regions.find(({ regionId }) => regionId === NEW)?.peerId ?? 0;
    peers.push({ storeId, peerId });
  }
  return peers;
}

async function split(two: TwoRegions, key: string): Promise<void> {
  const call: Call = { kind: 'split', key: utf8(key), regionId: NEW, peers: await prepare(two) };
  const leader = two.group.leader(1) as OpenedStore;
  await statusIn(two, two.group.ask(leader, call, undefined, 2000, 0, 1));
  two.regionOf = (one) => (one < key ? 1 : one < 'm' ? NEW : 2);
}

describe('a region that splits', () => {
  it('hands its upper half and all rows in it to the new region, and keeps serving', async () => {
    await using two = await new TwoRegions(1).start();
    for (const key of ['a', 'd', 'f', 'z']) await two.write(key, `${key}1`);
    const before = await two.timestamp();
    await split(two, 'd');
    const startMs = two.group.clock.monotonicMs();
    expect(await two.read('f')).toBe('f1');
    // The new region has a leader at once, not after an election timeout.
    expect(two.group.clock.monotonicMs() - startMs).toBeLessThan(600);
    expect(await two.write('d', 'd2')).toBe('done');
    expect([await two.read('a'), await two.read('d'), await two.read('z')]).toEqual([...['a1', 'd2', 'z1']]);
    expect(await two.read('d', before)).toBe('d1');
    two.regionOf = () => 1;
    expect(await two.write('f', 'x')).toBe('NOKV_EPOCH');
  });

  it('is split on every store after power losses, also where the entry arrived late', async () => {
    await using two = await new TwoRegions(2).start();
    await two.write('a', '1');
    await two.write('f', '1');
    const late = IDS.find((id) => two.group.leader(1)?.store.options.storeId !== id) ?? 1;
    const peers = await prepare(two);
    two.group.cutOff.add(late);
    const call: Call = { kind: 'split', key: utf8('d'), regionId: NEW, peers };
    const leader = two.group.leader(1) as OpenedStore;
    await statusIn(two, two.group.ask(leader, call, undefined, 2000, 0, 1));
    two.regionOf = (one) => (one < 'd' ? 1 : one < 'm' ? NEW : 2);
    expect(await two.write('f', '2')).toBe('done');
    two.group.cutOff.clear();
    await two.group.until(() => {
      const opened = two.group.stores.get(late);
      return [...(opened?.store.peers ?? [])].some(
        ({ regionId, region: row }) => regionId === NEW && row.state === 'live' && row.applied > 2,
      );
    });
    for (const id of IDS) two.group.kill(id, id);
    await two.group.startAll(false);
    expect([await two.read('a'), await two.read('f')]).toEqual(['1', '2']);
    expect(await two.write('f', '3')).toBe('done');
  });

  it('is split on a store that needs snapshots of both halves from leaders that it does not know', async () => {
    await using two = await new TwoRegions(4).start();
    await two.write('f', '1');
    const ask = (storeId: number, call: Call): Promise<NodeStatus> => {
      const opened = two.group.stores.get(storeId) as OpenedStore;
      return statusIn(two, two.group.ask(opened, call, undefined, 2000, 0, 1));
    };
    const leaderId = (): number => two.group.leader(1)?.store.options.storeId ?? 0;
    const away = IDS.find((id) => id !== leaderId()) ?? 1;
    const peers = await prepare(two);
    two.group.cutOff.add(away);
    await ask(leaderId(), { kind: 'split', key: utf8('d'), regionId: NEW, peers });
    await two.group.join(4);
    const { regions } = await ask(4, { kind: 'join', clusterId: 'test' });
    const peerId = regions.find(({ regionId }) => regionId === 1)?.peerId ?? 0;
    const added = { kind: 'members', isAdded: true, storeId: 4, peerId } as const;
    await ask(leaderId(), { ...added, address: addressOf(4) });
    const isVoter = ({ region: row }: Peer): boolean => row.confState.voters.includes(peerId);
    await two.group.until(() => [...(two.group.leader(1)?.store.peers ?? [])].some(isVoter));
    await ask(leaderId(), { kind: 'lead', storeId: 4 });
    await two.group.until(() => leaderId() === 4);
    two.group.cutOff.clear();
    await two.group.until(() =>
      [...(two.group.stores.get(away)?.store.peers ?? [])].some(
        ({ regionId, region: row }) => regionId === NEW && row.state === 'live',
      ),
    );
  });

  it('may be refused by a store whose disk is full, which then restarts with its existing regions', async () => {
    await using two = await new TwoRegions(5).start();
    const opened = two.group.stores.get(1) as OpenedStore;
    two.group.disks.get(1)?.injectFault({ op: 'write', path: '.wal', errno: 'ENOSPC' });
    const join = (regionId: number): Promise<NodeStatus> =>
      statusIn(two, two.group.ask(opened, { kind: 'join', clusterId: 'test' }, undefined, 2000, 0, regionId));
    await expect(join(11)).rejects.toThrow('no space left');
    await join(12);
    two.group.kill(1);
    await two.group.start(1);
    const status = await statusIn(two, two.group.ask(two.group.stores.get(1) as OpenedStore, STATUS));
    expect(status.regions.map(({ regionId }) => regionId)).toEqual([1, 2, 12]);
  });

  it('rejects every kind of request for rows that have moved to the new region', async () => {
    await using two = await new TwoRegions(4).start();
    await two.write('f', 'f1');
    const id = two.transaction(await two.timestamp(), 'a');
    await split(two, 'd');
    await two.write('f', 'f2');
    await two.group.pass(3_000);
    const timeMs = two.group.clock.nowMs();
    await two.write('a', 'a1');
    await two.group.pass(3_000);
    two.regionOf = () => 1;
    const version = await two.timestamp();
    expect(await two.validate(id, 'f', version)).toBe('NOKV_EPOCH');
    const range = { family: FAMILY_DEFAULT, rows: { start: utf8('b'), end: utf8('e') } };
    const unchanged = [{ ...range, since: id.startTs, expiresAt: 0 }];
    const check = { kind: 'validate', unchanged, startTs: id.startTs, commitTs: version } as const;
    expect((await two.ask('b', check)).failure?.code).toBe('NOKV_EPOCH');
    const at = { version: 0, timeMs, regionId: 0 };
    const read = { family: FAMILY_DEFAULT, bytesMax: 1e6, at } as const;
    const limits = { rowsMax: 100, isReverse: false, isKeysOnly: false };
    const calls: readonly Call[] = [
      { kind: 'get', ...read, keys: [utf8('f')] },
      { kind: 'scan', ...read, ...limits, start: utf8('b'), end: utf8('e') },
    ];
    for (const opened of two.group.stores.values()) {
      for (const call of calls) {
        const answer = await two.group.settled(two.group.ask(opened, call, undefined, 2000, 0, 1));
        expect(['NOKV_EPOCH', 'NOKV_NOT_LEADER']).toContain(answer.failure?.code);
      }
    }
  });

  it('keeps each lock and commit record in the region of its key', async () => {
    await using two = await new TwoRegions(3).start();
    const id = two.transaction(await two.timestamp(), 'a');
    await two.lock(id, 'a', 'new');
    await two.lock(id, 'f', 'new');
    await split(two, 'd');
    expect(await two.read('f')).toBe('NOKV_KEY_LOCKED');
    const version = await two.timestamp();
    expect(await two.settle(id, 'a', 'commit', version)).toBe('committed');
    expect(await two.read('a')).toBe('new');
    expect(await two.settle(id, 'f', 'commit', version)).toBe('committed');
    expect(await two.read('f')).toBe('new');
  });

  it('leaves no uninitialized peer if the client that requested the split has died', async () => {
    await using two = await new TwoRegions(6).start();
    const { group } = two;
    await group.until(() => IDS.every((id) => two.peerOn(id, 1) !== undefined));
    const from = { regionId: 1, rangeVersion: 1 };
    const peers = [];
    for (const storeId of IDS) peers.push({ storeId, peerId: await two.join(storeId, NEW, from) });
    const isWaiting = (): boolean =>
      [...group.stores.values()].some(({ db }) => db.reader.get(FAMILY_SYSTEM, regionKey(NEW), 1) !== undefined);
    await group.pass(50_000);
    expect(isWaiting()).toBe(true);
    await group.until(() => !isWaiting());
    // The split command arrives late.
    const call: Call = { kind: 'split', key: utf8('d'), regionId: NEW, peers };
    const leader = group.leader(1) as OpenedStore;
    const request = requestFor(call, { leftMs: 2000, rangeVersion: 1 });
    let answer: RpcResponse | undefined;
    void leader.store
      .handle(request, () => false)
      .then((given) => {
        answer = given;
      });
    await group.until(() => answer !== undefined);
    expect(answer?.failure?.code).toBe('NOKV_EPOCH');
    expect(await two.write('f', '1')).toBe('done');
  });

  it('leaves nothing on a store that was removed from the first region, once the halves have merged again', async () => {
    await using two = await new TwoRegions(8).start();
    const { group } = two;
    await group.until(() => IDS.every((id) => two.peerOn(id, 1) !== undefined));
    const from = { regionId: 1, rangeVersion: 1 };
    const drawn = [];
    for (const storeId of IDS) drawn.push({ storeId, peerId: await two.join(storeId, NEW, from) });
    const leader = await two.leaderOf(1);
    const former = IDS.find((id) => id !== leader) ?? 1;
    const leave = { kind: 'members', isAdded: false, storeId: former, peerId: 0 } as const;
    await group.do({ ...leave, address: '' }, undefined, 1);
    await group.until(() => two.peerOn(former, 1) === undefined);
    const peers = drawn.filter(({ storeId }) => storeId !== former);
    const call: Call = { kind: 'split', key: utf8('d'), regionId: NEW, peers };
    await statusIn(two, group.ask(group.leader(1) as OpenedStore, call, undefined, 2000, 0, 1));
    await two.leaderOf(NEW);
    await group.do({ kind: 'merge', into: 1 }, undefined, NEW);
    await group.until(() => two.peerOn(leader, NEW) === undefined);
    const reader = group.stores.get(former)?.db.reader;
    await group.until(() => reader?.get(FAMILY_SYSTEM, regionKey(NEW), 1) === undefined, 400);
  });

  it('keeps the new replica on a store that first receives a snapshot of the first region', async () => {
    await using two = await new TwoRegions(7, SHORT_LOGS).start();
    const { group } = two;
    await group.until(() => IDS.every((id) => two.peerOn(id, 1) !== undefined));
    const from = { regionId: 1, rangeVersion: 1 };
    const peers = [];
    for (const storeId of IDS) peers.push({ storeId, peerId: await two.join(storeId, NEW, from) });
    const first = await two.leaderOf(1);
    const late = IDS.find((id) => id !== first) ?? 1;
    group.cutOff.add(late);
    const call: Call = { kind: 'split', key: utf8('d'), regionId: NEW, peers };
    await statusIn(two, group.ask(group.leader(1) as OpenedStore, call));
    for (let i = 0; i < 30; i++) await two.write(`a${i}`, 'later'.padEnd(300, '.'));
    group.isLost = (note) => note.kind === 'raft' && note.envelope.regionId === NEW;
    group.cutOff.clear();
    await group.until(() => (two.peerOn(late, 1)?.region.epochVersion ?? 0) > 1);
    await group.pass(5_000);
    group.isLost = () => false;
    await group.until(() => two.peerOn(late, NEW) !== undefined);
  });
});

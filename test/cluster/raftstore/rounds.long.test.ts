/** Which writes share a round, when the leader answers them, and when it applies them. */

import { expect, it, onTestFinished } from 'vitest';
import type { Evaluator } from '../../../src/cluster/raftstore/execute/evaluator.js';
import type { OpenedStore } from '../../../src/cluster/raftstore/open-store.js';
import type { Peer } from '../../../src/cluster/raftstore/peer.js';
import { ROUND_MS_MAX } from '../../../src/cluster/raftstore/rounds.js';
import type { Call, RequestId, RpcResponse } from '../../../src/cluster/rpc/messages/calls.js';
import type { PeerMessage } from '../../../src/cluster/rpc/messages/peer.js';
import { FAMILY_DEFAULT, FAMILY_LOCK } from '../../../src/engine/key.js';
import { Message, MSG_APP_RESP, MSG_TIMEOUT_NOW } from '../../../src/raft/core/index.js';
import { utf8 } from '../../support/utf8.js';
import { requestFor } from '../rpc/request-for.js';
import { putCall, startGroup } from './store-group.js';
import { put, TwoRegions } from './two-regions.js';

const family = FAMILY_DEFAULT;

/** Stores its input under the key that is its first byte. */
const STORE_INPUT: Evaluator = {
  evaluate(input, rows) {
    const key = input.subarray(0, 1);
    rows.write([{ type: 'put', family, key, value: input, ttlMs: 0, expiresAt: 0 }]);
    return { output: new Uint8Array(0), storedOutput: new Uint8Array(0), state: 'decided' };
  },
};

/** Store 1 leads both regions. No tick passes unless a test advances the clock. */
async function started() {
  const world = await new TwoRegions(1, { evaluators: new Map([[7, STORE_INPUT]]) }).start();
  onTestFinished(() => world.close());
  const { group } = world;
  for (const regionId of [1, 2]) await world.lead(regionId, 1);
  for (const key of ['a', 'z']) await world.write(key, '0');
  await group.pass();
  const leader = group.stores.get(1) as OpenedStore;
  const [left, right] = [world.peerOn(1, 1), world.peerOn(1, 2)] as [Peer, Peer];
  const deliver = async () => {
    for (let i = 0; i < 50; i++) await group.clock.nextTurn();
  };
  /** Sends a call and delivers all messages. The result gets a `response` when there is one. */
  const send = async (call: Call, regionId = 1, requestId?: RequestId) => {
    const sent: { response?: RpcResponse } = {};
    const rangeVersion = call.kind === 'execute' ? 1 : 0;
    const request = requestFor(call, { leftMs: 2000, regionId, rangeVersion, requestId });
    void leader.store.handle(request, () => false).then((response) => (sent.response = response));
    await deliver();
    return sent;
  };
  const write = (key: string, value = '1', requestId = group.name()) =>
    send(putCall(key, value), world.regionOf(key), requestId);
  const execute = (key: string, input = utf8(key)) => {
    const call = {
      kind: 'execute',
      evaluator: 7,
      key: utf8(key),
      isReadOnly: false,
      input,
    } as const;
    return send(call, world.regionOf(key), group.name());
  };
  const held: [from: number, note: PeerMessage][] = [];
  /** Holds back the followers' acknowledgements. */
  const hold = (regionIds = [1, 2]) => {
    group.isLost = (note) => {
      if (note.kind !== 'raft') return false;
      const { regionId, message } = note.envelope;
      if (message.type !== MSG_APP_RESP || !regionIds.includes(regionId)) return false;
      held.push([(regionId === 1 ? left : right).storeOf(message.from), note]);
      return true;
    };
  };
  /** Delivers the acknowledgements that have been held so far. */
  const acknowledge = async () => {
    for (const [from, note] of held.splice(0)) leader.store.receive(from, [note]);
    await deliver();
  };
  const first = [left, right].map(({ log }) => log.lastIndex());
  const entries = () => [left, right].map(({ log }, i) => log.lastIndex() - (first[i] as number));
  return { world, group, leader, left, deliver, send, write, execute, hold, acknowledge, entries };
}

/** Leaves the write of "a" answered but not applied, because the next round is in flight. */
async function withDeferredApply() {
  const test = await started();
  const requestId = test.group.name();
  test.hold();
  const first = await test.write('a', '1', requestId);
  await test.execute('z');
  await test.acknowledge();
  expect(first.response?.outcome).toBe('done');
  const isApplied = () => test.left.region.applied === test.left.node.committed;
  expect(isApplied()).toBe(false);
  return { ...test, requestId, isApplied };
}

it('writes that arrive during a round share one entry per region, and one sync', async () => {
  const { leader, execute, hold, acknowledge, entries } = await started();
  hold();
  const writes = [];
  for (const key of 'abcxyz') writes.push(await execute(key));
  expect(entries()).toEqual([1, 0]);
  const { syncs } = leader.store.syncer;
  await acknowledge();
  expect([entries(), leader.store.syncer.syncs - syncs]).toEqual([[2, 1], 1]);
  await acknowledge();
  expect(writes.map(({ response }) => response?.outcome)).toEqual(Array(6).fill('done'));
});

it('a put does not wait for a round in a region that takes its timestamps from PD', async () => {
  const { write, hold, entries } = await started();
  hold();
  for (const key of 'abz') await write(key);
  expect(entries()).toEqual([2, 1]);
});

/** Starts a round that cannot commit, in a region that assigns its own timestamps. */
async function withUnsplitRegionInRound() {
  const group = await startGroup(1);
  onTestFinished(() => group.closeAll());
  await group.put('ready', '');
  const leader = group.leader() as OpenedStore;
  const [{ log }] = [...leader.store.peers] as [Peer];
  const send = async (call: Call) => {
    void group.ask(leader, call, group.name());
    for (let i = 0; i < 50; i++) await group.clock.nextTurn();
  };
  group.isLost = (note) => note.kind === 'raft' && note.envelope.message.type === MSG_APP_RESP;
  await send(putCall('a', '1'));
  const first = log.lastIndex();
  return { group, send, entries: () => log.lastIndex() - first };
}

it('puts that arrive during a round share one entry in a region that assigns its own timestamps', async () => {
  const { group, send, entries } = await withUnsplitRegionInRound();
  for (const key of 'bc') await send(putCall(key, '1'));
  expect(entries()).toBe(0);
  await group.pass(ROUND_MS_MAX);
  expect(entries()).toBe(1);
});

const PLAIN = { kind: 'write', conditions: [], operations: [put('c', '1')] } as const;
const LEASE = { family: FAMILY_LOCK, key: Uint8Array.of(0x6c, 0xff, 0x6c) };
const READS = [{ family, rows: { key: utf8('c') }, since: 0, expiresAt: 0 }];

it.each<[string, Call]>([
  ['the renewal of a lock', { ...PLAIN, conditions: [{ ...LEASE, value: utf8('1') }] }],
  ['a write that claims its rows', { ...PLAIN, holder: 5 }],
  ['a reservation', { kind: 'reserve', holder: 5, leaseMs: 1000, waitedMs: 0, reads: READS }],
])('%s does not wait for a round, and takes the waiting writes along', async (_name, call) => {
  const { send, entries } = await withUnsplitRegionInRound();
  await send(putCall('b', '1'));
  expect(entries()).toBe(0);
  await send(call);
  expect(entries()).toBe(1);
});

it('a round whose writes yield no entry ends at once', async () => {
  const { world, deliver, send, write, execute, entries } = await started();
  const transaction = world.transaction(await world.timestamp(), 'a');
  const operations = [put('a', '1')];
  await send({ kind: 'prewrite', transaction, conditions: [], unchanged: [], operations });
  let answer = (): void => undefined;
  const answering = new Promise<void>((resolve) => (answer = resolve));
  const timestamps = world.pd.timestamps.bind(world.pd);
  world.pd.timestamps = (count, above) => answering.then(() => timestamps(count, above));
  const [locked, waiting] = [await write('a'), await execute('z')];
  answer();
  for (let i = 0; i < 2; i++) await deliver();
  expect(locked.response?.failure?.code).toBe('NOKV_KEY_LOCKED');
  expect(waiting.response?.outcome).toBe('done');
  // The only entry of the first region is the prewrite.
  expect(entries()).toEqual([1, 1]);
});

it('a write that waits for a round requests its timestamp after that round', async () => {
  const { world, left, execute, hold, acknowledge } = await started();
  hold();
  await execute('a');
  await execute('b');
  const later = await world.pd.timestamps(1, 0);
  await acknowledge();
  await acknowledge();
  expect(left.region.maxVersion).toBeGreaterThan(later);
});

it.each(['followers', 'PD'])('writes do not wait for a round with distant %s', async (distant) => {
  const { world, group, execute, hold, entries } = await started();
  (distant === 'PD' ? world.pd : group).roundTripMs = 1;
  hold();
  for (const key of 'abz') await execute(key);
  expect(entries()).toEqual([2, 1]);
});

it('a full batch and the steps of a transaction do not wait for a round', async () => {
  const { world, send, execute, hold, entries } = await started();
  const transaction = world.transaction(await world.timestamp(), 'y');
  hold();
  await execute('a');
  await execute('b', utf8('b'.repeat(300_000)));
  const operations = [put('y', '1')];
  await send({ kind: 'prewrite', transaction, conditions: [], unchanged: [], operations }, 2);
  const step = { step: 'roll-back', commitTs: 0, isExpired: false } as const;
  await send({ kind: 'resolve', transaction, key: utf8('y'), ...step }, 2);
  expect(entries()).toEqual([2, 2]);
});

it('a region without a quorum delays the writes of another region only once', async () => {
  const { group, execute, hold } = await started();
  hold([1]);
  await execute('a');
  const delayed = await execute('y');
  expect(delayed.response).toBeUndefined();
  await group.pass(ROUND_MS_MAX);
  expect(delayed.response?.outcome).toBe('done');
  await execute('b');
  expect((await execute('z')).response?.outcome).toBe('done');
});

it('a lone write costs the leader one log record, and is applied without a tick', async () => {
  const { leader, left, write } = await started();
  const { records } = leader.store.counters;
  expect((await write('a')).response?.outcome).toBe('done');
  expect(leader.store.counters.records - records).toBe(1);
  expect(left.region.applied).toBe(left.log.lastIndex());
});

it('the leader applies answered writes when the last round has ended', async () => {
  const { acknowledge, isApplied } = await withDeferredApply();
  await acknowledge();
  expect(isApplied()).toBe(true);
});

it('a follower confirms a read before it applies, and applies at its next tick', async () => {
  const { world, group, left, write, send } = await started();
  await write('a');
  const { response } = await send({ kind: 'get', family, keys: [], bytesMax: 1, at: undefined });
  const follower = world.peerOn(2, 1) as Peer;
  const { applied } = left.region;
  expect(response?.outcome).toBe('done');
  expect([follower.node.committed, follower.region.applied]).toEqual([applied, applied - 1]);
  await group.pass();
  expect(follower.region.applied).toBe(applied);
});

const RANGE = { family, start: undefined, end: utf8('m') };

it.each<Call>([
  { kind: 'get', family, keys: [utf8('a')], bytesMax: 100, at: undefined },
  { kind: 'estimate', ...RANGE },
  { kind: 'content-digest', ...RANGE, timeMs: Number.MAX_SAFE_INTEGER },
])('a call of $kind makes the leader apply the writes that it has answered', async (call) => {
  const { send, isApplied } = await withDeferredApply();
  const { response } = await send(call);
  expect([response?.outcome, isApplied()]).toEqual(['done', true]);
  if (call.kind === 'get') expect(response?.result).toMatchObject({ values: [{ value: utf8('1') }] });
});

it('a write that is repeated before its apply does not run again', async () => {
  const { group, write, acknowledge, requestId, entries } = await withDeferredApply();
  const repeated = await write('a', '1', { ...requestId, isRepeated: true });
  await acknowledge();
  await group.pass();
  expect([repeated.response?.outcome, entries()]).toEqual(['done', [1, 1]]);
});

it.each(['write', 'prewrite'] as const)(
  'a %s of a later transaction does not conflict with an answered write',
  async (kind) => {
    const { world, send, acknowledge } = await withDeferredApply();
    const startTs = await world.pd.timestamps(1, 0);
    const unchanged = [{ family, rows: { key: utf8('a') }, since: startTs, expiresAt: 0 }];
    const write = { conditions: [], unchanged, operations: [put('a', '2')], startTs };
    const transaction = world.transaction(startTs, 'a');
    const commit = await send(kind === 'prewrite' ? { kind, transaction, ...write } : { kind, ...write });
    for (let i = 0; i < 2; i++) await acknowledge();
    expect(commit.response?.result).toMatchObject({ unmet: -1 });
  },
);

it('the piece of a large value is applied before it is answered', async () => {
  const { left, send, execute, hold, acknowledge } = await started();
  hold();
  const piece = await send({ kind: 'piece', key: utf8('big'), bytes: new Uint8Array(10) });
  await execute('z');
  await acknowledge();
  expect(piece.response?.result).toEqual({ kind: 'piece', version: left.region.maxVersion });
});

it('a store that closes applies the writes that it has answered', async () => {
  const { group, leader, isApplied } = await withDeferredApply();
  group.stores.delete(1);
  await leader.close();
  expect(isApplied()).toBe(true);
});

it('a watch begins after a write that was answered before its call, whenever that is applied', async () => {
  const { group, left, send, acknowledge } = await withDeferredApply();
  await group.pass(1);
  const limits = { upTo: 0, waitMs: 0, rowsMax: 10, bytesMax: 100, isKeysOnly: false };
  const sinceMs = group.clock.monotonicMs();
  const call = { kind: 'changes', ...RANGE, ...limits, after: undefined, sinceMs } as const;
  await group.pass(1);
  const before = await send(call);
  await acknowledge();
  const start = { response: { result: { to: { version: left.region.maxVersion } } } };
  expect([before, await send(call)]).toMatchObject([start, start]);
});

it("the commit of another leader's entry does not answer the write that it has overwritten", async () => {
  const { world, group, write, deliver } = await started();
  group.cutOff.add(1);
  const overwritten = await write('a');
  group.cutOff.clear();
  const successor = world.peerOn(2, 1) as Peer;
  const handover = new Message(MSG_TIMEOUT_NOW, successor.region.peerId);
  successor.step(Object.assign(handover, { from: successor.leader, term: successor.term }));
  successor.schedule();
  await deliver();
  await group.pass();
  await group.pass();
  expect(overwritten.response?.failure?.code).toBe('NOKV_NOT_LEADER');
});

it('an answered write survives a power loss of all stores before its apply', async () => {
  const { world, group } = await withDeferredApply();
  for (const storeId of [1, 2, 3]) group.kill(storeId, storeId);
  group.isLost = () => false;
  await group.startAll(false);
  expect(await world.read('a')).toBe('1');
});

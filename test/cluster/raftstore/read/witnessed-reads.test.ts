/** Gets that carry the report of a follower in place of a ReadIndex, on a whole cluster. */

import { afterEach, expect, it, vi } from 'vitest';
import { localWitnessOf } from '../../../../src/cluster/raftstore/read/witness.js';
import type { Witness } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { resultOf } from '../../../../src/library/client/cluster-calls.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

afterEach(() => void vi.restoreAllMocks());

/** Starts a cluster in which "a" is "old", and a reader whose witness is a follower of that key's region. */
async function start(stores = [1, 2, 3]) {
  const world = await startCluster({ seed: 1, cuts: ['n'], stores });
  await world.until(() => world.leader() !== 0);
  const leader = world.leader();
  const others = stores.filter((storeId) => storeId !== leader);
  const writer = await world.connect();
  await world.settled(writer.put('a', 'old'));
  await world.until(() => others.every((storeId) => world.peer(storeId)?.leader !== 0));
  const reaching = reachCluster(world.clientEnv(), [world.address(leader)], { timeoutMs: 3_000 });
  const { calls, nodes } = await world.settled(reaching);
  const reportOf = (storeId: number): Witness | undefined => localWitnessOf(world.nodes.get(storeId)!.regions, 1);
  nodes.witnessOf = () => reportOf(others[0]!);
  const get = async (hasTimestamp = true): Promise<string | undefined> => {
    const at = hasTimestamp ? await calls.snapshot() : undefined;
    const call = { kind: 'get', family: FAMILY_DEFAULT, keys: [Buffer.from('a')], bytesMax: 100, at } as const;
    return text(resultOf('get', await calls.run('get', call, 1)).values[0]?.value);
  };
  await world.settled(get());
  const readIndex = vi.spyOn(world.peer(leader)!.node, 'readIndex');
  return { world, leader, others, writer, nodes, reportOf, get, readIndex };
}

it('serves the latest write without a ReadIndex', async () => {
  const { world, writer, get, readIndex } = await start();
  await world.settled(writer.put('a', 'new'));
  expect(await world.settled(get())).toBe('new');
  expect(readIndex).not.toHaveBeenCalled();
});

it.each<[string, (report: Witness, leaderId: number) => Witness]>([
  ['an earlier term', (report) => ({ ...report, term: report.term - 1 })],
  ['a later term', (report) => ({ ...report, term: report.term + 1 })],
  ['the leader itself', (report, peerId) => ({ ...report, peerId })],
  ['a peer that is no voter', (report) => ({ ...report, peerId: 999 })],
])('takes a ReadIndex if the report names %s', async (_name, tamper) => {
  const { world, leader, others, nodes, reportOf, get, readIndex } = await start();
  nodes.witnessOf = () => tamper(reportOf(others[0]!)!, world.peer(leader)!.region.peerId);
  expect(await world.settled(get())).toBe('old');
  expect(readIndex).toHaveBeenCalledOnce();
});

it('takes a ReadIndex with five voters', async () => {
  const { world, get, readIndex } = await start([1, 2, 3, 4, 5]);
  expect(await world.settled(get())).toBe('old');
  expect(readIndex).toHaveBeenCalledOnce();
});

it('takes a ReadIndex for a get without a timestamp', async () => {
  const { world, get, readIndex } = await start();
  expect(await world.settled(get(false))).toBe('old');
  expect(readIndex).toHaveBeenCalledOnce();
});

it('gives no report on the leader, or below cluster version 5', async () => {
  const { world, leader, others, reportOf } = await start();
  expect(reportOf(leader)).toBeUndefined();
  const { cluster } = world.nodes.get(others[0]!)!.regions;
  vi.spyOn(cluster, 'record', 'get').mockReturnValue({ ...cluster.record, version: 4 });
  expect(reportOf(others[0]!)).toBeUndefined();
});

it('does not let a deposed leader serve an old value', async () => {
  const { world, leader, others, nodes, reportOf, get } = await start();
  const outdated = reportOf(others[0]!);
  // Without ticks, the leader does not notice that it has lost its quorum. It still reaches PD.
  vi.spyOn(world.peer(leader)!, 'tick').mockImplementation(() => undefined);
  world.partition(leader, others);
  await world.until(() => others.some((storeId) => world.peer(storeId)?.leadsWithWholeLog));
  const addresses = others.map((storeId) => world.address(storeId));
  await world.settled((await world.connect({}, addresses)).put('a', 'new'));
  const follower = others.find((storeId) => !world.peer(storeId)!.isLeader)!;
  // A report from before the election shows that the reader does reach the deposed leader.
  nodes.witnessOf = () => outdated;
  expect(await world.settled(get())).toBe('old');
  nodes.witnessOf = () => reportOf(follower);
  expect(await world.settled(get().catch(() => undefined))).not.toBe('old');
});

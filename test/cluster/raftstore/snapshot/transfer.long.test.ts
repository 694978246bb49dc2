/** The transfer of a Raft snapshot: its speed, pauses of the sender, and the log that the follower needs afterwards. */

import { describe, expect, it, vi } from 'vitest';
import { IoError } from '../../../../src/base/errors.js';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { Prng } from '../../../../src/base/prng.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { PeerMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { addressOf, type GroupOptions, IDS, startGroup, type StoreGroup, TICK_MS } from '../store-group.js';

const NEW = 4;
const LIMITS = { keptBytes: 2000, keptBytesMax: 4000 };

const peerOn = (group: StoreGroup, storeId: number): Peer | undefined =>
  group.stores.get(storeId)?.regions.peers.get(1);
const leaderOf = (group: StoreGroup): number => group.leader()?.store.options.storeId ?? 0;
const countOf = (group: StoreGroup, storeId: number, event: string): number =>
  (group.logs.get(storeId)?.lines ?? []).filter((line) => line.event === event).length;
const isVoter = (group: StoreGroup): boolean => peerOn(group, NEW)?.region.confState.voters.length === 4;

/** Starts a region with `kib` KiB of incompressible data, and a store without replicas. */
async function filled(kib: number, options: GroupOptions = {}): Promise<StoreGroup> {
  const group = await startGroup(1, options);
  const random = new Prng(1);
  for (let i = 0; i < kib / 128; i++) {
    const bytes = Uint8Array.from({ length: 128 * KIB }, () => 32 + random.below(95));
    await group.put(`large-${i}`, new TextDecoder().decode(bytes));
  }
  await group.put('small', '');
  await group.join(NEW);
  return group;
}

async function addReplica(group: StoreGroup): Promise<void> {
  const { store, regions } = group.stores.get(NEW)!;
  const request = { leftMs: 2000, regionId: 1, rangeVersion: 0, term: 0, requestId: undefined };
  const joined = store.handle({ ...request, call: { kind: 'join', clusterId: 'test' } }, () => false);
  await group.pass();
  await joined;
  const peerId = regions.pending.get(1)?.peerId ?? 0;
  await group.do({ kind: 'members', isAdded: true, storeId: NEW, peerId, address: addressOf(NEW) });
}

/** Lets the first `count` chunks through, and loses the later ones. Resolves when the transfer is stuck. */
async function stallAfter(group: StoreGroup, count: number): Promise<void> {
  let chunks = 0;
  group.isLost = (message) => isChunk(message) && ++chunks > count;
  await addReplica(group);
  await group.until(() => chunks > count);
}

const isChunk = (message: PeerMessage): boolean => message.kind === 'snapshot-chunk' && message.payload.data.length > 0;

/** Counts the first chunks of snapshots from now on, and loses nothing. */
function countRestarts(group: StoreGroup): () => number {
  let restarts = 0;
  group.isLost = (message) => {
    if (message.kind === 'snapshot-chunk' && isChunk(message) && message.payload.at === 0) restarts++;
    return false;
  };
  return () => restarts;
}

describe('a snapshot transfer', () => {
  it('takes no retry interval if the region is empty', async () => {
    await using group = await filled(0);
    await addReplica(group);
    await group.until(() => isVoter(group), 5);
  });

  it('is repeated if the receiver cannot create its scratch directory', async () => {
    await using group = await filled(0);
    const mkdir = vi.spyOn(group.disks.get(NEW)!, 'makeDirectory').mockImplementationOnce((path) => {
      throw new IoError({ op: 'mkdir', path, errno: 'ENOSPC' });
    });
    await addReplica(group);
    await group.until(() => isVoter(group), 400);
    expect(mkdir.mock.results[0]?.type).toBe('throw');
    expect(countOf(group, NEW, 'cannot install snapshot')).toBe(1);
  });

  it('requests several chunks at once, and keeps to the rate limit', async () => {
    const group = await filled(2048, { snapshotRate: MIB });
    let [pending, pendingMax] = [0, 0];
    group.isLost = (message) => {
      if (message.kind === 'pull' && message.payload.at > 0) pendingMax = Math.max(pendingMax, ++pending);
      if (message.kind === 'snapshot-chunk' && message.payload.at > 0) pending--;
      return false;
    };
    const beganMs = group.clock.monotonicMs();
    await addReplica(group);
    await group.until(() => countOf(group, NEW, 'snapshot installed') === 1);
    expect(group.clock.monotonicMs() - beganMs).toBeGreaterThanOrEqual(1500);
    expect(group.clock.monotonicMs() - beganMs).toBeLessThan(3000);
    await group.closeAll();
    await using fast = await filled(2048);
    fast.isLost = group.isLost;
    await addReplica(fast);
    await fast.until(() => isVoter(fast));
    expect(pendingMax).toBeGreaterThan(2);
  });

  it('survives a pause of the leader of 2.5 s, during which another leader is elected', async () => {
    await using group = await filled(512);
    await stallAfter(group, 1);
    const sender = leaderOf(group);
    const restarts = countRestarts(group);
    group.cutOff.add(sender);
    await group.pass(2500);
    expect(peerOn(group, NEW)?.storeOf(peerOn(group, NEW)?.leader ?? 0)).not.toBe(sender);
    group.cutOff.clear();
    await group.until(() => isVoter(group));
    expect(restarts()).toBe(0);
    expect(countOf(group, NEW, 'snapshot installed')).toBe(1);
  });

  it('survives 2.5 s without a message from any leader', async () => {
    await using group = await filled(512);
    await stallAfter(group, 1);
    const restarts = countRestarts(group);
    group.cutOff.add(NEW);
    await group.pass(2500);
    group.cutOff.clear();
    await group.until(() => isVoter(group));
    expect(restarts()).toBe(0);
  });

  it.each([
    ['outlasts an installation of 13 s', 13_000, 0],
    ['frees the sender if the installation hangs', 30_000, 1],
  ])('%s', async (_, installMs, failures) => {
    await using group = await filled(6 * 1024);
    const { db } = group.stores.get(NEW)!;
    const installRows = db.installRows.bind(db);
    vi.spyOn(db, 'installRows').mockImplementation(async (...given) => {
      await group.clock.sleep(installMs);
      return installRows(...given);
    });
    const reports = vi.spyOn(peerOn(group, leaderOf(group))!, 'reportSnapshot');
    await addReplica(group);
    await group.until(() => isVoter(group), (installMs + 5000) / TICK_MS);
    expect(Math.min(1, reports.mock.calls.filter(([, isDone]) => !isDone).length)).toBe(failures);
  });

  it('is taken over by the next leader if the sender dies', async () => {
    await using group = await filled(512);
    await stallAfter(group, 1);
    group.kill(leaderOf(group));
    group.isLost = () => false;
    await group.until(() => countOf(group, NEW, 'snapshot installed') === 1, 5000 / TICK_MS);
  });
});

describe('the log after a snapshot', () => {
  const GIVEN_UP = 'cannot keep the log for a replica that catches up';

  /** Writes during the transfer, and delays the appends after it. Returns the group once the new replica votes. */
  async function writeDuringTransfer(rows: number): Promise<StoreGroup> {
    const group = await filled(0, { limits: LIMITS });
    await stallAfter(group, 0);
    for (let i = 0; i < rows; i++) await group.put(`k${i}`, '.'.repeat(1000));
    const peerId = peerOn(group, NEW)?.region.peerId;
    group.isLost = (message) => message.kind === 'raft' && message.envelope.message.to === peerId;
    await group.until(() => countOf(group, NEW, 'snapshot installed') === 1);
    await group.pass(1000);
    group.isLost = () => false;
    await group.until(() => isVoter(group));
    return group;
  }

  it('outgrows the ordinary budget until the follower has caught up', async () => {
    await using group = await writeDuringTransfer(8);
    expect(countOf(group, NEW, 'snapshot installed')).toBe(1);
    await group.pass(1000);
    for (const id of IDS) expect(peerOn(group, id)?.log.dataBytes).toBeLessThan(LIMITS.keptBytesMax);
  });

  it('is truncated at three times that budget', async () => {
    await using group = await writeDuringTransfer(20);
    expect(countOf(group, leaderOf(group), GIVEN_UP)).toBe(1);
    expect(countOf(group, NEW, 'snapshot installed')).toBe(2);
  });
});

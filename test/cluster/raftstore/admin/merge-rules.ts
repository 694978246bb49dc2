/**
 * The rules on which the safety of a merge depends. Each rule has a scenario in which it matters, and a patch that
 * disables the rule so that the scenario ends differently. Breaking these rules has lost data in other systems:
 * cockroach#36611, tikv#6460, #8301, #8468, #8589.
 */

import { Merges, proposeMergeStep } from '../../../../src/cluster/raftstore/admin/merge.js';
import { Destroyer } from '../../../../src/cluster/raftstore/lifecycle/destroy.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import type { RegionDependency } from '../../../../src/cluster/raftstore/region/metadata.js';
import { Regions } from '../../../../src/cluster/raftstore/regions.js';
import type { PeerMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { ClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { all, patch, type Undo, wrapMethod } from '../../../support/patch.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS } from '../store-group.js';
import { type TwoRegions } from '../two-regions.js';
import { skipTimestampRequest, type Rule } from '../txn/transaction-rules.js';

/** Makes the target commit the merge without waiting for all replicas of the source. */
export const countAllAsReady = (): Undo =>
  wrapMethod(Merges.prototype, 'receive', function (original, fromStore, note) {
    const from = note.state === 'ready' ? [1, 2, 3, 4, 5, 6, 7] : [fromStore];
    for (const storeId of from) original.call(this, storeId, note);
  });

/** Makes a source that has waited long roll the merge back, regardless of what the target does. */
export const giveUpAlone = (): Undo => {
  const looks = new WeakMap<Peer, number>();
  return wrapMethod(Merges.prototype, 'report', function (original, peer) {
    original.call(this, peer);
    const count = (looks.get(peer) ?? 0) + 1;
    looks.set(peer, count);
    if (count > 5) proposeMergeStep(peer, { kind: 'rollback' });
  });
};

/** Makes a replica report that it is ready if it has prepared any merge, not only the current one. */
const acceptAnyPreparedMerge = (): Undo => {
  let latest: RegionDependency | undefined;
  return wrapMethod(Merges.prototype, 'report', function (original, peer) {
    const { regionId, region: row, isLeader } = peer;
    if (row.dependsOn !== undefined && row.dependsOn.index > (latest?.index ?? 0)) latest = row.dependsOn;
    const spoken = {
      regionId,
      isLeader,
      requests: peer.requests,
      region: { ...row, dependsOn: latest },
      setMergeStalled: () => undefined,
    };
    if (isLeader) original.call(this, peer);
    else original.call(this, spoken as unknown as Peer);
  });
};

/** Keeps the replicas of merged sources beside the snapshot that contains their rows. */
const coverNothing = (): Undo => patch(Regions.prototype, 'mergeSourcesOf', () => () => []);

/** Destroys the replicas of merged sources before the snapshot is installed. */
const clearFirst = (): Undo => {
  const destroyers = new WeakMap<Peer, Destroyer>();
  return all(
    wrapMethod(Destroyer.prototype, 'checkStalePeer', function (original, peer) {
      destroyers.set(peer, this);
      original.call(this, peer);
    }),
    wrapMethod(Regions.prototype, 'mergeSourcesOf', function (original, target) {
      for (const peer of original.call(this, target)) destroyers.get(peer)?.destroyMerged(peer, false);
      return [];
    }),
  );
};

/** Installs a snapshot even if another replica overlaps its range. */
export const ignoreOverlaps = (): Undo => patch(Regions.prototype, 'findOverlap', () => () => undefined);

/** The id of a region that is split off. */
const UPPER = 9;

const isRaftOf = (note: PeerMessage, regionId: number): boolean =>
  note.kind === 'raft' && note.envelope.regionId === regionId;

/** Drops the Raft messages of a region that are addressed to this store. */
function lose(two: TwoRegions, regionId: number, storeId: number): void {
  const id = two.peerOn(storeId, regionId)?.region.peerId;
  two.group.isLost = (note) => isRaftOf(note, regionId) && note.kind === 'raft' && note.envelope.message.to === id;
}

/**
 * Lists the stores that have stopped, that have dropped their replica of the target, or on which two regions share a
 * key.
 */
function problemsOf(two: TwoRegions): string[] {
  return IDS.flatMap((id) => {
    const isDouble = two.peerOn(id, 2) !== undefined && two.peerOn(id, 1)?.region.end === undefined;
    const { failure = '' } = two.group.stores.get(id)?.store ?? {};
    if (failure === '' && two.peerOn(id, 1) === undefined) return [`store ${id} has lost the target`];
    return [...(failure === '' ? [] : [failure]), ...(isDouble ? [`store ${id} has both`] : [])];
  });
}

/** Moves both leaders to one store, and returns that store and the other two. */
async function begin(two: TwoRegions): Promise<{ leader: number; other: number; late: number }> {
  const leader = await two.leaderOf(1);
  await two.lead(2, leader);
  const [other, late] = IDS.filter((id) => id !== leader) as [number, number];
  await two.write('z', 'z1');
  return { leader, other, late };
}

/** Commits the merge on all stores except `late`, which then needs a snapshot of the target. */
async function leaveBehind(two: TwoRegions, late: number): Promise<void> {
  const { group } = two;
  const isReady = (): boolean => two.peerOn(late, 2)?.region.dependsOn !== undefined;
  const id = two.peerOn(late, 1)?.region.peerId;
  // The late store reports that it is ready, and then receives no more messages of the target.
  group.isLost = (note) => isReady() && isRaftOf(note, 1) && note.kind === 'raft' && note.envelope.message.to === id;
  await two.merge();
  await group.until(() => IDS.every((one) => one === late || two.peerOn(one, 2) === undefined));
  two.regionOf = () => 1;
  for (let i = 0; i < 30; i++) await two.write(`y${i}`, 'later'.padEnd(300, '.'));
}

export const MERGE_RULES: readonly Rule[] = [
  {
    story: 'the target waits until every store has all rows of the source',
    run: async (two) => {
      const { late } = await begin(two);
      lose(two, 2, late);
      await two.write('z', 'z2');
      await two.merge();
      await two.group.pass(1_000);
      two.group.isLost = () => false;
      await two.group.pass(3_000);
      return [String(two.isOne), ...problemsOf(two)];
    },
    expected: ['true'],
    switchOff: countAllAsReady,
  },
  {
    story: 'the source serves again only when the target can no longer commit the merge',
    run: async (two) => {
      const { leader } = await begin(two);
      const { group } = two;
      const id = two.peerOn(leader, 1)?.region.peerId ?? 0;
      // Only the target's leader has the commit-merge entry in its log.
      let isMergePrepared = false;
      group.isLost = (note) => {
        isMergePrepared ||= two.peerOn(leader, 2)?.region.dependsOn !== undefined;
        return isMergePrepared && isRaftOf(note, 1);
      };
      await two.merge();
      await group.pass(4_000);
      const written = await two.write('z', 'z2');
      // The leader is cut off from the other peers of the target.
      group.isLost = (note) => {
        if (note.kind !== 'raft' || note.envelope.regionId !== 1) return false;
        return note.envelope.message.from !== id && note.envelope.message.to !== id;
      };
      await group.pass(5_000);
      group.isLost = () => false;
      await group.pass(3_000);
      return [written, String(two.isOne), ...problemsOf(two)];
    },
    expected: ['NOKV_BUSY', 'true'],
    switchOff: giveUpAlone,
  },
  {
    story: 'a replica that has prepared an earlier merge does not count as ready',
    run: async (two) => {
      const { late, other } = await begin(two);
      const { group } = two;
      const isOld = (): boolean => two.peerOn(late, 2)?.region.dependsOn !== undefined;
      const ids = [late, other].map((id) => two.peerOn(id, 2)?.region.peerId);
      // One replica does not receive the prepare-merge entry, and the other receives no entry of the source after it.
      group.isLost = (note) => {
        if (note.kind === 'merge') return true;
        if (note.kind !== 'raft' || note.envelope.regionId !== 2) return false;
        return isOld() && note.envelope.message.to === ids[0];
      };
      await two.merge();
      await group.until(isOld);
      group.isLost = (note) => isRaftOf(note, 2) && note.kind === 'raft' && note.envelope.message.to === ids[0];
      // The target rolls the merge back.
      const target = two.peerOn(await two.leaderOf(1), 1);
      proposeMergeStep(target as Peer, { kind: 'rollback' });
      await group.until(() => {
        const leader = group.leader(2)?.store.options.storeId ?? 0;
        return two.peerOn(leader, 2)?.region.dependsOn === undefined;
      });
      await two.write('z', 'z2');
      await two.merge();
      await group.pass(1_000);
      group.isLost = () => false;
      await group.pass(3_000);
      return [String(two.isOne), ...problemsOf(two)];
    },
    expected: ['true'],
    switchOff: acceptAnyPreparedMerge,
  },
  {
    story: 'a snapshot of the target replaces the source replica that a store still has',
    run: async (two) => {
      const { late } = await begin(two);
      await leaveBehind(two, late);
      two.group.isLost = () => false;
      await two.group.pass(8_000);
      return [String(two.isOne), ...problemsOf(two)];
    },
    expected: ['true'],
    switchOff: coverNothing,
  },
  {
    story: 'a store that dies while it installs a snapshot of the target keeps its replicas',
    run: async (two) => {
      const { late, other } = await begin(two);
      await leaveBehind(two, late);
      two.group.isLost = () => false;
      let isInstalling = false;
      const undo = patch(ClusterDb.prototype, 'installRows', () => () => {
        isInstalling = true;
        return new Promise(() => undefined);
      });
      await two.group.until(() => isInstalling);
      await two.group.pass(1_000);
      undo();
      two.group.kill(late);
      await two.group.start(late);
      const regions = IDS.filter((id) => id === late).map((id) => two.peerOn(id, 2)?.region.dependsOn);
      await two.lead(1, other);
      await two.group.pass(8_000);
      return [String(regions[0] !== undefined), String(two.isOne), ...problemsOf(two)];
    },
    expected: ['true', 'true'],
    switchOff: clearFirst,
  },
  {
    story: 'a snapshot of a region split off after the merge waits until the source is destroyed',
    run: async (two) => {
      const { late } = await begin(two);
      await leaveBehind(two, late);
      const peers = [];
      for (const storeId of IDS) peers.push({ storeId, peerId: await two.join(storeId, UPPER) });
      const call = { kind: 'split', key: utf8('p'), regionId: UPPER, peers } as const;
      await two.group.do(call, undefined, 1);
      let isDouble = false;
      for (let i = 0; i < 50; i++) {
        await two.group.pass(100);
        const [source, upper] = [two.peerOn(late, 2), two.peerOn(late, UPPER)];
        isDouble ||= source !== undefined && upper !== undefined;
      }
      two.group.isLost = () => false;
      await two.group.until(() => two.peerOn(late, UPPER) !== undefined);
      two.regionOf = () => UPPER;
      return [String(isDouble), await two.read('z'), ...problemsOf(two)];
    },
    expected: ['false', 'z1'],
    switchOff: ignoreOverlaps,
  },
  {
    story: 'a write at the target gets a later timestamp than the reads at the source',
    run: async (two) => {
      await begin(two);
      const readTs = await two.timestamp();
      const before = await two.read('z', readTs);
      await two.merge();
      await two.group.until(() => two.isOne);
      two.regionOf = () => 1;
      await two.write('z', 'z2');
      return [before, await two.read('z', readTs), await two.read('z')];
    },
    expected: ['z1', 'z1', 'z2'],
    switchOff: skipTimestampRequest,
  },
];

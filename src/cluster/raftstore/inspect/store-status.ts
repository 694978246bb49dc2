/** Builds the status of a store from memory, for clients, PD, `nokv regions --cluster`, metrics and health checks. */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { FIRST_KEY } from '../../../base/key-range.js';
import {
  STATE_CANDIDATE,
  STATE_FOLLOWER,
  STATE_LEADER,
  STATE_PRE_CANDIDATE,
  type StateType,
} from '../../../raft/core/index.js';
import type { NearKeys } from '../../rpc/messages/admin.js';
import {
  type Member,
  NO_REPLICA,
  type NodeClock,
  type NodeStatus,
  type RegionStatus,
  type SnapshotStatus,
} from '../../rpc/messages/status.js';
import { regionsNear } from '../../rpc/nearby-regions.js';
import type { AddressBook } from '../cluster/address-book.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import type { StoreSizes } from '../status/store-sizes.js';
import type { FollowerActivity } from './follower-activity.js';

const ROLES: Readonly<Record<StateType, RegionStatus['role']>> = {
  [STATE_FOLLOWER]: 'follower',
  [STATE_CANDIDATE]: 'candidate',
  [STATE_PRE_CANDIDATE]: 'candidate',
  [STATE_LEADER]: 'leader',
};

export interface StatusHost {
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly activity: FollowerActivity;
  readonly sizes: StoreSizes;
  /** The name of the machine, for replica placement. */
  readonly host: string;
  readonly isEncrypted: boolean;
  readonly nodeClock: () => NodeClock;
  /** The monotonic clock. */
  readonly nowMs: () => number;
  /** Why the store temporarily cannot write. Empty if it can. */
  readonly trouble: () => string;
  readonly snapshots: () => readonly SnapshotStatus[];
}

export const FROZEN_PROBLEM = 'frozen by a recovery; if "nokv recover apply" has stopped, run it again';

/** The initialized peers near some keys. */
function peersNear(peers: readonly Peer[], near: NearKeys): Peer[] {
  const startOf = ({ region }: Peer): Uint8Array => region.start ?? FIRST_KEY;
  const initialized = peers.filter(({ region }) => region.epochVersion > 0);
  initialized.sort((a, b) => compareArrays(startOf(a), startOf(b)));
  return regionsNear(initialized, startOf, near);
}

/**
 * With `near`, the status has only the replicas near those keys. With `regionId`, it has only the replica of that
 * region.
 */
export function nodeStatus(from: StatusHost, near?: NearKeys, regionId?: number): NodeStatus {
  const { regions, book, sizes, host } = from;
  const { clusterId, storeId } = regions.store;
  const [trouble, nowMs] = [from.trouble(), from.nowMs()];
  const isWanted = (one: { readonly regionId: number }): boolean => regionId === undefined || one.regionId === regionId;
  const peers = [...regions.peers.values()].filter(isWanted);
  const stores = book.list(new Set(peers.flatMap((peer) => [...peer.region.stores.values()])));
  // This is read before the sizes, because a refresh in between may end the guessing.
  const { isGuessing } = sizes;
  const running = (near === undefined ? peers : peersNear(peers, near)).map((peer) => {
    const status = regionStatus(peer, from);
    const bytes = sizes.bytesOf(peer.region);
    const traffic = peer.traffic.rates(nowMs);
    return { ...status, bytes, traffic, problem: status.problem || trouble };
  });
  const waiting = [...regions.pending.values()].filter(isWanted).map(({ regionId: id, peerId, problem, role }) => ({
    ...NO_REPLICA,
    regionId: id,
    peerId,
    role,
    problem: problem === '' ? 'waiting for the other stores to bootstrap' : problem,
  }));
  const { freeBytes } = sizes;
  return {
    clusterId,
    storeId,
    host,
    freeBytes,
    stores,
    regions: near === undefined ? [...running, ...waiting] : running,
    clock: from.nodeClock(),
    alarms: regions.alarms.list,
    snapshots: from.snapshots(),
    ...(from.isEncrypted && { isEncrypted: true }),
    ...(isGuessing && { hasGuessedSizes: true }),
  };
}

/**
 * True for the leader itself, and for a healthy follower that answers it. A broken connection shows sooner than silence
 * does.
 */
function isActive({ book, activity, regions }: StatusHost, leader: Peer, peerId: number): boolean {
  if (peerId === leader.region.peerId) return true;
  if (regions.fitness.isReplicaUnfit(leader.storeOf(peerId), leader.regionId)) return false;
  return book.isConnected(leader.storeOf(peerId)) && !activity.isSilent(leader, peerId);
}

export function peersOf({ confState, stores }: RegionMeta): Member[] {
  const ids = [...new Set([...confState.voters, ...confState.votersOutgoing, ...confState.learners])];
  return ids.map((peerId) => ({
    peerId,
    storeId: stores.get(peerId) ?? 0,
    role: confState.learners.includes(peerId) ? 'learner' : 'voter',
  }));
}

/** What is wrong with a peer, or ''. A failed snapshot is reported until the replica has applied something new. */
export function problemOf(peer: Peer): string {
  const { problem, snapshotFailure: failure, stalledMergeTarget: target } = peer;
  if (problem !== '') return problem;
  if (peer.corruption !== '') return peer.corruption;
  if (target !== 0) return `waiting for region ${target} to commit or roll back the merge`;
  return failure?.applied === peer.region.applied ? `snapshot failed: ${failure.reason}` : '';
}

function roleOf(peer: Peer): RegionStatus['role'] {
  const { problem, role } = peer;
  const region = peer.region;
  if (problem !== '') return 'failed';
  return region.confState.learners.includes(region.peerId) ? 'learner' : ROLES[role];
}

function regionStatus(peer: Peer, from: StatusHost): Omit<RegionStatus, 'bytes' | 'traffic'> {
  const [region, log] = [peer.region, peer.log];
  const { progress } = peer.node.status();
  return {
    regionId: region.regionId,
    start: region.start,
    end: region.end,
    rangeVersion: region.epochVersion,
    memberVersion: region.confVersion,
    members: peersOf(region),
    peerId: region.peerId,
    role: roleOf(peer),
    term: peer.term,
    leaderStore: peer.storeOf(peer.leader),
    firstIndex: log.firstIndex(),
    lastIndex: log.lastIndex(),
    committed: log.hardState.commit,
    applied: region.applied,
    progress: progress.all.map(({ id, match }) => {
      const storeId = region.stores.get(id) ?? 0;
      return { storeId, match, isActive: isActive(from, peer, id) };
    }),
    keepsHistory: region.keepsHistory,
    maxVersion: region.maxVersion,
    safePoint: from.regions.floor.reportedFor(peer),
    oldestLock: peer.locks.oldest,
    mergesInto: region.dependsOn?.regionId ?? 0,
    problem: from.regions.isFrozen(peer) ? FROZEN_PROBLEM : problemOf(peer),
  };
}

/** Classifies the health of each replica of a region, from the statuses of the nodes that answer. Pure. */

import type { Member, RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { answeredNodes, type ObservedRegion, type ObservedReplica, type Statuses } from './cluster-status.js';

/** How many entries a replica may lag under write load before it counts as behind. */
export const LAG_MAX = 100;

/**
 * The health of a replica:
 *
 *   well      none of the following
 *   silent    its store does not answer, or has no known address
 *   absent    its store answers but has no such replica, which means that a disk was lost
 *   failed    it reports a problem and takes no part in Raft
 *   copying   it is a learner that is still catching up
 *   behind    it lags by more than LAG_MAX entries
 */
export type ReplicaCondition = 'well' | 'silent' | 'absent' | 'failed' | 'copying' | 'behind';

export interface ReplicaHealth {
  readonly storeId: number;
  /** Empty if no node knows the address. */
  readonly address: string;
  readonly isVoter: boolean;
  readonly condition: ReplicaCondition;
  /** How many entries it has applied fewer than the most advanced replica. */
  readonly behind: number;
  readonly problem: string;
}

/**
 * Returns the address of each store by its id. An address at which the store has answered wins over an advertised one.
 */
export function addressesOf(statuses: Statuses): ReadonlyMap<number, string> {
  const nodes = answeredNodes(statuses);
  const advertised = nodes.flatMap(({ status }) => status.stores);
  const answered = nodes.map(({ address, status }) => ({ storeId: status.storeId, address }));
  return new Map([...advertised, ...answered].map(({ storeId, address }) => [storeId, address]));
}

export function replicaHealthOf(
  { best, replicas }: ObservedRegion,
  addresses: ReadonlyMap<number, string>,
  answering: ReadonlySet<number>,
): readonly ReplicaHealth[] {
  const applied = Math.max(...replicas.map(({ status }) => status.applied));
  const members = [...best.status.members].sort((a, b) => a.storeId - b.storeId);
  return members.map((peer) => {
    const { storeId, role } = peer;
    const own = replicas.find((replica) => isPeerOf(replica, peer));
    return {
      storeId,
      address: addresses.get(storeId) ?? '',
      isVoter: role === 'voter',
      condition: own === undefined ? conditionIfMissing(storeId, answering) : conditionOf(own.status, applied),
      behind: own === undefined ? 0 : applied - own.status.applied,
      problem: own?.status.problem ?? '',
    };
  });
}

/** An uninitialized or removed peer on the same store is not the peer that the configuration names. */
const isPeerOf = ({ storeId, status }: ObservedReplica, peer: Member): boolean =>
  storeId === peer.storeId && status.role !== 'waiting' && status.role !== 'removed';

const conditionIfMissing = (storeId: number, answering: ReadonlySet<number>): ReplicaCondition =>
  answering.has(storeId) ? 'absent' : 'silent';

function conditionOf({ role, problem, applied }: RegionStatus, furthest: number): ReplicaCondition {
  if (role === 'learner') return 'copying';
  if (problem !== '') return 'failed';
  return furthest - applied > LAG_MAX ? 'behind' : 'well';
}

/** Store ids of the nodes that answer. */
export const answeringStores = (statuses: Statuses): ReadonlySet<number> =>
  new Set(answeredNodes(statuses).map(({ status }) => status.storeId));

export const REGION_PROBLEMS = ['no-leader', 'down-peer', 'lagging'] as const;
export type RegionProblem = (typeof REGION_PROBLEMS)[number];

export function problemsOf(hasLeader: boolean, members: readonly ReplicaHealth[]): readonly RegionProblem[] {
  const has = (...some: readonly ReplicaCondition[]): boolean =>
    members.some(({ condition }) => some.includes(condition));
  const found = { 'no-leader': !hasLeader, 'down-peer': has('silent', 'absent', 'failed') };
  const all = { ...found, lagging: has('copying', 'behind') };
  return REGION_PROBLEMS.filter((problem) => all[problem]);
}

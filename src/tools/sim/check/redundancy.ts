/** Judges from the statuses of the running stores whether the cluster has all its replicas. */

import {
  type ClusterStatus,
  observedRegions,
  type ObservedReplica,
} from '../../../library/client/admin/cluster-status.js';
import { coverAllKeys } from '../../../library/client/admin/survival.js';

/** A replica of the region, as its leader knows it. */
export interface SimMember {
  readonly peerId: number;
  readonly storeId: number;
  readonly isVoter: boolean;
}

/** A region as its leader and the stores of its members report it. */
export interface RegionHealth {
  readonly regionId: number;
  /** Changes with the term, the range and the members. */
  readonly epoch: string;
  readonly lastIndex: number;
  /**
   * A healthy member runs without a problem in the leader's term, and has acknowledged the leader's log up to `match`.
   */
  readonly members: readonly (SimMember & {
    readonly isHealthy: boolean;
    readonly match: number;
    /** The end of the log, as the member itself reports it. */
    readonly lastIndex: number;
  })[];
}

/** What the stores that answer report. */
export interface ClusterHealth {
  readonly stores: number;
  readonly groups: readonly RegionHealth[];
  /** Describes each replica that has data but is a member of none of the groups. */
  readonly strays: readonly string[];
}

/** Returns undefined if some keys have no leader. */
export function healthOf(cluster: ClusterStatus): ClusterHealth | undefined {
  const regions = observedRegions(cluster.nodes);
  const leaders = regions.flatMap(({ regionId }) => cluster.leader(regionId) ?? []);
  if (!coverAllKeys(leaders)) return undefined;
  const groups = leaders.map((leader) => groupOf(cluster, leader));
  const peerIds = new Set(groups.flatMap(({ members }) => members.map(({ peerId }) => peerId)));
  const strays = regions
    .flatMap(({ replicas }) => replicas)
    .filter(({ status }) => status.rangeVersion > 0 && !peerIds.has(status.peerId))
    .map(({ storeId, status }) => `store ${storeId} keeps an old replica of region ${status.regionId}`);
  const stores = [...cluster.nodes.values()].filter((status) => status !== undefined).length;
  return { stores, groups, strays };
}

function groupOf(cluster: ClusterStatus, { status }: ObservedReplica): RegionHealth {
  const { regionId, term, rangeVersion, memberVersion, progress } = status;
  const members = status.members.map(({ peerId, storeId, role }) => {
    const own = cluster.replica(regionId, storeId)?.status;
    const match = progress.find((one) => one.storeId === storeId)?.match ?? 0;
    const isRunning = own?.peerId === peerId && own.term === term && own.problem === '';
    const isHealthy = isRunning && match > 0 && own.lastIndex >= status.firstIndex - 1;
    const lastIndex = own?.lastIndex ?? 0;
    return { peerId, storeId, isVoter: role === 'voter', isHealthy, match, lastIndex };
  });
  const epoch = `${term} ${rangeVersion} ${memberVersion}`;
  return { regionId, epoch, lastIndex: status.lastIndex, members };
}

/**
 * Returns what keeps the cluster from having `wanted` healthy voters in every region and no other replicas, or '' if
 * nothing does.
 */
export function shortfallOf(health: ClusterHealth | undefined, wanted: number): string {
  if (health === undefined) return 'some keys have no leader';
  for (const { regionId, members } of health.groups) {
    const unfit = members.find(({ isVoter, isHealthy }) => !isVoter || !isHealthy);
    if (unfit !== undefined) return `region ${regionId} has no healthy voter on store ${unfit.storeId}`;
    if (members.length < wanted) return `region ${regionId} has ${members.length} of ${wanted} replicas`;
  }
  return health.strays.join(', ');
}

/** Builds the output of `nokv regions --cluster`: each region, with the state of each of its replicas. Pure. */

import type { UserRange } from '../../base/key-range.js';
import { WAITS_TO_BE_ADDED } from '../../cluster/raftstore/region/bootstrap-agreement.js';
import type { RegionStatus, Traffic } from '../../cluster/rpc/messages/status.js';
import { type ObservedRegion, observedRegions, type Statuses } from '../../library/client/admin/cluster-status.js';
import {
  addressesOf,
  answeringStores,
  replicaHealthOf,
  problemsOf,
  type RegionProblem,
} from '../../library/client/admin/replica-health.js';

export interface ReportedReplica {
  readonly region: number;
  readonly node: string;
  readonly store_id: number;
  readonly role: RegionStatus['role'] | 'silent';
  readonly term: number;
  readonly applied: number;
  readonly last_index: number;
  readonly first_index: number;
  /** How many entries this replica has applied fewer than the most advanced one. */
  readonly behind: number;
  readonly problem: string;
}

export interface ReportedRegion extends UserRange {
  readonly id: number;
  readonly rangeVersion: number;
  readonly memberVersion: number;
  /** The leader's address, or undefined if there is no leader. */
  readonly leader: string | undefined;
  readonly members: RegionStatus['members'];
  readonly replicas: readonly ReportedReplica[];
  /** The approximate size of one replica on disk. */
  readonly bytes: number;
  readonly traffic: Traffic;
  readonly problems: readonly RegionProblem[];
}

/** Returns the regions in key order. */
export function reportRegions(statuses: Statuses): readonly ReportedRegion[] {
  const seen = observedRegions(statuses);
  const silent = silentNodes(statuses, seen);
  const order = [...statuses.keys()];
  const [addresses, storeIds] = [addressesOf(statuses), answeringStores(statuses)];
  return seen.map((region, i): ReportedRegion => {
    const { best, regionId: id } = region;
    const { start, end, rangeVersion, memberVersion, members, role, traffic } = best.status;
    const leader = role === 'leader' ? best.node : undefined;
    const missing = silent.filter(({ storeId, isMember }) =>
      // An unreachable store that holds no replica is listed once, under the first region.
      isMember ? members.some((member) => member.storeId === storeId) : i === 0,
    );
    const replicas = [...answering(region), ...missing.map((one) => silentReplica(id, one))];
    return {
      id,
      start,
      end,
      rangeVersion,
      memberVersion,
      leader,
      members,
      replicas: replicas.sort((a, b) => order.indexOf(a.node) - order.indexOf(b.node)),
      bytes: Math.max(...region.replicas.map(({ status }) => status.bytes)),
      traffic,
      problems: problemsOf(leader !== undefined, replicaHealthOf(region, addresses, storeIds)),
    };
  });
}

interface SilentNode {
  readonly node: string;
  readonly storeId: number;
  /** True if the configuration of some region includes this store. */
  readonly isMember: boolean;
}

function silentNodes(statuses: Statuses, seen: readonly ObservedRegion[]): readonly SilentNode[] {
  const stores = [...statuses.values()].flatMap((status) => status?.stores ?? []);
  const members = new Set(seen.flatMap(({ best }) => best.status.members.map((one) => one.storeId)));
  return [...statuses].flatMap(([node, status]) => {
    if (status !== undefined) return [];
    const storeId = stores.find(({ address }) => address === node)?.storeId ?? 0;
    return [{ node, storeId, isMember: members.has(storeId) }];
  });
}

function silentReplica(region: number, { node, storeId }: SilentNode): ReportedReplica {
  const nothing = { term: 0, applied: 0, first_index: 0, last_index: 0, behind: 0 };
  const problem = 'does not answer';
  return { region, node, store_id: storeId, role: 'silent', ...nothing, problem };
}

function answering({ regionId: region, replicas }: ObservedRegion): readonly ReportedReplica[] {
  const rows = replicas.map(({ node, storeId, status }) => ({
    region,
    node,
    store_id: storeId,
    role: status.role,
    term: status.term,
    applied: status.applied,
    first_index: status.firstIndex,
    last_index: status.lastIndex,
    behind: 0,
    problem: status.problem,
  }));
  return withLag(rows);
}

/**
 * Fills in each replica's lag. A replica needs a Raft snapshot if all replicas ahead of it have truncated the entries
 * that it lacks.
 */
function withLag(rows: readonly ReportedReplica[]): readonly ReportedReplica[] {
  const applied = Math.max(...rows.map((row) => row.applied));
  return rows.map((row) => {
    const behind = applied - row.applied;
    if (behind === 0) return row;
    const ahead = rows.filter((one) => one.applied > row.applied);
    const isLost = ahead.every((one) => one.first_index > row.last_index + 1);
    const problem = isLost && row.problem === '' ? 'behind the truncated Raft log: needs a snapshot' : '';
    return { ...row, behind, problem: row.problem || problem };
  });
}

/**
 * Returns the placeholders that stores without any replica report for this region. They are not members, and have no
 * fault.
 */
export function sparesOf({ replicas, members }: ReportedRegion): ReportedReplica[] {
  if (members.length === 0) return [];
  return replicas.filter(
    ({ problem, store_id: id }) => problem === WAITS_TO_BE_ADDED && !members.some(({ storeId }) => storeId === id),
  );
}

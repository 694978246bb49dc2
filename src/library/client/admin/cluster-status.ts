/** Combines the statuses of a cluster's nodes into a view of its regions and their leaders. Pure. */

import { NokvError } from '../../../base/errors.js';
import { compareStarts } from '../../../base/key-range.js';
import type { NodeStatus, RegionStatus, SnapshotStatus } from '../../../cluster/rpc/messages/status.js';
import { Routes } from '../routing/routes.js';

/** Node statuses by address. The value is undefined for a node that does not answer. */
export type Statuses = ReadonlyMap<string, NodeStatus | undefined>;

export interface AnsweredNode {
  readonly address: string;
  readonly status: NodeStatus;
}

/** One replica, as its own store reports it. */
export interface ObservedReplica {
  /** The key of its node in `Statuses`. */
  readonly node: string;
  readonly storeId: number;
  readonly status: RegionStatus;
}

/** One region, with the reports of its replicas. */
export interface ObservedRegion {
  readonly regionId: number;
  /**
   * The replica with the most recent range and configuration: the leader, or else the one with the highest applied
   * index.
   */
  readonly best: ObservedReplica;
  /** All replicas whose nodes answer, including uninitialized ones. */
  readonly replicas: readonly ObservedReplica[];
}

/**
 * The statuses of all nodes at one time. Leaders and ranges are resolved by the routing table of the key-value client.
 */
export class ClusterStatus {
  readonly nodes: Statuses;
  /** The errors of the addresses at which a connection attempt has timed out, as it does at a frozen node. */
  readonly dialTimeouts: ReadonlyMap<string, Error>;
  readonly #routes = new Routes();

  constructor(nodes: Statuses, dialTimeouts: ReadonlyMap<string, Error> = new Map()) {
    this.nodes = nodes;
    this.dialTimeouts = dialTimeouts;
    for (const status of nodes.values()) if (status !== undefined) this.#routes.learn(status);
  }

  /** Returns the address and status of a store, or undefined if it does not answer. */
  store(storeId: number): AnsweredNode | undefined {
    for (const [address, status] of this.nodes) {
      if (status?.storeId === storeId) return { address, status };
    }
    return undefined;
  }

  /** Returns a store's own report of its replica of a region. */
  replica(regionId: number, storeId: number): ObservedReplica | undefined {
    const store = this.store(storeId);
    const status = store?.status.regions.find((one) => one.regionId === regionId);
    return store && status && { node: store.address, storeId, status };
  }

  /**
   * Returns the leader of the highest term that any replica knows, provided that it answers and still claims to lead.
   */
  leader(regionId: number): ObservedReplica | undefined {
    const replica = this.replica(regionId, this.#routes.leaderOf(regionId).store);
    return replica?.status.role === 'leader' ? replica : undefined;
  }

  /** Returns the id of the region that contains a key. An undefined key stands for the start of the key space. */
  regionOfKey(key: Uint8Array | undefined): number | undefined {
    return this.#routes.find(key)?.regionId;
  }

  /** Returns the leader of the region that `regionOfKey` names. */
  leaderOfKey(key: Uint8Array | undefined): ObservedReplica | undefined {
    const route = this.#routes.find(key);
    const leader = route && this.leader(route.regionId);
    // The statuses were fetched at slightly different times, so the leader's may predate a change of the range.
    return leader?.status.rangeVersion === route?.rangeVersion ? leader : undefined;
  }

  /** @throws NokvError NOKV_NOT_FOUND if all nodes answer and none has the region, for example after a merge */
  checkRegionExists(regionId: number): void {
    const mayExist = [...this.nodes.values()].some(
      (node) => node === undefined || node.regions.some((one) => one.regionId === regionId),
    );
    if (mayExist) return;
    throw new NokvError('NOKV_NOT_FOUND', `There is no region ${regionId}`, {
      hint: 'List the regions with nokv regions, and name one with --region',
    });
  }
}

/** Returns the nodes that have answered. */
export function answeredNodes(statuses: Statuses): AnsweredNode[] {
  return [...statuses].flatMap(([address, status]) => (status ? [{ address, status }] : []));
}

/** Returns the Raft snapshots that the nodes report. */
export function snapshotsOf(statuses: Statuses): SnapshotStatus[] {
  return [...statuses.values()].flatMap((status) => status?.snapshots ?? []);
}

/** Groups the reported replicas by region, in key order. */
export function observedRegions(statuses: Statuses): readonly ObservedRegion[] {
  const all = answeredNodes(statuses).flatMap(({ address: node, status: { storeId, regions } }) =>
    regions.map((status) => ({ node, storeId, status })),
  );
  const byRegion = Map.groupBy(all, ({ status }) => status.regionId);
  const regions = [...byRegion].map(([regionId, replicas]): ObservedRegion => {
    const best = replicas.reduce((a, b) => (isMoreRecent(b.status, a.status) ? b : a));
    return { regionId, best, replicas };
  });
  return regions.sort((a, b) => compareStarts(a.best.status.start, b.best.status.start) || a.regionId - b.regionId);
}

/** A deposed leader may still report that it leads, so the higher term wins between two leaders. */
function isMoreRecent(a: RegionStatus, b: RegionStatus): boolean {
  if (a.role === 'leader' && b.role === 'leader') return a.term > b.term;
  if (a.role === 'leader' || b.role === 'leader') return a.role === 'leader';
  return a.applied > b.applied;
}

/** The wall time that a majority of the answering stores has reached, or undefined if no store reports its clock. */
export function medianWallMs(statuses: Statuses): number | undefined {
  const times = [...statuses.values()].flatMap((status) => status?.clock?.wallMs ?? []);
  return times.sort((a, b) => a - b)[(times.length - 1) >> 1];
}

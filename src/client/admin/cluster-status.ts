/** The regions of a cluster, put together from what its nodes say of their replicas. */
import { NokvError } from '../../base/errors.js';
import type { NodeStatus, RegionStatus } from '../../rpc/messages/calls.js';
import { compareStarts } from '../../config/topology.js';

/** By address; undefined for those that do not answer. */
export type Statuses = ReadonlyMap<string, NodeStatus | undefined>;

export interface SeenReplica {
  readonly node: string;
  readonly storeId: number;
  readonly status: RegionStatus;
}

export interface SeenRegion {
  readonly regionId: number;
  /** The one that knows best which keys and members the region has: its leader, or who has applied most. */
  readonly best: SeenReplica;
  /** All that answer, those that wait to be added included. */
  readonly replicas: readonly SeenReplica[];
}

/** It may have become part of another one. @throws NokvError NOKV_NOT_FOUND when all nodes answer, and none has it */
export function mustExist(statuses: Statuses, regionId: number): void {
  const nodes = [...statuses.values()];
  const isSeen = nodes.some(
    (node) => node === undefined || node.regions.some((one) => one.regionId === regionId),
  );
  if (isSeen) return;
  throw new NokvError('NOKV_NOT_FOUND', `There is no region ${regionId}`, {
    hint: 'Look which there are with nokv regions, and name one with --region',
  });
}

/** In the order of their keys. */
export function seenRegions(statuses: Statuses): readonly SeenRegion[] {
  const found = new Map<number, SeenReplica[]>();
  for (const [node, answer] of statuses) {
    for (const status of answer?.regions ?? []) {
      const replica = { node, storeId: answer?.storeId ?? 0, status };
      const others = found.get(status.regionId);
      if (others === undefined) found.set(status.regionId, [replica]);
      else others.push(replica);
    }
  }
  const regions = [...found].map(([regionId, replicas]): SeenRegion => {
    const best = replicas.reduce((a, b) => (knowsMore(b.status, a.status) ? b : a));
    return { regionId, best, replicas };
  });
  return regions.sort(
    (a, b) => compareStarts(a.best.status.start, b.best.status.start) || a.regionId - b.regionId,
  );
}

/** A leader that was overruled does not know it: the later term counts. */
function knowsMore(a: RegionStatus, b: RegionStatus): boolean {
  if (a.role === 'leader' && b.role === 'leader') return a.term > b.term;
  if (a.role === 'leader' || b.role === 'leader') return a.role === 'leader';
  return a.applied > b.applied;
}

/**
 * The effect of a split on region metadata. The parent keeps the keys below the split key, and a new region gets the
 * rest. The function is pure, so all replicas compute the same result. admin/split.ts describes the whole operation.
 */

import { ConfState } from '../../../raft/core/index.js';
import { type RegionMeta } from './metadata.js';

export interface Split {
  /** The first key of the new region. */
  readonly key: Uint8Array;
  readonly regionId: number;
  /** The peer ids of the new region, by store id. Each store has drawn its own. */
  readonly peers: ReadonlyMap<number, number>;
}

/**
 * The conf version of a new region. It is above that of a bootstrapped region, so no store can enter it through a
 * bootstrap.
 */
const FIRST_CONF_VERSION = 2;

/**
 * Returns the metadata of both regions. Returns undefined, so that the split has no effect, if the split names no peer
 * for one of the parent's stores or the parent is in a joint configuration. The leader has checked that the key is
 * inside the range.
 */
export function applySplit(
  region: RegionMeta,
  split: Split,
): { readonly parent: RegionMeta; readonly created: RegionMeta } | undefined {
  const { key, regionId, peers } = split;
  const epochVersion = region.epochVersion + 1;
  const stores = new Map<number, number>();
  const newIds = new Map<number, number>();
  for (const [peerId, storeId] of region.stores) {
    const next = peers.get(storeId);
    if (next === undefined) return undefined;
    newIds.set(peerId, next);
    stores.set(next, storeId);
  }
  const idsOf = (ids: readonly number[]): number[] => ids.map((id) => newIds.get(id) as number).sort((a, b) => a - b);
  const { voters, learners, votersOutgoing } = region.confState;
  if (votersOutgoing.length > 0) return undefined;
  const created: RegionMeta = {
    ...region,
    regionId,
    peerId: newIds.get(region.peerId) ?? 0,
    start: key,
    epochVersion,
    confVersion: FIRST_CONF_VERSION,
    stores,
    confState: new ConfState(idsOf(voters), idsOf(learners)),
    leaving: new Map(),
    applied: 1,
    appliedTerm: 1,
    origin: 1,
    keepFrom: 0,
    // Only a snapshot of the parent may replace the replicas of earlier merge sources. A snapshot of the new region may
    // reach a store first, and must then wait.
    merged: [],
    // Read snapshots that the parent has issued so far stay valid in both regions.
    parents: [...region.parents, { regionId: region.regionId, version: region.maxVersion }].slice(-PARENTS_MAX),
  };
  return { parent: { ...region, end: key, epochVersion }, created };
}

/** How many parents the metadata remembers. A read at a snapshot of an older one is refused, and starts again. */
export const PARENTS_MAX = 64;

/**
 * A region becomes two at a key: the one that there is keeps what lies below, a new one gets the rest. Both rows follow from the one
 * before, so that all replicas write the same. Pure.
 */
import { ConfState } from '../../raft/core/index.js';
import { type RegionRow } from './metadata.js';

export interface Split {
  /** The first key of the new region. */
  readonly key: Uint8Array;
  readonly regionId: number;
  /** Ids of its replicas, by store: as each store has drawn its own. */
  readonly peers: ReadonlyMap<number, number>;
}

/** The member version of a region that was split off: whoever wants to start with it has to be added. */
const FIRST_MEMBERS = 2;

/** undefined: some member has no replica of the new region yet, or the key is not within. */
export function splitRow(
  row: RegionRow,
  split: Split,
): { readonly kept: RegionRow; readonly born: RegionRow } | undefined {
  const { key, regionId, peers } = split;
  const rangeVersion = row.rangeVersion + 1;
  const stores = new Map<number, number>();
  const newIds = new Map<number, number>();
  for (const [peerId, storeId] of row.stores) {
    const next = peers.get(storeId);
    if (next === undefined) return undefined;
    newIds.set(peerId, next);
    stores.set(next, storeId);
  }
  const idsOf = (ids: readonly number[]): number[] =>
    ids.map((id) => newIds.get(id) as number).sort((a, b) => a - b);
  const { voters, learners, votersOutgoing } = row.members;
  if (votersOutgoing.length > 0) return undefined;
  const born: RegionRow = {
    ...row,
    regionId,
    peerId: newIds.get(row.peerId) ?? 0,
    start: key,
    rangeVersion,
    memberVersion: FIRST_MEMBERS,
    stores,
    members: new ConfState(idsOf(voters), idsOf(learners)),
    leaving: new Map(),
    applied: 1,
    appliedTerm: 1,
    origin: 1,
    keepFrom: 0,
    // Their replicas make way for this region alone, which may come to a store before them.
    merged: [],
    // A moment that the region has named so far is one of both.
    parents: [...row.parents, { regionId: row.regionId, version: row.maxVersion }].slice(
      -PARENTS_MAX,
    ),
  };
  return { kept: { ...row, end: key, rangeVersion }, born };
}

/** Moments live for ten minutes. */
export const PARENTS_MAX = 64;

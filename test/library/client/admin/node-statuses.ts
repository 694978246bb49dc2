/** Builds node statuses for tests. */

import { NO_TRAFFIC, type NodeStatus, type RegionStatus } from '../../../../src/cluster/rpc/messages/status.js';

const bytes = (text: string): Uint8Array | undefined => (text === '' ? undefined : new TextEncoder().encode(text));

/** `keys`: [start, end], '' for no bound. Of a follower on `stores`, led by the first of them. */
export function regionStatus(
  regionId: number,
  keys: readonly [string, string],
  stores: readonly number[],
  fields: Partial<RegionStatus> = {},
): RegionStatus {
  return {
    regionId,
    start: bytes(keys[0]),
    end: bytes(keys[1]),
    rangeVersion: 1,
    memberVersion: 1,
    members: stores.map((storeId) => ({
      storeId,
      peerId: 100 * regionId + storeId,
      role: 'voter',
    })),
    peerId: 0,
    role: 'follower',
    term: 2,
    leaderStore: stores[0] ?? 0,
    firstIndex: 1,
    lastIndex: 9,
    committed: 9,
    applied: 9,
    progress: [],
    keepsHistory: false,
    maxVersion: 0,
    safePoint: 0,
    oldestLock: 0,
    mergesInto: 0,
    bytes: 0,
    traffic: NO_TRAFFIC,
    problem: '',
    ...fields,
  };
}

export function leaderStatus(
  regionId: number,
  keys: readonly [string, string],
  stores: readonly number[],
  active = stores,
): RegionStatus {
  const progress = stores.map((storeId) => ({
    storeId,
    match: 9,
    isActive: active.includes(storeId),
  }));
  return regionStatus(regionId, keys, stores, { role: 'leader', progress });
}

/** Nodes named s1, s2, ... with a store each; undefined: does not answer. */
export function statusesOf(
  ...regions: readonly (readonly RegionStatus[] | undefined)[]
): Map<string, NodeStatus | undefined> {
  const stores = regions.map((_, i) => ({ storeId: i + 1, address: `s${i + 1}` }));
  return new Map(
    regions.map((own, i) => [
      `s${i + 1}`,
      own && {
        clusterId: 'c',
        storeId: i + 1,
        host: `host-${i + 1}`,
        freeBytes: 0,
        stores,
        regions: own,
      },
    ]),
  );
}

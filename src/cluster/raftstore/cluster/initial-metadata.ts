/** Builds the initial metadata of a store and its regions, and the engine operations that write metadata. Pure. */

import { drawPeerId } from '../../../base/cluster-ids.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { ConfState } from '../../../raft/core/index.js';
import { BLANK_RECORD } from '../../rpc/messages/cluster-record.js';
import type { IdSet } from '../region/bootstrap-agreement.js';
import type { InitialRegion } from '../region/initial-regions.js';
import { encodeRegionMeta, NONE_REFUSED, type RegionMeta, type RegionDependency } from '../region/metadata.js';
import { encodeStoreRow, regionKey, STORE_KEY, type StoreRow } from '../region/store-rows.js';
import { systemPut } from '../system-rows.js';
import { encodeRecordRow, RECORD_KEY, type RecordRow } from './record-row.js';

/** The conf version of a bootstrapped region before its first configuration change. */
export const BOOTSTRAP_CONF_VERSION = 1;

/**
 * The rows of a new store: the store row, a blank cluster record, and a random peer id for each region. With
 * `isJoining` the replicas wait to be added, and take no part in a bootstrap.
 */
export function initialRows(store: StoreRow, random: { u32(): number }, isJoining: boolean): BatchOperation[] {
  const rows = store.regions.map((regionId) => {
    const peerId = drawPeerId(random);
    return regionPut(isJoining ? waitingRegion(regionId, peerId, 0) : emptyRegion(regionId, peerId, new Map()));
  });
  return [storePut(store), recordPut({ record: BLANK_RECORD, proposal: 0 }), ...rows];
}

export const storePut = (store: StoreRow): BatchOperation => systemPut(STORE_KEY, encodeStoreRow(store));

export const recordPut = (row: RecordRow): BatchOperation => systemPut(RECORD_KEY, encodeRecordRow(row));

export const regionPut = (region: RegionMeta): BatchOperation =>
  systemPut(regionKey(region.regionId), encodeRegionMeta(region));

/**
 * The metadata of a replica that waits to be added. The conf version is the one at which an earlier replica was removed
 * from this store, or 0. The last argument names the parent region if a split is to create this one.
 */
export function waitingRegion(
  regionId: number,
  peerId: number,
  confVersion: number,
  dependency?: RegionDependency,
): RegionMeta {
  return {
    ...emptyRegion(regionId, peerId, new Map()),
    state: 'waiting',
    confVersion,
    dependsOn: dependency,
  };
}

export function emptyRegion(regionId: number, peerId: number, ids: IdSet): RegionMeta {
  return {
    regionId,
    state: 'empty',
    peerId,
    start: undefined,
    end: undefined,
    epochVersion: 0,
    confVersion: 0,
    stores: new Map([...ids].map(([storeId, id]) => [id, storeId])),
    addresses: new Map(),
    confState: new ConfState(),
    leaving: new Map(),
    applied: 0,
    appliedTerm: 0,
    origin: 0,
    maxVersion: 0,
    nowMs: 0,
    safePoint: 0,
    keepFrom: 0,
    keepsHistory: false,
    refused: NONE_REFUSED,
    parents: [],
    dependsOn: undefined,
    merged: [],
  };
}

/** The metadata of a region at the end of its bootstrap. It is the same on all stores, except for `peerId`. */
export function bootstrappedRegion(
  regionId: number,
  peerId: number,
  ids: IdSet,
  range: InitialRegion | undefined,
): RegionMeta {
  const voters = [...ids.values()].sort((a, b) => a - b);
  return {
    ...emptyRegion(regionId, peerId, ids),
    state: 'live',
    start: range?.start,
    end: range?.end,
    epochVersion: 1,
    confVersion: BOOTSTRAP_CONF_VERSION,
    confState: new ConfState(voters),
    applied: 1,
    appliedTerm: 1,
    origin: 1,
  };
}

/** Reads how much history a store keeps, from its workdir and without modifying it. The store may be running. */

import type { Env } from '../../../base/env.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { ClusterState } from '../../../cluster/raftstore/cluster/cluster-state.js';
import { decodeRegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../../cluster/raftstore/region/store-rows.js';
import { storedFloor } from '../../../cluster/raftstore/txn/safe-point-floor.js';
import { historyMsOf } from '../../../cluster/rpc/messages/history-window.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { History } from '../../../engine/read-state/snapshot.js';
import { openClusterDb } from '../../../engine/region/cluster-db.js';

export interface KeptHistory extends History {
  /** The history window of the cluster. */
  readonly windowMs: number;
  /** True for the workdir of a PD member. */
  readonly isPd: boolean;
}

/**
 * Returns the lowest safe point of the store's replicas, or undefined if the store has not finished bootstrapping.
 * @throws ModeError if the workdir does not belong to a cluster; NokvError NOKV_NOT_FOUND, CorruptionError, IoError
 */
export async function readKeptHistory(env: Env, workdir: string): Promise<KeptHistory | undefined> {
  const db = await openClusterDb(env, workdir, { readOnly: true });
  try {
    const bytes = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
    if (bytes === undefined) return undefined;
    const store = decodeStoreRow(bytes, workdir);
    const floor = storedFloor(db);
    let lowest = Number.POSITIVE_INFINITY;
    for (const regionId of store.regions) {
      const found = db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
      const region = found && decodeRegionMeta(found, workdir);
      if (region?.state !== 'live') continue;
      lowest = Math.min(lowest, region.keepsHistory ? 0 : Math.max(region.safePoint, floor));
    }
    const version = Number.isFinite(lowest) ? lowest : floor;
    const { record } = new ClusterState(db, env.log, store);
    return { version, wallMs: wallMsOf(version), windowMs: historyMsOf(record), isPd: isPdStore(store.storeId) };
  } finally {
    await db.db.close();
  }
}

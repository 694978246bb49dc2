/** Reads the region metadata in a node's workdir without modifying it. The node may be stopped, crashed or running. */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { RAFT_DIRECTORY } from '../../../base/record-log/raft-log-files.js';
import { decodeRegionMeta, type RegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../../cluster/raftstore/region/store-rows.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import { type ClusterDb, openClusterDb } from '../../../engine/region/cluster-db.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { type ReplayedRegion, replayRaftLog } from '../../../raft/log/log-replay.js';

export interface StoredRegion {
  readonly meta: RegionMeta;
  /** The region's Raft log, or undefined if the log has no record of the region. */
  readonly log: ReplayedRegion | undefined;
}

export interface StoredRegions {
  readonly clusterId: string;
  readonly storeId: number;
  readonly regions: readonly StoredRegion[];
}

/** @throws ModeError if the workdir does not belong to a cluster; NokvError NOKV_NOT_FOUND, CorruptionError, IoError */
export function readRegions(workdir: string): Promise<StoredRegions> {
  return withDb(createNodeEnv({ keepAccessTimes: true }), workdir, (opened) => {
    const { rows, ...store } = storedRegionsOf(opened);
    const { fs } = opened.db.parts.env;
    const log = replayRaftLog(fs, fs.join(opened.db.workdir, RAFT_DIRECTORY), { bootId: '', synced: undefined });
    const regions = rows.map((meta) => ({ meta, log: log.regions.find((one) => one.regionId === meta.regionId) }));
    return { ...store, regions };
  });
}

export interface RegionRows extends Omit<StoredRegions, 'regions'> {
  readonly rows: RegionMeta[];
}

/** Like `readRegions`, but it does not read the Raft log, which may be corrupt. */
export function readRegionRows(workdir: string, env = createNodeEnv({ keepAccessTimes: true })): Promise<RegionRows> {
  return withDb(env, workdir, storedRegionsOf);
}

/** @throws NokvError NOKV_NOT_FOUND, CorruptionError, IoError */
export function storedRegionsOf({ db: { workdir }, reader }: ClusterDb): RegionRows {
  const bytes = reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  if (bytes === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', 'Cannot read regions: the store has not finished bootstrapping', {
      details: { workdir },
    });
  }
  const { clusterId, storeId, regions } = decodeStoreRow(bytes, workdir);
  const rows = regions.flatMap((regionId) => {
    const found = reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
    return found === undefined ? [] : [decodeRegionMeta(found, workdir)];
  });
  return { clusterId, storeId, rows };
}

async function withDb<T>(env: Env, workdir: string, read: (opened: ClusterDb) => T): Promise<T> {
  const opened = await openClusterDb(env, workdir, { readOnly: true });
  try {
    return read(opened);
  } finally {
    await opened.db.close();
  }
}

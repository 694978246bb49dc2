/** Reads the region metadata in a node's workdir without modifying it. The node may be stopped, crashed or running. */

import { NokvError } from '../../../base/errors.js';
import { RAFT_DIRECTORY } from '../../../base/record-log/raft-log-files.js';
import { decodeRegionMeta, type RegionMeta } from '../../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, regionKey, STORE_KEY } from '../../../cluster/raftstore/region/store-rows.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import { openClusterDb } from '../../../engine/region/cluster-db.js';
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
  return read(workdir, true);
}

/** Like `readRegions`, but it does not read the Raft log, which may be corrupt. */
export async function readRegionRows(workdir: string): Promise<{ storeId: number; rows: RegionMeta[] }> {
  const { storeId, regions } = await read(workdir, false);
  return { storeId, rows: regions.map(({ meta }) => meta) };
}

async function read(workdir: string, readsLog: boolean): Promise<StoredRegions> {
  const env = createNodeEnv({ keepAccessTimes: true });
  const { db, reader } = await openClusterDb(env, workdir, { readOnly: true });
  try {
    const bytes = reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
    if (bytes === undefined) {
      throw new NokvError('NOKV_NOT_FOUND', 'Cannot read regions: the store has not finished bootstrapping', {
        details: { workdir },
      });
    }
    const store = decodeStoreRow(bytes, workdir);
    const directory = env.fs.join(db.workdir, RAFT_DIRECTORY);
    const log = readsLog ? replayRaftLog(db.parts.env.fs, directory, { bootId: '', synced: undefined }) : undefined;
    const regions = store.regions.flatMap((regionId) => {
      const found = reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
      if (found === undefined) return [];
      const region = decodeRegionMeta(found, workdir);
      return [{ meta: region, log: log?.regions.find((one) => one.regionId === regionId) }];
    });
    return { clusterId: store.clusterId, storeId: store.storeId, regions };
  } finally {
    await db.close();
  }
}

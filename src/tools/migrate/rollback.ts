/**
 * Turns a migrated workdir back into an embedded database. The workdir must hold the only replica of every region. It
 * keeps its current rows, including those written while it was part of a cluster. After a crash at any point, a second
 * run continues the rollback.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { byStart, compareStarts, FIRST_KEY } from '../../base/key-range.js';
import { RAFT_DIRECTORY } from '../../base/record-log/raft-log-files.js';
import { formatDuration } from '../../base/text/units.js';
import { TIMESTAMP_MIN } from '../../base/time/timestamp.js';
import { storedTimeOffset } from '../../cluster/raftstore/clock-exchange.js';
import { RECORD_KEY } from '../../cluster/raftstore/cluster/record-row.js';
import { deletion } from '../../cluster/raftstore/mvcc/write-evaluator.js';
import { decodeRegionMeta, type RegionMeta } from '../../cluster/raftstore/region/metadata.js';
import {
  decodeStoreRow,
  KEPT_HISTORY_KEY,
  LOG_KEY,
  CATALOG_COPY_KEY,
  PD_MEMBERS_KEY,
  regionKey,
  STORE_KEY,
  RUNS_KEY,
  SAFE_POINT_KEY,
  TIME_OFFSET_KEY,
} from '../../cluster/raftstore/region/store-rows.js';
import { clearDirectory } from '../../cluster/raftstore/snapshot/clear-directory.js';
import { systemDelete, systemPut } from '../../cluster/raftstore/system-rows.js';
import type { BatchOperation } from '../../engine/batch.js';
import {
  MEMBER_MODES,
  type Mode,
  PREPARING,
  readMode,
  STANDALONE,
  wrongMode,
  writeMode,
} from '../../engine/files/mode-file.js';
import { FAMILY_SYSTEM, locksOf } from '../../engine/key.js';
import { type ClusterDb, continueAbove, openClusterDb } from '../../engine/region/cluster-db.js';
import { LOST_RANGES_KEY } from '../../engine/store-rows/lost-ranges-row.js';
import { decideLocks } from '../../engine/store-rows/stored-locks.js';
import { passFullDisk } from '../../engine/write/disk-room.js';
import { writeProgress } from './progress-file.js';

export interface RollbackOptions {
  /** Returns the operations that move NoKV's own bookkeeping rows; see migrate-workdir.ts. */
  bookkeeping(db: ClusterDb): readonly BatchOperation[];
  /** Starts the store, waits until it has applied its Raft log, calls `then`, and stops the store. */
  withLogApplied(found: Mode, then: (db: ClusterDb) => Promise<void>): Promise<void>;
  /**
   * Called if the cluster time was realigned: the stored expiry times are ahead of the clock by `offsetMs`. Without
   * this function, the rollback of such a store is refused.
   */
  readonly onTimeOffset: ((offsetMs: number) => void) | undefined;
}

/**
 * Returns false if the workdir is already standalone.
 * @throws NokvError NOKV_REFUSED if other replicas exist, a region is missing, or rows would expire late; as
 * `initMember`
 */
export async function rollBack(newEnv: () => Env, workdir: string, options: RollbackOptions): Promise<boolean> {
  const env = newEnv();
  const found = readMode(env.fs, workdir);
  const { storeId, regionId, peerId } = found;
  const note = (stage: 'rollback-started' | 'rolled-back'): void => {
    const member = { store_id: storeId, region_id: regionId, peer_id: peerId };
    writeProgress(env, workdir, { stage, ...member });
  };
  if (found.mode === STANDALONE) return false;
  if (MEMBER_MODES.includes(found.mode)) {
    await options.withLogApplied(found, async (db) => {
      mustBeAlone(db);
      mustHaveAllKeys(db);
      if (options.onTimeOffset === undefined) mustExpireOnTime(db);
      // The later steps ignore the Raft log, which until this sync may be the only durable copy of the last writes.
      await db.db.sync();
      // No store opens a workdir in this mode.
      writeMode(env.fs, workdir, { ...found, mode: PREPARING });
    });
  } else if (found.mode !== PREPARING) {
    throw wrongMode(workdir, found, [STANDALONE]);
  }
  note('rollback-started');
  await resolveLocks(newEnv(), workdir);
  await continueAbove(newEnv(), workdir, [PREPARING]);
  const db = await openClusterDb(env, workdir, { createIfMissing: false }, [PREPARING]);
  try {
    const offsetMs = storedTimeOffset(db);
    if (offsetMs > 0) options.onTimeOffset?.(offsetMs);
    // Expiry is judged in cluster time, or the rows that have expired would be visible again in the embedded database.
    await dropOldVersions(db, env.clock.nowMs() + offsetMs);
    const removed = clusterRows(db);
    if (removed.length > 0) {
      await db.db.commit([...options.bookkeeping(db), ...removed], 'disk');
    }
  } finally {
    await db.db.close();
  }
  const log = env.fs.join(workdir, RAFT_DIRECTORY);
  clearDirectory(env.fs, log);
  if (env.fs.stat(log) !== undefined && env.fs.list(log).length === 0) env.fs.removeDirectory(log);
  writeMode(env.fs, workdir, { mode: STANDALONE });
  note('rolled-back');
  return true;
}

/** An embedded database does not know the offset of a realigned cluster. @throws NokvError NOKV_REFUSED */
function mustExpireOnTime(db: ClusterDb): void {
  const offsetMs = storedTimeOffset(db);
  if (offsetMs <= 0) return;
  const late = `rows with a TTL would expire ${formatDuration(offsetMs)} too late`;
  throw new NokvError('NOKV_REFUSED', `Cannot roll back: the cluster time was realigned, so ${late}`, {
    hint: 'Move the rows with "nokv export --cluster" and "nokv import", or give --accept-late-expiry. See docs/operations/time.md',
  });
}

/**
 * Writes the rows of committed transactions that are still in locks, and removes all locks. The store has the only
 * replica of every primary key and has applied its whole log, so a transaction without a commit record has not
 * committed, and never will.
 */
async function resolveLocks(env: Env, workdir: string): Promise<void> {
  const { db, highestVersion } = await openClusterDb(env, workdir, { createIfMissing: false }, [PREPARING]);
  try {
    const { all, writes } = decideLocks(db);
    await Promise.all(writes.map((write) => db.commit([write], 'os')));
    // A lock may go only when its write is durable.
    await db.sync();
    await Promise.all(all.map(({ family, key }) => db.commit([deletion(locksOf(family), key, highestVersion)], 'os')));
    await db.sync();
  } finally {
    await db.close();
  }
}

/**
 * Compacts away the old MVCC versions. An embedded database never drops an explicitly chosen version, and the cluster's
 * timestamps count as such, so overwritten values would take space forever. If the disk is full, they stay.
 */
async function dropOldVersions(db: ClusterDb, nowMs: number): Promise<void> {
  const rows = regionRows(db);
  const hasWritten = rows.some(({ maxVersion }) => maxVersion >= TIMESTAMP_MIN);
  if (!hasWritten || rows.some(({ keepsHistory }) => keepsHistory)) return;
  db.keepHistoryFrom({ version: db.highestVersion, wallMs: nowMs });
  await db.db.compact().catch(passFullDisk);
}

/** @throws NokvError NOKV_REFUSED; CorruptionError if the replica has lost rows */
function mustBeAlone(db: ClusterDb): void {
  // An embedded database would serve a lost range as if it were complete.
  db.lost.load();
  db.lost.checkRange({ start: undefined, end: undefined });
  for (const { regionId, state, stores } of regionRows(db)) {
    if (state !== 'live') throw staleReplicaError(db.db.workdir, regionId);
    if (stores.size <= 1) continue;
    const others = [...new Set(stores.values())].sort((a, b) => a - b).join(', ');
    throw new NokvError('NOKV_REFUSED', 'Cannot roll back: other stores have replicas, too', {
      details: { workdir: db.db.workdir, region: regionId, stores: others },
      hint:
        `Region ${regionId} has replicas on stores ${others}: remove the others first with ` +
        `"nokv migrate remove-peer --region ${regionId}", and repeat that for each region`,
    });
  }
}

/**
 * The store's regions must cover all keys, or the database would silently lack the other rows. @throws NokvError
 * NOKV_REFUSED
 */
function mustHaveAllKeys(db: ClusterDb): void {
  const rows = regionRows(db).sort(byStart);
  let next: Uint8Array | undefined = FIRST_KEY;
  for (const region of rows) {
    if (next === undefined || compareStarts(region.start, next) !== 0) break;
    next = region.end;
  }
  if (next === undefined) return;
  const message = 'Cannot roll back: the store has only some of the regions, so rows are missing';
  throw new NokvError('NOKV_REFUSED', message, {
    details: { workdir: db.db.workdir, regions: rows.map(({ regionId }) => regionId).join(', ') },
    hint:
      'Start the cluster, give this store every region with "nokv regions add-peer", and remove the other replicas; ' +
      '"nokv export" reads the rows that are here',
  });
}

/**
 * The error for a replica that was removed or never initialized. Rolling it back would silently lose the region's later
 * writes.
 */
function staleReplicaError(workdir: string, region: number): NokvError {
  const message = `Cannot roll back: in region ${region}, the store is no member any more`;
  return new NokvError('NOKV_REFUSED', message, {
    details: { workdir, region },
    hint:
      'Others may have newer rows: roll back the directory of the last member, or add this store with ' +
      `"nokv regions add-peer --region ${region}" and remove the others; "nokv export" reads the rows that are here`,
  });
}

function regionRows(db: ClusterDb): RegionMeta[] {
  const bytes = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  if (bytes === undefined) return [];
  const { workdir } = db.db;
  return decodeStoreRow(bytes, workdir).regions.flatMap((regionId) => {
    const row = db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
    return row === undefined ? [] : [decodeRegionMeta(row, workdir)];
  });
}

/**
 * Returns the operations that delete the store's and the regions' metadata, or none if an earlier run has deleted it.
 */
function clusterRows(db: ClusterDb): BatchOperation[] {
  if (db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1) === undefined) return [];
  const rows = regionRows(db);
  const keys = rows.map(({ regionId }) => regionKey(regionId));
  const kept = rows.some(({ keepsHistory }) => keepsHistory) ? [systemPut(KEPT_HISTORY_KEY, Uint8Array.of(1))] : [];
  return [
    ...[
      CATALOG_COPY_KEY,
      LOG_KEY,
      PD_MEMBERS_KEY,
      RECORD_KEY,
      RUNS_KEY,
      SAFE_POINT_KEY,
      TIME_OFFSET_KEY,
      LOST_RANGES_KEY,
      ...keys,
      STORE_KEY,
    ].map(systemDelete),
    ...kept,
  ];
}

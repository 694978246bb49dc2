/**
 * Makes a standalone workdir the first replica of a cluster, in place. Only the mode file and a few metadata rows are
 * written, whatever the size of the data, and the existing rows become the region's oldest versions. The cluster record
 * names the time at which their history begins. After a crash at any point, a second run continues.
 */

import { drawIdentity } from '../../base/cluster-ids.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { hasHadMembers, mustHaveNoMembers } from '../../base/files/living-members.js';
import { RAFT_DIRECTORY } from '../../base/record-log/raft-log-files.js';
import { runSliced, type SlicedWork } from '../../base/time/sliced-work.js';
import { TIMESTAMP_MIN, timestampOf } from '../../base/time/timestamp.js';
import { ClusterState } from '../../cluster/raftstore/cluster/cluster-state.js';
import { recordPut, storePut } from '../../cluster/raftstore/cluster/initial-metadata.js';
import { encodeRegionMeta, NONE_REFUSED, type RegionMeta } from '../../cluster/raftstore/region/metadata.js';
import { decodeStoreRow, KEPT_HISTORY_KEY, regionKey, STORE_KEY } from '../../cluster/raftstore/region/store-rows.js';
import { clearDirectory } from '../../cluster/raftstore/snapshot/clear-directory.js';
import { systemDelete, systemPut } from '../../cluster/raftstore/system-rows.js';
import { type ClusterRecord, newClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { migratedAt } from '../../cluster/rpc/messages/restore-state.js';
import type { BatchOperation } from '../../engine/batch.js';
import {
  type Mode,
  PREPARING,
  readMode,
  SEEDED,
  STANDALONE,
  wrongMode,
  writeMode,
} from '../../engine/files/mode-file.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';
import type { OpenOptions } from '../../engine/options.js';
import { type ClusterDb, openClusterDb } from '../../engine/region/cluster-db.js';
import { hasOwnVersions } from '../../engine/write/own-versions.js';
import { ConfState } from '../../raft/core/index.js';
import { hasProvisionalId, type Progress, readProgress, writeProgress } from './progress-file.js';

/** The ids that the workdir gets in the cluster. */
export interface ReplicaIds {
  readonly clusterId: string;
  readonly storeId: number;
  readonly regionId: number;
  readonly peerId: number;
  /** True if the operator did not choose `clusterId`. */
  readonly isIdDrawn?: boolean;
}

export interface InitOptions {
  readonly engine?: OpenOptions | undefined;
  /**
   * Keeps all old versions until an operator drops them. Default: true if the application has chosen versions itself.
   */
  readonly keepsHistory?: boolean | undefined;
  /** An abort has an effect only before the workdir is changed. */
  readonly signal?: AbortSignal | undefined;
  /** Returns the operations that move NoKV's own bookkeeping rows; see migrate-workdir.ts. */
  bookkeeping(db: ClusterDb): readonly BatchOperation[];
  /** Starts and stops the store once, which creates its Raft log and proves that it can start. */
  trialStart(member: ReplicaIds): Promise<void>;
}

/**
 * Returns false if the workdir had been initialized before. `newEnv` is called for each open of the database.
 * @throws NokvError NOKV_REFUSED if the workdir was initialized with other ids, NOKV_INVALID for versions ahead of the
 * clock; ModeError, LockedError, CorruptionError, FormatError, IoError
 */
export async function initMember(
  newEnv: () => Env,
  workdir: string,
  member: ReplicaIds,
  options: InitOptions,
): Promise<boolean> {
  const env = newEnv();
  const found = readMode(env.fs, workdir);
  if (found.mode !== STANDALONE) mustBeSame(workdir, found, member);
  if (found.mode === SEEDED) return false;
  if (found.mode !== STANDALONE && found.mode !== PREPARING) {
    throw wrongMode(workdir, found, [STANDALONE]);
  }
  const note = (stage: Progress['stage']): void => {
    const { storeId, regionId, peerId } = member;
    writeProgress(env, workdir, {
      stage,
      store_id: storeId,
      region_id: regionId,
      peer_id: peerId,
      drawn_cluster_id: member.isIdDrawn === true ? member.clusterId : undefined,
    });
  };
  const db = await openClusterDb(env, workdir, { ...options.engine, createIfMissing: false }, [STANDALONE, PREPARING]);
  try {
    if (hasHadMembers(env.fs, workdir)) await mustHaveNoMembers(env, workdir);
    mustBePast(db.highestVersion, env.clock.nowMs());
    const isNew = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1) === undefined;
    const keepsHistory = isNew && (options.keepsHistory ?? (await runSliced(hasHistory(db), env.clock, options)));
    options.signal?.throwIfAborted();
    // This process holds the directory lock now, and the new mode keeps the application from opening the workdir
    // afterwards.
    writeMode(env.fs, workdir, { mode: PREPARING, ...member });
    if (found.mode === PREPARING) await replaceDrawnId(env, db, workdir, member.clusterId);
    note('mode-preparing-written');
    if (isNew) {
      // An earlier rollback may have left Raft log files behind.
      clearDirectory(env.fs, env.fs.join(workdir, RAFT_DIRECTORY));
      const moved = options.bookkeeping(db);
      // The moved rows get the next sequence numbers, and the region's reads must see them.
      const maxVersion = db.highestVersion + moved.length;
      const region = firstRow(member, maxVersion, env.clock.nowMs(), keepsHistory);
      const record = {
        ...newClusterRecord(drawIdentity(env.random)),
        restore: migratedAt(region.nowMs),
      };
      await db.db.commit([...moved, ...rowsOf(member, region, record)], 'disk');
    }
    note('local-catalog-persisted');
  } finally {
    await db.db.close();
  }
  await options.trialStart(member);
  note('raft-seed-initialized');
  writeMode(env.fs, workdir, { mode: SEEDED, ...member });
  note('seeded-finalized');
  return true;
}

/**
 * Replaces the provisional cluster id of a seeded workdir; see `hasProvisionalId`. The workdir is "preparing" while the
 * mode file and the store row differ. After a crash, no store starts on it, and `initMember` completes the change or a
 * rollback undoes it.
 * @throws NokvError NOKV_REFUSED if the id is not provisional; ModeError unless the workdir is seeded; as `initMember`
 */
export async function adoptClusterId(env: Env, workdir: string, clusterId: string): Promise<void> {
  const db = await openClusterDb(env, workdir, { createIfMissing: false }, [SEEDED]);
  try {
    // This process holds the directory lock now, so no store can begin to serve the workdir.
    const found = readMode(env.fs, workdir);
    if (found.mode !== SEEDED || !hasProvisionalId(env.fs, workdir, found)) {
      const message = `Cannot migrate: the workdir belongs to cluster ${found.clusterId}, not to ${clusterId}`;
      throw new NokvError('NOKV_REFUSED', message, { details: { workdir } });
    }
    writeMode(env.fs, workdir, { ...found, mode: PREPARING, clusterId });
    await replaceDrawnId(env, db, workdir, clusterId);
    writeMode(env.fs, workdir, { ...found, clusterId });
  } finally {
    await db.db.close();
  }
}

/**
 * Gives the store row of a preparing workdir the id `clusterId`, but only in place of an id that `migrate init` drew.
 */
async function replaceDrawnId(env: Env, db: ClusterDb, workdir: string, clusterId: string): Promise<void> {
  const row = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  if (row === undefined) return;
  const store = decodeStoreRow(row, workdir);
  const isDrawn = store.clusterId === readProgress(env.fs, workdir)?.drawn_cluster_id;
  if (isDrawn && store.clusterId !== clusterId) {
    await new ClusterState(db, env.log, store).saveStore({ ...store, clusterId });
  }
}

function mustBeSame(workdir: string, found: Mode, member: ReplicaIds): void {
  const names = ['clusterId', 'storeId', 'regionId', 'peerId'] as const;
  const other = names.find((name) => found[name] !== undefined && found[name] !== member[name]);
  if (other === undefined) return;
  const { clusterId, storeId, regionId, peerId } = found;
  const was = `store ${storeId} of cluster ${clusterId}, region ${regionId}, peer ${peerId}`;
  throw new NokvError('NOKV_REFUSED', `Cannot migrate: the workdir was made ${was}`, {
    details: {
      workdir,
      mode: found.mode,
      wanted: String(member[other]),
      was: String(found[other]),
    },
    hint: 'Leave out the ids, or give the same ones; or start over with "nokv migrate rollback"',
  });
}

/**
 * The cluster's timestamps come from the clock, and must exceed all existing versions. @throws NokvError NOKV_INVALID
 */
function mustBePast(version: number, nowMs: number): void {
  if (version < timestampOf(nowMs)) return;
  throw new NokvError('NOKV_INVALID', `Cannot migrate: version ${version} is ahead of the clock`, {
    hint: 'A cluster uses timestamps as versions. Run "nokv migrate plan" for details',
  });
}

/** True if the database holds versions that the application chose itself. @throws CorruptionError */
function* hasHistory({ highestVersion, reader }: ClusterDb): SlicedWork<boolean> {
  if (highestVersion > reader.visibleSeq) return true;
  if (reader.get(FAMILY_SYSTEM, KEPT_HISTORY_KEY, 1) !== undefined) return true;
  return yield* hasOwnVersions(reader.state, TIMESTAMP_MIN);
}

function firstRow(
  { storeId, regionId, peerId }: ReplicaIds,
  maxVersion: number,
  nowMs: number,
  keepsHistory: boolean,
): RegionMeta {
  return {
    regionId,
    state: 'live',
    peerId,
    start: undefined,
    end: undefined,
    epochVersion: 1,
    // A confVersion of 1 marks a region that its stores bootstrap from an empty state. Other stores must get this one
    // by a Raft snapshot.
    confVersion: 2,
    stores: new Map([[peerId, storeId]]),
    addresses: new Map(),
    confState: new ConfState([peerId]),
    leaving: new Map(),
    applied: 1,
    appliedTerm: 1,
    origin: 1,
    maxVersion,
    nowMs,
    safePoint: 0,
    keepFrom: 0,
    keepsHistory,
    refused: NONE_REFUSED,
    parents: [],
    dependsOn: undefined,
    merged: [],
  };
}

function rowsOf(
  { clusterId, storeId, regionId }: ReplicaIds,
  region: RegionMeta,
  record: ClusterRecord,
): BatchOperation[] {
  return [
    systemDelete(KEPT_HISTORY_KEY),
    storePut({ clusterId, storeId, regions: [regionId] }),
    recordPut({ record, proposal: 0 }),
    systemPut(regionKey(regionId), encodeRegionMeta(region)),
  ];
}

/**
 * Refuses and upgrades the workdir of a store or PD member whose cluster version is too low for this build.
 *
 * A node that has served never raises the version by itself. A merge of records spreads the highest version, so one
 * restarted node would make its cluster lock out all older nodes, which may be the majority. The node refuses to start
 * instead, and leaves every file as it is, so that its previous release can go on. The operator either raises the
 * version of the running cluster, or stops all nodes and calls `upgradeStore` for each.
 *
 * The upgrade is one atomic commit, and leaves the Raft log and the locks to the next start. It therefore also works on
 * the workdir of a killed node, and can be repeated after a crash.
 */

import { borrowedEnv } from '../../../base/borrowed-env.js';
import { type Env, SILENT_LOG } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { VERSIONS } from '../../../base/features.js';
import { runOffThread } from '../../../base/files/sync-steps.js';
import { FORMAT_VERSION } from '../../../base/record-log/format-version.js';
import { runAll } from '../../../base/run-all.js';
import { CLUSTER, type Mode, readMode, writeModeSteps } from '../../../engine/files/mode-file.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import { readManifest } from '../../../engine/manifest/manifest-reader.js';
import type { OpenOptions } from '../../../engine/options.js';
import { type ClusterDb, openClusterDb } from '../../../engine/region/cluster-db.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  isBlank,
  isOutdated,
  UPGRADE_HINT,
} from '../../rpc/messages/cluster-record.js';
import { decodeStoreRow, STORE_KEY } from '../region/store-rows.js';
import { ClusterState } from './cluster-state.js';

const { oldest } = VERSIONS.cluster;

/** The field of a mode file that lets `refuseOutdatedWorkdir` skip its read. */
export const CHECKED = { checkedFor: oldest };

export interface StoreUpgrade {
  readonly formatBefore: number;
  readonly format: number;
  /** The cluster versions are undefined for a node that has not heard from its cluster yet. */
  readonly versionBefore: number | undefined;
  readonly version: number | undefined;
}

/**
 * Raises the disk format of a stopped node, and its cluster version to the oldest one that this build supports.
 * @throws LockedError if the node runs; ModeError, CorruptionError, FormatError, IoError; the errors of a wrong key
 */
export async function upgradeStore(env: Env, workdir: string, engine: OpenOptions = {}): Promise<StoreUpgrade> {
  const db = await openClusterDb(env, workdir, { ...engine, createIfMissing: false });
  const close = (): Promise<void> =>
    runAll('Cannot close cleanly: see errors', [() => db.salvager.close(), () => db.db.close()]);
  try {
    await db.salvager.start();
    const { tree } = db.db.parts;
    await tree.upgradeFormat();
    const cluster = clusterStateOf(env, db);
    const versionBefore = versionOf(cluster?.record);
    if (cluster !== undefined) await upgradeRecord(cluster);
    const formats = { formatBefore: tree.formatAtOpen, format: tree.formatVersion };
    await close();
    return { ...formats, versionBefore, version: versionOf(cluster?.record) };
  } catch (error) {
    // A failure to close is only a consequence of the original error, so it is not reported.
    await close().catch(() => undefined);
    throw error;
  }
}

const versionOf = (record = BLANK_RECORD): number | undefined => (isBlank(record) ? undefined : record.version);

/** The merge also sets the encryption rule on a store with a key. A blank record stays, because it names no version. */
async function upgradeRecord(cluster: ClusterState): Promise<void> {
  if (isOutdated(cluster.record)) await cluster.merge({ ...cluster.record, version: oldest });
}

/** Returns undefined if the first start of the node did not finish. @throws CorruptionError, FormatError */
function clusterStateOf({ log }: Env, db: ClusterDb): ClusterState | undefined {
  const row = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  return row && new ClusterState(db, log, decodeStoreRow(row, db.db.workdir));
}

/**
 * Reads the cluster record of a workdir, and changes nothing. @throws ModeError, CorruptionError, FormatError, IoError
 */
export async function storedRecord(env: Env, workdir: string, engine: OpenOptions = {}): Promise<ClusterRecord> {
  const db = await openClusterDb(env, workdir, { ...engine, readOnly: true });
  try {
    return clusterStateOf(env, db)?.record ?? BLANK_RECORD;
  } finally {
    await db.db.close();
  }
}

/**
 * Call this before the engine is opened for writing, which raises the disk format. The read replays the WAL, so it is
 * done only until `admitRecord` has marked the mode file.
 *
 * If the read fails, the open for writing may still succeed, for example by salvaging a table, and `admitRecord` then
 * checks the record. That open would lock the previous release out of a workdir of an older disk format, so such a
 * workdir is refused with the error of the read.
 * @throws NokvError NOKV_FORMAT; as `storedRecord`
 */
export async function refuseOutdatedWorkdir(env: Env, workdir: string, engine?: OpenOptions): Promise<void> {
  if (!needsCheck(readMode(env.fs, workdir))) return;
  // The node needs its executor after this read has closed the database.
  const readEnv = { ...borrowedEnv(env), log: SILENT_LOG };
  const record = await storedRecord(readEnv, workdir, engine).catch((error: unknown) => {
    if (!(error instanceof NokvError) || hasOlderFormat(env, workdir)) throw error;
  });
  if (record !== undefined) refuseOutdated(record, workdir);
}

/** False for an encrypted workdir, whose manifest this function cannot read. All releases with keys open format 5. */
function hasOlderFormat({ fs }: Env, workdir: string): boolean {
  return (readManifest(fs, workdir).header?.formatVersion ?? FORMAT_VERSION) < FORMAT_VERSION;
}

/**
 * Checks the record of a node whose engine is open. A workdir that a migration has not served yet is the only node of
 * its cluster, and can lock out no other, so it is upgraded here. @throws NokvError NOKV_FORMAT; as `upgradeStore`
 */
export async function admitRecord({ fs }: Env, workdir: string, cluster: ClusterState): Promise<void> {
  const mode = readMode(fs, workdir);
  if (mode.mode !== CLUSTER) return upgradeRecord(cluster);
  refuseOutdated(cluster.record, workdir);
  // A node must also start on a full disk, and the mark only saves time.
  if (needsCheck(mode)) await runOffThread(writeModeSteps(fs, workdir, { ...mode, ...CHECKED })).catch(ignoreNokvError);
}

const needsCheck = ({ mode, checkedFor = 0 }: Mode): boolean => mode === CLUSTER && checkedFor < oldest;

function ignoreNokvError(error: unknown): undefined {
  if (!(error instanceof NokvError)) throw error;
}

function refuseOutdated(record: ClusterRecord, workdir: string): void {
  if (!isOutdated(record)) return;
  const message = `Cannot start: ${workdir} is at cluster version ${record.version}, and this release needs ${oldest}`;
  throw new NokvError('NOKV_FORMAT', message, {
    details: { file: workdir, found: record.version, supported: oldest },
    hint: UPGRADE_HINT,
  });
}

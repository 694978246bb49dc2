/**
 * Takes a full backup of a cluster at one timestamp, while clients go on. docs/internals/backups.md explains the
 * design.
 *
 * The tables go to a folder of their own, and the record is written last. A backup without its record does not exist,
 * so a run that is killed harms nothing, and the next run deletes its tables.
 */

import { neededNames, readCatalog } from '../../backup/catalog.js';
import {
  type BackupTable,
  type ClusterBackupRecord,
  compareTables,
  decodeClusterRecord,
  encodeClusterRecord,
  tableName,
} from '../../backup/cluster-backup.js';
import { recordName, TABLES_FOLDER } from '../../backup/format.js';
import { hasLog } from '../../backup/log/coverage.js';
import { isOwnName } from '../../backup/target/own-names.js';
import { putWithHashes } from '../../backup/target/password-hashes.js';
import { claimTarget, locationOf, type TargetClaim } from '../../backup/target/target.js';
import { detach } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { noncePut } from '../../cluster/raftstore/log-backup/log-marker.js';
import { type ClusterRecord, isBlank, pinnedTo, type RecordHolder } from '../../cluster/rpc/messages/cluster-record.js';
import { sumOfTotals } from '../../engine/digest/backup-digest.js';
import { newIdentity } from '../../engine/files/unique-identity.js';
import type { AdminCredentials } from '../../library/client/admin/admin-session.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { resultOf } from '../../library/client/cluster-calls.js';
import type { Credentials } from '../../library/client/credentials.js';
import { type HistoryHold, holdHistory, isHistoryGone } from '../../library/client/history-hold.js';
import { reachCluster, type ReachedCluster } from '../../library/client/reach-cluster.js';
import type { Nodes } from '../../library/client/routing/nodes.js';
import { readUsers } from './backup-users.js';
import { refusePlainTarget } from './plain-target-guard.js';
import { patiently, readSnapshotTables, type SnapshotTablesOptions, type TableSink } from './snapshot-tables.js';
import { SnapshotWitness } from './snapshot-witness.js';

export interface ClusterBackupOptions extends SnapshotTablesOptions {
  /**
   * Receives the size of the tables that are stored so far. It starts at 0 again if the backup has to take a new
   * snapshot.
   */
  readonly onProgress?: ((bytes: number) => void) | undefined;
  readonly bytesPerSecond?: number | undefined;
  /**
   * Receives the snapshot before the first row is read, and again if the backup has to take a new one. The backup
   * releases the hold when it ends, so a caller that needs the history afterwards takes a hold of its own here.
   */
  readonly onSnapshot?: ((hold: HistoryHold) => void | Promise<void>) | undefined;
}

/**
 * The backup starts again if a region wrote without PD at about its time, if its hold has lapsed, or if stores may have
 * gone back.
 */
const SNAPSHOTS_MAX = 3;
/** One call may carry a value of 512 MiB over a slow network. */
const TIMEOUT_MS = 60_000;

/** One node is enough, because the nodes pass the record on. This many are tried. */
const ATTEMPTS_MAX = 3;

export interface ClusterAccess {
  readonly addresses: string | readonly string[];
  readonly credentials: Credentials;
  /** Refuses the nodes of other clusters. */
  readonly records?: RecordHolder;
}

/**
 * Runs `backupCluster` over connections of its own, and notes the time of the backup in the cluster.
 * @throws (rejects) the errors of `connect` and of `backupCluster`
 */
export async function connectAndBackUp(
  env: Env,
  { addresses, credentials, records }: ClusterAccess,
  store: ObjectStore,
  options: ClusterBackupOptions,
): Promise<ClusterBackupRecord> {
  const reaching = reachCluster(env, addresses, { ...credentials, timeoutMs: TIMEOUT_MS }, records);
  try {
    const cluster = await (options.signal ? unlessAborted(reaching, options.signal) : reaching);
    const backup = await backupCluster(env, cluster, store, options);
    await noteLastBackup(env, cluster.nodes, credentials, backup.createdMs);
    return backup;
  } finally {
    // Calls that are still running change no data, so an interrupted backup does not wait for them.
    reaching.then(
      ({ calls, nodes }) => {
        void calls.close();
        nodes.close();
      },
      () => undefined,
    );
  }
}

/**
 * Adds a backup to a target, and returns its record. The caller closes the cluster's client and the store.
 * @throws (rejects) NokvError NOKV_REFUSED without an identity or during a restore, NOKV_HISTORY_GONE if no
 * snapshot stayed readable; TimeoutError; CorruptionError; the errors of `refusePlainTarget`, `claimTarget` and the
 * store; the reason of the signal
 */
export async function backupCluster(
  env: Env,
  cluster: ReachedCluster,
  store: ObjectStore,
  options: ClusterBackupOptions = {},
): Promise<ClusterBackupRecord> {
  const { calls, nodes } = cluster;
  const asking = (): ReturnType<typeof calls.run> => calls.run('back up', { kind: 'status' }, 0);
  const { clusterId } = resultOf('status', await patiently(env, calls, options, asking)).status;
  checkCluster(nodes.record);
  refusePlainTarget(env, nodes.record, store);
  const claim = await claimTarget(store, options.signal);
  try {
    await removeUnusedTables(store, claim, options.signal);
    const run = { env, cluster, store, claim, clusterId, options };
    for (let attempt = 1; ; attempt++) {
      try {
        return await takeBackup(run);
      } catch (error) {
        if (!isHistoryGone(error)) throw error;
        if (attempt === SNAPSHOTS_MAX) throw noStableSnapshot(error);
        options.onRetry?.(snapshotLost(error));
      }
    }
  } finally {
    await claim.release();
  }
}

interface Run {
  readonly env: Env;
  readonly cluster: ReachedCluster;
  readonly store: ObjectStore;
  readonly claim: TargetClaim;
  readonly clusterId: string;
  readonly options: ClusterBackupOptions;
}

/** Makes one attempt, at one snapshot. */
async function takeBackup(run: Run): Promise<ClusterBackupRecord> {
  const { env, cluster, store, claim, clusterId, options } = run;
  const { calls, nodes } = cluster;
  const { restore } = nodes.record;
  // The witness has no connections before `begin`.
  const { witness, hold } = await patiently(env, calls, options, async () => ({
    witness: new SnapshotWitness(env, cluster),
    hold: await holdHistory(env, calls),
  }));
  const folder = newIdentity(env.random);
  let record: ClusterBackupRecord;
  let bytes: Uint8Array;
  try {
    await patiently(env, calls, options, () => witness.begin(hold.at.version));
    await options.onSnapshot?.(hold);
    const users = await patiently(env, calls, options, () => readUsers(env, cluster));
    const tables: BackupTable[] = [];
    const storeTable = sinkOf(run, folder, tables);
    const sink: TableSink = async (family, table, signal) => {
      await patiently(env, calls, { ...options, signal }, () => witness.checkIfDue());
      await storeTable(family, table, signal);
    };
    const ranges = await readSnapshotTables(env, calls, hold, sink, options);
    const evidence = await writeNonce(run, witness);
    // This check also proves that the nonce went to the history that was read.
    await patiently(env, calls, options, () => witness.check());
    // A restore may have begun, and even ended, while this client was learning the record from the nodes.
    checkCluster(nodes.record, restore.revision);
    hold.checkNotRecovered();
    const source = { clusterId, identity: nodes.record.identity, ...evidence };
    const snapshot = { createdMs: Math.floor(hold.wallMs), timestamp: hold.at.version };
    tables.sort(compareTables);
    record = { id: claim.nextId, ...snapshot, ...source, users, ranges, tables, ...sumOfTotals(tables) };
    bytes = encodeClusterRecord(record);
    // A record that a restore would refuse must not be reported as a backup.
    decodeClusterRecord(bytes, locationOf(store, recordName(record.id)));
    await claim.confirm();
  } catch (error) {
    await removeFolder(env, store, `${TABLES_FOLDER}${folder}/`);
    throw error;
  } finally {
    witness.close();
    hold.release();
  }
  const name = recordName(record.id);
  const put = (): Promise<void> => store.put(name, bytes, options.signal);
  // The tables stay if this fails, because the record may have been stored all the same.
  await (record.users instanceof Uint8Array ? putWithHashes(store, name, put) : put());
  return record;
}

/**
 * Writes a random nonce to the cluster, after the last read. Only a cluster that has the history of the backup can have
 * that row, so the follower that reads it proves the backup to be a base of its log. The row has the marks of the
 * stores, because its region may keep it while another region loses writes of the backup. A target without a log needs
 * no write.
 *
 * A backup must work on a cluster that takes no writes. The record then names the nonce all the same, so that no log
 * starts from it.
 */
async function writeNonce(
  { env, cluster, store, options }: Run,
  witness: SnapshotWitness,
): Promise<{ readonly nonce: string }> {
  const { signal } = options;
  const nonce = newIdentity(env.random);
  if (!(await hasLog(store, signal))) return { nonce };
  try {
    // The marks need every region, so they wait through an outage for as long as the write would.
    const patience = {
      ...options,
      patienceMs: Math.min(options.patienceMs ?? Infinity, TIMEOUT_MS),
    };
    const marks = await patiently(env, cluster.calls, patience, () => witness.marks());
    const call = { kind: 'write', conditions: [], operations: [noncePut({ nonce, marks })] } as const;
    const writing = cluster.calls.run('back up', call, 0);
    await (signal === undefined ? writing : unlessAborted(writing, signal));
  } catch (error) {
    signal?.throwIfAborted();
    if (!(error instanceof NokvError) || isHistoryGone(error)) throw error;
    env.log.write('warn', 'the change log may not start from this backup', {
      reason: error.message,
    });
  }
  return { nonce };
}

/** Returns a sink that stores each table in the folder, and appends it to `tables`. */
function sinkOf({ env, store, options }: Run, folder: string, tables: BackupTable[]): TableSink {
  const limiter = new RateLimiter(env.clock, options.bytesPerSecond);
  let storedBytes = 0;
  options.onProgress?.(0);
  return async (family, { content, first, last, ...facts }, signal) => {
    const name = tableName(folder, tables.length + 1);
    // The keys are views of the response, which they must not keep in memory.
    const keys = { first: detach(first, 0, first.length), last: detach(last, 0, last.length) };
    tables.push({ name, family, ...keys, bytes: content.length, ...facts });
    await limiter.take(content.length, signal);
    await store.put(name, content, signal);
    storedBytes += content.length;
    options.onProgress?.(storedBytes);
  };
}

/**
 * Deletes the tables of runs that were killed. Nothing is deleted while a record is unreadable, because it may need any
 * table.
 */
async function removeUnusedTables(
  store: ObjectStore,
  claim: TargetClaim,
  signal: AbortSignal | undefined,
): Promise<void> {
  const needed = neededNames(await readCatalog(store, signal));
  if (needed === undefined) return;
  const listed = await store.list(TABLES_FOLDER, signal);
  const unused = listed.filter(({ name }) => isOwnName(name) && !needed.has(name));
  await claim.confirm();
  for (const { name } of unused) await store.remove(name, signal);
}

/** Frees the space of a failed attempt. If that fails too, the next backup or prune does it. */
async function removeFolder(env: Env, store: ObjectStore, folder: string): Promise<void> {
  try {
    for (const { name } of await store.list(folder)) if (isOwnName(name)) await store.remove(name);
  } catch (error) {
    env.log.write('warn', 'tables of a failed backup left behind', { error: String(error) });
  }
}

/** `restoreRevision` is the revision of `restore` before the snapshot was taken. @throws NokvError NOKV_REFUSED */
function checkCluster(record: ClusterRecord, restoreRevision = record.restore.revision): void {
  const { identity, restore } = record;
  if (identity === 0 || isBlank(record)) {
    throw new NokvError('NOKV_REFUSED', 'Cannot back up the cluster: it has no identity yet', {
      hint: 'Start all its nodes, and try again. Until then, use "nokv export --cluster"',
    });
  }
  if (restore.value === 0 && restore.revision === restoreRevision) return;
  throw new NokvError('NOKV_REFUSED', 'Cannot back up the cluster: a restore is filling it', {
    hint: 'Wait for "nokv backup restore". If it was interrupted, run it again',
  });
}

function snapshotLost(cause: unknown): NokvError {
  const message = 'Cannot go on: a region no longer serves the snapshot of the backup';
  return new NokvError('NOKV_HISTORY_GONE', message, { cause });
}

function noStableSnapshot(cause: unknown): NokvError {
  const message = `Cannot back up: regions have refused ${SNAPSHOTS_MAX} snapshots in a row`;
  return new NokvError('NOKV_HISTORY_GONE', message, {
    cause,
    hint:
      'This happens if PD keeps failing, all stores restart, stores are put back to older copies, ' +
      'or the cluster is out of reach for minutes. Run "nokv doctor --cluster"',
  });
}

/**
 * Notes the time of a completed full backup in the cluster record, from which the cluster page and the metrics take it.
 * The backup is complete without the note, so a failure is only logged.
 */
async function noteLastBackup(
  env: Env,
  { record, addresses }: Pick<Nodes, 'record' | 'addresses'>,
  credentials: AdminCredentials,
  createdMs: number,
): Promise<void> {
  const admin = new ClusterAdmin([], { ...credentials, env, records: pinnedTo({ record }) });
  // The revision decides, and not the time, so that one backup under a wrong clock does not hide all later ones.
  const lastBackup = { value: createdMs, revision: record.lastBackup.revision + 1 };
  let reason = '';
  for (const address of addresses.slice(0, ATTEMPTS_MAX)) {
    try {
      await admin.call('record', address, { kind: 'record', merge: { ...record, lastBackup } });
      return;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      reason = error.message;
    }
  }
  env.log.write('warn', 'cannot note the time of the backup in the cluster', { reason });
}

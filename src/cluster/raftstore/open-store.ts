/**
 * Opens a workdir as a store of a cluster: first the engine, then the Raft log, then the replicas.
 *
 * An empty workdir becomes a store only with `--init` or `--join`. Without them it is rejected, because it may be the
 * replacement of a lost disk, and a store that has forgotten its votes must not pass for a new one.
 */

import { cacheBytesFor } from '../../base/default-sizes.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { OWNER_ONLY } from '../../base/files/file-access.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { runOffThread, type SyncSteps } from '../../base/files/sync-steps.js';
import { runAll } from '../../base/run-all.js';
import { makeDirectorySteps } from '../../engine/files/durable-directory.js';
import {
  CLUSTER,
  hasDatabase,
  hasMode,
  MODE_TEMP_NAME,
  readMode,
  SEEDED,
  writeModeSteps,
} from '../../engine/files/mode-file.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';
import type { OpenOptions } from '../../engine/options.js';
import { type ClusterDb, openClusterDb } from '../../engine/region/cluster-db.js';
import { withEncryptionOf } from '../../engine/unlock-workdir.js';
import { DEFAULT_RAFT_LOG_OPTIONS, RaftLogStore, type RaftLogOptions } from '../../raft/log/raft-log-store.js';
import type { Transport } from '../rpc/services.js';
import { ClusterState } from './cluster/cluster-state.js';
import { initialRows } from './cluster/initial-metadata.js';
import { admitRecord, CHECKED, refuseOutdatedWorkdir } from './cluster/upgrade-store.js';
import { RunHistory } from './lifecycle/run-history.js';
import { refuseHalfSetAside } from './lifecycle/set-aside.js';
import { type InitialRegion, regionsOfStore, wholeRegion } from './region/initial-regions.js';
import {
  decodeLogRow,
  decodeStoreRow,
  encodeLogRow,
  LOG_KEY,
  RUNS_KEY,
  STORE_KEY,
  type StoreRow,
} from './region/store-rows.js';
import type { Regions } from './regions.js';
import { withRejoinHint } from './repair/corrupt-store.js';
import type { StoreOptions } from './store-components.js';
import { Store } from './store.js';
import { systemPut } from './system-rows.js';

export interface OpenStoreOptions extends StoreOptions {
  /** The store ids of the replicas of a cluster that starts with a single region. */
  readonly members: readonly number[];
  /** The regions with which the cluster starts. If present, `members` is ignored. */
  readonly regions?: readonly InitialRegion[] | undefined;
  /** Initializes an empty workdir, and takes part in the bootstrap of a new cluster (`--init`). */
  readonly isFirstStart: boolean;
  /** Initializes an empty workdir, and waits until an existing cluster adds replicas to it (`--join`). */
  readonly isJoining?: boolean | undefined;
  /** A PD member takes the cluster record from the stores, and never creates one. */
  readonly isPdMember?: boolean | undefined;
  readonly engine?: OpenOptions | undefined;
  readonly raftLog?: RaftLogOptions | undefined;
  /** The workdir modes that are accepted. Defaults to the modes of a cluster store. */
  readonly modes?: readonly string[] | undefined;
}

export interface OpenedStore {
  readonly store: Store;
  readonly regions: Regions;
  /** Has the cluster record. Pass its version to `hasFeature` before a newer format or call is used. */
  readonly cluster: ClusterState;
  readonly db: ClusterDb;
  readonly log: RaftLogStore;
  close(): Promise<void>;
}

/**
 * @throws NokvError NOKV_NOT_FOUND for an empty workdir without `isFirstStart`, NOKV_REFUSED for one of another cluster
 * or store, NOKV_FORMAT for an outdated cluster version; ModeError, LockedError, CorruptionError, FormatError, IoError
 */
export async function openStore(
  given: Env,
  workdir: string,
  options: OpenStoreOptions,
  transport: Transport,
): Promise<OpenedStore> {
  const others = [...options.addresses].flatMap(([id, address]) => (id === options.storeId ? [] : [address]));
  refuseHalfSetAside(given.fs, workdir, others);
  await runOffThread(prepareSteps(given, workdir, options));
  const explained = (error: unknown): unknown =>
    withRejoinHint(given.fs, error, workdir, options.isPdMember === true, others);
  const engine = { ...options.engine, createIfMissing: isNew(options) };
  const db = await refuseOutdatedWorkdir(given, workdir, options.engine)
    .then(() => openClusterDb(given, workdir, engine, options.modes))
    .catch((error: unknown) => {
      throw explained(error);
    });
  const env = withEncryptionOf(given, db.db.parts.env);
  let log: RaftLogStore | undefined;
  let store: Store | undefined;
  try {
    await db.salvager.start();
    db.lost.load();
    const cluster = new ClusterState(db, env.log, await storeRow(env, db, workdir, options));
    await admitRecord(given, workdir, cluster);
    if (cluster.store.clusterId === '' && options.clusterId !== '') {
      await cluster.saveStore({ ...cluster.store, clusterId: options.clusterId });
    }
    const position = db.reader.get(FAMILY_SYSTEM, LOG_KEY, 1);
    const synced = position === undefined ? undefined : decodeLogRow(position, workdir);
    log = await RaftLogStore.open(env, db.db.workdir, synced, options.raftLog ?? defaultRaftLogOptions(env));
    const lastRuns = db.reader.get(FAMILY_SYSTEM, RUNS_KEY, 1);
    const runs = new RunHistory(env.clock, options.storeId, log, lastRuns, workdir);
    // Opening the log has started a new segment. The engine must record that segment before anything is written to it.
    const rows = [systemPut(LOG_KEY, encodeLogRow(log.position)), systemPut(RUNS_KEY, runs.row)];
    await db.db.commit(rows, 'disk');
    transport.clusterId = cluster.store.clusterId;
    const firstRegions = firstRegionsOf(options);
    const founding = firstRegions.find(({ start }) => start === undefined || start.length === 0);
    const foundingRegion = options.isPdMember === true ? undefined : founding?.regionId;
    const parts = { env, db, log, runs, transport, cluster, firstRegions, foundingRegion };
    store = new Store(parts, options);
    const { regions } = store;
    // A seeded workdir may be rolled back. It keeps that right if loading the replicas fails, and must lose it before
    // they run.
    const mode = readMode(env.fs, workdir);
    if (mode.mode === SEEDED) {
      await runOffThread(writeModeSteps(given.fs, workdir, { ...mode, mode: CLUSTER, ...CHECKED }));
    }
    store.start();
    return { store, regions, cluster, db, log, close: closerOf(store, log, db) };
  } catch (error) {
    await closerOf(store, log, db)().catch(() => undefined);
    throw explained(error);
  }
}

const firstRegionsOf = ({ regions, members }: OpenStoreOptions): readonly InitialRegion[] =>
  regions ?? [wholeRegion(members)];

const isNew = ({ isFirstStart, isJoining = false }: OpenStoreOptions): boolean => isFirstStart || isJoining;

/**
 * After a failed start, the store or the log may be missing. The store stops first, because its ticks use the others.
 */
function closerOf(store: Store | undefined, log: RaftLogStore | undefined, db: ClusterDb): () => Promise<void> {
  return () =>
    runAll('Cannot close cleanly: see errors', [
      () => {
        store?.close();
        db.salvager.close();
      },
      () => store?.idle(),
      () => {
        log?.close();
      },
      () => db.db.close(),
    ]);
}

const EMPTY_STORE_HINT =
  'Start the stores of a new cluster once with --init; ' +
  'if this store is added to a cluster or lost its disk, start it with --join; see docs/operations/cluster.md';
const EMPTY_MEMBER_HINT =
  'Start the PD members once with --init if PD is new or all of its disks are lost; ' +
  'if this member is added to PD or only this member lost its disk, start it with --join';

function* prepareSteps(env: Env, workdir: string, options: OpenStoreOptions): SyncSteps {
  const { fs } = env;
  if (hasMode(fs, workdir)) return;
  // This is a standalone database. Opening the engine reports that with the right error.
  if (hasDatabase(fs, workdir)) return;
  const files = fs.stat(workdir) === undefined ? [] : fs.list(workdir);
  if (files.some((name) => name !== MODE_TEMP_NAME && !isStrayName(name))) {
    throw new NokvError('NOKV_INVALID', `Cannot start in ${workdir}: it holds other files`, {
      details: { workdir },
      hint: 'Give the store a directory of its own',
    });
  }
  if (!isNew(options)) {
    throw new NokvError('NOKV_NOT_FOUND', 'Cannot start: the workdir is empty', {
      details: { workdir, storeId: options.storeId },
      hint: options.isPdMember === true ? EMPTY_MEMBER_HINT : EMPTY_STORE_HINT,
    });
  }
  yield* makeDirectorySteps(fs, workdir, OWNER_ONLY);
  const { clusterId, storeId } = options;
  yield* writeModeSteps(fs, workdir, { mode: CLUSTER, clusterId, storeId, ...CHECKED });
}

/** Reads the store row and checks it against the options. At the first start, writes the initial rows instead. */
async function storeRow(env: Env, db: ClusterDb, workdir: string, options: OpenStoreOptions): Promise<StoreRow> {
  const { clusterId, storeId, isJoining = false } = options;
  const bytes = db.reader.get(FAMILY_SYSTEM, STORE_KEY, 1);
  if (bytes === undefined) {
    if (!isNew(options)) {
      throw new NokvError('NOKV_NOT_FOUND', 'Cannot start: the initialization of the workdir did not finish', {
        details: { workdir },
        hint: 'Start the node with --init again',
      });
    }
    const first = firstRegionsOf(options);
    const row = { clusterId, storeId, regions: regionsOfStore(first, storeId) };
    const isMember = first.some(({ storeIds }) => storeIds.includes(storeId));
    await db.db.commit(initialRows(row, env.random, isJoining || !isMember), 'disk');
    return row;
  }
  const row = decodeStoreRow(bytes, workdir);
  if (row.storeId !== storeId) throw foreign(workdir, 'store', String(row.storeId), String(storeId));
  if (clusterId === '' || row.clusterId === '' || clusterId === row.clusterId) return row;
  throw foreign(workdir, 'cluster', row.clusterId, clusterId);
}

function foreign(workdir: string, what: string, found: string, wanted: string): NokvError {
  return new NokvError('NOKV_REFUSED', `Cannot start: the workdir belongs to ${what} ${found}`, {
    details: { workdir, found, wanted },
    hint: 'Check workdir, cluster id and store id of this node',
  });
}

/** The cache of entries shrinks with the memory, like the engine's. */
function defaultRaftLogOptions({ threadMemory }: Env): RaftLogOptions {
  const { segmentBytes, cacheBytes } = DEFAULT_RAFT_LOG_OPTIONS;
  return {
    segmentBytes,
    cacheBytes: cacheBytesFor(threadMemory?.limitBytes ?? Infinity, cacheBytes),
  };
}

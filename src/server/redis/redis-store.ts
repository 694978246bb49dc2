/** Opens the storage behind `nokv redis`, an embedded database or a cluster, together with its gateway backend. */

import type { FollowBackupOptions } from '../../backup/log/follow-database.js';
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { Db } from '../../engine/db.js';
import type { OpenOptions } from '../../engine/options.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../library/client/connect-to.js';
import { type ConnectOptions, reachCluster } from '../../library/client/reach-cluster.js';
import type { Nodes } from '../../library/client/routing/nodes.js';
import { loadOptions, openAlone } from '../../library/embedded/open-workdir.js';
import type { UserStore } from '../../redis/acl/user-store.js';
import type { Backend } from '../../redis/backend.js';
import { ClusterBackend } from '../../redis/backend/cluster/cluster-backend.js';
import { openEmbeddedBackend } from '../../redis/backend/embedded/embedded-backend.js';
import { GatewayLink } from '../../redis/backend/relay/gateway-link.js';
import type { GatewayConfig } from '../../redis/config/config.js';
import type { GroupOptions } from '../../redis/group/gateway-group.js';
import { totalKeysOf } from '../../redis/keyspace/key-counts.js';
import { WorkdirUsers } from '../access/workdir-users.js';
import type { LocalCatalog } from './cluster-users.js';

export interface RedisStore {
  /** The TLS texts of the connections to a cluster. */
  readonly tls?: ConnectOptions['tls'];
  readonly backend: Backend;
  /** Undefined if the gateway can serve only the default user. */
  readonly users: UserStore | undefined;
  /** See UserOptions. It returns true on a cluster that has a secret. */
  readonly defaultNeedsPassword?: () => boolean;
  /** Present on a cluster. */
  readonly group?: Omit<GroupOptions, 'listener'>;
  /** Called with the settings of the gateway, before it accepts a client. */
  configure?(config: GatewayConfig): void;
  /** The main storage metrics, for the INFO command. */
  figures(): ReadonlyMap<string, string | number>;
  /** All storage metrics, for /debug/vars. */
  stats(): object;
  /** The approximate number of live keys. */
  keyCount(): Promise<number>;
  /** Makes all writes durable, and then closes the storage. */
  close(): Promise<void>;
}

/** How long `close` waits for commands that are still running in the cluster. */
const CLOSE_MS = 3000;

/** Loads the options file. @throws NokvError NOKV_INVALID for an option that the gateway cannot work with */
export async function optionsOf(file: string | undefined): Promise<OpenOptions> {
  const given: OpenOptions = file === undefined ? {} : await loadOptions(file);
  if ((given.hotKeyWriteLimit ?? 0) === 0) return given;
  // The engine rejects a batch as a whole, and the gateway batches the writes of many clients.
  throw new NokvError('NOKV_INVALID', 'Cannot serve with hotKeyWriteLimit', {
    hint: 'Leave the option out: the writes of one key would be refused together with those of other clients',
  });
}

/** Where and how a gateway keeps the change log of its database. */
export interface BackupSettings extends FollowBackupOptions {
  readonly target: string;
  /** Aborts the wait for a new target. */
  readonly startSignal?: AbortSignal | undefined;
}

/**
 * The gateway keeps its key count and its pending writes in memory, so it must be the only writer. @throws as `open`
 * and `followBackup`
 */
export async function openDatabaseStore(
  env: Env,
  workdir: string,
  options: OpenOptions,
  backup?: BackupSettings,
): Promise<RedisStore> {
  const db = await openAlone(env, workdir, options);
  try {
    const users = new WorkdirUsers(db);
    if (backup !== undefined) {
      // The follower starts before the backend, because the times of earlier writes would be unknown.
      const { followBackup } = await import('../../backup/log/follow-database.js');
      const { target, startSignal, ...rest } = backup;
      const rewriteUsers = (): Promise<void> => users.rewrite();
      // The full backup of a database with rows may take too long for its clients to wait.
      const awaitsCheckpoint = [...db.scan({ limit: 1 })].length === 0;
      await followBackup(db.parts, target, rest, { outlastsOutage: true, awaitsCheckpoint, rewriteUsers, startSignal });
    }
    const backend = await openEmbeddedBackend(env, db);
    return {
      backend,
      users,
      figures: () => databaseMetrics(db),
      stats: () => db.stats(),
      keyCount: () => totalKeysOf(backend),
      close: async () => {
        await backend.close();
        try {
          await db.sync();
        } finally {
          await db.close();
        }
      },
    };
  } catch (error) {
    await db.close();
    throw error;
  }
}

export interface ClusterPlace extends ClusterFlags {
  /** If set, the nodes of any other cluster are refused. */
  readonly clusterId?: string;
  /** If true, the users of the cluster are not read, which needs no administrator's rights. */
  readonly ignoresUsers?: boolean;
  /** A store sets these three for its own gateway. */
  readonly catalogCopy?: LocalCatalog | undefined;
  readonly storeId?: number;
  readonly witnessOf?: Nodes['witnessOf'];
}

/** @throws as `connect` and `openClusterUsers` */
export async function openClusterStore(env: Env, place: ClusterPlace): Promise<RedisStore> {
  const options = { ...credentialsOf(place), clusterId: place.clusterId ?? '' };
  const { WorkerThreads } = await import('./worker-threads.js');
  const { openClusterUsers } = await import('./cluster-users.js');
  // A store must not end because of its gateway. The name of a new pod, for example, may not lead to that pod yet.
  const warn = (error: unknown): void =>
    env.log.write('warn', 'the Redis gateway waits for a node', { message: String(error) });
  const onUnreached = place.catalogCopy && warn;
  const cluster = await reachCluster(env, seedAddressesOf(place), options, place.recordHolder, onUnreached);
  cluster.nodes.localStoreId = place.storeId ?? 0;
  cluster.nodes.witnessOf = place.witnessOf;
  const credentials = { ...options, records: place.recordHolder };
  const source = { nodes: cluster.nodes, credentials, local: place.catalogCopy };
  const opening = place.ignoresUsers === true ? undefined : openClusterUsers(env, source);
  const users = await opening?.catch((error: unknown) => {
    cluster.nodes.close();
    throw error;
  });
  const workers = new WorkerThreads(env, cluster.nodes, options);
  const backend = new ClusterBackend(env, cluster, { workers });
  // Only a cluster with a secret has users. A gateway that logs in with a certificate has no other sign of the secret.
  const hasLogin =
    (options.secret ?? options.user ?? (place.ignoresUsers === true ? options.tls?.cert : undefined)) !== undefined;
  return {
    backend,
    users,
    defaultNeedsPassword: () => hasLogin || (users !== undefined && users.catalog.users.length > 0),
    group: { link: new GatewayLink(env, cluster), cursors: backend.cursors },
    configure: (config) => {
      if (place.catalogCopy !== undefined) backend.shareThread(config);
    },
    figures: () => new Map([['cluster', place.cluster ?? '']]),
    stats: () => ({}),
    tls: options.tls,
    keyCount: () => totalKeysOf(backend),
    close: async () => {
      users?.close();
      // Without a quorum the running commands would never finish, so the wait is bounded.
      const isOver = new Promise<void>((resolve) => env.clock.setTimer(CLOSE_MS, resolve));
      await Promise.race([backend.close().then(() => cluster.calls.close()), isOver]);
      cluster.nodes.close();
      await workers.close();
    },
  };
}

function databaseMetrics(db: Db): ReadonlyMap<string, string | number> {
  const { entries, wal, value_log: valueLog, flush, compaction, write, memtable } = db.stats();
  return new Map<string, string | number>([
    ['stored_entries', entries],
    ['memtable_bytes', memtable.bytes],
    ['wal_bytes', wal.bytes],
    ['value_log_bytes', valueLog.bytes],
    ['flush_pending', flush.pending],
    ['compaction_backlog', compaction.backlog],
    ['sync_count', write.sync_count],
    ['throttle_mode', write.throttle_mode],
    ['write_failed', write.is_failed ? 1 : 0],
  ]);
}

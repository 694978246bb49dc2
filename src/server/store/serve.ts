/**
 * The process behind `nokv serve`: a store node on the real machine, with an optional HTTP endpoint and Redis gateway.
 */

import type { CallerCheck, Log, TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { type NodeTls, tlsOf } from '../../cluster/config/tls-files.js';
import type { InitialRegion } from '../../cluster/raftstore/region/initial-regions.js';
import { addressOf } from '../../cluster/rpc/address.js';
import { pinnedTo } from '../../cluster/rpc/messages/cluster-record.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import type { HeldCredentials } from '../../env/metrics/http-access.js';
import type { MetricsServer } from '../../env/metrics/metrics-server.js';
import { clientsRoom } from '../../env/net/descriptor-budget.js';
import type { LogOptions } from '../../env/node-env.js';
import { claimThreadPool } from '../../env/pooled-calls.js';
import { loadOptions } from '../../library/embedded/open-workdir.js';
import { gateOf } from '../access/http-gate.js';
import { type AccessFiles, type NodeAccess, openNodeAccess } from '../access/node-access.js';
import { ownUserCheck } from '../access/own-user.js';
import type { CacheFlags } from '../redis/cache-options.js';
import type { RedisNode } from '../redis/redis-node.js';
import type { Inspector } from './inspections.js';
import type { IntegrityOptions } from './integrity-checks.js';
import { healthOf, readinessOf, startEndpoint, warningsOf } from './node-endpoint.js';
import { type MonitorOptions, NodeMonitor } from './node-monitor.js';
import { type ClusterNode, DEFAULT_TIMES, startNode } from './node.js';
import { SteeredLogs } from './steered-log.js';

export interface ServeOptions extends AccessFiles, MonitorOptions, LogOptions, IntegrityOptions {
  readonly clusterId: string;
  readonly storeId: number;
  readonly listen: string;
  /** The name of the machine. Default: the host of its address. */
  readonly host?: string | undefined;
  readonly stores: readonly StoreAddress[];
  /** The regions of a new cluster. Default: one region on all stores. */
  readonly regions?: readonly InitialRegion[] | undefined;
  /** The addresses of PD's members. Absent in a cluster without PD. */
  readonly pd?: readonly string[] | undefined;
  readonly isFirstStart: boolean;
  readonly isJoining?: boolean | undefined;
  readonly metrics?: string | undefined;
  /** If set, the node also runs a Redis gateway. */
  readonly redis?: ServedRedis | undefined;
  readonly inspector?: Inspector | undefined;
  readonly optionsFile?: string | undefined;
  readonly allowEverybody: boolean;
  /** If true, only the user of this process and root are served (own-user.ts). */
  readonly isOwnUserOnly?: boolean | undefined;
  readonly tickMs?: number | undefined;
  /** The thresholds of automatic splits; see NodeOptions. */
  readonly regionBytes?: number | undefined;
  readonly regionRows?: number | undefined;
  readonly snapshotRate?: number | undefined;
}

export interface ServedRedis {
  readonly address: string;
  readonly password: string | undefined;
  /**
   * Serves the port with the node's certificate. `mutual` also requires a client certificate from the node's CA.
   * `none` is plain TCP, which is the default only on a node without TLS.
   */
  readonly tls?: 'server' | 'mutual' | 'none' | undefined;
  /** The value of Redis' notify-keyspace-events setting. */
  readonly keyspaceEvents?: string | undefined;
  readonly cache?: CacheFlags | undefined;
  /** See GatewayConfigInput. */
  readonly sentinelName?: string | undefined;
  readonly announcedAddress?: string | undefined;
  readonly nokvVersion: string;
}

export interface ServedNode {
  readonly address: string;
  readonly metricsUrl: string | undefined;
  readonly redisAddress: string | undefined;
  /** The fatal error that has stopped the store, or '' while it runs. */
  readonly failure: string;
  /** Resolves with that error. */
  readonly failed: Promise<NokvError>;
  stop(): Promise<void>;
}

/** @throws what startNode throws; NokvError NOKV_INVALID, IoError */
export async function serve(options: ServeOptions): Promise<ServedNode> {
  claimThreadPool();
  const logs = new SteeredLogs(options);
  const env = logs.createEnv();
  const { tickMs = DEFAULT_TIMES.tickMs } = options;
  const engine = options.optionsFile === undefined ? {} : await loadOptions(options.optionsFile);
  const own = options.stores.find(({ storeId }) => storeId === options.storeId);
  const tls = tlsOf(env, options, own?.address ?? options.listen);
  checkRedisTls(options.redis, tls.tls);
  const checkCaller = options.isOwnUserOnly === true ? await ownUserCheck(env) : undefined;
  const monitor = new NodeMonitor(env, options, tls.tls);
  const access = openNodeAccess(env, options, logs.auditLog);
  const node = await startNode(env, {
    ...options,
    ...tls,
    listen: addressOf(options.listen),
    secret: access.secret,
    auditLog: access.auditLog,
    checkCaller,
    times: { ...DEFAULT_TIMES, tickMs },
    engine,
    clientsRoom: roomOf(options),
    localViews: monitor.view,
  });
  logs.follow(node.cluster);
  let metrics: MetricsServer | undefined;
  let redis: RedisNode | undefined;
  monitor.start(node, { stats: () => redis?.gatewayStats() ?? {} });
  // With TLS the endpoint requires a certificate of the cluster, so the node's own key needs no further guard.
  const credentials = (): HeldCredentials => {
    return { password: redis?.password ?? '', hasClusterKey: false, hasServerKey: false };
  };
  const stop = async (): Promise<void> => {
    access.close();
    await redis?.stop();
    await metrics?.close();
    monitor.close();
    await node.close();
  };
  try {
    const source = {
      stats: () => monitor.stats(),
      health: () => healthOf(node),
      readiness: readinessOf(node.store),
      warnings: () => warningsOf(node),
      credentials,
      checkCaller,
      gate: gateOf(node, access.secret, 'store'),
    };
    metrics = await startEndpoint(source, options.metrics, options.allowEverybody, tls.tls);
    redis = await startRedis(options, node, access, tls.tls, checkCaller, logs.logWithDefault('warn'));
    return {
      address: node.server.address,
      metricsUrl: metrics?.url,
      redisAddress: redis?.addresses[0],
      get failure() {
        return node.store.failure;
      },
      failed: node.store.failed,
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/**
 * The number of clients that each server of the node has descriptors for. The store and its gateway share them equally.
 */
function roomOf({ redis }: ServeOptions): number {
  return Math.ceil(clientsRoom() / (redis === undefined ? 1 : 2));
}

/**
 * @throws NokvError NOKV_INVALID if the Redis port needs a certificate that is not given, or if the node has TLS and
 * the operator has not chosen whether that port uses it
 */
function checkRedisTls(redis: ServedRedis | undefined, tls: NodeTls | undefined): void {
  if (redis === undefined || redis.tls === 'none') return;
  if (redis.tls !== undefined && tls === undefined) {
    throw new NokvError('NOKV_INVALID', 'Cannot use --redis-tls: the node has no certificate', {
      hint: 'Give --tls-cert, --tls-key and --tls-ca',
    });
  }
  if (redis.tls === undefined && tls !== undefined) {
    const message = `Cannot serve Redis at ${redis.address}: the node has TLS, but this port would send passwords and rows in plain text`;
    throw new NokvError('NOKV_INVALID', message, {
      hint: 'Give --redis-tls. For a plain port, give --no-redis-tls or set NOKV_SERVE_REDIS_TLS=false',
    });
  }
}

/** Returns the node's certificate and key without its CA. Getters make the result follow a reload. */
function withoutCa(tls: NodeTls): TlsMaterial {
  return {
    get cert() {
      return tls.cert;
    },
    get key() {
      return tls.key;
    },
  };
}

/** The gateway is an ordinary client of the cluster. This node's address comes first in its list. */
async function startRedis(
  options: ServeOptions,
  { cluster: state, regions }: ClusterNode,
  access: NodeAccess,
  tls: NodeTls | undefined,
  checkCaller: CallerCheck | undefined,
  log: Log,
): Promise<RedisNode | undefined> {
  const { redis, storeId, stores, secret, secretFile, certFile, keyFile, caFile } = options;
  if (redis === undefined) return undefined;
  const address = addressOf(redis.address);
  if ('path' in address) throw new NokvError('NOKV_INVALID', 'Cannot serve Redis at a path');
  const own = stores.filter((store) => store.storeId === storeId);
  const cluster = [...new Set([...own, ...stores])].map((store) => store.address).join(',');
  const files = { 'tls-ca': caFile, 'tls-cert': certFile, 'tls-key': keyFile };
  const material =
    tls === undefined || redis.tls === 'none' ? undefined : redis.tls === 'server' ? withoutCa(tls) : tls;
  const witnessOf = (regionId: number) => regions.witnessOf(regionId);
  const local = { recordHolder: pinnedTo(state), catalogCopy: state.access, storeId, witnessOf };
  const { startRedisNode } = await import('../redis/redis-node.js');
  return startRedisNode({
    workdir: undefined,
    cluster: { cluster, secret, 'secret-file': secretFile, ...files, tls, ...local },
    auditLog: access.secret && access.auditLog,
    address: material === undefined ? address : undefined,
    // If the node also requires a secret, a certificate alone must not open its data.
    tls: material && {
      ...address,
      material,
      isCertificateEnough: (secret ?? secretFile) === undefined,
    },
    password: redis.password,
    checkCaller,
    keyspaceEvents: redis.keyspaceEvents,
    cache: redis.cache,
    sentinelName: redis.sentinelName,
    announcedAddress: redis.announcedAddress,
    appendFsync: 'always',
    clientsMax: 10_000,
    clientsRoom: roomOf(options),
    isProtected: true,
    timeoutSeconds: 0,
    slowlogMicroseconds: 10_000,
    // A script blocks the thread that also runs Raft, so it must end before the election timeout of the other nodes.
    scriptMsMax: 400,
    nokvVersion: redis.nokvVersion,
    amongFiles: false,
    log,
  });
}

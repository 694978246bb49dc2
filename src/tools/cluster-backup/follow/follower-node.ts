/** The process behind `nokv backup follow`: the target, the metrics endpoint, and the follower of a cluster. */

import type { LogFollower } from '../../../backup/log/follower.js';
import type { LogLevel } from '../../../base/env.js';
import type { S3Options } from '../../../base/object-store.js';
import { tlsStats } from '../../../cluster/config/tls-stats.js';
import { backupLogStats } from '../../../engine/core/backup-log-stats.js';
import type { MetricsServer, MetricsServerOptions, SiteAnswer } from '../../../env/metrics/metrics-server.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../../library/client/connect-to.js';
import { openClusterTarget } from '../cluster-target.js';
import { followCluster } from './follow-cluster.js';

export interface FollowerNodeOptions {
  readonly cluster: ClusterFlags;
  readonly target: string;
  readonly s3: S3Options;
  readonly maxLagMs: number;
  readonly fullBackupEveryMs: number | undefined;
  readonly bytesPerSecond: number | undefined;
  /** The address of the metrics endpoint, if there is one. */
  readonly metrics: MetricsServerOptions | undefined;
  readonly logLevel: LogLevel;
  /** Cancels the start. It has no effect afterwards, so that `stop` can store the last changes. */
  readonly signal: AbortSignal;
}

export interface FollowerNode {
  readonly follower: LogFollower;
  /** The target, as messages name it. */
  readonly location: string;
  readonly metricsUrl: string | undefined;
  /** Stops the follower, and closes everything. @throws (rejects) as `LogFollower.stop` */
  stop(): Promise<void>;
}

/** /health fails beyond this lag, which is also the threshold of the alert. */
const HEALTHY_LAG_MS = 60_000;
const NOT_FOUND: SiteAnswer = { status: 404, headers: {}, body: 'not found\n' };

/**
 * @throws (rejects) the errors of `openClusterTarget` and `followCluster`; IoError if the address of the metrics is in
 * use
 */
export async function startFollowerNode(options: FollowerNodeOptions): Promise<FollowerNode> {
  const { cluster, maxLagMs, fullBackupEveryMs, bytesPerSecond, signal } = options;
  const [addresses, credentials] = [seedAddressesOf(cluster), credentialsOf(cluster)];
  const env = createNodeEnv({ logLevel: options.logLevel });
  const store = await openClusterTarget(env, options.target, { s3: options.s3 });
  const tls = (): object => ({ tls: tlsStats({ client: credentials.tls }, env.clock.nowMs()) });
  const starting = new AbortController();
  const cancel = (): void => starting.abort(signal.reason);
  let follower: LogFollower | undefined;
  let metrics: MetricsServer | undefined;
  const close = async (): Promise<void> => {
    await metrics?.close();
    store.close();
  };
  try {
    signal.throwIfAborted();
    signal.addEventListener('abort', cancel);
    // The endpoint comes first, so that an address in use leaves no chain in the target.
    metrics = options.metrics && (await serveMetrics(options.metrics, () => follower, tls));
    const settings = { credentials, maxLagMs, fullBackupEveryMs, bytesPerSecond };
    follower = await followCluster(env, addresses, store, { ...settings, signal: starting.signal });
  } catch (error) {
    await close();
    throw error;
  } finally {
    signal.removeEventListener('abort', cancel);
  }
  const started = follower;
  const stop = (): Promise<void> => started.stop().finally(close);
  return { follower, location: store.location, metricsUrl: metrics?.url, stop };
}

async function serveMetrics(
  address: MetricsServerOptions,
  follower: () => LogFollower | undefined,
  tls: () => object,
): Promise<MetricsServer> {
  const { startMetricsServer } = await import('../../../env/metrics/metrics-server.js');
  const source = {
    stats: (): object => {
      const stats = follower()?.stats();
      return stats === undefined ? tls() : { backup_log: backupLogStats(stats), ...tls() };
    },
    health: (): string => {
      const stats = follower()?.stats();
      if (stats === undefined) return 'the follower is starting';
      if (stats.checkpointMs !== undefined && stats.lagMs <= HEALTHY_LAG_MS) return '';
      const isBased = stats.checkpointMs !== undefined;
      const state = isBased ? 'the log is behind' : 'the first full backup is unfinished';
      return stats.lastError === undefined ? state : `${state}: ${stats.lastError}`;
    },
    // A heap snapshot would reveal the credentials of the target, which no password of the cluster proves.
    site: {
      answer: (path: string) => Promise.resolve(path.startsWith('/debug/') ? NOT_FOUND : undefined),
    },
  };
  return startMetricsServer(source, address);
}

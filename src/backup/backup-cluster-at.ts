/** Runs a cluster's backup for the command line: it connects, opens the target, and closes both. */
import { type ClusterFlags, credentialsOf } from '../client/connect-to.js';
import { reachCluster } from '../client/routing/reach-cluster.js';
import type { ClusterBackupRecord } from '../engine/backup/cluster-backup.js';
import { type TargetOptions, withTarget } from '../engine/backup/target.js';
import { createNodeEnv } from '../env/node-env.js';
import { backupCluster, type ClusterBackupOptions } from './backup-cluster.js';

/** One call may carry a value of 512 MiB over a slow network. */
const TIMEOUT_MS = 60_000;

/** @throws (rejects) the errors of `connect`, of `openTarget` and of `backupCluster` */
export function backupClusterAt(
  flags: ClusterFlags,
  target: string,
  options: ClusterBackupOptions & TargetOptions,
): Promise<ClusterBackupRecord> {
  const env = createNodeEnv();
  return withTarget(env, target, options, async (store) => {
    const connecting = { ...credentialsOf(flags), timeoutMs: TIMEOUT_MS };
    const cluster = await reachCluster(env, flags.cluster ?? '', connecting);
    try {
      return await backupCluster(env, cluster, store, options);
    } finally {
      // Calls that are still running only read, so an interrupted command does not wait for them.
      void cluster.calls.close();
      cluster.nodes.close();
    }
  });
}

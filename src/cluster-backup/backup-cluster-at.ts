/** Runs a cluster's backup for the command line: it connects, opens the target, and closes both. */
import { type ClusterFlags, credentialsOf } from '../client/connect-to.js';
import type { ClusterBackupRecord } from '../backup/cluster-backup.js';
import { type TargetOptions, withTarget } from '../backup/target/target.js';
import { createNodeEnv } from '../env/node-env.js';
import { type ClusterBackupOptions, connectAndBackUp } from './backup-cluster.js';

/** @throws (rejects) the errors of `connect`, of `openTarget` and of `backupCluster` */
export function backupClusterAt(
  flags: ClusterFlags,
  target: string,
  options: ClusterBackupOptions & TargetOptions,
): Promise<ClusterBackupRecord> {
  const env = createNodeEnv();
  return withTarget(env, target, options, (store) => {
    const cluster = { addresses: flags.cluster ?? '', credentials: credentialsOf(flags) };
    return connectAndBackUp(env, cluster, store, options);
  });
}

/**
 * Backs up and restores a cluster on the real machine, for the command line. Each function closes the target and its
 * connections.
 */

import type { ClusterBackupRecord } from '../../backup/cluster-backup.js';
import { type TargetOptions, withTarget } from '../../backup/target/target.js';
import { withKeys } from '../../base/encryption-keys/keys.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterFlags, clusterOf, credentialsOf } from '../../library/client/connect-to.js';
import { type ClusterBackupOptions, connectAndBackUp } from './backup-cluster.js';
import { openClusterTarget } from './cluster-target.js';
import {
  type AbandonOptions,
  abandonRestore,
  type ClusterRestoreOptions,
  type RestoredCluster,
  restoreIntoCluster,
} from './restore/restore-cluster.js';

/** @throws (rejects) the errors of `connect`, of `openClusterTarget` and of `backupCluster` */
export async function backupClusterAt(
  flags: ClusterFlags,
  target: string,
  options: ClusterBackupOptions & TargetOptions,
): Promise<ClusterBackupRecord> {
  const env = withKeys(createNodeEnv(), options);
  const cluster = { addresses: flags.cluster ?? '', credentials: credentialsOf(flags) };
  const store = await openClusterTarget(env, target, options);
  return connectAndBackUp(env, cluster, store, options).finally(() => store.close());
}

/** @throws (rejects) the errors of `openTarget` and of `restoreIntoCluster` */
export function restoreClusterAt(
  flags: ClusterFlags,
  target: string,
  options: ClusterRestoreOptions & TargetOptions,
): Promise<RestoredCluster> {
  const env = createNodeEnv();
  return withTarget(env, target, options, (store) => restoreIntoCluster(env, clusterOf(flags), store, options));
}

/** @throws (rejects) the errors of `abandonRestore` */
export function abandonRestoreAt(flags: ClusterFlags, options: AbandonOptions): Promise<boolean> {
  return abandonRestore(createNodeEnv(), clusterOf(flags), options);
}

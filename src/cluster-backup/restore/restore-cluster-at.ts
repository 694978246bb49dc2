/** Runs a restore into a cluster for the command line: it opens the target, connects, and closes both. */
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../client/connect-to.js';
import type { RestoredBackup } from '../../backup/restore/restore-result.js';
import { type TargetOptions, withTarget } from '../../backup/target/target.js';
import { createNodeEnv } from '../../env/node-env.js';
import {
  type AbandonOptions,
  abandonRestore,
  type ClusterRestoreOptions,
  restoreIntoCluster,
} from './restore-cluster.js';
import type { ClusterAddress } from './restore-session.js';

const clusterOf = (flags: ClusterFlags): ClusterAddress => ({
  addresses: seedAddressesOf(flags),
  ...credentialsOf(flags),
});

/** @throws (rejects) the errors of `openTarget` and of `restoreIntoCluster` */
export function restoreClusterAt(
  flags: ClusterFlags,
  target: string,
  options: ClusterRestoreOptions & TargetOptions,
): Promise<RestoredBackup> {
  const env = createNodeEnv();
  return withTarget(env, target, options, (store) =>
    restoreIntoCluster(env, clusterOf(flags), store, options),
  );
}

/** @throws (rejects) the errors of `abandonRestore` */
export function abandonRestoreAt(flags: ClusterFlags, options: AbandonOptions): Promise<boolean> {
  return abandonRestore(createNodeEnv(), clusterOf(flags), options);
}

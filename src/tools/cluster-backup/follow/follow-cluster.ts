/**
 * Connects to a cluster and writes its change log to a target. This is `nokv backup follow` without the command line.
 */

import { FollowedTarget } from '../../../backup/log/followed-target.js';
import { type FollowerOptions, type LogFollower, startFollower } from '../../../backup/log/follower.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { ObjectStore } from '../../../base/object-store.js';
import { ANY_READER } from '../../../cluster/raftstore/log-backup/log-marker.js';
import { ClientRecord, type ClusterRecord, isBlank } from '../../../cluster/rpc/messages/cluster-record.js';
import { AdminSession } from '../../../library/client/admin/admin-session.js';
import type { Credentials } from '../../../library/client/credentials.js';
import { reachCluster } from '../../../library/client/reach-cluster.js';
import { connectAndBackUp } from '../backup-cluster.js';
import { refusePlainTarget } from '../plain-target-guard.js';
import { ClusterSource } from './cluster-source.js';
import { restoreRunning } from './era.js';

export interface FollowClusterOptions extends FollowerOptions {
  readonly credentials?: Credentials | undefined;
  /** The cluster keeps its history for a log that is at most this far behind. Default: one hour. */
  readonly maxLagMs?: number | undefined;
  /** The memory for sorting changes. Default: 16 MiB. */
  readonly sortBytes?: number | undefined;
}

const MAX_LAG_MS = 3_600_000;

/**
 * Continues the log of this cluster in the target, or begins one with a full backup. The follower closes its
 * connections when it ends. The caller closes the store. `bytesPerSecond` limits the log and the full backups
 * separately.
 * @throws (rejects) NokvError NOKV_REFUSED without an identity or during a restore; the errors of `connect`,
 * `refusePlainTarget` and `startFollower`
 */
export async function followCluster(
  env: Env,
  addresses: readonly string[],
  target: ObjectStore,
  options: FollowClusterOptions = {},
): Promise<LogFollower> {
  const store = new FollowedTarget(target);
  const { credentials = {}, maxLagMs = MAX_LAG_MS, sortBytes, bytesPerSecond } = options;
  // All clients share the record, so that none can be bound to another cluster than the log.
  const records = new ClientRecord();
  const cluster = await reachCluster(env, addresses, credentials, records);
  const session = new AdminSession(env, addresses, { ...credentials, records });
  const id = String(records.record.identity);
  const checkTarget = (): void => refusePlainTarget(env, records.record, store);
  let follower: LogFollower | undefined;
  const source = new ClusterSource({
    ...{ env, ...cluster, session, checkTarget, maxLagMs, sortBytes, author: authorOf(credentials) },
    lastBackupMs: records.record.lastBackup.value,
    restorableMs: () => follower?.stats().checkpointMs,
    identity: { kind: 'cluster', id, name: addresses.join(',') },
    fullBackup: (signal) =>
      connectAndBackUp(env, { addresses, credentials, records }, store, { signal, bytesPerSecond }),
  });
  const close = (): void => {
    source.close();
    session.close();
    // The calls that are still running only read, or resolve locks, so nothing has to wait for them.
    void cluster.calls.close().finally(() => cluster.nodes.close());
  };
  try {
    checkRecord(records.record);
    checkTarget();
    follower = await startFollower(env, store, source, options);
    follower.done.then(close, close);
    return follower;
  } catch (error) {
    close();
    throw error;
  }
}

/** The holder of the secret may write all keys, so its markers need no author. */
function authorOf({ user, secret, secretFile }: Credentials): string {
  return user ?? ((secret ?? secretFile) === undefined ? ANY_READER : '');
}

function checkRecord(record: ClusterRecord): void {
  const refusal = (why: string, hint: string): NokvError =>
    new NokvError('NOKV_REFUSED', `Cannot follow the cluster: ${why}`, { hint });
  if (record.identity === 0 || isBlank(record)) {
    throw refusal('it has no identity yet', 'Start all its nodes, and try again');
  }
  if (record.restore.value !== 0) throw restoreRunning();
}

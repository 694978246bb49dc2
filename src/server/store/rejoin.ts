/**
 * Turns the workdir of a stopped store into that of a store without replicas, which the leaders of its regions then
 * fill again.
 */

import { isKeyError, keyError } from '../../base/encryption-keys/key-errors.js';
import type { Env } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import { lockOffThread, lockPatiently } from '../../base/files/patient-lock.js';
import { runOffThread } from '../../base/files/sync-steps.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { setAsideDirectories, setAsideSteps } from '../../cluster/raftstore/lifecycle/set-aside.js';
import { openStore } from '../../cluster/raftstore/open-store.js';
import { silentTransport } from '../../cluster/rpc/net/silent-transport.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import { hasKeyFile } from '../../engine/files/key-file-names.js';
import { CLUSTER, hasDatabase, readMode } from '../../engine/files/mode-file.js';
import { unlockCorruptWorkdir } from '../../engine/unlock-workdir.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { ClusterStatus } from '../../library/client/admin/cluster-status.js';
import { needOf } from '../../library/client/admin/survival.js';
import { DEFAULT_TIMES } from './node.js';

export interface Rejoined {
  readonly storeId: number;
  /** The directory with the old files, or undefined if an earlier attempt has moved them all. */
  readonly oldFiles: string | undefined;
}

/**
 * Reads nothing of the old database, so it works however corrupt that is. It can be interrupted at any point and run
 * again.
 * @throws NokvError NOKV_INVALID if the workdir is not that of a store; NOKV_REFUSED if the cluster needs the store's
 * data, or is another cluster; LockedError if the store runs; IoError; the errors of ClusterAdmin
 */
export async function rejoinStore(
  workdir: string,
  admin: ClusterAdmin,
  env: Env = createNodeEnv(),
  signal: AbortSignal = new AbortController().signal,
): Promise<Rejoined> {
  const { mode, storeId, clusterId: named = '' } = readMode(env.fs, workdir);
  if (mode !== CLUSTER || storeId === undefined || isPdStore(storeId)) {
    throw new NokvError('NOKV_INVALID', `Cannot rejoin: ${workdir} is not the workdir of a store`, {
      details: { workdir },
      hint: 'Check --workdir. A PD member rejoins with "nokv pd --join" on an empty workdir',
    });
  }
  mustNotLoseKey(env, workdir);
  const lock = await lockPatiently(() => lockOffThread(env.fs, workdir), env.clock, env.log);
  let clusterId: string;
  let oldFiles: string | undefined;
  try {
    clusterId = checkCluster(new ClusterStatus(await unlessAborted(admin.statuses(), signal)), named, storeId);
    oldFiles = await runOffThread(setAsideSteps(env.fs, workdir));
  } finally {
    lock.release();
  }
  const options = {
    ...{ clusterId, storeId, addresses: new Map<number, string>(), members: [], regions: [] },
    ...{ times: DEFAULT_TIMES, isFirstStart: false, isJoining: true },
  };
  await (await openStore(env, workdir, options, silentTransport())).close();
  return { storeId, oldFiles };
}

/**
 * A wrong or missing key must not replace a replica. A plain store may rejoin with a key, and an encrypted one with an
 * explicit `false`, which converts it. A store whose key files are damaged may rejoin too, but needs a key or `false`
 * for its new files.
 */
function mustNotLoseKey(env: Env, workdir: string): void {
  if (env.keys?.encryptionKey?.length === 0) return;
  try {
    unlockCorruptWorkdir(env, workdir);
  } catch (error) {
    if (isKeyError(error) && error.details['reason'] === 'not-encrypted') return;
    if (error instanceof CorruptionError && env.keys?.encryptionKey !== undefined) return;
    throw error;
  }
  if (env.keys?.encryptionKey !== undefined || hasDatabase(env.fs, workdir)) return;
  // An interrupted attempt may have moved the key files already.
  if (setAsideDirectories(env.fs, workdir).some((directory) => hasKeyFile(env.fs, directory))) {
    throw keyError(workdir, 'encryptionKey', 'key-missing');
  }
}

/**
 * Returns the id of the cluster. `named` is the id in the workdir, which is empty for a store that joined without one.
 */
function checkCluster(cluster: ClusterStatus, named: string, storeId: number): string {
  const statuses = [...cluster.nodes.values()].filter((status) => status !== undefined);
  const clusterId = statuses.find((status) => status.clusterId !== '')?.clusterId ?? '';
  const refusal = (reason: string, hint: string): NokvError =>
    new NokvError('NOKV_REFUSED', `Cannot rejoin: ${reason}`, { hint, details: { storeId } });
  if (named !== '' && named !== clusterId) {
    const reason = `the workdir belongs to cluster "${named}", not to "${clusterId}"`;
    throw refusal(reason, 'Check --workdir and --cluster');
  }
  const running = cluster.store(storeId);
  if (running !== undefined) {
    const reason = `store ${storeId} runs at ${running.address}`;
    throw refusal(reason, 'Check --workdir and --cluster, and stop the store first');
  }
  const need = needOf(cluster, storeId);
  if (need === '') return clusterId;
  throw refusal(
    `${need}, so this store may hold the last copy`,
    'Start the other stores and try again. If they are lost too, start this store as it is, and run "nokv recover plan"',
  );
}

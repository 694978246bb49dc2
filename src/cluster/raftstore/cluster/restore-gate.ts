/**
 * Keeps ordinary clients away from the rows while a backup is being restored into the cluster. The cluster record names
 * the one process that the stores serve, and that process sends its number with every request. See
 * docs/internals/backups.md.
 */

import type { Call, Request } from '../../rpc/messages/calls.js';
import { type RestoreState, restoreText } from '../../rpc/messages/restore-state.js';
import { NOT_LEADER, refused, type Reply } from '../responses.js';
import type { ClusterState } from './cluster-state.js';

/** True for the calls that read or write rows. Every new kind of call has to be listed. */
const IS_GATED: Readonly<Record<Call['kind'], boolean>> = {
  get: true,
  scan: true,
  backup: true,
  estimate: true,
  changes: true,
  history: true,
  write: true,
  execute: true,
  reserve: true,
  'region-timestamp': true,
  prewrite: true,
  validate: true,
  ingest: true,
  piece: true,
  assemble: true,
  'content-digest': true,
  // A transaction that has taken its locks may finish. The restore meets these locks when it checks that the cluster is
  // empty.
  resolve: false,
  survey: false,
  digest: false,
  status: false,
  lead: false,
  members: false,
  split: false,
  merge: false,
  join: false,
  forget: false,
  'drop-history': false,
  'realign-time': false,
  compact: false,
  inspect: false,
  record: false,
  clients: false,
  access: false,
  recover: false,
  timestamp: false,
  term: false,
  ids: false,
  report: false,
  stores: false,
  view: false,
};

const RECORD_IS_BEHIND = refused('NOKV_BUSY', 'Cannot answer: the store is still learning the state of a restore', {
  isRetryable: true,
});

const TAKEN_OVER = refused('NOKV_REFUSED', 'Cannot go on with the restore: another process has taken it over', {
  hint: 'Run only one "nokv backup restore" for a cluster at a time',
});

const WATCH_IS_TOO_OLD = refused(
  'NOKV_HISTORY_GONE',
  'Cannot resume the watch: a backup has been restored into the cluster since',
  { hint: 'Read the rows again, and start a new watch' },
);

/**
 * Returns undefined if the store may serve the request. `isFollower` is true if the addressed replica does not lead its
 * region.
 */
export function restoreRefusal(
  cluster: Pick<ClusterState, 'restore' | 'isBehindRestore'>,
  { call, restoreRun = 0 }: Request,
  isFollower: boolean,
): Reply | undefined {
  const { restore, isBehindRestore } = cluster;
  if (restore.revision === 0 && restoreRun === 0 && !isBehindRestore) return undefined;
  if (!IS_GATED[call.kind] || isProbe(call)) return undefined;
  if (isBehindRestore || restoreRun > restore.run) return RECORD_IS_BEHIND;
  if (restoreRun !== 0) {
    return restoreRun === restore.run && restore.value !== 0 ? undefined : TAKEN_OVER;
  }
  // A follower may have been down when the restore ended, so only a leader gives the final answer.
  if (restore.value !== 0) return isFollower ? NOT_LEADER : restoring(restore);
  const position = call.kind === 'changes' ? call.after?.version : undefined;
  return position !== undefined && position < restore.finishedTs ? WATCH_IS_TOO_OLD : undefined;
}

/** True for the requests without rows with which the doctor and the replica check reach a leader. */
function isProbe(call: Call): boolean {
  if (call.kind === 'get') return call.keys.length === 0;
  if (call.kind !== 'write') return false;
  const { conditions, unchanged = [], clears = [], operations } = call;
  return conditions.length + unchanged.length + clears.length + operations.length === 0;
}

function restoring(restore: RestoreState): Reply {
  return refused('NOKV_REFUSED', `Cannot use the cluster: ${restoreText(restore)}`, {
    hint: 'Wait until "nokv backup restore" has finished. If it no longer runs, run it again',
    details: { reason: 'restoring' },
  });
}

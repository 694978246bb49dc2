/** Commit, the second phase of a transaction across regions. See prewrite.ts for the whole protocol. */

import { TimeoutError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import type { ResolveCall } from '../../rpc/messages/txn.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import {
  decide,
  primaryLockOf,
  readCommitRecord,
  resolveLocks,
  type TxnContext,
  type TxnStatus,
} from './resolve-lock.js';

/**
 * Turns the step `commit-above` into a commit. The client sends it when all prewrites have succeeded, so a timestamp
 * that PD issues now is above that of every read which has not met the locks. If the request is repeated, the first
 * commit record stands.
 *
 * If PD gives no timestamp, the step stays `commit-above` and gets the commitTs 0, for which `commit` records a
 * rollback. The locks would otherwise block reads during the outage. The step `roll-back` would report a rollback even
 * if compaction has dropped a commit record.
 */
export async function withCommitTs(
  timestamps: StoreTimestamps | undefined,
  call: ResolveCall,
  regionMs: number,
): Promise<ResolveCall> {
  // A bound far ahead of PD's time and of the region's time `regionMs` would move PD's time, which expires rows. It
  // causes a rollback.
  const isPlausible = timestamps?.isPlausible(call.commitTs, regionMs) === true;
  const commitTs = isPlausible ? await timestamps.next(1, call.commitTs) : 0;
  const { kind, key, transaction, isExpired } = call;
  return { kind, key, transaction, isExpired, step: commitTs > 0 ? 'commit' : call.step, commitTs };
}

/**
 * Commits the locks of a transaction in this region. In the region of the primary key the result may be a rollback.
 * @throws TimeoutError with an unknown outcome if the commit record may have been garbage-collected
 */
export function commit(context: TxnContext, { transaction, commitTs }: ResolveCall): TxnStatus {
  const { region } = context;
  const { startTs, primary } = transaction;
  // A client commits a secondary region only after the primary key has been committed.
  if (!containsKey(region, primary.key)) return resolveLocks(context, transaction, commitTs);
  const record = readCommitRecord(context, transaction);
  if (record !== undefined) return resolveLocks(context, transaction, record.commitTs);
  const isLocked = primaryLockOf(context, transaction) !== undefined;
  if (!isLocked && startTs <= region.safePoint) {
    // Compaction may have dropped a commit record this old, so its absence proves nothing to a client that repeats its
    // commit.
    const message = 'Cannot tell whether the transaction committed: its commit record may have expired';
    throw new TimeoutError(message, { outcome: 'unknown', retryable: false });
  }
  // A commit below the safe point or below startTs would change snapshots that have already been read.
  const canCommit = isLocked && commitTs > Math.max(region.safePoint, startTs);
  return decide(context, transaction, canCommit ? commitTs : 0);
}

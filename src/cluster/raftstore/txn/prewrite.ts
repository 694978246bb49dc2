/**
 * Prewrite, the first phase of Percolator's two-phase commit. A transaction that writes in one region needs none of
 * this: it commits as one conditional write (mvcc/write-evaluator.ts). A transaction across regions goes through these
 * steps, which its client coordinates:
 *
 * 1. The client gets startTs from PD and chooses one of its keys as the primary key.
 * 2. Prewrite. Each region checks the conditions of the write and locks its keys. A lock holds the new value and names
 *    the primary key.
 * 3. Heartbeat (heartbeat.ts). While a slow transaction is alive, the client extends the lock on the primary key.
 * 4. Commit (commit.ts). The primary key is committed at a commitTs from PD. The primary's region writes a commit
 *    record, and that single entry decides the transaction. The client then commits the other regions, or rolls all of
 *    them back (rollback.ts).
 * 5. A client that runs into a lock checks the status of the transaction at the primary key (check-txn-status.ts),
 *    which rolls the transaction back if its lock has expired. That client then commits or rolls back the lock that it
 *    met (resolve-lock.ts).
 *
 * The leader evaluates each step into plain row changes, and followers only apply those. Locks and commit records are
 * rows in column families of their own, so they move with splits, merges and Raft snapshots. Every step is idempotent
 * and may be retried.
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import { ConflictError, NokvError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { locksOf } from '../../../engine/key.js';
import { encodeLock, type LockRecord } from '../../../engine/store-rows/transaction-rows.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { PrewriteCall, RowKey } from '../../rpc/messages/txn.js';
import { HeldLock } from '../mvcc/lock-table.js';
import { expiryOf } from '../mvcc/write-evaluator.js';
import { UNNAMED } from '../row-name.js';
import { readCommitRecord, type TxnContext } from './resolve-lock.js';

/**
 * The TTL of a lock. A commit takes milliseconds, so a client that has sent no heartbeat for this long is presumed
 * dead.
 */
export const LOCK_TTL_MS = 5_000;
const SMALL_ROWS_MAX = 100;

/**
 * Locks the keys of a write, unless one of its conditions fails.
 * @throws ConflictError if the transaction is already decided or began below the safe point; as WriteEvaluator.evaluate
 */
export function prewrite(context: TxnContext, call: PrewriteCall): Result {
  const { writes, draft, region } = context;
  const { transaction } = call;
  const { startTs, primary } = transaction;
  const isDecided = containsKey(region, primary.key) && readCommitRecord(context, transaction) !== undefined;
  if (isDecided || startTs <= region.safePoint) throw timestampRefused(startTs);
  checkRoomForLocks(context, call);
  writes.checkLocks(call, draft, startTs);
  const unmet = writes.firstUnmet(call, draft, region);
  if (unmet >= 0) return { kind: 'prewrite', unmet, version: 0 };
  const untilMs = draft.timeMs + LOCK_TTL_MS;
  const ttlFromMs = ttlOrigin(call, draft.timeMs);
  for (const operation of writes.operationsOf(call, draft, region)) {
    const isPut = operation.type === 'put';
    putLock(context, operation, {
      startTs,
      primaryFamily: primary.family,
      primaryKey: primary.key,
      untilMs,
      expiresAt: isPut ? expiryOf(operation, ttlFromMs) : 0,
      value: isPut ? operation.value : undefined,
    });
  }
  const { clears = [] } = call;
  if (clears.length > 0) context.locks.ranges.add(transaction, clears, untilMs);
  return { kind: 'prewrite', unmet, version: draft.version };
}

/** Small transactions are always admitted, so that a large one cannot shut them out. @throws NokvError NOKV_BUSY */
function checkRoomForLocks({ locks, limits }: TxnContext, { operations }: PrewriteCall): void {
  if (operations.length <= SMALL_ROWS_MAX || locks.count + operations.length <= limits.locks) return;
  throw new NokvError('NOKV_BUSY', `Cannot write: a region holds at most ${limits.locks} locks`, {
    retryable: false,
    hint: 'Write in smaller transactions, or give the stores a larger heap',
  });
}

/**
 * Returns the time from which the TTLs of a prewrite count. All regions count from startTs, so that the rows of a
 * transaction expire together. The client takes a new startTs for that purpose. If it uses the timestamp of its reads
 * instead, which can be minutes old, the TTLs count from `nowMs`.
 */
function ttlOrigin({ transaction, startTs: readTs }: PrewriteCall, nowMs: number): number {
  return transaction.startTs === readTs ? nowMs : wallMsOf(transaction.startTs);
}

/** Adds a lock to the entry, or replaces a lock of the same transaction. */
export function putLock(context: TxnContext, { family, key }: RowKey, lock: LockRecord): void {
  const { locks, draft } = context;
  const { startTs } = lock;
  if (checksInvariants(context)) {
    const lockTs = locks.on({ family, key }, draft.changes)?.start ?? startTs;
    assert(lockTs === startTs, 'prewrite: a lock never replaces the lock of another transaction');
  }
  const { version } = draft;
  const value = encodeLock(lock);
  const put = {
    kind: KIND_PUT,
    family: locksOf(family),
    key,
    value,
    expiresAt: 0,
    version,
  } as const;
  draft.add(put, UNNAMED);
  draft.changes.lock(new HeldLock(family, key, lock), value);
}

/** The error for a timestamp that the region cannot serve. The transaction has to restart with a new startTs. */
export function timestampRefused(startTs: number): ConflictError {
  return new ConflictError({ reason: 'history', key: null, startTs, conflictTs: 0 });
}

/** Rollback of a transaction across regions. See prewrite.ts for the whole protocol. */

import { containsKey } from '../../../base/key-range.js';
import type { ResolveCall, TransactionId } from '../../rpc/messages/txn.js';
import {
  decide,
  primaryLockOf,
  readCommitRecord,
  resolveLocks,
  type TxnContext,
  type TxnStatus,
} from './resolve-lock.js';

/**
 * Removes the locks of a transaction in this region. The region of the primary key reports a commit instead if that
 * came first.
 */
export function rollback(context: TxnContext, { transaction }: ResolveCall): TxnStatus {
  if (!containsKey(context.region, transaction.primary.key)) return resolveLocks(context, transaction, 0);
  const record = readCommitRecord(context, transaction);
  if (record !== undefined) return resolveLocks(context, transaction, record.commitTs);
  return rollbackPrimary(context, transaction);
}

/**
 * Rolls back a transaction that has no commit record. The new record also refuses a prewrite or a commit that arrives
 * later.
 */
export function rollbackPrimary(context: TxnContext, transaction: TransactionId): TxnStatus {
  const isLocked = primaryLockOf(context, transaction) !== undefined;
  if (isLocked || transaction.startTs > context.region.safePoint) return decide(context, transaction, 0);
  // Below the safe point, compaction may have dropped the commit record, and a rollback record must not take its place.
  // A record outlives every lock of its transaction, so a lock that is still here was never committed.
  return resolveLocks(context, transaction, 0);
}

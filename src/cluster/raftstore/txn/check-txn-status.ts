/**
 * The status check that a client sends to the primary key's region when it runs into a lock. See prewrite.ts for the
 * whole protocol.
 */

import type { ResolveCall } from '../../rpc/messages/txn.js';
import { checkKeyInRegion } from '../region-checks.js';
import {
  primaryLockOf,
  readCommitRecord,
  resolveLocks,
  type TxnContext,
  type TxnStatus,
  UNDECIDED,
} from './resolve-lock.js';
import { rollbackPrimary } from './rollback.js';

/**
 * Returns whether a transaction is committed, rolled back or still running, and rolls it back if it has expired.
 * @throws NokvError NOKV_EPOCH if the primary key is in another region
 */
export function checkTxnStatus(context: TxnContext, { transaction, isExpired }: ResolveCall): TxnStatus {
  const { region, draft } = context;
  checkKeyInRegion(region, transaction.primary.key);
  const record = readCommitRecord(context, transaction);
  // A delayed prewrite may have left locks here after the decision.
  if (record !== undefined) return resolveLocks(context, transaction, record.commitTs);
  const lock = primaryLockOf(context, transaction);
  // Regions are prewritten in parallel, so the primary lock may be missing only because its prewrite is in flight. In
  // that case the transaction counts as alive until the lock that the caller met has expired.
  const isAlive =
    lock === undefined ? !isExpired && transaction.startTs > region.safePoint : lock.untilMs > draft.timeMs;
  return isAlive ? UNDECIDED : rollbackPrimary(context, transaction);
}

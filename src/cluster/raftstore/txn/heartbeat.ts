/**
 * The heartbeat that keeps other clients from rolling back a slow transaction. See prewrite.ts for the whole protocol.
 */

import type { ResolveCall } from '../../rpc/messages/txn.js';
import { checkKeyInRegion } from '../region-checks.js';
import { LOCK_TTL_MS, putLock } from './prewrite.js';
import {
  primaryLockOf,
  readCommitRecord,
  readLockRow,
  resolveLocks,
  type TxnContext,
  type TxnStatus,
  UNDECIDED,
} from './resolve-lock.js';

/**
 * Renews the TTL of the primary lock. A heartbeat may overtake the prewrite of the primary key, so it never decides a
 * transaction.
 * @throws NokvError NOKV_EPOCH if the primary key is in another region
 */
export function heartbeat(context: TxnContext, { transaction }: ResolveCall): TxnStatus {
  const { region, draft } = context;
  checkKeyInRegion(region, transaction.primary.key);
  const record = readCommitRecord(context, transaction);
  if (record !== undefined) return resolveLocks(context, transaction, record.commitTs);
  const lock = primaryLockOf(context, transaction);
  const stored = lock && readLockRow(context, lock);
  if (stored !== undefined) {
    putLock(context, transaction.primary, { ...stored, untilMs: draft.timeMs + LOCK_TTL_MS });
  }
  return UNDECIDED;
}

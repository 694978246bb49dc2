/**
 * Decides the transactions whose primary key is in a frozen range and that still hold a lock somewhere. No reader and
 * no lock janitor can roll them back meanwhile, because only the region of the primary key decides, and that region
 * returns together with these decisions.
 */

import { containsKey, type UserRange } from '../../../../base/key-range.js';
import type { TxnDecision, TxnEvidence } from '../../../../cluster/rpc/messages/recover.js';
import type { StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import { transactionName } from '../../../../cluster/rpc/messages/txn.js';
import type { AdminSession } from '../admin-session.js';
import type { UnservedRange } from './assessment.js';
import { sendStep } from './survivors.js';

/**
 * A transaction commits if any survivor has its commit record or one of its committed keys, and is rolled back
 * otherwise. The result leaves out those whose record is already in the copy that is kept. @throws as `sendStep`
 */
export async function decideTransactions(
  session: AdminSession,
  stores: readonly StoreAddress[],
  ranges: readonly UnservedRange[],
): Promise<TxnDecision[]> {
  const lists = await Promise.all(stores.map((store) => sendStep(session, store, { step: 'locks' })));
  const holders = new Map(lists.flatMap((list) => list.transactions).map((one) => [transactionName(one), one]));
  const transactions = [...holders.values()].filter(({ primary }) => rangeOf(ranges, primary.key));
  if (transactions.length === 0) return [];
  const found = await Promise.all(stores.map((store) => sendStep(session, store, { step: 'outcomes', transactions })));
  return transactions.flatMap((transaction, i) => {
    const evidence = found.map((result) => result.evidence[i] as TxnEvidence);
    const commitTs = Math.max(...evidence.map((one) => one.commitTs));
    const keeper = rangeOf(ranges, transaction.primary.key)?.source?.replica.storeId;
    const recorded = evidence[stores.findIndex(({ storeId }) => storeId === keeper)]?.recorded;
    // The log of a deposed leader may end with a commit record that the kept log, which is more recent, has replaced
    // with a rollback.
    const isOverruled = recorded === 0 && evidence.some((one) => (one.recorded ?? 0) > 0);
    return recorded === commitTs || isOverruled ? [] : [{ transaction, commitTs }];
  });
}

export const rangeOf = <T extends UserRange>(ranges: readonly T[], key: Uint8Array): T | undefined =>
  ranges.find((range) => containsKey(range, key));

/** The outcome of a transaction on which the survivors' evidence differs. */

import { expect, it } from 'vitest';
import type { TxnEvidence } from '../../../../../src/cluster/rpc/messages/recover.js';
import type { AdminSession } from '../../../../../src/library/client/admin/admin-session.js';
import type { UnservedRange } from '../../../../../src/library/client/admin/recover/assessment.js';
import { decideTransactions } from '../../../../../src/library/client/admin/recover/decide-transactions.js';

const TRANSACTION = { startTs: 5, primary: { family: 0, key: Buffer.from('a') } };
const NOTHING = { commitTs: 0, recorded: undefined };
const ROLLBACK_RECORD = { commitTs: 0, recorded: 0 };
const COMMIT_RECORD = { commitTs: 7, recorded: 7 };
const COMMITTED_KEY = { commitTs: 7, recorded: undefined };

/** Returns the commit records to write. Store 1 has the kept copy of the primary key. */
async function decided(kept: TxnEvidence, other: TxnEvidence): Promise<number[]> {
  const call = (_kind: string, address: string) =>
    Promise.resolve({ transactions: [TRANSACTION], evidence: [address === '1' ? kept : other] });
  const stores = [1, 2].map((storeId) => ({ storeId, address: String(storeId) }));
  const range = { source: { replica: { storeId: 1 } } } as UnservedRange;
  const decisions = await decideTransactions({ call } as unknown as AdminSession, stores, [range]);
  return decisions.map(({ commitTs }) => commitTs);
}

it('commits on any evidence, and rolls back without it', async () => {
  expect(await decided(NOTHING, COMMIT_RECORD)).toEqual([7]);
  expect(await decided(ROLLBACK_RECORD, COMMITTED_KEY)).toEqual([7]);
  expect(await decided(COMMIT_RECORD, ROLLBACK_RECORD)).toEqual([]);
  expect(await decided(NOTHING, NOTHING)).toEqual([0]);
});

it('keeps a rollback that has replaced the commit record in the log of a deposed leader', async () => {
  expect(await decided(ROLLBACK_RECORD, COMMIT_RECORD)).toEqual([]);
});

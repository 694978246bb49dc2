/** Implements the bank workload with NoKV rows and transactions. */
import type { ClusterClient, ClusterTransaction } from '../../client/index.js';
import { decodeValue, encodeValue } from './rows.js';
import { rowsOf } from './transactions.js';
import type { FoundRows, SimBank } from '../program.js';

const PAST_MS = 3000;

/** With `isFrugal`, an account without money has no row. */
export function nokvBank(client: ClusterClient, isFrugal: boolean): SimBank {
  const amountIn = (value: Uint8Array | undefined): number =>
    Number(decodeValue(value) ?? (isFrugal ? 0 : Number.NaN));
  const set = (txn: ClusterTransaction, account: string, amount: number): void => {
    if (isFrugal && amount === 0) txn.del(account);
    else txn.put(account, encodeValue(String(amount)));
  };
  const amountsIn = (accounts: readonly string[], rows: FoundRows): readonly number[] =>
    accounts.map((account) => Number(rows.get(account) ?? 0));
  return {
    open: (accounts, amount) =>
      client.transaction(async (txn) => {
        for (const account of accounts) if (await txn.has(account)) return;
        for (const account of accounts) set(txn, account, amount);
      }),
    transfer: (from, to, amount, onCommit) =>
      client.transaction(async (txn) => {
        const [has = 0, had = 0] = (await txn.getMany([from, to])).map(amountIn);
        const moved = Math.min(has, amount);
        set(txn, from, has - moved);
        set(txn, to, had + moved);
        onCommit?.();
      }),
    amounts: async (accounts, look = 'one by one') => {
      const range = { gte: accounts[0] ?? '', lte: accounts.at(-1) ?? '' };
      if (look === 'together') return (await client.getMany(accounts)).map(amountIn);
      if (look === 'of the past') {
        return (await client.getMany(accounts, { staleMs: PAST_MS })).map(amountIn);
      }
      if (look === 'scan') return amountsIn(accounts, await rowsOf(client.scan(range)));
      return client.view(async (txn) => {
        if (look === 'view of a scan') return amountsIn(accounts, await rowsOf(txn.scan(range)));
        // Separate reads must still come from one snapshot.
        const amounts: number[] = [];
        for (const account of accounts) amounts.push(amountIn(await txn.get(account)));
        return amounts;
      });
    },
  };
}

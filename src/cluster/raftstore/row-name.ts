/** The strings by which rows and transactions are found in a Map. */

import { rowName } from '../../base/rows/row-name.js';
import type { LockRecord } from '../../engine/store-rows/transaction-rows.js';
import { transactionName } from '../rpc/messages/txn.js';

/**
 * Stands for the name of a lock or a commit record, and keeps that row out of the indexes of rows in flight. The leader
 * finds such rows through `TransactionChanges` instead. No `rowName` is empty.
 */
export const UNNAMED = '';

/** Returns the `transactionName` of the transaction that holds a lock. */
export function transactionOfLock({
  startTs,
  primaryFamily: family,
  primaryKey: key,
}: Pick<LockRecord, 'startTs' | 'primaryFamily' | 'primaryKey'>): string {
  return transactionName({ startTs, primary: { family, key } });
}

/** Extends `names`, which has the names of the first rows, by those of the others. Returns the same array. */
export function completeNames(
  names: string[],
  rows: readonly { readonly family: number; readonly key: Uint8Array | string }[],
): string[] {
  for (let i = names.length; i < rows.length; i++) {
    const { family, key } = rows[i] as (typeof rows)[0];
    names.push(rowName(family, key as Uint8Array));
  }
  return names;
}

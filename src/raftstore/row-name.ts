/** The strings by which rows and transactions are found in a Map. */
import type { TransactionId } from '../rpc/messages/txn.js';
import type { LockRecord } from '../engine/region/transaction-rows.js';

/** Most keys fit this buffer, from which one call makes the string. Appending characters would allocate a string for each. */
const scratch = Buffer.allocUnsafeSlow(256);

/** Encodes a column family and a key as a string with one character per byte, for use as the key of a Map. */
export function rowName(family: number, key: Uint8Array): string {
  const bytes = key.length < scratch.length ? scratch : Buffer.allocUnsafe(1 + key.length);
  bytes[0] = family;
  bytes.set(key, 1);
  return bytes.toString('latin1', 0, 1 + key.length);
}

/** Names a transaction in a Map. The primary key is part of the name, because a client can send the startTs of another client. */
export function transactionName({ startTs, primary }: TransactionId): string {
  return `${startTs} ${rowName(primary.family, primary.key)}`;
}

/** Returns the `transactionName` of the transaction that holds a lock. */
export function ownerName({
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

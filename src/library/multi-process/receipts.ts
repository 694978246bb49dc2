/**
 * Receipts make a write apply exactly once although the owner may die before it has responded. The owner adds a row of
 * the system family to the WAL record of each write, so the row exists if and only if the write has happened. A member
 * that connects receives its receipts, and sends again only the writes that have none.
 *
 *   key    receipt/MEMBER/SLOT     a member reuses a slot once its write has been answered
 *   value  id, lastOrdered, isRefusal, and then the stored number or the failure
 *
 * A refused write has no WAL record. Its receipt is stored with the member's next write, because evaluating it again
 * after that write would change their order. `lastOrdered` covers the remaining cases: a write without a receipt has
 * failed if a later one has passed it.
 */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { ReadOnlyError } from '../../base/errors.js';
import type { BatchOperation } from '../../engine/batch.js';
import { KIND_PUT } from '../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';
import { RECEIPT_PREFIX } from '../../engine/receipt-keys.js';
import { writeFailure } from './protocol.js';

/** Receipts expire, so that those of dead members disappear. */
export const RECEIPT_MS = 3_600_000;
/**
 * The absence of a receipt proves nothing once its write is this old. The rest of the lifetime is a margin for the wall
 * clock.
 */
export const PROOF_MS = RECEIPT_MS / 2;

export interface Receipt {
  /** The id of the request. */
  readonly id: number;
  /** The id of the member's last write, apart from urgent ones, that the owner had evaluated. */
  readonly lastOrdered: number;
  readonly isRefusal: boolean;
  /**
   * Reads the failure of a refusal. Otherwise its input is the value that the write has stored, if the member needs
   * that.
   */
  readonly rest: ByteReader;
}

export const receiptPrefixOf = (member: string): string => `${RECEIPT_PREFIX}${member}/`;

/** Writes the fields that precede the stored number or the failure. */
export function beginReceipt(writer: ByteWriter, id: number, lastOrdered: number, isRefusal: boolean): void {
  writer.reset();
  writer.varint(id);
  writer.varint(lastOrdered);
  writer.bool(isRefusal);
}

export function readReceipt(value: Uint8Array): Receipt {
  const rest = new ByteReader(value, 0, value.length);
  return { id: rest.read(), lastOrdered: rest.read(), isRefusal: rest.bool(), rest };
}

/** Returns the error of a write that is in the WAL, but that the owner cannot acknowledge after a permanent failure. */
export function writeInDoubt(cause: unknown): ReadOnlyError {
  return new ReadOnlyError('Cannot write: the database is read-only after a failure', { cause, outcome: 'unknown' });
}

/** Turns the receipt of a write whose sync has failed into one that reports the unknown outcome. */
export function receiptInDoubt(value: Uint8Array, cause: unknown): Uint8Array {
  const { id, lastOrdered, isRefusal } = readReceipt(value);
  if (isRefusal) return value;
  const writer = new ByteWriter();
  beginReceipt(writer, id, lastOrdered, true);
  writeFailure(writer, writeInDoubt(cause));
  return writer.copy();
}

/** Returns the put of a receipt. The write queue replaces its expiry time. */
export function receiptPut(key: Uint8Array, value: Uint8Array): BatchOperation {
  return {
    kind: KIND_PUT,
    family: FAMILY_SYSTEM,
    key,
    value,
    expiresAt: 1,
    ttlMs: RECEIPT_MS,
    version: 0,
    update: undefined,
    readAtMs: undefined,
    condition: undefined,
  };
}

/**
 * The keys of receipts: rows of the system family with which the owner of a shared database recognizes the requests
 * that it has already applied (library/multi-process/receipts.ts). They are no user data, so they never go to the value
 * log, and a migration removes them.
 */

import { equalBytes } from '../base/bytes/bytes.js';
import { FAMILY_SYSTEM } from './key.js';

/** All receipts have user keys in [RECEIPT_PREFIX, RECEIPT_END). */
export const RECEIPT_PREFIX = 'receipt/';
export const RECEIPT_END = 'receipt0';

const PREFIX = Buffer.from(RECEIPT_PREFIX);

/** True if the encoded key is that of a receipt. */
export function isReceiptKey(bytes: Uint8Array, start: number, length: number): boolean {
  return (
    bytes[start] === FAMILY_SYSTEM && length > PREFIX.length && equalBytes(bytes, start + 1, PREFIX, 0, PREFIX.length)
  );
}

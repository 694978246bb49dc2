/**
 * Decodes the key that a ConflictError names. The engine and the cluster client know only its bytes, so the layer that
 * applies the encodings records which formats a write or a transaction has used, and replaces `userKey` before the
 * caller sees the error.
 */

import { ConflictError, renameConflictKey } from '../../base/errors.js';
import type { RowFormat } from './row-format.js';

/** The formats with a key encoding that a write or a transaction has used. */
export class UsedFormats {
  /**
   * Formats are indexed by the identity of their prefix, because each call with its own encodings creates a new format.
   */
  readonly #formats = new Map<Uint8Array, RowFormat>();

  add(format: RowFormat): this {
    if (!format.hasByteKeys) this.#formats.set(format.prefix, format);
    return this;
  }

  /** Returns a promise that settles like `write`, but whose ConflictError names the decoded key. */
  naming<T>(write: Promise<T>): Promise<T> {
    if (this.#formats.size === 0) return write;
    return write.catch((error: unknown) => {
      this.decodeKeyOf(error);
      throw error;
    });
  }

  /** Makes a ConflictError name the decoded key, if one of the formats has stored that key. */
  decodeKeyOf(error: unknown): void {
    if (!(error instanceof ConflictError) || error.storedKey === undefined) return;
    for (const format of this.#formats.values()) {
      const key = format.nameOf(error.storedKey);
      if (key === undefined) continue;
      renameConflictKey(error, key);
      return;
    }
  }
}

/** What this module needs of the byte-level transaction of a database or a cluster. */
interface ByteTransaction {
  readonly isOpen: boolean;
  /** True if a conflict of this transaction never reaches the caller. */
  readonly isAlwaysRetried?: boolean;
  onRollback(callback: (reason: { readonly error?: unknown }) => void): void;
}

// eslint-disable-next-line no-restricted-syntax -- each entry belongs to one transaction, whose classes know nothing of encodings
const formatsOfTransactions = new WeakMap<ByteTransaction, UsedFormats>();

/** Records that a transaction uses `format`. A failed commit runs the rollback callbacks before it rejects. */
export function noteFormat(transaction: ByteTransaction, format: RowFormat): void {
  if (format.hasByteKeys || !transaction.isOpen || transaction.isAlwaysRetried === true) return;
  const known = formatsOfTransactions.get(transaction);
  if (known !== undefined) {
    known.add(format);
    return;
  }
  const used = new UsedFormats().add(format);
  formatsOfTransactions.set(transaction, used);
  transaction.onRollback(({ error }) => used.decodeKeyOf(error));
}

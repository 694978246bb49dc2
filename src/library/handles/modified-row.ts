/** Connects `modify` (engine/concurrency/modify.ts) to a row of a database or of a plain collection. */

import { valueBytes } from '../../base/arguments/checks.js';
import type { StrayWrites } from '../../base/arguments/stray-writes.js';
import type { Key } from '../../base/arguments/types.js';
import { isBytes } from '../../base/realms.js';
import type { ModifiedRow } from '../../engine/concurrency/modify.js';
import { noteFormat } from '../encoding/conflict-key.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { ByteTransaction, ByteWrites } from './backend.js';
import { mayBeShared } from './root/root-writes.js';

interface PlainRow<X> extends ModifiedRow<X> {
  readonly storedKey: Key;
  /** True if the root writes a key that may lie in a collection. */
  readonly isShared: boolean;
}

/**
 * Returns the access to the row. `rootOf` returns the root's writes in a transaction, which refuse the keys of
 * collections. @throws TypeError, RangeError if the key cannot be encoded
 */
export function plainRow<X extends ByteTransaction>(
  strayWrites: StrayWrites,
  format: RowFormat,
  key: unknown,
  rootOf: (transaction: X) => ByteWrites,
): PlainRow<X> {
  const encoded = format.keyOf(key);
  // The caller may reuse the bytes of its key as soon as `modify` returns. The key of a collection is a copy already.
  const storedKey = isBytes(encoded) && format.prefix.length === 0 ? new Uint8Array(encoded) : encoded;
  const isShared = format.isRoot && mayBeShared(storedKey, undefined);
  return {
    strayWrites,
    storedKey,
    isShared,
    read: (transaction) => transaction.getEntry(storedKey),
    decode: (value) => format.valueFromPart(value, 0, value.length, key),
    write: (transaction, result, expiry) => {
      const value = format.valueOf(result, key);
      noteFormat(transaction, format);
      (isShared ? rootOf(transaction) : transaction).put(storedKey, value, expiry);
      return format.hasByteValues ? valueBytes(value) : result;
    },
  };
}

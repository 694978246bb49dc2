/**
 * Writes the rows of a defined collection through the index layer. It takes the stored keys and values that a view has
 * encoded, so a JSON value keeps all digits of its numbers, as in a plain collection.
 */

import { assert } from '../../base/assert.js';
import type { CollectionKeys } from '../../library/indexes/collection-keys.js';
import { versionOf } from '../../library/indexes/format/row-version.js';
import type { ByteTransaction } from '../../library/indexes/host.js';
import { clearRows } from '../../library/indexes/maintenance/clear.js';
import { openDefined } from '../../library/indexes/tools/tools.js';
import { writesOf } from '../../library/indexes/write/collection-writes.js';
import { IndexedRowWriter } from '../../library/indexes/write/row-writer.js';
import { fixedExpiry, plainWrite, type Write } from '../../library/indexes/write/writes.js';
import { fieldBytes } from '../json-lines/row-line.js';
import { placeOf, type RowStore, type RowWrite } from '../row-store/row-store.js';
import type { ViewFlags } from './app-view.js';

export class DefinedWriter {
  readonly keys: CollectionKeys;

  private constructor(keys: CollectionKeys) {
    this.keys = keys;
  }

  /** `flags` have the stored encodings and version. Resolves to undefined if the definition no longer has them. */
  static async open(store: RowStore, flags: ViewFlags): Promise<DefinedWriter | undefined> {
    const rows = await openDefined(await placeOf(store), flags.collection ?? []);
    if (
      rows === undefined ||
      rows.keyEncoding !== flags['key-encoding'] ||
      rows.valueEncoding !== flags['value-encoding'] ||
      (flags.rowVersion !== undefined && flags.rowVersion !== versionOf(rows.keys.form))
    ) {
      return undefined;
    }
    return new DefinedWriter(rows.keys);
  }

  /** Applies the operations atomically. @throws (rejects) as `DefinedCollection.batch` */
  batch(operations: readonly RowWrite[]): Promise<void> {
    return writesOf(this.keys).write(this.keys, operations.map(writeOf));
  }

  /** Deletes the rows with a stored prefix, in atomic steps. */
  deletePrefix(prefix: Uint8Array): Promise<void> {
    const own = this.keys.format.prefix;
    assert(Buffer.compare(prefix.subarray(0, own.length), own) === 0, 'delete: a foreign prefix');
    return clearRows(this.keys, { prefix }, {});
  }

  /**
   * Returns a function that buffers writes in a serializable transaction. It resolves to the error of a refused call,
   * which buffers nothing. Await each call before the next one. After a rejection, the transaction must not commit.
   */
  writerIn(transaction: object): (operations: readonly RowWrite[]) => Promise<Error | undefined> {
    const writer = new IndexedRowWriter(this.keys, transaction as ByteTransaction);
    return async (operations) => (await writer.apply([operations.map(writeOf)]))[0];
  }
}

export function writeOf(operation: RowWrite): Write {
  const key = Buffer.from(operation.key);
  if (operation.type === 'del') return plainWrite(key, undefined);
  const { value, ttlMs, expiresAt = 0 } = operation;
  const expiry = ttlMs === undefined ? fixedExpiry(expiresAt) : { ttlMs };
  return { ...plainWrite(key, fieldBytes(value)), expiry };
}

/** Implements `DirectAccess.pinReads`: the point reads of a transaction, without the writes that it makes later. */

import { firstWriteAt, keyText } from '../../../engine/concurrency/write-set.js';
import type { Db } from '../../../engine/db.js';
import { rangeToClear } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { Transaction } from '../../../engine/txn/transaction.js';
import type { PinnedReads } from '../host.js';

/** The caller must not use the result after the transaction has ended. */
export function pinReads(db: Db, transaction: Transaction, prefix: Uint8Array): PinnedReads {
  const { snapshot, settings, writes } = transaction;
  const { readVersion: version } = settings;
  const at = version === undefined ? { snapshot } : { snapshot, version };
  const { lower, upper } = rangeToClear({ prefix });
  const own = writes.sortedAround(keyText(lower, 0, lower.length), keyText(upper, 0, upper.length));
  const get = (key: Uint8Array): Uint8Array | undefined => {
    const buffer = db.parts.key;
    buffer.encode(FAMILY_DEFAULT, key);
    const text = keyText(buffer.bytes, 0, buffer.length);
    const write = own[firstWriteAt(own, text)];
    if (write?.text === text) return write.isDelete ? undefined : write.value;
    transaction.reads?.addPoint(buffer);
    return db.get(key, at);
  };
  return { get, getAsync: get, getEntry: (key) => db.getEntry(key, at) };
}

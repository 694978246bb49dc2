/** Connects locks and elections (src/library/locks) to an embedded database. */

import { writeRenewal } from '../../engine/atomic-writes.js';
import type { Transaction } from '../../engine/txn/transaction.js';
import { watch } from '../../engine/watch/watch.js';
import type { LockHost } from '../locks/host.js';
import type { ViewedDb } from './viewed-db.js';

/** `prefix` is that of a collection. `viewOf` gives a transaction the encodings of that collection. */
export function lockHostOf<Txn>(
  db: ViewedDb,
  prefix: Uint8Array,
  viewOf: (transaction: Transaction) => Txn,
): LockHost<Txn> {
  return {
    env: db.parts.core.env,
    events: db.lockEvents,
    store: db,
    writeRenewal: (writes) => writeRenewal(db.parts, writes),
    watch: db.parts.core.member && ((options) => watch(db.parts, options, true)),
    prefix,
    transaction: (fn, options) => db.transaction((rows) => fn(rows, viewOf(rows)), options),
  };
}

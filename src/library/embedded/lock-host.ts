/** Connects locks and elections (src/library/locks) to an embedded database. */

import { writeRenewal } from '../../engine/atomic-writes.js';
import type { Db as EngineDb } from '../../engine/db.js';
import type { Transaction } from '../../engine/txn/transaction.js';
import { watch } from '../../engine/watch/watch.js';
import type { LockHost } from '../locks/host.js';
import type { LocalEvents } from '../locks/local-events.js';

/** `prefix` is that of a collection. `viewOf` gives a transaction the encodings of that collection. */
export function lockHostOf<Txn>(
  db: EngineDb,
  prefix: Uint8Array,
  viewOf: (transaction: Transaction) => Txn,
): LockHost<Txn> {
  return {
    env: db.parts.core.env,
    // Every database of the API is an EncodedDb, which this file cannot import without a cycle.
    events: (db as EngineDb & { readonly lockEvents: LocalEvents }).lockEvents,
    store: db,
    writeRenewal: (writes) => writeRenewal(db.parts, writes),
    watch: db.parts.core.member && ((options) => watch(db.parts, options, true)),
    prefix,
    transaction: (fn, options) => db.transaction((rows) => fn(rows, viewOf(rows)), options),
  };
}

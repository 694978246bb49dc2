/** Connects defined collections (src/library/indexes) to an embedded database. */

import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { userKeyOf } from '../../engine/key.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { Scan } from '../../engine/read/scan.js';
import type { Transaction } from '../../engine/txn/transaction.js';
import { BYTE_ROWS } from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import { EmbeddedIndexScan } from '../indexes/embedded/embedded-scan.js';
import { EmbeddedWrites } from '../indexes/embedded/embedded-writes.js';
import { pinReads } from '../indexes/embedded/pinned-reads.js';
import type { ByteStore, ByteTransaction, DecodedReads, IndexHost, PlainView } from '../indexes/host.js';
import { DirectIndexReads, ReusedEntry } from './direct-rows.js';
import { LoneTransaction } from './lone-transaction.js';
import { ScanSource } from './scan-source.js';
import type { Place } from './transaction.js';
import type { ViewedDb } from './viewed-db.js';

/** Every transaction of the API has these methods, because a BackendDb begins those of transaction.ts. */
type HostTransaction = ByteTransaction & { in(place: unknown): DecodedReads };

/** `prefix` is that of a collection. `viewOf` returns a plain collection of `db`. */
export function indexHostOf(db: ViewedDb, prefix: Uint8Array, viewOf: (format: RowFormat) => Place): IndexHost {
  const bytes = viewOf(BYTE_ROWS) as unknown as Pick<ByteStore, 'count'>;
  // The backend has no `count`, so it comes from a view.
  const store = {
    strayWrites: db.parts.strayWrites,
    get: (key, options) => db.get(key, options),
    getAsync: (key, options) => db.getAsync(key, options),
    getEntry: (key, options) => db.getEntry(key, options),
    getMany: (keys, options) => db.getMany(keys, options),
    scan: (options) => db.scan(options),
    snapshot: () => db.snapshot(),
    batch: (operations) => db.batch(operations),
    count: (range, options) => bytes.count(range, options),
    begin: (options) => db.begin(options) as unknown as HostTransaction,
    view: ((fn, options) => db.view((rows) => fn(rows as unknown as HostTransaction), options)) as ByteStore['view'],
    transaction: (fn, options) => db.transaction((rows) => fn(rows as unknown as HostTransaction), options),
  } satisfies ByteStore;
  const entry = new ReusedEntry();
  return {
    env: db.parts.core.env,
    isEmbedded: true,
    durability: db.options.durability,
    open: db.openCollections,
    store,
    direct: {
      read: (snapshot) => new DirectIndexReads(db.parts, entry, snapshot as Snapshot | undefined),
      listRows: (plan, given, rowPrefix, rowOf) => {
        const snapshot = given as Snapshot;
        const scan = db.scan(Object.assign(plan.scan, { snapshot }));
        let reads: DirectIndexReads | undefined;
        scan.decodeWith({
          rowOf: (cursor) => {
            // The filter runs between two rows, and the source may yield there, so the database may have changed.
            if (reads?.isNewest !== true || !snapshot.isOpen) reads = new DirectIndexReads(db.parts, entry, snapshot);
            return rowOf(reads.joinAt(cursor as EntryCursor, rowPrefix)) as object;
          },
        });
        return new ScanSource(scan, plan);
      },
      listEntries: (entries, plan, rowOf) => {
        const scan = entries as unknown as Scan;
        scan.decodeCopiesWith(
          (values) => ({
            rowOf: (bytes, separate) => {
              const key = userKeyOf(bytes.keyBytes.subarray(bytes.keyStart, bytes.keyStart + bytes.keyLength));
              return rowOf({ key, value: separate ?? values.copyValue(bytes) }) as object;
            },
          }),
          false,
        );
        return new ScanSource(scan, plan);
      },
      pinReads: (transaction, rows) => pinReads(db, transaction as unknown as Transaction, rows),
      scanRows: (...args) => new EmbeddedIndexScan(db.parts.core, ...args),
      loneAttempt: () => new LoneTransaction(db.parts),
      whenChanged: (run) => whenChanged(db, run),
      newWrites: () => new EmbeddedWrites(db.parts),
    },
    database: db.parts.core,
    prefix,
    allowsObjectRows: () => {
      const writer = db.parts.writer('write');
      return !writer.isRemote || writer.allKnowObjectRows();
    },
    viewOf: (format) => viewOf(format) as unknown as PlainView,
    viewIn: (transaction, place) => (transaction as HostTransaction).in(place),
  };
}

/** Implements `DirectAccess.whenChanged`. */
function whenChanged({ parts }: ViewedDb, run: () => void): () => void {
  // A weak map does not keep old memtables alive.
  const passed = new WeakMap<object, number>();
  return () => {
    const state = parts.state();
    const seq = parts.visibleSeq();
    if (state !== undefined && passed.get(state) === seq) return;
    run();
    if (state !== undefined) passed.set(state, seq);
  };
}

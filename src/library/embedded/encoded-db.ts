/**
 * Extends the engine's database with collections and per-call encodings. A call without encodings goes straight to the
 * engine. The signatures here use bytes; programs see the generic `Db` interface in open.ts.
 */

import type {
  BatchInput,
  DeleteOptions,
  Key,
  PutOptions,
  RowEntry,
  Value,
  WriteOptions,
} from '../../base/arguments/types.js';
import type { Env } from '../../base/env.js';
import { forwardMethods } from '../../base/forward-methods.js';
import type { Watch, WatchOptions } from '../../base/rows/change.js';
import type { Core } from '../../engine/core/core.js';
import { Db as EngineDb } from '../../engine/db.js';
import type { FamilyName, Options } from '../../engine/options.js';
import type { Scan } from '../../engine/read/scan.js';
import type { GetOptions, ReadOptions, ScanOptions } from '../../engine/requests.js';
import type { Transaction } from '../../engine/txn/transaction.js';
import { OpenWatches } from '../../engine/watch/open-watches.js';
import { watch } from '../../engine/watch/watch.js';
import { BYTE_ROWS, isEncoded, isEncodedBatch } from '../encoding/call-options.js';
import { overrideEncodedMethods } from '../encoding/encoded-methods.js';
import { EncodingGuards } from '../handles/encoding-guards.js';
import { HANDLE_VIEW_CALLS } from '../handles/handle-view.js';
import type { IndexHost } from '../indexes/host.js';
import { OpenCollections } from '../indexes/open-collections.js';
import { LockElection } from '../locks/election.js';
import type { LockHost } from '../locks/host.js';
import { LocalEvents } from '../locks/local-events.js';
import { acquireLock, tryAcquireLock } from '../locks/lock.js';
import type { Election, Lock, LockOptions } from '../locks/types.js';
import { DbView } from './db-view.js';
import { lockHostOf } from './lock-host.js';
import { EmbeddedRecords } from './record-store.js';
import { ByteTransaction } from './transaction.js';

const VIEW_CALLS = [...HANDLE_VIEW_CALLS, 'clear', 'count', 'estimate'] as const;
/** The name of a method that the database forwards to its view. */
export type ViewCall = (typeof VIEW_CALLS)[number];

// eslint-disable-next-line @typescript-eslint/no-unsafe-declaration-merging, @typescript-eslint/no-empty-object-type -- see the class
export interface EncodedDb extends Pick<DbView, ViewCall> {}

// eslint-disable-next-line @typescript-eslint/no-unsafe-declaration-merging -- the static block defines the methods of the interface
export class EncodedDb extends EngineDb {
  /** @internal */
  readonly lockEvents = new LocalEvents();
  /** @internal */
  readonly openCollections = new OpenCollections();
  /** @internal */
  readonly openWatches = new OpenWatches(this.parts);
  /** @internal */
  readonly encodingGuards = new EncodingGuards(new EmbeddedRecords(this));
  readonly #view: DbView;

  static {
    // The hottest methods are written out below. A shared override would add about 20 ns to each call.
    overrideEncodedMethods(this, (db) => db.#view);
    forwardMethods(this, VIEW_CALLS, (db) => db.#view);
  }

  constructor(env: Env, workdir: string, options: Options, core: Core) {
    super(env, workdir, options, core);
    this.parts.transactionClass = ByteTransaction;
    this.#view = new DbView(this, BYTE_ROWS);
  }

  override get(key: Key, options?: GetOptions): Uint8Array | undefined {
    if (options === undefined || !isEncoded(options)) return super.get(key, options);
    return this.#view.get(key, options) as Uint8Array | undefined;
  }

  override getEntry(key: Key, options?: ReadOptions): RowEntry | undefined {
    if (!isEncoded(options)) return super.getEntry(key, options);
    return this.#view.getEntry(key, options) as RowEntry | undefined;
  }

  override has(key: Key, options?: ReadOptions): boolean {
    return isEncoded(options) ? (this.#view.has(key, options) as boolean) : super.has(key, options);
  }

  override put(key: Key, value: Value, options?: PutOptions): Promise<void> {
    if (options === undefined || !isEncoded(options)) return super.put(key, value, options);
    return this.#view.put(key, value, options);
  }

  override del(key: Key, options?: DeleteOptions): Promise<void> {
    return isEncoded(options) ? this.#view.del(key, options) : super.del(key, options);
  }

  override batch(operations: readonly BatchInput[], options?: WriteOptions): Promise<void> {
    if (!isEncodedBatch(operations, options)) return super.batch(operations, options);
    return this.#view.batch(operations, options);
  }

  override scan(options?: ScanOptions): Scan {
    if (options === undefined || !isEncoded(options)) return super.scan(options);
    return this.#view.scan(options) as Scan;
  }

  watch(options?: WatchOptions<Key, FamilyName>): Watch {
    if (!isEncoded(options)) return this.openWatches.add(watch(this.parts, options));
    return this.#view.watch(options) as Watch;
  }

  lock(name: string, options?: LockOptions): Promise<Lock<Transaction>> {
    return acquireLock(this.#locks, name, options);
  }

  tryLock(name: string, options?: LockOptions): Promise<Lock<Transaction> | undefined> {
    return tryAcquireLock(this.#locks, name, options);
  }

  election(name: string): Election<Transaction> {
    return new LockElection(this.#locks, name);
  }

  override sync(): Promise<void> {
    return this.openCollections.afterWrites(() => super.sync());
  }

  override settle(): Promise<void> {
    return this.openWatches.settle(() => super.settle());
  }

  override close(): Promise<void> {
    return this.openWatches.close(() => {
      this.lockEvents.close();
      return this.openCollections.close(() => super.close());
    });
  }

  get #locks(): LockHost<Transaction> {
    return lockHostOf(this, BYTE_ROWS.prefix, (transaction) => transaction);
  }

  /** @internal */
  get indexHost(): IndexHost {
    return this.#view.indexHost;
  }
}

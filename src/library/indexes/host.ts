/**
 * The operations that defined collections need from an embedded database or a cluster client. All keys and values are
 * bytes.
 */

import type { StrayWrites } from '../../base/arguments/stray-writes.js';
import type { BatchInput, Durability, RowEntry, WriteOptions } from '../../base/arguments/types.js';
import type { Awaitable } from '../../base/awaitable.js';
import type { Env } from '../../base/env.js';
import type { TransactionLayer } from '../../base/rows/transaction-layer.js';
import type { RunningModifies } from '../../engine/concurrency/modify-in-transaction.js';
import type { Bounds, RowFormat } from '../encoding/row-format.js';
import type { LiveHost } from '../queries/feeds.js';
import type { ListedView } from '../queries/key-lists.js';
import type { PagePlan } from '../queries/page-plan.js';
import type { ByteRow, RowSource, SKIPPED } from '../queries/row-source.js';
import type { OpenCollections, PendingWrites } from './open-collections.js';

export type ByteRange = Bounds<Uint8Array>;

export interface RowScan<R = ByteRow> extends AsyncIterable<R> {
  next(): Awaitable<R | undefined>;
  take(count: number): Awaitable<R[]>;
  seek(key: unknown): void;
  /** Only the scans of a cluster have this method. It requests the first rows before they are needed. */
  readAhead?(): void;
  close(): void;
}

/** The reads of a database or of a transaction. */
export interface ByteReads {
  get(key: Uint8Array, options?: object): Awaitable<Uint8Array | undefined>;
  getEntry(key: Uint8Array, options?: object): Awaitable<RowEntry | undefined>;
  getMany(keys: readonly Uint8Array[], options?: object): Awaitable<(Uint8Array | undefined)[]>;
  scan(options: ByteRange & { readonly limit?: number; readonly keysOnly?: boolean }): RowScan;
}

/** The point reads of one state of an embedded database. */
export interface PinnedReads extends Pick<ByteReads, 'get' | 'getEntry'> {
  getAsync(key: Uint8Array): Awaitable<Uint8Array | undefined>;
}

export interface IndexRow {
  readonly key: unknown;
  readonly value: unknown;
}

export type IndexScan = Omit<RowScan<IndexRow>, 'seek' | 'readAhead'>;

/** An open scan of entries, and the way from an entry to its row. */
export interface EntryScan {
  readonly entries: RowScan;
  /** Returns the stored key of the row that an entry names. */
  keyOf(entry: ByteRow): Uint8Array;
  /** Decodes and verifies the row of an entry. Returns undefined for an entry that the scan must skip. */
  rowOf(entry: ByteRow, key: Uint8Array, value: Uint8Array | undefined): IndexRow | undefined;
  /** Must be called when the entries have ended. @throws TypeError if a bound of the wrong type has matched none */
  checkEnd(): Awaitable<unknown>;
}

/** An index entry with the row that it names. The object and its bytes are valid only until the next read. */
export interface JoinedEntry {
  /** The stored key of the entry is `key[0, keyLength)`. */
  readonly key: Uint8Array;
  readonly keyLength: number;
  /** The stored key of the row is `rowKey[0, rowKeyLength)`. */
  readonly rowKey: Uint8Array;
  readonly rowKeyLength: number;
  /** The encoded value of the row, or undefined if the row is absent. */
  readonly row: { readonly bytes: Uint8Array; readonly start: number; readonly length: number } | undefined;
  /** True if the entry has an expiry time. */
  expires(): boolean;
}

/** The reads of an index, which all see one state. */
export interface IndexReads {
  /**
   * Visits the entries of a page. `rowPrefix` is the key prefix of their rows. Returns the last one's key if another
   * follows.
   */
  join(plan: PagePlan, rowPrefix: Uint8Array, visit: (entry: JoinedEntry) => void): Awaitable<Uint8Array | undefined>;
}

/** The synchronous reads of the newest state of an embedded database. */
export interface DirectReads extends IndexReads {
  /** Two objects with the same `state` and `seq` see the same writes. */
  readonly state: object;
  readonly seq: number;
  get(key: Uint8Array): Uint8Array | undefined;
  /** Returns the entry with the key `key[0, keyLength)`, if there is one. */
  joinOne(key: Uint8Array, keyLength: number, rowPrefix: Uint8Array): JoinedEntry | undefined;
}

/** The expiry of a put. At most one property is set. */
export interface Expiry {
  readonly ttlMs?: number;
  readonly expiresAt?: number;
}

/**
 * A row as a transaction reads it. A put that a cluster transaction has buffered has a `ttlMs` but no expiry time yet.
 */
export type ReadRow = RowEntry & Pick<Expiry, 'ttlMs'>;

export interface ByteTransaction extends ByteReads {
  readonly isOpen: boolean;
  layer: TransactionLayer | undefined;
  modifies: RunningModifies | undefined;
  /** Returns a token for the last buffered write of a key, or undefined if there is none. */
  ownWrite(key: Uint8Array): unknown;
  /** All attempts of a managed transaction share this object (engine/concurrency/wait-lines.ts). */
  readonly ticket: { awaitedQueues: Set<object> | undefined; leave(): void } | undefined;
  /**
   * Admits a write to a defined collection, and makes the commit validate all later reads. The result stays usable
   * until `TransactionLayer.finish` has ended. @throws TransactionDoneError, ReadOnlyError, RangeError
   */
  rowsForLayer(call: string): RowAccess;
  /** Like `getMany`, but with the version and the expiry time of each row. */
  getEntries(keys: readonly Uint8Array[]): Awaitable<(ReadRow | undefined)[]>;
  /** True if the time of the snapshot has reached `expiresAt`. Call it after a read. */
  hasReached(expiresAt: number): boolean;
  /**
   * Visits the stored rows with a prefix, in any order and without the buffered writes. The commit does not validate
   * this read. `visit` borrows the bytes, and must not use the database. The caller remembers the result, so no write
   * that may still fail may hide a row.
   */
  visitRows(prefix: Uint8Array, visit: (key: Uint8Array, value: Uint8Array) => void): Awaitable<void>;
  /**
   * Like `visitRows`, but includes the buffered puts, and the commit validates the range. It may also visit rows that
   * they replace.
   */
  visitRange(range: ByteRange, visit: (key: Uint8Array, value: Uint8Array) => void): Awaitable<void>;
  /**
   * Only a cluster transaction has this method. It returns a `getMany` for the keys with a prefix, which ignores later
   * writes.
   */
  pinReads?(prefix: Uint8Array): ByteReads['getMany'];
  clear(range: ByteRange): void;
  put(key: Uint8Array, value: Uint8Array, expiry?: Expiry): void;
  del(key: Uint8Array, options?: object): void;
  /** Only an embedded transaction has this method, because only its rows can have custom versions. */
  delAnyVersion?(key: Uint8Array): void;
  /** Only an embedded transaction has this method. The TTLs of a cluster transaction always start at its commit. */
  startTtlsAtCommit?(ttls: ReadonlyMap<string, number>): void;
  onCommit(callback: () => void): void;
  onRollback(callback: (reason: object) => void): void;
  savepoint(): object;
  rollbackTo(savepoint: object): void;
  commit(options?: object): Promise<void>;
  rollback(): void;
}

/** The calls with which an `IndexedRowWriter` reads and writes. */
export type RowAccess = Pick<
  ByteTransaction,
  'getMany' | 'getEntries' | 'hasReached' | 'visitRows' | 'visitRange' | 'put' | 'del' | 'startTtlsAtCommit'
>;

/**
 * Synchronous access to the newest state of an embedded database. No code of the application may run between the reads.
 */
export interface DirectAccess {
  /** With an open snapshot of this database, the reads see that snapshot. */
  read(snapshot?: object): DirectReads;
  /** Returns the rows that the entries of a plan name, at a snapshot. `rowOf` must call no code of the application. */
  listRows<R extends IndexRow>(
    plan: PagePlan,
    snapshot: unknown,
    rowPrefix: Uint8Array,
    rowOf: (entry: JoinedEntry) => R | typeof SKIPPED,
  ): RowSource<R>;
  /** Returns the rows that `rowOf` makes of a transaction's scan of entries. */
  listEntries(entries: RowScan, plan: PagePlan, rowOf: (entry: ByteRow) => IndexRow | typeof SKIPPED): RowSource;
  /**
   * Returns the reads of a transaction for the keys with a prefix. They ignore its later writes, and `getEntry` ignores
   * all of them.
   */
  pinReads(transaction: ByteTransaction, prefix: Uint8Array): PinnedReads;
  /** Returns the scan of the first `limit` rows that the entries name. It closes `snapshot` when it ends. */
  scanRows(source: EntryScan, reads: PinnedReads, limit: number, snapshot?: { close(): void }): IndexScan;
  /** Returns a stand-in for the first transaction of a `modify`. */
  loneAttempt(): { promote(): void };
  /**
   * Returns a function that calls `run`, unless reads have seen no change of the database since a call of `run` that
   * has returned.
   */
  whenChanged(run: () => void): () => void;
  /** Creates the `CollectionWrites` of one collection. */
  newWrites(): PendingWrites;
}

export interface RunOptions extends WriteOptions {
  readonly retries?: number | undefined;
  readonly timeoutMs?: number | undefined;
}

export interface ByteStore extends ByteReads {
  readonly strayWrites: StrayWrites;
  snapshot(): Awaitable<{ close(): void }>;
  batch(operations: readonly BatchInput[]): Promise<void>;
  count(range: ByteRange, options?: { readonly signal?: AbortSignal }): Promise<number>;
  /** A cluster client may lack this method, because its `get` does not block. */
  getAsync?(key: Uint8Array, options?: object): Promise<Uint8Array | undefined>;
  begin(options: object): ByteTransaction;
  view<T>(fn: (transaction: ByteTransaction) => T, options?: RunOptions): Awaitable<Awaited<T>>;
  transaction<T>(
    fn: (transaction: ByteTransaction) => Awaitable<T>,
    options: RunOptions & { readonly isolation: 'serializable' },
  ): Promise<T>;
}

type Call = (...args: unknown[]) => unknown;

/** The decoding reads of a plain collection, or of its view in a transaction. */
export interface DecodedReads extends Record<
  'get' | 'getEntry' | 'getMany' | 'getAsync' | 'getManyAsync' | 'has' | 'page' | 'find',
  Call
> {
  readonly format: RowFormat;
  scan(options?: object): RowScan<{ readonly key: unknown; readonly value: unknown }>;
}

/** A plain collection. */
export type PlainView = DecodedReads &
  ListedView & { readonly liveHost: LiveHost } & Record<
    'count' | 'estimate' | 'watch' | 'snapshot' | 'collection' | 'collections' | 'define',
    Call
  > & { locksFor(place: object): Record<'lock' | 'tryLock' | 'election', Call> };

export interface IndexHost {
  readonly env: Pick<Env, 'clock' | 'random' | 'simulation' | 'host'>;
  /** True for an embedded database, whose reads return no promises. */
  readonly isEmbedded: boolean;
  /** The durability of a write that names none. Only an embedded database has this property. */
  readonly durability?: Durability;
  /** All collections of a database or client share this object, and its `close` and `sync` wait for it. */
  readonly open: OpenCollections;
  readonly store: ByteStore;
  /** Only an embedded database has this property. */
  readonly direct?: DirectAccess;
  /**
   * Only a cluster client has this function. It returns the reads of a new snapshot, which holds back no history and
   * needs no release.
   */
  readonly unheldReads?: () => ByteReads;
  /** Only a cluster client has this function. It returns the region of a key by the cached routes, which may be old. */
  readonly regionOf?: (key: Uint8Array) => number;
  /** The `timeoutMs` of a cluster client with the option `strictTimeout`. */
  readonly strictTimeoutMs?: number | undefined;
  /** Identifies the database. The handles of a shared database have the same one. */
  readonly database: object;
  /** The key prefix of the collection that contains the defined collections. It is empty for the database itself. */
  readonly prefix: Uint8Array;
  /** True if every node of the cluster, or every member of a shared database, knows the encoding `object`. */
  allowsObjectRows(): Awaitable<boolean>;
  /** Returns a plain collection with this prefix and these encodings. */
  viewOf(format: RowFormat): PlainView;
  /**
   * Returns the view of a transaction on a plain collection. @throws TypeError, RangeError unless `place` is one of
   * this database
   */
  viewIn(transaction: ByteTransaction, place: unknown): DecodedReads;
}

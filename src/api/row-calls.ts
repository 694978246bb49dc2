/**
 * The public row methods of databases, collections and transactions. Most have two overloads. The first is for a call that passes
 * its own encodings, and takes its types from them. The second uses the types of the database or collection.
 */
import type { Encoding, Given } from '../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  TypedEncodings,
} from '../encoding/types.js';
import type {
  AtomicOptions,
  GetOptions,
  ReadOptions,
  TxnAtomicOptions,
  WriteOptions,
} from '../engine/requests.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import type { BeginOptions } from '../engine/txn/oracle.js';
import type { TransactionOptions, UpdateOptions } from '../engine/txn/run.js';
import type {
  Transaction as EngineTransaction,
  TxnDeleteOptions,
  TxnReadOptions,
} from '../engine/txn/transaction.js';
import type { VersionsOptions } from '../engine/txn/versions.js';
import type { LockCalls } from '../locks/types.js';
import type { AtomicCalls, EntryReads } from './atomic-calls.js';
import type { DeclaredOperation, OperationIn, OwnOperation } from './operations.js';
import type { KeyRange, RangeCalls } from './range-calls.js';
import type {
  DbIterator,
  DeleteOptions,
  DeleteRangeOptions,
  IteratorOptions,
  KeyVersion,
  Place,
  PutOptions,
  Scan,
  ScanOptions,
  TxnPutOptions,
} from './types.js';

/** The read methods. `R` is the type of the read options, and `Past` names the options that a transaction does not accept. */
interface Reads<K, V, R, Past extends string = never> extends EntryReads<K, V, R> {
  /**
   * Returns the newest value of a key, or undefined if the key does not exist.
   * @throws CorruptionError, ClosedError, NokvError NOKV_ENCODING, TypeError, RangeError
   */
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: R & Omit<GetOptions, Past> & CallEncodings<KE, VE>,
  ): As<V, VE> | undefined;
  get(key: Given<K>, options?: R & Omit<GetOptions, Past>): V | undefined;

  /** Returns the values of several keys, in the order of `keys`, all read from the same snapshot. */
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: R & CallEncodings<KE, VE>,
  ): (As<V, VE> | undefined)[];
  getMany(keys: readonly Given<K>[], options?: R): (V | undefined)[];

  /**
   * Like `get`, but waits for the disk in the thread pool instead of blocking this thread. It reads the data as of the call.
   * @throws (rejects) the errors of `get`
   */
  getAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: R & CallEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getAsync(key: Given<K>, options?: R): Promise<V | undefined>;

  /** Like `getMany`, but does not block this thread. It waits for several keys at once, and reads all of them as of the call. */
  getManyAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: R & CallEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getManyAsync(keys: readonly Given<K>[], options?: R): Promise<(V | undefined)[]>;

  /** Returns true if the key exists. Does not read the value log. */
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: R & CallEncodings<KE, Asked>,
  ): boolean;
  has(key: Given<K>, options?: R): boolean;

  /** Returns the rows of a range from a consistent snapshot; see ScanOptions. Close the scan if you do not read it to the end. */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<ScanOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): Scan<As<K, KE>, As<V, VE>>;
  scan(options?: Omit<ScanOptions<K>, Past>): Scan<K, V>;

  /** Returns a seekable, bidirectional iterator. It takes the options of `scan`, except `limit`, `reverse` and `keysOnly`. */
  iterator<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<IteratorOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): DbIterator<As<K, KE>, As<V, VE>>;
  iterator(options?: Omit<IteratorOptions<K>, Past>): DbIterator<K, V>;
}

/** The methods that databases and collections share. */
export interface RowCalls<K, V>
  extends
    Reads<K, V, ReadOptions>,
    RangeCalls<K, V>,
    AtomicCalls<K, AtomicOptions, Promise<number>>,
    LockCalls<Transaction<K, V>>,
    Place<K, V> {
  /**
   * Sets the value of a key. The key and value are copied before the call returns. The promise resolves once the write is visible
   * and has the requested durability.
   * @throws (rejects) IoError, ReadOnlyError, BusyError; ConflictError if `ifAbsent` or `ifValue` does not hold, in which case
   * nothing was written
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: PutOptions<As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  put(key: Given<K>, value: Given<V>, options?: PutOptions<V>): Promise<void>;

  /** Deletes a key. Deleting a key that does not exist is not an error. */
  del<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: DeleteOptions<As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  del(key: Given<K>, options?: DeleteOptions<V>): Promise<void>;

  /** Deletes every key in [start, end). @throws RangeError (rejects) unless start < end */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: DeleteRangeOptions & CallEncodings<KE, Asked>,
  ): Promise<void>;
  deleteRange(start: Given<K>, end: Given<K>, options?: DeleteRangeOptions): Promise<void>;

  /**
   * Applies all operations atomically. If several write the same key, the last one wins. An operation with `in` applies to that
   * collection. The keys and values are copied before the call returns.
   */
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly OwnOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & CallEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly DeclaredOperation<K, V>[], options?: WriteOptions): Promise<void>;

  /**
   * Yields the stored versions of a key as of this call, newest first, including deletes. Compaction may have dropped old
   * versions, but it keeps managed versions and those that an open snapshot sees. The generator pins its data until it finishes
   * or `return()` is called.
   */
  versions<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: VersionsOptions & CallEncodings<KE, VE>,
  ): Generator<KeyVersion<As<V, VE>>, void, void>;
  versions(key: Given<K>, options?: VersionsOptions): Generator<KeyVersion<V>, void, void>;

  /** Takes a snapshot of the current state. Reads that use it see the same data until it is closed. */
  snapshot(): Snapshot;

  /**
   * Begins a transaction, which the caller must end with `commit` or `rollback`. See docs/guides/transactions.md.
   * @throws ClosedError, ReadOnlyError, TypeError, RangeError, NokvError NOKV_INVALID
   */
  begin(options?: BeginOptions): Transaction<K, V>;

  /**
   * Runs `fn` in a transaction and commits it. After a conflict, `fn` runs again in a new transaction, up to `retries` times, so
   * it must have no side effects. If `fn` throws, the transaction is rolled back and the error is rethrown. The promise resolves
   * only if the transaction committed or `fn` rolled it back.
   * @throws (rejects) TransactionDoneError if the transaction expired or the database was closed while `fn` ran; any error of
   * `commit`
   */
  transaction<T>(
    fn: (transaction: Transaction<K, V>) => T | Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>;

  /** Like `transaction`, but does not retry after a conflict. */
  update<T>(
    fn: (transaction: Transaction<K, V>) => T | Promise<T>,
    options?: UpdateOptions,
  ): Promise<T>;

  /** Runs `fn` in a read-only transaction. The transaction ends when `fn` returns, or when the promise that `fn` returns settles. */
  view<T>(
    fn: (transaction: Transaction<K, V>) => T,
    options?: Omit<BeginOptions, 'readOnly' | 'isolation'>,
  ): T;

  /**
   * Returns a collection: a named key space that is separate from all other keys. It inherits the encodings that `options` does
   * not set. A collection is only a key prefix, so it needs no creating or closing. See docs/guides/encodings.md.
   * @throws TypeError, RangeError for a bad name or encoding
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): Collection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): Collection<CK, CV>;

  /** Returns the sorted names of the non-empty collections at this level, without their nested collections. */
  collections(): string[];
}

/** A named key space within a database. */
export interface Collection<K = Uint8Array, V = Uint8Array> extends RowCalls<K, V> {
  readonly name: string;
}

type EngineCalls = Omit<
  EngineTransaction,
  | keyof Reads<unknown, unknown, unknown>
  | keyof AtomicCalls<unknown, unknown, unknown>
  | 'put'
  | 'del'
  | 'deleteRange'
  | 'clear'
>;

/** A group of reads and writes that commits atomically. See docs/guides/transactions.md. */
export interface Transaction<K = Uint8Array, V = Uint8Array>
  extends
    EngineCalls,
    AtomicCalls<K, TxnAtomicOptions, void>,
    Reads<K, V, TxnReadOptions, 'snapshot' | 'version' | 'reuse'> {
  /** Returns a view of this transaction on a collection, or on a database that was opened with encodings. */
  in<CK, CV>(place: Place<CK, CV>): Transaction<CK, CV>;

  /**
   * Buffers a write of a key until the commit. The key and value are copied.
   * @throws TransactionDoneError, ReadOnlyError, TransactionTooLargeError, TypeError, RangeError. The transaction is unchanged
   * then.
   */
  put<KE extends Encoding | undefined = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: TxnPutOptions & CallEncodings<KE, VE>,
  ): void;
  put(key: Given<K>, value: Given<V>, options?: TxnPutOptions): void;

  /** Buffers a delete of a key until the commit. The key need not exist. @throws the errors of `put` */
  del<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: TxnDeleteOptions & CallEncodings<KE, Asked>,
  ): void;
  del(key: Given<K>, options?: TxnDeleteOptions): void;

  /**
   * Buffers a delete of [start, end) until the commit. It counts as a write of every key in the range, existing or not.
   * @throws the errors of `put`
   */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: TxnDeleteOptions & CallEncodings<KE, Asked>,
  ): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: TxnDeleteOptions): void;

  /** Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of `put` */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: Pick<TxnDeleteOptions, 'version'>,
  ): void;
  clear(range?: KeyRange<K>, options?: Pick<TxnDeleteOptions, 'version'>): void;
}

/**
 * The public row methods of the embedded database, its collections and its transactions. overloads.ts explains the pairs of overloads,
 * and declares those that the cluster client has too.
 */
import type { Change, Watch, WatchOptions } from '../base/rows/change.js';
import type { Given } from '../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  TypedEncodings,
} from '../encoding/types.js';
import type { GetOptions, ReadOptions, WriteOptions } from '../engine/requests.js';
import type { RangeEstimate } from '../engine/read/range-estimate.js';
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
import type { ClearOptions } from './clear.js';
import type { CountOptions } from './count.js';
import type { DeclaredOperation, OperationIn, OwnOperation } from './operations.js';
import type { BufferedWrites, KeyReads, RowMethods } from './overloads.js';
import type {
  CountRange,
  DbIterator,
  DeleteOptions,
  DeleteRangeOptions,
  IteratorOptions,
  KeyRange,
  KeyVersion,
  Place,
  PutOptions,
  Scan,
  ScanOptions,
  TxnPutOptions,
} from './types.js';

interface RowOptions<K, V> {
  put: PutOptions<V>;
  del: DeleteOptions<V>;
  deleteRange: DeleteRangeOptions;
  range: KeyRange<K>;
  clearOptions: ClearOptions;
  countRange: CountRange<K>;
  countOptions: CountOptions;
}
interface BufferedOptions<K> {
  put: TxnPutOptions;
  del: TxnDeleteOptions;
  deleteRange: TxnDeleteOptions;
  range: KeyRange<K>;
}
type WatchRange<K> = KeyRange<K> & Pick<WatchOptions, 'after' | 'signal'>;

/** The read methods. `R` is the type of the read options, and `Past` names the options that a transaction does not accept. */
interface Reads<K, V, R, Past extends string = never> extends KeyReads<
  K,
  V,
  'sync',
  { get: R & Omit<GetOptions, Past>; read: R }
> {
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
    RowMethods<K, V, RangeEstimate, RowOptions<K, V>>,
    LockCalls<Transaction<K, V>>,
    Place<K, V> {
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
   * Streams the changes to a range, starting now or after the token `after`. See docs/guides/watch.md.
   * @throws ClosedError, ReadOnlyError, TypeError, RangeError
   */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WatchRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): Watch<Change<As<K, KE>, As<V, VE>>>;
  watch(options?: WatchRange<K>): Watch<Change<K, V>>;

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
  | keyof BufferedWrites<unknown, unknown, BufferedOptions<unknown>>
>;

/** A group of reads and writes that commits atomically. See docs/guides/transactions.md. */
export interface Transaction<K = Uint8Array, V = Uint8Array>
  extends
    EngineCalls,
    BufferedWrites<K, V, BufferedOptions<K>>,
    Reads<K, V, TxnReadOptions, 'snapshot' | 'version' | 'reuse'> {
  /** Returns a view of this transaction on a collection, or on a database that was opened with encodings. */
  in<CK, CV>(place: Place<CK, CV>): Transaction<CK, CV>;

  /** Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of `put` */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: Pick<TxnDeleteOptions, 'version'>,
  ): void;
  clear(range?: KeyRange<K>, options?: Pick<TxnDeleteOptions, 'version'>): void;
}

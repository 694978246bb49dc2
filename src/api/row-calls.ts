/**
 * The calls of whatever has rows: a database, a collection, a transaction. Each has two forms. The first one is for a call that
 * names encodings, and has their types; the second one has those of the database or collection.
 */
import type { Encoding, Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings, TypedEncodings } from '../encoding/types.js';
import type { ReadOptions, WriteOptions } from '../engine/requests.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import type { BeginOptions } from '../engine/txn/oracle.js';
import type { TransactionOptions, UpdateOptions } from '../engine/txn/run.js';
import type {
  Transaction as EngineTransaction,
  TxnDeleteOptions,
  TxnReadOptions,
} from '../engine/txn/transaction.js';
import type { VersionsOptions } from '../engine/txn/versions.js';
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

/** Options of reads `R`; `Past` are those of scans that a transaction has not. */
interface Reads<K, V, R, Past extends string = never> {
  /** The newest value of a key, or undefined. @throws CorruptionError, ClosedError, NokvError NOKV_ENCODING, TypeError, RangeError */
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: R & CallEncodings<KE, VE>,
  ): As<V, VE> | undefined;
  get(key: Given<K>, options?: R): V | undefined;

  /** The values of several keys as of one moment, in their order. */
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: R & CallEncodings<KE, VE>,
  ): (As<V, VE> | undefined)[];
  getMany(keys: readonly Given<K>[], options?: R): (V | undefined)[];

  /** Is there a value? Reads no value-log file. */
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: R & CallEncodings<KE, Asked>,
  ): boolean;
  has(key: Given<K>, options?: R): boolean;

  /** Rows of a range as of one moment; see ScanOptions. Close it when it is not read to its end. */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<ScanOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): Scan<As<K, KE>, As<V, VE>>;
  scan(options?: Omit<ScanOptions<K>, Past>): Scan<K, V>;

  /** An iterator that can seek, over the same ranges as a scan (limit, reverse and keysOnly are the caller's). */
  iterator<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<IteratorOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): DbIterator<As<K, KE>, As<V, VE>>;
  iterator(options?: Omit<IteratorOptions<K>, Past>): DbIterator<K, V>;
}

/** Of a database and of a collection. */
export interface RowCalls<K, V> extends Reads<K, V, ReadOptions>, RangeCalls<K, V>, Place<K, V> {
  /**
   * Sets a key. Key and value are copied before it returns. Resolves when the write is visible and as durable as asked;
   * rejects with IoError, ReadOnlyError, BusyError, and ConflictError when ifAbsent or ifValue does not hold: nothing was written.
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: PutOptions<As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  put(key: Given<K>, value: Given<V>, options?: PutOptions<V>): Promise<void>;

  /** Deletes a key; fine when it is not there. */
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
   * Writes all operations or none; later ones win on the same key. An operation with `in` belongs to that collection. Their bytes
   * must stay unchanged until it settles.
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
   * All stored versions of a key, newest first, deletes too. Sure to be there: managed ones, and what open snapshots see. They are
   * held as of the call, until it is read to its end or returned from.
   */
  versions<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: VersionsOptions & CallEncodings<KE, VE>,
  ): Generator<KeyVersion<As<V, VE>>, void, void>;
  versions(key: Given<K>, options?: VersionsOptions): Generator<KeyVersion<V>, void, void>;

  /** Pins the present: reads with it repeat until it is closed. */
  snapshot(): Snapshot;

  /**
   * Begins a transaction; end it by commit or rollback. docs/guides/transactions.md
   * @throws ClosedError, ReadOnlyError, TypeError, RangeError, NokvError NOKV_INVALID
   */
  begin(options?: BeginOptions): Transaction<K, V>;

  /**
   * Calls `fn` in a transaction and commits it. After a conflict `fn` is called again, in another one, up to `retries` times: it must have
   * no effects of its own. What it throws rolls back and is thrown on. Resolves only when it is committed, or `fn` rolled it back.
   * @throws TransactionDoneError (rejects) when it expired, or the database was closed, while `fn` ran; and as `commit`
   */
  transaction<T>(
    fn: (transaction: Transaction<K, V>) => T | Promise<T>,
    options?: TransactionOptions,
  ): Promise<T>;

  /** As `transaction`, with one attempt. */
  update<T>(
    fn: (transaction: Transaction<K, V>) => T | Promise<T>,
    options?: UpdateOptions,
  ): Promise<T>;

  /** Calls `fn` in a read-only transaction, which ends with it, or with the promise that it returns. */
  view<T>(
    fn: (transaction: Transaction<K, V>) => T,
    options?: Omit<BeginOptions, 'readOnly' | 'isolation'>,
  ): T;

  /**
   * A part of the database with a name, whose keys touch no others. Encodings that are not given are those of what it is in.
   * It is made of nothing: there is nothing to create or to close. docs/guides/encodings.md
   * @throws TypeError, RangeError for a bad name or encoding
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): Collection<As<K, KE>, As<V, VE>>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): Collection<CK, CV>;

  /** Names of the collections in it that have rows, sorted; not of those within them. */
  collections(): string[];
}

/** A named part of a database. */
export interface Collection<K = Uint8Array, V = Uint8Array> extends RowCalls<K, V> {
  readonly name: string;
}

type EngineCalls = Omit<
  EngineTransaction,
  keyof Reads<unknown, unknown, unknown> | 'put' | 'del' | 'deleteRange' | 'clear'
>;

/** One step of several reads and writes. docs/guides/transactions.md */
export interface Transaction<K = Uint8Array, V = Uint8Array>
  extends EngineCalls, Reads<K, V, TxnReadOptions, 'snapshot' | 'version' | 'reuse'> {
  /** The same transaction on the rows of a collection, or of the database opened with encodings. */
  in<CK, CV>(place: Place<CK, CV>): Transaction<CK, CV>;

  /**
   * Sets a key at the commit; copies key and value.
   * @throws TransactionDoneError, ReadOnlyError, TransactionTooLargeError, TypeError, RangeError: nothing was changed
   */
  put<KE extends Encoding | undefined = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: TxnPutOptions & CallEncodings<KE, VE>,
  ): void;
  put(key: Given<K>, value: Given<V>, options?: TxnPutOptions): void;

  /** Deletes a key at the commit; fine when it is not there. @throws as put */
  del<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: TxnDeleteOptions & CallEncodings<KE, Asked>,
  ): void;
  del(key: Given<K>, options?: TxnDeleteOptions): void;

  /** Deletes every key in [start, end) at the commit: a write of every key of the range, there or not. @throws as put */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: TxnDeleteOptions & CallEncodings<KE, Asked>,
  ): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: TxnDeleteOptions): void;

  /** Deletes every key of a range at the commit, as `deleteRange`; without a range, all keys. @throws as put */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: Pick<TxnDeleteOptions, 'version'>,
  ): void;
  clear(range?: KeyRange<K>, options?: Pick<TxnDeleteOptions, 'version'>): void;
}

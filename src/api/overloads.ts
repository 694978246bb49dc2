/**
 * The row methods that the embedded database (row-calls.ts), the cluster client (client/typed/encoded-calls.ts) and their common interface
 * (database.ts) share. Editors show the comments in this file for all three. Each of the three declares `scan`, `watch` and `batch`
 * itself, because their types differ in more than the options.
 *
 * Every method has two overloads. The first is for a call that passes its own encodings, and takes its types from them. The second uses
 * the types `K` and `V` of the database or collection. `O` is a table of the options of the second overloads. `E` is the same table for
 * the first overloads, and differs from `O` only for a cluster.
 */
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings, WithKeys, WithValue } from '../encoding/types.js';
import type { AtomicOptions, RowEntry, TxnAtomicOptions } from '../engine/requests.js';

/** A result that the embedded database returns directly, and a cluster as a promise. Always `await` it. */
export type Awaitable<T> = T | Promise<T>;

/** Whether a read returns its result directly, as a promise, or in either way. */
type Timing = 'sync' | 'async' | 'either';
type Returned<R, T extends Timing> = { sync: R; async: Promise<R>; either: Awaitable<R> }[T];

/** The tables of options. `read` stands for all reads except `get`, and `range` is the first argument of `clear` and `estimate`. */
type ReadTable = Record<'get' | 'read', unknown>;
type WriteTable = Record<'put' | 'del' | 'deleteRange' | 'range', unknown>;
type RowTable = WriteTable & Record<'clearOptions' | 'countRange' | 'countOptions', unknown>;

/** The reads of single keys, in databases, collections and transactions. */
export interface KeyReads<K, V, T extends Timing, O extends ReadTable, E extends ReadTable = O> {
  /**
   * Returns the newest value of a key, or undefined if the key does not exist.
   * @throws CorruptionError, ClosedError, NokvError NOKV_ENCODING, TypeError, RangeError. A cluster rejects instead, also with
   * TimeoutError or BusyError.
   */
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['get'] & CallEncodings<KE, VE>,
  ): Returned<As<V, VE> | undefined, T>;
  get(key: Given<K>, options?: O['get']): Returned<V | undefined, T>;

  /** Like `get`, but also returns the version and the expiry time of the row. */
  getEntry<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, VE>,
  ): Returned<RowEntry<As<V, VE>> | undefined, T>;
  getEntry(key: Given<K>, options?: O['read']): Returned<RowEntry<V> | undefined, T>;

  /** Returns the values of several keys, in the order of `keys`, all read from the same snapshot. */
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: E['read'] & CallEncodings<KE, VE>,
  ): Returned<(As<V, VE> | undefined)[], T>;
  getMany(keys: readonly Given<K>[], options?: O['read']): Returned<(V | undefined)[], T>;

  /**
   * Like `get`, but never blocks this thread. The embedded database waits for the disk in the thread pool, and reads the data as of the
   * call.
   * @throws (rejects) the errors of `get`
   */
  getAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getAsync(key: Given<K>, options?: O['read']): Promise<V | undefined>;

  /** Like `getMany`, but never blocks this thread. The embedded database waits for several keys at once, and reads all as of the call. */
  getManyAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: E['read'] & CallEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getManyAsync(keys: readonly Given<K>[], options?: O['read']): Promise<(V | undefined)[]>;

  /** Returns true if the key exists. The embedded database does not read the value log, and a cluster does not transfer the value. */
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, Asked>,
  ): Returned<boolean, T>;
  has(key: Given<K>, options?: O['read']): Returned<boolean, T>;
}

/** One atomic operation. `O` is the type of its options, and `R` that of its result. */
interface AtomicCall<K, O, R> {
  <KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    operand: number,
    options: O & CallEncodings<KE, Asked>,
  ): R;
  (key: Given<K>, operand: number, options?: O): R;
}

/**
 * Operations on the number that a key holds. They cause no conflicts. If the key is absent, they store the operand, with the expiry of
 * the options. Otherwise the key keeps its expiry. A database resolves to the new number, and a transaction buffers the operation.
 * See docs/guides/transactions.md.
 * @throws NokvError NOKV_ENCODING if the key holds no number; NOKV_INVALID if the number would leave ±(2^53 - 1); the errors of `put`
 */
interface AtomicCalls<K, O, R> {
  /** Adds the operand, which may be negative. */
  add: AtomicCall<K, O, R>;
  /** Stores the smaller of the number and the operand. */
  min: AtomicCall<K, O, R>;
  /** Stores the larger of the number and the operand. */
  max: AtomicCall<K, O, R>;
}

/** The writes and the range methods of databases and collections. `Estimate` is the result of `estimate`. */
export interface RowMethods<
  K,
  V,
  Estimate,
  O extends RowTable,
  E extends RowTable = O,
> extends AtomicCalls<K, AtomicOptions, Promise<number>> {
  /**
   * Sets the value of a key. The key and value are copied before the call returns. The promise resolves once the write is visible
   * and has the requested durability. In a cluster, a majority of the replicas has then synced the write.
   * @throws (rejects) IoError, ReadOnlyError, BusyError; ConflictError if `ifAbsent` or `ifValue` does not hold, in which case
   * nothing was written; TimeoutError in a cluster. If the error's `outcome` is `unknown`, the write may have been applied or may still
   * be applied later.
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: WithValue<E['put'], As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  put(key: Given<K>, value: Given<V>, options?: O['put']): Promise<void>;

  /** Deletes a key. Deleting a key that does not exist is not an error. */
  del<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: WithValue<E['del'], As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  del(key: Given<K>, options?: O['del']): Promise<void>;

  /** Deletes every key in [start, end) atomically. @throws (rejects) RangeError unless start < end */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: E['deleteRange'] & CallEncodings<KE, Asked>,
  ): Promise<void>;
  deleteRange(start: Given<K>, end: Given<K>, options?: O['deleteRange']): Promise<void>;

  /**
   * Deletes all keys of a range, or all keys if no range is given. The embedded database deletes them atomically with one range
   * tombstone, however many there are. A cluster deletes a large range in several steps. See docs/reference/api.md.
   * @throws (rejects) TypeError or RangeError if the range is invalid or cannot contain any key. Nothing is deleted then.
   */
  clear<KE extends Asked = undefined>(
    range: WithKeys<E['range'], As<K, KE>> & CallEncodings<KE, Asked>,
    options?: O['clearOptions'],
  ): Promise<void>;
  clear(range?: O['range'], options?: O['clearOptions']): Promise<void>;

  /** Counts the rows of a range exactly, from a consistent snapshot. Yields to the event loop while it counts. */
  count<KE extends Asked = undefined>(
    range: WithKeys<E['countRange'], As<K, KE>> & CallEncodings<KE, Asked>,
    options?: O['countOptions'],
  ): Promise<number>;
  count(range?: O['countRange'], options?: O['countOptions']): Promise<number>;

  /** Estimates the number of rows in a range and the bytes of their keys and values, without reading rows. See docs/reference/api.md. */
  estimate<KE extends Asked = undefined>(
    range: WithKeys<E['range'], As<K, KE>> & CallEncodings<KE, Asked>,
  ): Estimate;
  estimate(range?: O['range']): Estimate;
}

/** The writes of transactions. */
export interface BufferedWrites<
  K,
  V,
  O extends WriteTable,
  E extends WriteTable = O,
> extends AtomicCalls<K, TxnAtomicOptions, void> {
  /**
   * Buffers a write of a key until the commit. The key and value are copied.
   * @throws TransactionDoneError, ReadOnlyError, TransactionTooLargeError, TypeError, RangeError. The transaction is unchanged
   * then.
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: E['put'] & CallEncodings<KE, VE>,
  ): void;
  put(key: Given<K>, value: Given<V>, options?: O['put']): void;

  /** Buffers a delete of a key until the commit. The key need not exist. @throws the errors of `put` */
  del<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['del'] & CallEncodings<KE, Asked>,
  ): void;
  del(key: Given<K>, options?: O['del']): void;

  /**
   * Buffers a delete of [start, end) until the commit. It counts as a write of every key in the range, existing or not, so the commit
   * conflicts with every write into the range since the snapshot.
   * @throws the errors of `put`
   */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: E['deleteRange'] & CallEncodings<KE, Asked>,
  ): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: O['deleteRange']): void;

  /** Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of `put` */
  clear<KE extends Asked = undefined>(
    range: WithKeys<E['range'], As<K, KE>> & CallEncodings<KE, Asked>,
  ): void;
  clear(range?: O['range']): void;
}

/**
 * The reads and writes of rows, declared once for the embedded database, the cluster client and their common interface.
 * calls.ts combines them with the other calls. The tag `@cluster` says how a cluster differs. This file has only types.
 *
 * Every method has two overloads. The first is for a call that passes its own encodings, and takes its types from them.
 * The second uses the types `K` and `V` of the database or collection. `O` is a table of the options of the second
 * overloads (shapes.ts). `E` is the same table for the first overloads, and differs from `O` only for a cluster.
 */

import type { AtomicOptions, RowEntry, TxnAtomicOptions } from '../../base/arguments/types.js';
import type { TxnModifyOptions } from '../../engine/concurrency/modify.js';
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings, Range, SomeEncodings, WithKeys, WithValue } from '../encoding/types.js';
import type { Filter, Filtered, FindOptions, FoundPage } from '../queries/types.js';

/** A result that the embedded database returns directly, and a cluster as a promise. Always `await` it. */
export type Awaitable<T> = T | Promise<T>;

/**
 * Whether a read returns its result directly, as a promise, or in either way. The three values stand for the embedded
 * database, a cluster, and their common interface.
 */
export type Timing = 'sync' | 'async' | 'either';
export type Returned<R, T extends Timing> = { sync: R; async: Promise<R>; either: Awaitable<R> }[T];

/**
 * The tables of options. `read` stands for all reads except `get`, and `range` is the first argument of `clear` and
 * `estimate`.
 */
type ReadTable = Record<'get' | 'read', unknown>;
type WriteTable = Record<'put' | 'del' | 'deleteRange' | 'range' | 'clearOptions', unknown>;
type RowTable = WriteTable & Record<'countRange' | 'countOptions', unknown>;

/** The reads of single keys, in databases, collections and transactions. */
export interface KeyReads<K, V, T extends Timing, O extends ReadTable, E extends ReadTable = O> {
  /**
   * Returns the value of a key, or undefined if the key does not exist or has expired. The caller owns the result,
   * unless `reuse` is set.
   *
   * An embedded database blocks the thread while it waits for the disk, which `getAsync` avoids.
   * @example
   * ```ts
   * await db.put('user:42', { name: 'Ada' });
   * console.log(db.get('user:42').name); // Ada
   * console.log(db.get('user:43')); // undefined
   * ```
   * @throws NOKV_ENCODING if the stored value does not match the encoding of the read.
   * @throws NOKV_CORRUPTION or NOKV_IO if the file that holds the row cannot be read.
   * @throws NOKV_CLOSED if the database or the snapshot is closed.
   * @cluster At most one of `snapshot`, `asOf` and `staleMs` may be set, and `reuse` has no effect. The read fails with
   * NOKV_CHANGED or NOKV_HISTORY_GONE if the cluster can no longer serve the past state that it names.
   */
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['get'] & CallEncodings<KE, VE>,
  ): Returned<As<V, VE> | undefined, T>;
  get(key: Given<K>, options?: O['get']): Returned<V | undefined, T>;

  /**
   * Like `get`, but also returns the version and the expiry time of the row. Pass the version as `ifVersion` to write
   * the row only if it has not changed.
   * @example
   * ```ts
   * await db.put('stock', 10);
   * const { value, version } = db.getEntry('stock');
   * await db.put('stock', value - 1, { ifVersion: version });
   * console.log(db.get('stock')); // 9
   * ```
   * @throws the errors of `get`
   */
  getEntry<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, VE>,
  ): Returned<RowEntry<As<V, VE>> | undefined, T>;
  getEntry(key: Given<K>, options?: O['read']): Returned<RowEntry<V> | undefined, T>;

  /**
   * Returns the values of several keys from one snapshot, in the order of `keys`. An absent key gives undefined.
   * @example
   * ```ts
   * await db.put('a', 1);
   * console.log(db.getMany(['a', 'b'])); // [ 1, undefined ]
   * ```
   * @throws the errors of `get`
   */
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: E['read'] & CallEncodings<KE, VE>,
  ): Returned<(As<V, VE> | undefined)[], T>;
  getMany(keys: readonly Given<K>[], options?: O['read']): Returned<(V | undefined)[], T>;

  /**
   * Like `get`, but never blocks this thread. An embedded database waits for the disk in Node's thread pool, and reads
   * the state as of the call. For cached data, `get` is faster. On a cluster, this call is the same as `get`.
   * @throws the errors of `get`
   */
  getAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getAsync(key: Given<K>, options?: O['read']): Promise<V | undefined>;

  /**
   * Like `getMany`, but never blocks this thread. An embedded database waits for several keys at once, and reads them
   * all as of the call.
   * @throws the errors of `get`
   */
  getManyAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: E['read'] & CallEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getManyAsync(keys: readonly Given<K>[], options?: O['read']): Promise<(V | undefined)[]>;

  /**
   * Returns true if the key exists. An embedded database does not read the value log for this, and a cluster does not
   * transfer the value.
   * @throws the errors of `get`
   */
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: E['read'] & CallEncodings<KE, Asked>,
  ): Returned<boolean, T>;
  has(key: Given<K>, options?: O['read']): Returned<boolean, T>;
}

/** The method `find`. `R` is the type of the options that it shares with a scan, apart from the range. */
export interface Finds<K, V, R> {
  /**
   * Returns one page of the rows that match a filter, and a cursor for the next page. It takes the options and the
   * cursors of `page`. It examines the rows of one snapshot until the page is full, and yields to the event loop
   * meanwhile. The page after a full one may be empty. See docs/guides/lists.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { status: 'closed' });
   * await db.put('ticket:2', { status: 'open' });
   * const filter = (ticket) => ticket.status === 'open';
   * const { rows, examined } = await db.find({ prefix: 'ticket:', filter, limit: 20 });
   * console.log(rows[0].key, examined); // ticket:2 2
   * ```
   * @throws NOKV_INVALID if the filter returns a promise, or if `keysOnly` is set beside a filter.
   * @throws the errors of `page`, the reason of `options.signal`, and whatever the filter throws
   * @cluster The filter runs in this process, so every examined row crosses the network.
   */
  find<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: R & Range<As<K, KE>> & FindOptions<As<K, KE>, As<V, VE>> & SomeEncodings<KE, VE>,
  ): Promise<FoundPage<As<K, KE>, As<V, VE>>>;
  find(options?: R & Range<K> & FindOptions<K, V>): Promise<FoundPage<K, V>>;
}

/** One atomic operation. `O` is the type of its options, and `R` that of its result. */
interface AtomicCall<K, O, R> {
  <KE extends Asked = undefined>(key: Given<As<K, KE>>, operand: number, options: O & CallEncodings<KE, Asked>): R;
  (key: Given<K>, operand: number, options?: O): R;
}

/**
 * Operations on the number that a key holds. A database resolves to the new number, and a transaction buffers the
 * operation.
 */
interface AtomicCalls<K, O, R> {
  /**
   * Adds `operand`, which may be negative, to the number that a key holds. Concurrent calls never conflict. An absent
   * key gets the operand and the expiry of the options, and an existing key keeps its expiry.
   *
   * On a database, the call resolves to the new number. In a transaction it returns nothing, and applies at the commit.
   * See docs/guides/transactions.md.
   * @example
   * ```ts
   * console.log(await db.add('visits', 1)); // 1
   * console.log(await db.add('visits', 10)); // 11
   * await db.add('requests:10.0.0.7', 1, { ttlMs: 60_000 }); // starts again each minute
   * ```
   * @throws NOKV_ENCODING if the key holds no number.
   * @throws NOKV_INVALID if the result would exceed ±(2^53 - 1), or if the value encoding cannot store a counter.
   * @throws the errors of `put`
   * @cluster The leader of the region applies the operation exactly once.
   */
  add: AtomicCall<K, O, R>;
  /**
   * Like `add`, but stores the smaller of the current number and `operand`.
   * @throws the errors of `add`
   */
  min: AtomicCall<K, O, R>;
  /**
   * Like `add`, but stores the larger of the current number and `operand`.
   * @throws the errors of `add`
   */
  max: AtomicCall<K, O, R>;
}

/** The writes and the range methods of databases and collections. `Estimate` is the result of `estimate`. */
export interface RowMethods<K, V, Estimate, O extends RowTable, E extends RowTable = O> extends AtomicCalls<
  K,
  AtomicOptions,
  Promise<number>
> {
  /**
   * Sets the value of a key, and replaces any earlier value and expiry. The key and the value are copied before the
   * call returns. The promise resolves once the write is visible and has the requested durability.
   *
   * After an error, `error.outcome` is `none` if the write did not happen, and `unknown` if it may have. See
   * docs/reference/guarantees.md.
   * @example
   * ```ts
   * import { hasCode } from 'nokv';
   *
   * await db.put('user:42', { name: 'Ada' });
   * await db.put('session:1', 'token', { ttlMs: 60_000 }); // expires in a minute
   * await db.put('visits', 1, { durability: 'os' }); // does not wait for the disk
   * try {
   *   await db.put('user:42', { name: 'Eve' }, { ifAbsent: true });
   * } catch (error) {
   *   console.log(hasCode(error, 'NOKV_CONFLICT')); // true
   * }
   * ```
   * @throws NOKV_CONFLICT if `ifAbsent`, `ifValue` or `ifVersion` does not hold. Nothing was written.
   * @throws NOKV_INVALID if the key exceeds 65,535 bytes, the value exceeds 512 MiB, either cannot be encoded, or an
   * option is invalid.
   * @throws NOKV_BUSY if the write queue is full, writes are stalled, or the key has exceeded `hotKeyWriteLimit`. Retry
   * after `error.details.backoffMs`.
   * @throws NOKV_NO_SPACE if the disk is full. The write was undone, and can be retried.
   * @throws NOKV_IO if the disk has failed to write or sync.
   * @throws NOKV_READ_ONLY if the database was opened read-only, or became so after a failed sync.
   * @throws NOKV_CLOSED if the database is closed.
   * @cluster The promise resolves when a majority of the replicas has synced the write, whatever `durability` says. A
   * write may have at most 16 MiB. After NOKV_TIMEOUT, check `error.outcome` before you write again. The write fails
   * with NOKV_BUSY if the client or the region is overloaded, with NOKV_NO_SPACE if the disks of a majority of the
   * region's stores are full, and with NOKV_REFUSED while a backup is being restored.
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: WithValue<E['put'], As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  put(key: Given<K>, value: Given<V>, options?: O['put']): Promise<void>;

  /**
   * Deletes a key. Deleting a key that does not exist is not an error.
   * @example
   * ```ts
   * await db.put('job:1', 'done');
   * await db.del('job:1', { ifValue: 'done' }); // only if no other writer has changed it
   * console.log(db.has('job:1')); // false
   * ```
   * @throws the errors of `put`
   */
  del<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: WithValue<E['del'], As<V, VE>> & CallEncodings<KE, VE>,
  ): Promise<void>;
  del(key: Given<K>, options?: O['del']): Promise<void>;

  /**
   * Deletes every key from `start` up to, but not including, `end`. The delete is atomic. In an embedded database, its
   * cost does not depend on the number of rows.
   * @example
   * ```ts
   * for (const day of ['01', '02', '03']) await db.put(`log:${day}`, 'text');
   * await db.deleteRange('log:01', 'log:03');
   * console.log(await db.count({ prefix: 'log:' })); // 1
   * ```
   * @throws NOKV_INVALID unless `start` sorts before `end`.
   * @throws the errors of `put`
   * @cluster The delete is atomic across regions too, so its size is limited. It fails with NOKV_INVALID if the range
   * has more than 50,000 rows or 4 MiB of keys in one region, or four times as much in all. `clear` has no limit, but
   * is atomic only for small ranges.
   */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: E['deleteRange'] & CallEncodings<KE, Asked>,
  ): Promise<void>;
  deleteRange(start: Given<K>, end: Given<K>, options?: O['deleteRange']): Promise<void>;

  /**
   * Deletes all keys of a range, or **all keys** if no range is given. Collections and locks keep their rows. An
   * embedded database deletes the keys atomically, at a cost that does not depend on their number.
   * @example
   * ```ts
   * await db.put('cache:a', 1);
   * await db.put('user:42', 'Ada');
   * await db.clear({ prefix: 'cache:' });
   * console.log(await db.count()); // 1
   * ```
   * @throws NOKV_INVALID if a bound is misspelt or `undefined`, or if no key can lie within the bounds. Nothing was
   * deleted.
   * @throws the errors of `put`
   * @cluster The delete is atomic up to 10,000 rows and 1 MiB of keys. A larger range is deleted in key order, in
   * atomic steps of that size, and rows that other clients write meanwhile may survive. If the call fails after a part
   * of the range has been deleted, `error.outcome` is `unknown`, so call `clear` again.
   */
  clear<KE extends Asked = undefined>(
    range: WithKeys<E['range'], As<K, KE>> & CallEncodings<KE, Asked>,
    options?: O['clearOptions'],
  ): Promise<void>;
  clear(range?: O['range'], options?: O['clearOptions']): Promise<void>;

  /**
   * Counts the rows of a range exactly, in one snapshot. It reads every key of the range, and yields to the event loop
   * meanwhile. `estimate` is cheaper. With a `filter`, it also reads and decodes every value, and counts the rows that
   * match.
   * @example
   * ```ts
   * await db.put('user:42', 'Ada');
   * await db.put('user:43', 'Alan');
   * console.log(await db.count({ prefix: 'user:' })); // 2
   * console.log(await db.count({ prefix: 'user:', filter: (name) => name.length > 3 })); // 1
   * ```
   * @throws the errors of `get`, the reason of `options.signal`, and whatever the filter throws
   */
  // A filter has an overload of its own, because a second type parameter would break calls that name the type of their
  // key encoding.
  count<KE extends Asked = undefined, VE extends Asked = undefined>(
    range: WithKeys<E['countRange'], As<K, KE>> &
      CallEncodings<KE, VE> & { readonly filter: Filter<As<K, KE>, As<V, VE>> },
    options?: O['countOptions'],
  ): Promise<number>;
  count<KE extends Asked = undefined>(
    range: WithKeys<E['countRange'], As<K, KE>> & CallEncodings<KE, Asked>,
    options?: O['countOptions'],
  ): Promise<number>;
  count(range?: O['countRange'] & Filtered<K, V>, options?: O['countOptions']): Promise<number>;

  /**
   * Estimates the number of rows in a range and their size from metadata, without reading rows.
   *
   * In an embedded database with at least 10,000 rows of similar size that were each written once, `rows` is within
   * 10 %. An overwritten row may count once for each table that has it, and deleted rows do not count. `bytes` is the
   * uncompressed size. For rows that were each written once it is within a quarter, unless the range is a very small
   * part of a table, or an old release wrote the table without size samples.
   * @cluster The call sends one request per region, and can count old versions.
   */
  estimate<KE extends Asked = undefined>(range: WithKeys<E['range'], As<K, KE>> & CallEncodings<KE, Asked>): Estimate;
  estimate(range?: O['range']): Estimate;
}

/** The method `modify` of the transactions of databases and plain collections. */
export interface BufferedModify<K, V, T extends Exclude<Timing, 'sync'>> {
  /**
   * Reads a row, buffers the result of `fn` as its new value, and returns that value. If the row is absent, it returns
   * undefined without calling `fn`. The row keeps its expiry time unless the options set another.
   *
   * Await the result. An embedded database returns it directly if `fn` is synchronous. See docs/guides/transactions.md.
   * @example
   * ```ts
   * await db.put('product:tea', { stock: 100 });
   * await db.transaction(async (txn) => {
   *   await txn.modify('product:tea', (product) => ({ ...product, stock: product.stock - 1 }));
   *   txn.put('order:1', { product: 'tea' });
   * });
   * console.log((await db.get('product:tea')).stock); // 99
   * ```
   * @throws NOKV_INVALID if `fn` returns undefined, a primitive or an array in place of an object, or a part of its
   * argument.
   * @throws NOKV_INVALID if the transaction writes the row while `fn` runs, or calls `rollbackTo` before the call ends.
   * @throws the errors of `get` and `put`, and whatever `fn` throws
   */
  modify<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    fn: (value: As<V, VE>) => Awaitable<Given<As<V, VE>>>,
    options: TxnModifyOptions & SomeEncodings<KE, VE>,
  ): Returned<As<V, VE> | undefined, T>;
  modify(key: Given<K>, fn: (value: V) => Awaitable<Given<V>>, options?: TxnModifyOptions): Returned<V | undefined, T>;
}

/** The writes of transactions. */
export interface BufferedWrites<K, V, O extends WriteTable> extends AtomicCalls<K, TxnAtomicOptions, void> {
  /**
   * Buffers a write of a key until the commit. The key and the value are copied. A transaction takes no conditions such
   * as `ifAbsent`: read the key and compare instead. A call that throws leaves the transaction unchanged.
   * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED if the transaction has ended.
   * @throws NOKV_TXN_TOO_LARGE if the transaction would exceed its limit (docs/reference/limits.md).
   * @throws NOKV_READ_ONLY if the transaction is read-only.
   */
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: O['put'] & CallEncodings<KE, VE>,
  ): void;
  put(key: Given<K>, value: Given<V>, options?: O['put']): void;

  /** Buffers a delete of a key until the commit. The key need not exist. @throws the errors of `put` */
  del<KE extends Asked = undefined>(key: Given<As<K, KE>>, options: O['del'] & CallEncodings<KE, Asked>): void;
  del(key: Given<K>, options?: O['del']): void;

  /**
   * Buffers a delete of the keys from `start` up to, but not including, `end`. It counts as a write of every key in the
   * range, existing or not, so the commit conflicts with every write into the range since the snapshot.
   * @throws the errors of `put`
   * @cluster The commit has the limits of `Db.deleteRange`.
   */
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: O['deleteRange'] & CallEncodings<KE, Asked>,
  ): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: O['deleteRange']): void;

  /**
   * Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. @throws the errors of `put`
   */
  clear<KE extends Asked = undefined>(
    range: WithKeys<O['range'], As<K, KE>> & CallEncodings<KE, Asked>,
    options?: O['clearOptions'],
  ): void;
  clear(range?: O['range'], options?: O['clearOptions']): void;
}

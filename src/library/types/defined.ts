/**
 * The methods of defined collections and their indexes, on every kind of database. database.ts completes them to
 * `DefinedCollection` and `DefinedTransaction`. This file has only types.
 */

import type { PutOptions, RowEntry, WriteConditions, WriteOptions } from '../../base/arguments/types.js';
import type { Change, Watch, WatchOptions } from '../../base/rows/change.js';
import type { IteratorHelpers } from '../../base/rows/scan-helpers.js';
import type { ModifyOptions, TxnModifyOptions } from '../../engine/concurrency/modify.js';
import type { ScanOptions } from '../../engine/requests.js';
import type { EncodingName, Given } from '../encoding/encoding.js';
import type { Place, PrefixOf, Range, WithValue } from '../encoding/types.js';
import type {
  ArrayFieldNamedInOptionEach,
  ArrayPath,
  CollectionCheck,
  FieldPath,
  FieldValues,
  IndexInfo,
  IndexOptions,
  OneOf,
  SparseValues,
  StepOptions,
} from '../indexes/types.js';
import type { FieldQuery } from '../indexes/where/types.js';
import type { Page, PagePosition } from '../queries/page-types.js';
import type { Filtered, FindOptions, FoundPage, LiveList, LiveOptions } from '../queries/types.js';
import type { DatabaseRow, DatabaseScan, DatabaseSnapshot } from './database-reads.js';
import type { HasView } from './view-types.js';

/**
 * `sync` for an embedded database, whose reads return their results directly, and `async` for a cluster. Both stand for
 * either.
 */
export type ReadTiming = 'sync' | 'async';
/** The result `R` of a read: `R` itself in an embedded database, and a promise of it on a cluster. */
export type Timed<R, T extends ReadTiming> = { sync: R; async: Promise<R> }[T];

type OneOrMore<T> = readonly [T, ...T[]];
/**
 * Admits a name of the type `string`, which only the call can check, as in options that a helper passes on. A literal
 * must be a field.
 */
type AnyName<N> = string extends N ? N : never;
type ExpiryOptions = Pick<PutOptions, 'ttlMs' | 'expiresAt' | 'keepExpiry'>;
type InsertExpiry = Pick<PutOptions, 'ttlMs' | 'expiresAt'>;
type Conditions<V> = WithValue<WriteConditions, V>;
export type DefinedRange<K> = Range<K> & Pick<ScanOptions, 'reverse' | 'keysOnly'>;

/** The options of a read of a defined collection or an index outside a transaction. */
export interface DefinedReadOptions {
  /** Reads from this snapshot. Default: the current state. */
  readonly snapshot?: DatabaseSnapshot | undefined;
}

interface Abortable {
  /** Stops the count. */
  readonly signal?: AbortSignal | undefined;
}

/** A row `V` in which some fields have been replaced by those of the schema's input `I`. */
type Mixed<V, I> = [V] extends [I] ? never : { [P in keyof I]: I[P] | V[P & keyof V] };

/** An operation of `DefinedCollection.batch`. `I` is the type of a written value. */
export type DefinedOperation<K, V, I = V> =
  | ({ readonly type: 'put'; readonly key: Given<K>; readonly value: I } & ExpiryOptions & Conditions<V>)
  | ({ readonly type: 'del'; readonly key: Given<K> } & Conditions<V>);

/** A range delete in `DefinedCollection.batch`. Unlike a `DefinedOperation`, it has no `key`. */
export interface DefinedRangeDelete<K> {
  /** The kind of the operation. */
  readonly type: 'deleteRange';
  /** The first key of the range. */
  readonly start: Given<K>;
  /** The first key after the range. */
  readonly end: Given<K>;
}

/**
 * A range of an index. A bound has the values of the first fields, and `F` is the tuple of all of them. A bound matches
 * only values of its own type, unless it names null. It must begin with the values of `prefix`. A bound with several
 * values needs a `prefix` or an opposite bound. See docs/guides/indexes.md.
 */
export interface IndexRange<F extends readonly unknown[]> {
  /** Only rows whose first fields have exactly these values. */
  readonly prefix?: Readonly<PrefixOf<F>> | undefined;
  /** Only rows whose first fields are greater than or equal to these values. */
  readonly gte?: Readonly<PrefixOf<F>> | undefined;
  /** Only rows whose first fields are greater than these values. */
  readonly gt?: Readonly<PrefixOf<F>> | undefined;
  /** Only rows whose first fields are less than or equal to these values. */
  readonly lte?: Readonly<PrefixOf<F>> | undefined;
  /** Only rows whose first fields are less than these values. */
  readonly lt?: Readonly<PrefixOf<F>> | undefined;
}

/** A range of an index and a filter. `find`, `count` and `live` of that index all accept it. */
export interface IndexQuery<K, V, F extends readonly unknown[]> extends IndexRange<F>, Filtered<K, V> {}

/** The range and the options of `Index.page`. */
export interface IndexPageOptions<F extends readonly unknown[]> extends IndexRange<F>, PagePosition {
  /** Returns the rows in descending order. Default: false. */
  readonly reverse?: boolean | undefined;
}

/** The range and the options of `Index.scan`. */
export interface IndexScanOptions<F extends readonly unknown[]> extends IndexRange<F> {
  /** Returns the rows in descending order. Default: false. */
  readonly reverse?: boolean | undefined;
  /** The maximum number of rows. Default: no limit. */
  readonly limit?: number | undefined;
}

type SyncIterable<K, V, T extends ReadTiming> = {
  sync: Iterable<DatabaseRow<K, V>> & IteratorHelpers<DatabaseRow<K, V>>;
  async: { toArray(): Promise<DatabaseRow<K, V>[]> };
}[T];

/**
 * The scan of a defined collection. It is a `DatabaseScan`, which in an embedded database also works with `for...of`,
 * and has the helpers of iterators.
 */
export type DefinedScan<K, V, T extends ReadTiming = ReadTiming> = SyncIterable<K, V, T> & DatabaseScan<K, V>;

/** The scan of an index. It is like a `DefinedScan`, but has no `seek`. */
export type IndexScan<K, V, T extends ReadTiming = ReadTiming> = SyncIterable<K, V, T> &
  Omit<DatabaseScan<K, V>, 'seek'>;

/** The reads of an index, outside or inside a transaction. `R` is the type of their options. */
export interface IndexReads<K, V, F extends readonly unknown[], T extends ReadTiming = ReadTiming, R = unknown> {
  /**
   * Returns the row whose indexed fields have these values, or undefined. If several rows match, it returns the one
   * with the first key. A unique index finds nothing if any of the values is null.
   * @throws NOKV_CHANGED if the first backfill of the index, or the rebuild of an unhealthy one, has not finished.
   * @throws NOKV_UNHEALTHY if the index needs a rebuild.
   * @throws NOKV_NOT_FOUND if the index has been dropped.
   * @throws NOKV_CORRUPTION if an entry contradicts its row.
   */
  get(fields: F, options?: R): Timed<Page<K, V>['rows'][number] | undefined, T>;
  /**
   * Returns one page of rows in the order of their indexed fields, and a cursor for the next page. Each page reads its
   * own snapshot.
   * @throws NOKV_INVALID if a bound breaks a rule of `IndexRange`, or if its field holds only other types and nulls.
   * @throws NOKV_INVALID if the cursor is malformed, belongs to another index or direction, or is older than a rebuild.
   * @throws the errors of `get`
   */
  page(options?: IndexPageOptions<F> & R): Timed<Page<K, V>, T>;
  /**
   * Returns one page of the rows that match a filter, in the order of their indexed fields. It takes the options and
   * the cursors of `page`, and examines the rows of one snapshot until the page is full. The page after a full one may
   * be empty. With `each`, a row appears once for each element in the range. See docs/guides/lists.md.
   * @throws NOKV_INVALID if the filter returns a promise.
   * @throws the errors of `page`, the reason of `options.signal`, and whatever the filter throws
   */
  find(options?: IndexRange<F> & FindOptions<K, V> & R): Promise<FoundPage<K, V>>;
  /**
   * Opens a scan over the rows of a range, in the order of their indexed fields. It reads one snapshot, and ignores
   * later writes, even those of its transaction. With `each`, a row appears once for each element in the range. Close
   * the scan if you do not finish it. The option `snapshot` must stay open until then.
   * @throws the errors of `page`, also while the rows are read
   */
  scan(options?: IndexScanOptions<F> & R): IndexScan<K, V, T>;
  /**
   * Counts the entries of a range exactly, in one snapshot and without reading rows. With `each`, a row counts once for
   * each element in the range. With a `filter`, it reads the rows too, and counts the entries whose rows match.
   * @throws the errors of `page`, the reason of `options.signal`, and whatever the filter throws
   */
  count(range?: IndexQuery<K, V, F> & R, options?: Abortable): Promise<number>;
}

/**
 * An index of a defined collection. `DefinedCollection.index` returns it. `F` is the tuple of the types of its fields.
 */
export interface Index<K, V, F extends readonly unknown[], T extends ReadTiming = ReadTiming>
  extends
    IndexReads<K, V, F, T, DefinedReadOptions>,
    Omit<IndexInfo, 'state' | 'backfilledRows'>,
    HasView<[IndexReads<K, V, F, T>]> {
  /**
   * Yields the matching rows, or the first `limit` of them, and then each new state of that list. It watches all rows
   * of the collection, and reads again only after a change that affects the list. See docs/guides/lists.md.
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @throws NOKV_NOT_FOUND, from the loop, if the index is dropped.
   * @throws the errors of `find`, from the loop. The list itself retries after a timeout or a lost snapshot.
   */
  live(options?: IndexRange<F> & LiveOptions<K, V>): LiveList<K, V>;
}

/**
 * The reads of rows. They behave like those of a plain collection. `R` is the type of their options, and `Q` has
 * further options of `find`.
 */
export interface DefinedReads<K, V, T extends ReadTiming, R, Q = FieldQuery<V>> {
  /** Returns the value of a key, or undefined if the key does not exist or has expired. */
  get(key: Given<K>, options?: R): Timed<V | undefined, T>;
  /** Like `get`, but also returns the version and the expiry time of the row. */
  getEntry(key: Given<K>, options?: R): Timed<RowEntry<V> | undefined, T>;
  /** Returns the values of several keys from one snapshot, in the order of `keys`. */
  getMany(keys: readonly Given<K>[], options?: R): Timed<(V | undefined)[], T>;
  /** Like `get`, but never blocks this thread. */
  getAsync(key: Given<K>, options?: R): Promise<V | undefined>;
  /** Like `getMany`, but never blocks this thread. */
  getManyAsync(keys: readonly Given<K>[], options?: R): Promise<(V | undefined)[]>;
  /** Returns true if the key exists. */
  has(key: Given<K>, options?: R): Timed<boolean, T>;
  /** Returns one page of a range of keys, and a cursor for the next page. */
  page(options?: R & DefinedRange<K> & PagePosition): Timed<Page<K, V>, T>;
  /**
   * Returns one page of the rows that match `where` and `filter`, sorted by `orderBy`. Without `where` and `orderBy`,
   * it reads a range of keys in their order. See docs/guides/lists.md.
   * @throws NOKV_INVALID if `where` is invalid, or if no key or declared index gives the order. `details.option` names
   * the option.
   * @throws the errors of `Index.get` if the chosen index cannot be read
   */
  find(options?: R & Q & DefinedRange<K> & FindOptions<K, V>): Promise<FoundPage<K, V>>;
}

/** The method `count` of a defined collection and of its view in a transaction. `R` is the type of the read options. */
export interface DefinedCount<K, V, R> {
  /**
   * Counts the rows that `find` would list, exactly and in one snapshot. It reads their values only for a `filter`, and
   * for the conditions of `where` that neither the key nor an index serves.
   * @throws the errors of `find`
   */
  count(range?: FieldQuery<V> & Range<K> & Filtered<K, V> & R, options?: Abortable): Promise<number>;
}

/** The calls of a transaction that concern one defined collection. */
export interface DefinedWrites<K, V> {
  /** True until the transaction starts to commit, is rolled back, or expires. */
  readonly isOpen: boolean;
  /**
   * Buffers a write of a row and of its index entries. A duplicate, or a value that cannot be indexed, fails the whole
   * transaction. An embedded database also throws that error from this call, and a cluster from the next read or the
   * commit.
   */
  put(key: Given<K>, value: V, options?: ExpiryOptions): void;
  /** Buffers a delete of a row and of its index entries. The key need not exist. */
  del(key: Given<K>): void;
  /**
   * Buffers deletes of the rows in [start, end). The commit validates the range. A range that is too large fails the
   * whole transaction.
   */
  deleteRange(start: Given<K>, end: Given<K>): void;
  /** Registers a callback that is called once if the transaction commits. */
  onCommit(callback: () => void): void;
  /** Registers a callback that is called once if the transaction ends without a successful commit. */
  onRollback(callback: (reason: { readonly end: string; readonly error: unknown }) => void): void;
  /** Ends the transaction and discards its writes. */
  rollback(): void;
}

/** The methods of a transaction's view on a defined collection that return the row that they write. */
export interface DefinedModify<K, V, I> {
  /**
   * Like `DefinedCollection.insert`, but buffers the write, and returns the row at once. An existing key fails the
   * whole transaction with NOKV_CONFLICT, as a duplicate of `put` does, and the transaction is not retried.
   */
  insert(row: I, options?: InsertExpiry): V;
  /**
   * Like `DefinedCollection.modify`, but buffers the write, so that it commits with the transaction. Await the result.
   * An embedded database returns it directly if `fn` is synchronous.
   * @throws NOKV_INVALID if the schema refuses the row, or if the transaction writes the row while `fn` runs. Nothing
   * was buffered.
   * @throws the errors of `get` and `put`, and whatever `fn` throws
   */
  modify<Row extends V | I | Mixed<V, I>>(
    key: Given<K>,
    fn: (value: V) => Row | Promise<Row>,
    options?: TxnModifyOptions,
  ): Timed<V | undefined, ReadTiming>;
}

/**
 * The methods of a defined collection that involve no transaction of the caller. `R` is the type of the read options.
 */
export interface DefinedMethods<K, V, T extends ReadTiming, R, I = V>
  extends DefinedReads<K, V, T, R>, DefinedCount<K, V, R>, Place<K, V> {
  /** The name that was passed to `define`. */
  readonly name: string;
  /** The stored encoding of the keys. */
  readonly keyEncoding: EncodingName;
  /** The stored encoding of the values. */
  readonly valueEncoding: 'object' | 'msgpack' | 'json';

  /**
   * Sets the value of a key, and updates all stored indexes atomically. Writes that are not awaited take effect in
   * their order, except that one which fails with the outcome `unknown` may take effect after later writes of other
   * keys.
   * @throws NOKV_DUPLICATE if another row has the same fields in a unique index. Nothing was written.
   * @throws NOKV_ENCODING if an indexed field holds an object, or an array without `each`. `details.field` names it.
   * @throws NOKV_INVALID if the schema refuses the value. `details.field` has the path of the field. Nothing was
   * written.
   * @throws NOKV_INVALID if the row contradicts the `key` of the collection. `details.field` names the field.
   * @throws NOKV_INVALID if an index entry would be too large. `details.field` names its longest field.
   * @throws NOKV_CONFLICT if `ifAbsent`, `ifValue` or `ifVersion` does not hold. Nothing was written.
   * @throws the errors of a plain `put`
   */
  put(key: Given<K>, value: I, options?: WriteOptions & ExpiryOptions & Conditions<V>): Promise<void>;
  /**
   * Stores a new row under the key that its fields give, and resolves to the stored row, with the defaults of the
   * schema. The collection must have the option `key`.
   * @example
   * ```ts
   * const rooms = await db.define('rooms', { key: ['tenant', 'name'] });
   * await rooms.insert({ tenant: 'acme', name: 'Attic', seats: 4 });
   * console.log((await rooms.get(['acme', 'Attic'])).seats); // 4
   * ```
   * @throws NOKV_CONFLICT if the key exists. Nothing was written.
   * @throws NOKV_INVALID if the collection has no key, or if a field of the key is missing, null or no simple value.
   * @throws the errors of `put`
   */
  insert(row: I, options?: WriteOptions & InsertExpiry): Promise<V>;
  /**
   * Replaces a row by the result of `fn` in a transaction, and resolves to the stored value. If the row is absent, it
   * resolves to undefined without calling `fn`. The row keeps its expiry time unless the options set one. After a
   * conflict, `fn` runs again.
   *
   * With a schema, give each changed field as the schema's input. Unchanged fields are not transformed again, and
   * stored fields that the schema does not know are kept. The call fails if it cannot ensure that. See
   * docs/guides/schemas.md.
   * @example
   * ```ts
   * const tickets = await db.define('tickets');
   * await tickets.put('t1', { title: 'Crash', status: 'open' });
   * const closed = await tickets.modify('t1', (ticket) => ({ ...ticket, status: 'closed' }));
   * console.log(closed.status); // closed
   * ```
   * @throws the errors of `put` and `transaction`, and whatever `fn` throws
   */
  // `Mixed` appears only in the constraint of `Row`, so it does not affect which collections are assignable to each
  // other.
  modify<Row extends V | I | Mixed<V, I>>(
    key: Given<K>,
    fn: (value: V) => Row | Promise<Row>,
    options?: ModifyOptions,
  ): Promise<V | undefined>;
  /** Deletes a row and its index entries. The key need not exist. @throws the errors of `put` */
  del(key: Given<K>, options?: WriteOptions & Conditions<V>): Promise<void>;
  /**
   * Applies puts and deletes of this collection atomically. Conditions must hold before the batch, and unique indexes
   * after it, so two rows can exchange their values.
   * @throws the errors of `put`
   */
  batch(
    operations: readonly (DefinedOperation<K, V, I> | DefinedRangeDelete<K>)[],
    options?: WriteOptions,
  ): Promise<void>;
  /**
   * Deletes the rows from `start` up to but excluding `end`, and their index entries, atomically.
   * @throws NOKV_INVALID unless `start` sorts before `end`.
   * @throws NOKV_TXN_TOO_LARGE if the range exceeds its limit (docs/reference/limits.md). Nothing was deleted, so use
   * `clear`.
   * @throws the errors of `put`
   */
  deleteRange(start: Given<K>, end: Given<K>, options?: WriteOptions): Promise<void>;
  /**
   * Deletes the rows of a range, or **all rows** if no range is given. It works in atomic steps, and keeps the indexes
   * defined.
   * @throws the errors of `put`. If a part of the range has been deleted, `error.outcome` is `unknown`, so call `clear`
   * again.
   */
  clear(range?: Range<K>, options?: WriteOptions): Promise<void>;
  /**
   * Deletes **all rows**, and then the indexes and the definition. Afterwards, the name can be defined again with other
   * encodings. Nested collections stay. If the collection has been dropped already, this call does nothing.
   * @throws the errors of `clear`. Call `drop` again to finish.
   */
  drop(): Promise<void>;
  /** Yields the matching rows, or the first `limit` of them, and then each new state. See docs/guides/lists.md. */
  live(options?: FieldQuery<V> & Range<K> & LiveOptions<K, V>): LiveList<K, V>;
  /** Estimates the number of rows in a range and their size from metadata. The index entries do not count. */
  estimate(range?: Range<K>): Timed<{ readonly rows: number; readonly bytes: number }, T>;
  /**
   * Streams the changes to the rows of a range. Of concurrent writes to one key, it may report only the last. See
   * docs/guides/watch.md.
   */
  watch(options?: Range<K> & Pick<WatchOptions, 'after' | 'signal'>): Watch<Change<K, V>>;

  /**
   * Returns the index with this name. If it does not exist, this call creates it and indexes the existing rows, while
   * other programs continue to write. It also resumes a backfill that was interrupted. For a ready index, it writes
   * nothing.
   * @example
   * ```ts
   * const users = await db.define('users', { keyEncoding: 'utf8', valueEncoding: 'json' });
   * const byCity = await users.index('city', { fields: ['address.city', 'joined'] });
   * await users.put('u1', { address: { city: 'London' }, joined: 1843 });
   * const { rows } = await byCity.page({ prefix: ['London'], limit: 50 });
   * console.log(rows[0].key); // u1
   * ```
   * @throws NOKV_DUPLICATE if two existing rows have the same fields in a unique index. A new index is then dropped
   * again.
   * @throws NOKV_ENCODING if an existing row cannot be indexed. A new index is then dropped again.
   * @throws NOKV_INVALID if the index exists with other options, or would exceed a limit (docs/reference/limits.md).
   */
  index<
    const F extends OneOrMore<FieldPath<V> | (E & ArrayPath<V>) | ArrayFieldNamedInOptionEach>,
    E extends string = never,
    S extends boolean = boolean,
    N extends string = never,
  >(
    name: string,
    options: IndexOptions<F, OneOf<F> | AnyName<N>> & {
      readonly each?: E | F[number] | undefined;
      readonly sparse?: S | undefined;
    },
  ): Promise<Index<K, V, [S] extends [true] ? SparseValues<V, F> : FieldValues<V, F>, T>>;
  /** Lists the stored indexes with their states, and the progress of their backfills. */
  indexes(): Promise<IndexInfo[]>;
  /**
   * Removes an index and deletes its entries, while other programs continue to write. Resolves to false if there was no
   * such index.
   */
  dropIndex(name: string): Promise<boolean>;
  /**
   * Compares all rows and index entries at one snapshot, in steps of bounded size. It writes nothing.
   * @throws the reason of `options.signal`
   */
  check(options?: StepOptions): Promise<CollectionCheck>;
  /**
   * Builds the index that the option `index` names again, or all indexes. Writes continue, and so do the reads of a
   * healthy index.
   * @throws NOKV_DUPLICATE or NOKV_ENCODING if a row cannot be indexed. That index is then unreadable, so fix the row
   * and call this again.
   * @throws NOKV_NOT_FOUND if there is no index with that name.
   */
  rebuild(
    options?: StepOptions & {
      /** The name of the index to rebuild. Default: all indexes. */
      readonly index?: string | undefined;
    },
  ): Promise<void>;
}

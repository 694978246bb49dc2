/**
 * The interface that the results of `open` and `connect` both satisfy. An application that is written against it runs
 * on an embedded database and on a cluster. docs/reference/open-and-connect.md lists the calls that it leaves out.
 *
 * This file has only types. overloads.ts explains the pairs of overloads, and declares most of them.
 */

import type { AtomicInput, DeleteOptions, PutOptions, WriteOptions } from '../../base/arguments/types.js';
import type { Change, Watch, WatchOptions } from '../../base/rows/change.js';
import type { ModifyOptions } from '../../engine/concurrency/modify.js';
import type { FamilyName } from '../../engine/options.js';
import type { ScanOptions } from '../../engine/requests.js';
import type { Decoded, Encoding, EncodingName, EncodingOf, Given } from '../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  Place,
  Range,
  SomeEncodings,
  TypedEncodings,
  WithValue,
} from '../encoding/types.js';
import type { SchemaInput, SchemaOutput, StandardSchema } from '../indexes/standard-schema.js';
import type { DefineOptions } from '../indexes/types.js';
import type { LockCalls } from '../locks/types.js';
import type { Page, Paged } from '../queries/page-types.js';
import type { LiveList, LiveOptions } from '../queries/types.js';
import type { DatabaseRow, DatabaseScan, DatabaseSnapshot } from './database-reads.js';
import type {
  DefinedMethods,
  DefinedModify,
  DefinedRange,
  DefinedReadOptions,
  DefinedReads,
  DefinedScan,
  DefinedWrites,
  Index,
  IndexReads,
  ReadTiming,
  Timed,
} from './defined.js';
import type { Awaitable, BufferedModify, BufferedWrites, Finds, KeyReads, RowMethods } from './overloads.js';
import type { HasView, TakesOperations, ViewBox, ViewOf } from './view-types.js';

export type { Awaitable, DatabaseRow, DatabaseScan, DatabaseSnapshot };

interface InFamily {
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName;
}
interface AtSnapshot extends InFamily {
  /** Reads from this snapshot. Default: the current state. */
  readonly snapshot?: DatabaseSnapshot;
}
type KeysOnly = Pick<ScanOptions, 'keysOnly'>;
type ScanRange<K> = Range<K> & Pick<ScanOptions, 'reverse' | 'limit' | 'keysOnly'>;
type WatchRange<K> = Range<K> & InFamily & Pick<WatchOptions, 'after' | 'signal'>;
type RowPutOptions<V> = WithValue<Omit<PutOptions, 'version'>, V>;
type RowDeleteOptions<V> = WithValue<Omit<DeleteOptions, 'version'>, V>;

interface RowOptions<K, V> {
  put: RowPutOptions<V>;
  del: RowDeleteOptions<V>;
  deleteRange: WriteOptions & InFamily;
  range: Range<K> & InFamily;
  clearOptions: WriteOptions;
  countRange: Range<K> & AtSnapshot;
  countOptions: { readonly signal?: AbortSignal };
}
interface BufferedOptions<K> {
  put: Pick<PutOptions, 'ttlMs' | 'expiresAt' | 'keepExpiry' | 'columnFamily'>;
  del: InFamily;
  deleteRange: InFamily;
  range: Range<K> & InFamily;
}

/** An operation of a batch that names no collection and no encoding. */
type PlainOperation<K, V> =
  | ({ readonly type: 'put'; readonly key: Given<K>; readonly value: Given<V> } & Omit<RowPutOptions<V>, 'durability'>)
  | ({ readonly type: 'del'; readonly key: Given<K> } & Omit<RowDeleteOptions<V>, 'durability'>)
  | ({ readonly type: 'deleteRange'; readonly start: Given<K>; readonly end: Given<K> } & InFamily)
  | AtomicInput<Given<K>>;

type OwnOperation<K, V> = PlainOperation<K, V> & CallEncodings & { readonly in?: undefined };
type AnyOperation = PlainOperation<unknown, unknown>;
type EncodedOperation = AnyOperation & { readonly in?: Place<unknown, unknown> } & (
    | { readonly keyEncoding: Encoding; readonly valueEncoding?: Encoding }
    | { readonly keyEncoding?: Encoding; readonly valueEncoding: Encoding }
  );

/**
 * An operation of a batch. If it names a collection with `in`, or its own encodings, the types of its key and value are
 * not checked.
 */
export type DatabaseOperation<K = Uint8Array, V = Uint8Array> =
  | OwnOperation<K, V>
  | (AnyOperation & { readonly in: Place<unknown, unknown> })
  | EncodedOperation;

/**
 * An operation that is written in the call of `batch`. If it names a collection `P` with `in`, it has that collection's
 * types.
 */
type OperationIn<P, K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (AnyOperation & { readonly in: P } & (P extends TakesOperations<infer O>
        ? O
        : P extends Place<infer PK, infer PV>
          ? PlainOperation<PK, PV>
          : never));

/**
 * Accepts a declared `DatabaseOperation`, but no literal that names a collection. See its namesake in operations.ts.
 */
type OperationThatFitsItsCollection<K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (AnyOperation & { readonly in: Place<unknown, unknown> & { readonly batch?: never } });

/** The read methods. `R` is the type of the read options. */
interface Reads<K, V, R> extends KeyReads<K, V, 'either', { get: R; read: R }> {
  /** Opens a scan over a range of keys. Close the scan if you do not read it to the end. */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: R & ScanRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): DatabaseScan<As<K, KE>, As<V, VE>>;
  scan(options?: R & ScanRange<K>): DatabaseScan<K, V>;
}

/** The method `page`. `R` is the type of the read options. */
interface Pages<K, V, R> {
  /** Returns one page of a range, and a cursor for the next page. See docs/guides/paging.md. */
  page<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: R & Paged<ScanRange<As<K, KE>>> & CallEncodings<KE, VE>,
  ): Awaitable<Page<As<K, KE>, As<V, VE>>>;
  page(options?: R & Paged<ScanRange<K>>): Awaitable<Page<K, V>>;
}

interface BeginOptions {
  /**
   * A read-only transaction rejects writes, and no write makes it conflict. On a cluster, a read still fails with
   * `NOKV_CONFLICT` if its snapshot is too old, or if a row that it has read changes around an outage of PD
   * (docs/reference/guarantees.md). Default: false.
   */
  readonly readOnly?: boolean;
  /** The isolation level. Default: `serializable`, unless the cluster has another setting. */
  readonly isolation?: 'snapshot' | 'serializable';
  /** The transaction expires if it stays open for longer than this many milliseconds. 0 means no limit. */
  readonly timeoutMs?: number;
  /** If false, the commit ignores concurrent writes, so the last writer wins. Default: true. */
  readonly detectConflicts?: boolean;
}
type UpdateOptions = Omit<BeginOptions, 'readOnly'> & WriteOptions;
type Body<K, V, T> = (transaction: DatabaseTransaction<K, V>) => T | Promise<T>;

/**
 * A group of reads and writes that commits atomically. See docs/guides/transactions.md.
 */
export interface DatabaseTransaction<K = Uint8Array, V = Uint8Array>
  extends
    Reads<K, V, InFamily>,
    Pages<K, V, InFamily>,
    BufferedWrites<K, V, BufferedOptions<K>>,
    Finds<K, V, InFamily & KeysOnly>,
    BufferedModify<K, V, 'either'> {
  readonly isOpen: boolean;
  /** Returns a view of this transaction on a plain collection, a defined collection or an index. */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, DatabaseTransaction<CK, CV>>;

  /** Returns an opaque savepoint, to which `rollbackTo` can reset the buffered writes. */
  savepoint(): object;
  /** Discards the writes to all collections that were made after the savepoint. */
  rollbackTo(savepoint: object): void;
  /** Registers a callback that is called once if the transaction commits. */
  onCommit(callback: () => void): void;
  /** Registers a callback that is called once if the transaction ends without a successful commit. */
  onRollback(callback: (reason: { readonly end: string; readonly error: unknown }) => void): void;
  /** Applies all buffered writes atomically. @throws (rejects) ConflictError if the transaction can be run again */
  commit(options?: WriteOptions): Promise<void>;
  rollback(): void;
  /** Calls `rollback` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** The methods that a database and its plain collections share. The adapters take this type. */
export interface DatabaseRows<K = Uint8Array, V = Uint8Array>
  extends
    Reads<K, V, AtSnapshot>,
    Pages<K, V, AtSnapshot>,
    Finds<K, V, AtSnapshot & KeysOnly>,
    HandleCalls<K, V, ReadTiming>,
    RowMethods<K, V, Awaitable<{ readonly rows: number; readonly bytes: number }>, RowOptions<K, V>>,
    LockCalls<DatabaseTransaction<K, V>>,
    Place<K, V> {
  /** Applies all operations atomically and in order. */
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly OperationThatFitsItsCollection<K, V>[], options?: WriteOptions): Promise<void>;
  // `RowCalls.batch` explains why the first overload is repeated.
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;

  /** Streams the changes to a range, starting now or after the token `after`. See docs/guides/watch.md. */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WatchRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): Watch<Change<As<K, KE>, As<V, VE>>>;
  watch(options?: WatchRange<K>): Watch<Change<K, V>>;

  /** Takes a snapshot of the whole database. Reads that name it see the same rows until it is closed. */
  snapshot(): Awaitable<DatabaseSnapshot>;

  /** Begins a transaction, which the caller must end with `commit` or `rollback`. */
  begin(options?: BeginOptions): DatabaseTransaction<K, V>;
  /**
   * Runs `fn` in a transaction and commits it. After a conflict, `fn` runs again, so it must have no other side
   * effects.
   */
  transaction<T>(fn: Body<K, V, T>, options?: UpdateOptions & { readonly retries?: number }): Promise<T>;
  /** Like `transaction`, but makes only one attempt. */
  update<T>(fn: Body<K, V, T>, options?: UpdateOptions): Promise<T>;
  /** Runs `fn` in a read-only transaction and returns its result. */
  view<T>(fn: Body<K, V, T>, options?: Pick<BeginOptions, 'timeoutMs'>): Awaitable<T>;

  /**
   * Returns a named key space, which inherits the encodings that `options` does not set. See docs/guides/encodings.md.
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): DatabaseCollection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): DatabaseCollection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): DatabaseCollection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): DatabaseCollection<CK, CV>;
  /** Returns the sorted names of the non-empty collections at this level. */
  collections(): Awaitable<string[]>;
}

/** The calls that all databases, clients and plain collections declare alike. */
export interface HandleCalls<K, V, T extends ReadTiming> extends DefineCalls<T> {
  /**
   * Yields the first page of the rows that match a filter, and then each new state of that page: after a write, a
   * `clear`, an expiry or a failover. Every state is one snapshot, and a slow consumer gets only the newest. The loop
   * ends when the database or client closes. See docs/guides/lists.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { status: 'open' });
   * const filter = (ticket) => ticket.status === 'open';
   * for await (const { rows } of db.live({ prefix: 'ticket:', filter, limit: 20 })) {
   *   console.log(rows.length); // 1, 0
   *   if (rows.length === 0) break;
   *   await db.put('ticket:1', { status: 'closed' });
   * }
   * ```
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @throws NOKV_DENIED, from the loop, if the user may not read the range, or loses that grant.
   * @throws the errors of `find`, from the loop. The list itself retries after a timeout or a lost snapshot.
   */
  live<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: InFamily & Range<As<K, KE>> & LiveOptions<As<K, KE>, As<V, VE>> & SomeEncodings<KE, VE>,
  ): LiveList<As<K, KE>, As<V, VE>>;
  live(options?: InFamily & Range<K> & LiveOptions<K, V>): LiveList<K, V>;

  /**
   * Replaces the value of a row with the result of `fn` in a transaction, and resolves to the new value. If the row is
   * absent, it resolves to undefined without calling `fn`. The row keeps its expiry time unless the options set
   * another.
   *
   * `fn` may be asynchronous. After a conflict it runs again, so it must have no side effects. It sees your earlier
   * writes of the key, even if you have not awaited them. Inside a transaction, call the `modify` of that transaction.
   * See docs/reference/guarantees.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { title: 'Crash', status: 'open' });
   * const closed = await db.modify('ticket:1', (ticket) => ({ ...ticket, status: 'closed' }));
   * console.log(closed.status); // closed
   * console.log(await db.modify('ticket:2', (ticket) => ticket)); // undefined
   * ```
   * @throws NOKV_INVALID if `fn` returns undefined, or a value that cannot be encoded. Nothing was written.
   * @throws NOKV_INVALID if `fn` returns a primitive in place of an object, or a part of an object that it has
   * changed. Nothing was written.
   * @throws the errors of `get` and `transaction`
   */
  modify<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    fn: (value: As<V, VE>) => Awaitable<Given<As<V, VE>>>,
    options: ModifyOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  modify(key: Given<K>, fn: (value: V) => Awaitable<Given<V>>, options?: ModifyOptions): Promise<V | undefined>;

  /**
   * Replaces the recorded encodings of this database or collection by those of this handle. It converts no row. With
   * bytes or custom encodings, it deletes the record. Other processes notice the change when they open the database or
   * connect again. See docs/guides/encodings.md.
   * @example
   * ```ts
   * await db.collection('cache', { valueEncoding: 'json' }).put('a', 1);
   * await db.collection('cache', { valueEncoding: 'bytes' }).clear();
   * const cache = db.collection('cache', { valueEncoding: 'msgpack' });
   * await cache.recordEncodings();
   * await cache.put('a', 2);
   * console.log(await cache.get('a')); // 2
   * ```
   * @throws the errors of `put`
   */
  recordEncodings(): Promise<void>;
}

/** A named key space of an embedded database or a cluster. */
export interface DatabaseCollection<K = Uint8Array, V = Uint8Array> extends DatabaseRows<K, V> {
  /** The name that was passed to `collection`. */
  readonly name: string;
}

/**
 * An embedded database or a cluster client, with keys of type `K` and values of type `V`. Both default to bytes. A
 * program that uses this interface and awaits every read runs on both. docs/reference/open-and-connect.md lists the
 * options that it leaves out.
 */
export interface Database<K = Uint8Array, V = Uint8Array> extends DatabaseRows<K, V> {
  readonly isClosed: boolean;
  /** Resolves when every earlier write that succeeds is on disk. */
  sync(): Promise<void>;
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * The type of the keys for the option `keyEncoding`, or `string` without it. `NonNullable` preserves an explicit `any`.
 */
type DefinedKey<KE> = KE extends EncodingName ? Decoded<KE> : string | NonNullable<KE>;

/**
 * A schema for rows of the type `V`. If `V` is a schema, an earlier overload has failed, and the message must not blame
 * `schema`.
 */
type SchemaFor<V> = StandardSchema<unknown, V> | NoInfer<Extract<V, StandardSchema>>;

/**
 * The type of the name of `define`: `string` if the type argument `Given` is a `Wanted`, and otherwise `Refusal`. This
 * selects an overload as a constraint would. A constraint would also reject `typeof db.define<K, V>`, for which the
 * arguments must fit every overload. Unlike a conditional type, the index also admits a type parameter whose constraint
 * is a `Wanted`.
 */
type NameIf<Given, Wanted, Refusal> = {
  fits: string;
  misfits: Refusal;
}[Given extends Wanted ? 'fits' : 'misfits'];

/**
 * No name has this type. The compiler shows it for `define<number>(…)`, which lacks the type of the rows or the schema.
 */
interface EncodingNameOrGiveBothKeyAndRowType {
  readonly keyEncoding: never;
}

/** No name has this type. The compiler shows it for an overload of `define` that needs the type of a schema. */
interface OnlyForTheTypeOfASchema {
  readonly schema: never;
}

/** The method `define` of databases, clients and collections. */
export interface DefineCalls<T extends ReadTiming> {
  /**
   * Returns a defined collection, which stores its encodings and can have indexes. The first call creates it. Later
   * calls write nothing, so they also work in a read-only database and with a read-only role. See
   * docs/guides/indexes.md.
   *
   * TypeScript infers the type of the rows from `schema`. The keys have the type `string` unless `keyEncoding` is
   * given. For other keys, name their type: `define<number, typeof User>('users', { schema: User
   * })`, or `define<number, User>('users')` without a schema.
   * @example
   * ```ts
   * const users = await db.define('users');
   * const byEmail = await users.index('email', { fields: ['email'], unique: true });
   * await users.put('u1', { name: 'Ada', email: 'ada@example.com' });
   * console.log((await byEmail.get(['ada@example.com'])).key); // u1
   * ```
   * @throws NOKV_INVALID if the collection has other encodings, or if a plain collection of this name has rows and
   * `adopt` is not set.
   * @throws NOKV_ENCODING if a row to adopt does not have these encodings. Nothing was changed.
   * @throws NOKV_FORMAT if a newer release has defined the collection in a format that this one does not know.
   */
  // A call may name the first two types. If it does not, they keep their defaults, and the compiler infers the other
  // two.
  define<
    Encoding = undefined,
    Schema = StandardSchema,
    const KE extends EncodingName | undefined | Encoding = Encoding,
    S extends StandardSchema = Schema & StandardSchema,
  >(
    name: NameIf<Encoding, EncodingName | undefined, EncodingNameOrGiveBothKeyAndRowType> &
      NameIf<Schema, StandardSchema, OnlyForTheTypeOfASchema>,
    options?: Partial<DefineOptions<KE, S>>,
  ): Promise<DefinedCollection<DefinedKey<KE>, SchemaOutput<S>, T, SchemaInput<S>>>;
  define<DK, S>(
    name: NameIf<S, StandardSchema, OnlyForTheTypeOfASchema>,
    options: Partial<DefineOptions<Extract<EncodingOf<DK>, string>, S>> & { readonly schema: S },
  ): Promise<DefinedCollection<DK, SchemaOutput<S & StandardSchema>, T, SchemaInput<S & StandardSchema>>>;
  define<DK, DV>(
    name: string,
    options?: Partial<DefineOptions<Extract<EncodingOf<DK>, string>, SchemaFor<DV>>>,
  ): Promise<DefinedCollection<DK, DV, T>>;
}

type DefinedScanRange<K> = DefinedRange<K> & Pick<ScanOptions, 'limit'>;

/**
 * A collection with stored encodings and indexes. `define` returns it. Its reads are synchronous in an embedded
 * database (`T` is `sync`). Reads return values of the type `V`, and writes take `I`, which is the input of the schema.
 * It has no `add`, `min` and `max`.
 */
export interface DefinedCollection<K, V, T extends ReadTiming = ReadTiming, I = V>
  extends
    DefinedMethods<K, V, T, DefinedReadOptions, I>,
    DefineCalls<T>,
    LockCalls<DefinedTransaction<K, V, T, I>>,
    HasView<[DefinedTransaction<K, V, T, I>]> {
  /** Opens a scan over a range of keys. Close the scan if you do not read it to the end. */
  scan(options?: DefinedReadOptions & DefinedScanRange<K>): DefinedScan<K, V, T>;
  /**
   * Takes a snapshot of the whole database. Reads of rows and indexes that name it see the same rows until it is
   * closed.
   */
  snapshot(): Timed<DatabaseSnapshot, T>;
  /**
   * Runs `fn` in a serializable transaction and commits it. `in` reaches other defined and plain collections. After a
   * conflict, `fn` runs again, so it must have no other side effects.
   * @throws the errors of `put`, NOKV_CONFLICT if the last retry has conflicted too, and whatever `fn` throws
   */
  transaction<R>(
    fn: (transaction: DefinedTransaction<K, V, T, I>) => R | Promise<R>,
    options?: Pick<UpdateOptions, 'timeoutMs' | 'durability'> & {
      /** How often `fn` runs again after a conflict, from 0 to 1000. Default: 10. */
      readonly retries?: number;
    },
  ): Promise<R>;
  /** Like `transaction`, but makes only one attempt. To change one row, use `modify`. */
  update<R>(
    fn: (transaction: DefinedTransaction<K, V, T, I>) => R | Promise<R>,
    options?: Pick<UpdateOptions, 'timeoutMs' | 'durability'>,
  ): Promise<R>;
  /** Begins a serializable transaction, which the caller must end with `commit` or `rollback`. */
  begin(options?: Pick<BeginOptions, 'readOnly' | 'timeoutMs'>): DefinedTransaction<K, V, T, I>;
  /** Runs `fn` in a read-only transaction, in which rows and indexes are read from one snapshot. */
  view<R>(
    fn: (transaction: DefinedTransaction<K, V, T, I>) => R,
    options?: Pick<BeginOptions, 'timeoutMs'>,
  ): { sync: R; async: Promise<Awaited<R>> }[T];
  /** Returns a plain collection that is nested in this one. It inherits the encodings that `options` does not set. */
  collection: DatabaseRows<K, V>['collection'];
  /** Returns the sorted names of the non-empty collections that are nested in this one. */
  collections(): Timed<string[], T>;
}

/** The view of a transaction on a defined collection. Its reads see one snapshot and the writes of the transaction. */
export interface DefinedTransaction<K, V, T extends ReadTiming = ReadTiming, I = V>
  extends
    DefinedReads<K, V, T, object>,
    DefinedWrites<K, I>,
    DefinedModify<K, V, I>,
    Pick<DatabaseTransaction, 'savepoint' | 'rollbackTo' | 'commit' | typeof Symbol.dispose> {
  /** Opens a scan over a range of keys. The scan ends with the transaction. */
  scan(options?: DefinedScanRange<K>): DefinedScan<K, V, T>;
  /**
   * Returns a view of this transaction on a defined collection, an index, or a plain collection of the same database.
   */
  in<CK, CV, CI = CV>(collection: DefinedCollection<CK, CV, ReadTiming, CI>): DefinedTransaction<CK, CV, T, CI>;
  in<CK, CV, F extends readonly unknown[]>(index: Index<CK, CV, F>): IndexReads<CK, CV, F, T>;
  in<CK, CV>(collection: Place<CK, CV>): DefinedReads<CK, CV, T, InFamily> & DatabaseTransaction<CK, CV>;
}

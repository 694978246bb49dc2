/**
 * The interface that the results of `open` and `connect` both satisfy. An application that is written against it runs
 * on an embedded database and on a cluster. docs/reference/open-and-connect.md lists the calls that it leaves out.
 *
 * This file has only types. calls.ts declares most of the calls.
 */

import type { AtomicInput, WriteOptions } from '../../base/arguments/types.js';
import type { ScanOptions } from '../../engine/requests.js';
import type { Decoded, Encoding, EncodingName, EncodingOf, Given } from '../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  Place,
  SomeEncodings,
  TypedEncodings,
} from '../encoding/types.js';
import type { SchemaInput, SchemaOutput, StandardSchema } from '../indexes/standard-schema.js';
import type { DefineOptions } from '../indexes/types.js';
import type { LockCalls } from '../locks/types.js';
import type { HandleCalls, TransactionCalls } from './calls.js';
import type { DatabaseRow, DatabaseScan, DatabaseSnapshot } from './database-reads.js';
import type { DeclaredValues, IndexesWhoseNamesBeginWithBy, KeyFrom, KeyOption, OnlyKnownNames } from './declared.js';
import type {
  DefinedCount,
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
import type { Awaitable } from './overloads.js';
import type { InFamily, RowDeleteOptions, RowPutOptions, TxnOptions, TxnUpdateOptions } from './shapes.js';
import type { HasView, TakesOperations, ViewBox, ViewOf } from './view-types.js';

export type { Awaitable, DatabaseRow, DatabaseScan, DatabaseSnapshot };

/** An operation of a batch that names no collection and no encoding. */
type PlainWrite<K, V> =
  | ({ readonly type: 'put'; readonly key: Given<K>; readonly value: Given<V> } & Omit<RowPutOptions<V>, 'durability'>)
  | ({ readonly type: 'del'; readonly key: Given<K> } & Omit<RowDeleteOptions<V>, 'durability'>)
  | ({ readonly type: 'deleteRange'; readonly start: Given<K>; readonly end: Given<K> } & InFamily)
  | AtomicInput<Given<K>>;

type OwnWrite<K, V> = PlainWrite<K, V> & CallEncodings & { readonly in?: undefined };
type AnyWrite = PlainWrite<unknown, unknown>;
type EncodedWrite = AnyWrite & { readonly in?: Place<unknown, unknown> | undefined } & (
    | { readonly keyEncoding: Encoding; readonly valueEncoding?: Encoding | undefined }
    | { readonly keyEncoding?: Encoding | undefined; readonly valueEncoding: Encoding }
  );

/**
 * An operation of a batch. If it names a collection with `in`, or its own encodings, the types of its key and value are
 * not checked.
 */
export type DatabaseOperation<K = Uint8Array, V = Uint8Array> =
  | OwnWrite<K, V>
  | (AnyWrite & { readonly in: Place<unknown, unknown> })
  | EncodedWrite;

/**
 * An operation that is written in the call of `batch`. If it names a collection `P` with `in`, it has that collection's
 * types.
 */
type WriteIn<P, K, V> =
  | OwnWrite<K, V>
  | EncodedWrite
  | (AnyWrite & { readonly in: P } & (P extends TakesOperations<infer O>
        ? O
        : P extends Place<infer PK, infer PV>
          ? PlainWrite<PK, PV>
          : never));

/**
 * Accepts a declared `DatabaseOperation`, but no literal that names a collection.
 * `OperationThatFitsItsCollection` in operations.ts explains why.
 */
type WriteThatFitsItsCollection<K, V> =
  | OwnWrite<K, V>
  | EncodedWrite
  | (AnyWrite & { readonly in: Place<unknown, unknown> & { readonly batch?: never } });

/** A transaction of an embedded database or a cluster. See docs/guides/transactions.md. */
export interface DatabaseTransaction<K = Uint8Array, V = Uint8Array> extends TransactionCalls<K, V, 'either'> {
  /** Returns a view of this transaction on a plain collection, a defined collection or an index. */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, DatabaseTransaction<CK, CV>>;
}

/** The methods that a database and its plain collections share. The adapters take this type. */
export interface DatabaseRows<K = Uint8Array, V = Uint8Array>
  extends HandleCalls<K, V, 'either', DatabaseTransaction<K, V>>, DefineCalls<ReadTiming> {
  /** Returns a named key space, which inherits the encodings that `options` does not set. See `Db.collection`. */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): DatabaseCollection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): DatabaseCollection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): DatabaseCollection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): DatabaseCollection<CK, CV>;

  /** Applies all operations atomically and in order. */
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: WriteIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly WriteThatFitsItsCollection<K, V>[], options?: WriteOptions): Promise<void>;
  // `RowCalls.batch` explains why the first overload is repeated.
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: WriteIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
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
   * docs/guides/schemas.md.
   *
   * TypeScript infers the type of the rows from `schema`, and from it those of the `key` and the `indexes`. A program
   * without a schema passes `rowType<User>()` instead. Without `key`, the keys have the type `string` unless
   * `keyEncoding` is given, or their type is named: `define<number, typeof User>('users', { schema: User })`, or
   * `define<number, User>('users')`.
   * @example
   * ```ts
   * const users = await db.define('users', { key: 'id', indexes: { byEmail: { fields: ['email'], unique: true } } });
   * await users.insert({ id: 'u1', name: 'Ada', email: 'ada@example.com' });
   * console.log((await users.byEmail.get(['ada@example.com'])).key); // u1
   * ```
   * @throws NOKV_INVALID if the collection has another key, or a declared index with other options.
   * @throws NOKV_INVALID if the collection has other encodings, or if a plain collection of this name has rows and
   * `adopt` is not set.
   * @throws NOKV_ENCODING if a row to adopt does not have these encodings. Nothing was changed.
   * @throws NOKV_FORMAT if a newer release has defined the collection in a format that this one does not know.
   */
  // A call may name the first two types. If it does not, they keep their defaults, and the compiler infers the
  // others.
  define<
    Encoding = undefined,
    Schema = StandardSchema,
    const KE extends EncodingName | undefined | Encoding = Encoding,
    S extends StandardSchema = Schema & StandardSchema,
    const F extends KeyOption<SchemaOutput<S>> | undefined = undefined,
    // oxlint-disable-next-line typescript/no-generated-empty-object-type -- without the option, there are no indexes
    const X extends IndexesWhoseNamesBeginWithBy<SchemaOutput<S>> = Record<never, never>,
  >(
    name: NameIf<Encoding, EncodingName | undefined, EncodingNameOrGiveBothKeyAndRowType> &
      NameIf<Schema, StandardSchema, OnlyForTheTypeOfASchema>,
    options?: Partial<DefineOptions<KE, S, F, X & NoInfer<OnlyKnownNames<X>>>>,
  ): Promise<Declared<S, KE, F, X, T>>;
  define<DK, S>(
    name: NameIf<S, StandardSchema, OnlyForTheTypeOfASchema>,
    options: NamedOptions<DK, S, SchemaOutput<S & StandardSchema>> & { readonly schema: S },
  ): Promise<DefinedCollection<DK, SchemaOutput<S & StandardSchema>, T, SchemaInput<S & StandardSchema>>>;
  define<DK, DV>(name: string, options?: NamedOptions<DK, SchemaFor<DV>, DV>): Promise<DefinedCollection<DK, DV, T>>;
}

type DefinedScanRange<K> = DefinedRange<K> & Pick<ScanOptions, 'limit'>;

/**
 * A collection with stored encodings and indexes. `define` returns it. Its reads are synchronous in an embedded
 * database (`T` is `sync`). Reads return values of the type `V`, and writes take `I`, which is the input of the schema.
 * It has no `add`, `min` and `max`. `Views` has the declared indexes of its transactions.
 */
export interface DefinedCollection<K, V, T extends ReadTiming = ReadTiming, I = V, Views = unknown>
  extends
    DefinedMethods<K, V, T, DefinedReadOptions, I>,
    DefineCalls<T>,
    LockCalls<DefinedTransaction<K, V, T, I> & Views>,
    HasView<[DefinedTransaction<K, V, T, I> & Views]> {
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
    fn: (transaction: DefinedTransaction<K, V, T, I> & Views) => R | Promise<R>,
    options?: Pick<TxnUpdateOptions, 'timeoutMs' | 'durability'> & {
      /** How often `fn` runs again after a conflict, from 0 to 1000. Default: 10. */
      readonly retries?: number | undefined;
    },
  ): Promise<R>;
  /** Like `transaction`, but makes only one attempt. To change one row, use `modify`. */
  update<R>(
    fn: (transaction: DefinedTransaction<K, V, T, I> & Views) => R | Promise<R>,
    options?: Pick<TxnUpdateOptions, 'timeoutMs' | 'durability'>,
  ): Promise<R>;
  /** Begins a serializable transaction, which the caller must end with `commit` or `rollback`. */
  begin(options?: Pick<TxnOptions, 'readOnly' | 'timeoutMs'>): DefinedTransaction<K, V, T, I> & Views;
  /** Runs `fn` in a read-only transaction, in which rows and indexes are read from one snapshot. */
  view<R>(
    fn: (transaction: DefinedTransaction<K, V, T, I> & Views) => R,
    options?: Pick<TxnOptions, 'timeoutMs'>,
  ): { sync: R; async: Promise<Awaited<R>> }[T];
  /** Returns a plain collection that is nested in this one. It inherits the encodings that `options` does not set. */
  // Without `NoInfer`, a generic function would infer `unknown` keys and rows from an `IndexedCollection`.
  collection: NoInfer<DatabaseRows<K, V>['collection']>;
  /** Returns the sorted names of the non-empty collections that are nested in this one. */
  collections(): Timed<string[], T>;
}

/**
 * The result of `define` with the option `indexes`. `X` maps the name of each index to the tuple of the types of its
 * fields. The collection and its views in transactions have a property for each.
 * @interface
 */
export type IndexedCollection<K, V, X, T extends ReadTiming = ReadTiming, I = V> = DefinedCollection<
  K,
  V,
  T,
  I,
  { readonly [N in keyof X]: IndexReads<K, V, Extract<X[N], readonly unknown[]>, T> }
> & { readonly [N in keyof X]: Index<K, V, Extract<X[N], readonly unknown[]>, T> };

/** The result of `define` for the schema `S`, and the options `keyEncoding`, `key` and `indexes` of these types. */
type Declared<S extends StandardSchema, KE, F, X, T extends ReadTiming, V = SchemaOutput<S>> = [keyof X] extends [never]
  ? DefinedCollection<KeyFrom<V, F, DefinedKey<KE>>, V, T, SchemaInput<S>>
  : IndexedCollection<KeyFrom<V, F, DefinedKey<KE>>, V, DeclaredValues<V, X>, T, SchemaInput<S>>;

/** The options of `define` if the caller names the type `K` of the keys. `V` is the type of the rows. */
type NamedOptions<K, S, V> = Partial<
  DefineOptions<Extract<EncodingOf<K>, string>, S, NoInfer<KeyOption<V>>, NoInfer<IndexesWhoseNamesBeginWithBy<V>>>
>;

/** The view of a transaction on a defined collection. Its reads see one snapshot and the writes of the transaction. */
export interface DefinedTransaction<K, V, T extends ReadTiming = ReadTiming, I = V>
  extends
    DefinedReads<K, V, T, object>,
    DefinedCount<K, V, object>,
    DefinedWrites<K, I>,
    DefinedModify<K, V, I>,
    Pick<DatabaseTransaction, 'savepoint' | 'rollbackTo' | 'commit' | typeof Symbol.dispose> {
  /** Opens a scan over a range of keys. The scan ends with the transaction. */
  scan(options?: DefinedScanRange<K>): DefinedScan<K, V, T>;
  /**
   * Returns a view of this transaction on a defined collection, an index, or a plain collection of the same database.
   */
  in<CK, CV, CI = CV, Views = unknown>(
    collection: DefinedCollection<CK, CV, ReadTiming, CI, Views>,
  ): DefinedTransaction<CK, CV, T, CI> & Views;
  in<CK, CV, F extends readonly unknown[]>(index: Index<CK, CV, F>): IndexReads<CK, CV, F, T>;
  in<CK, CV>(collection: Place<CK, CV>): DefinedReads<CK, CV, T, InFamily, unknown> & DatabaseTransaction<CK, CV>;
}

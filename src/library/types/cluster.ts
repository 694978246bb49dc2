/**
 * The public types of the collections and transactions of a cluster. calls.ts declares the calls that the embedded
 * database has too, and library/client/typed/typed-client.ts the client itself. This file has only types.
 */

import type { RowEntry, WriteOptions } from '../../base/arguments/types.js';
import type { Savepoint } from '../../engine/concurrency/write-set.js';
import type { Given } from '../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  Place,
  SomeEncodings,
  TypedEncodings,
  WithKeys,
} from '../encoding/types.js';
import type { Filtered, FindOptions, FoundPage } from '../queries/types.js';
import type { HandleCalls, Streams, TransactionCalls } from './calls.js';
import type {
  ClusterCountOptions,
  ClusterCountRange,
  ClusterGetOptions,
  ClusterPageOptions,
  ClusterReadOptions,
  TypedScanOptions,
} from './cluster-options.js';
import type { ClusterPage, TypedScan } from './cluster-reads.js';
import type { DatabaseOperation, DefineCalls } from './database.js';
import type { Results } from './shapes.js';
import type { HasView, ViewBox, ViewOf } from './view-types.js';

/** A savepoint of a transaction on a cluster. */
export type ClusterSavepoint = Savepoint;

/** A put or a delete in a batch. `DatabaseOperation` also includes range deletes and atomic operations. */
export type TypedBatchInput<K, V> = Extract<DatabaseOperation<K, V>, { readonly type: 'put' | 'del' }>;

/** The transaction of a `TypedClient` or a collection, with keys of type `K` and values of type `V`. */
export interface TypedTransaction<K, V> extends TransactionCalls<K, V, 'async'> {
  /** Returns a view of this transaction on a plain collection, a defined collection or an index. */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, TypedTransaction<CK, CV>>;
}

/** The transaction of a client without encodings. */
// eslint-disable-next-line @typescript-eslint/no-empty-object-type -- Compiler messages show an interface by its name.
export interface ClusterTransaction extends TypedTransaction<Uint8Array, Uint8Array> {}

/** The calls that clients and collections share. `Txn` and `R` are those of `HandleCalls`. */
export interface ClusterCalls<K, V, Txn = TypedTransaction<K, V>, R extends Streams = Results<K, V>['async']>
  extends HandleCalls<K, V, 'async', Txn, R>, DefineCalls<'async'> {
  /** Returns a named key space, which inherits the encodings that `options` does not set. See `Db.collection`. */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ClusterCollection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): ClusterCollection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): ClusterCollection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ClusterCollection<CK, CV>;

  /** True if keys and values have no encoding. The Level and keyv adapters accept only such a handle. @internal */
  readonly hasByteRows: boolean;

  /**
   * Applies all operations atomically and in order, also across regions, so the last write of a key wins. `Db.batch`
   * describes the operations and the errors.
   */
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly DatabaseOperation<K, V>[], options?: WriteOptions): Promise<void>;
}

/**
 * The overloads that also take `asOf` and `staleMs`; `PlainOptions` explains why they are separate. Only an
 * intersection can add overloads to those of `ClusterCalls`. `S` is the result of `scan`.
 */
export interface PastReads<K, V, S = TypedScan<K, V>> {
  get(key: Given<K>, options?: ClusterGetOptions): Promise<V | undefined>;
  getEntry(key: Given<K>, options?: ClusterReadOptions): Promise<RowEntry<V> | undefined>;
  getMany(keys: readonly Given<K>[], options?: ClusterReadOptions): Promise<(V | undefined)[]>;
  getAsync(key: Given<K>, options?: ClusterReadOptions): Promise<V | undefined>;
  getManyAsync(keys: readonly Given<K>[], options?: ClusterReadOptions): Promise<(V | undefined)[]>;
  has(key: Given<K>, options?: ClusterReadOptions): Promise<boolean>;
  scan(options?: TypedScanOptions<K>): S;
  page(options?: WithKeys<ClusterPageOptions, K>): Promise<ClusterPage<K, V>>;
  find(options?: WithKeys<ClusterPageOptions, K> & FindOptions<K, V>): Promise<FoundPage<K, V>>;
  count(range?: WithKeys<ClusterCountRange, K> & Filtered<K, V>, options?: ClusterCountOptions): Promise<number>;
}

export interface Named {
  /** The name that was passed to `collection`. It is empty for a client. */
  readonly name: string;
}

/**
 * A named key space of a cluster, with keys of type `K` and values of type `V`. The `collection` of a client returns
 * it.
 * @interface
 */
export type ClusterCollection<K, V> = ClusterCalls<K, V> & PastReads<K, V> & Named;

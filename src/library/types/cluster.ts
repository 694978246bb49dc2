/**
 * The public types of the collections, transactions and scans of a cluster. calls.ts declares the calls that the
 * embedded database has too, and library/client/typed/typed-client.ts the client itself. This file has only types.
 */

import type { RowEntry, WriteOptions } from '../../base/arguments/types.js';
import type { Watch } from '../../base/rows/change.js';
import type { Savepoint } from '../../engine/concurrency/write-set.js';
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, SomeEncodings, WithKeys } from '../encoding/types.js';
import type { Page } from '../queries/page-types.js';
import type { Filtered, FindOptions, FoundPage } from '../queries/types.js';
import type { HandleCalls, TransactionCalls } from './calls.js';
import type {
  ClusterCountOptions,
  ClusterCountRange,
  ClusterGetOptions,
  ClusterPageOptions,
  ClusterReadOptions,
  TypedScanOptions,
} from './cluster-options.js';
import type { DatabaseSnapshot } from './database-reads.js';
import type { DatabaseOperation } from './database.js';
import type { Results } from './shapes.js';

/**
 * A row of a scan or a page on a cluster. If the rows have an encoding, `expiresAt` is not enumerable, so the row is
 * printed, serialized and compared like that of an embedded database.
 */
export interface TypedRow<K, V> {
  /** The key of the row. */
  readonly key: K;
  /** The value of the row. In a scan with `keysOnly`, it is empty, or undefined if values have an encoding. */
  readonly value: V;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
}

/** The result of `page` on a cluster. */
export interface ClusterPage<K = Uint8Array, V = Uint8Array> extends Page<K, V> {
  /** The rows in scan order. Only the last page has fewer than `limit`. */
  readonly rows: TypedRow<K, V>[];
}

/** An open scan of a cluster. Iterate over it with `for await`, or call `next` or `take` and then `close`. */
export interface TypedScan<K, V> extends AsyncIterable<TypedRow<K, V>> {
  /** Returns the next row, or undefined at the end. */
  next(): Promise<TypedRow<K, V> | undefined>;
  /** Returns the next `count` rows, or fewer if the scan ends. */
  take(count: number): Promise<TypedRow<K, V>[]>;
  /**
   * Continues at the first row at or after `key`, in the direction of the scan and within its range. It can also move
   * back, but a scan that has ended stays closed.
   */
  seek(key: Given<K>): void;
  /** Ends the scan and drops its buffered rows. It may be called repeatedly. */
  close(): void;
  /** Makes the scan usable in `for await`. Leaving the loop ends the scan. */
  [Symbol.asyncIterator](): AsyncIterator<TypedRow<K, V>, void, void>;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** The scan of a client without encodings. */
export interface ClusterScan extends TypedScan<Uint8Array, Uint8Array> {
  /**
   * Returns up to `countMax` rows of the current page, and fetches a page if none is left. The result is empty only at
   * the end.
   * @throws the errors of `Db.get`
   */
  page(countMax?: number): Promise<TypedRow<Uint8Array, Uint8Array>[]>;
}

/** The scan of a `ClusterTransaction`. It includes the transaction's own writes. */
export type TransactionScan = TypedScan<Uint8Array, Uint8Array>;

/** The watch of a client without encodings. */
export interface ClusterWatch extends Watch {
  /** Ends the watch at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * A consistent state of all keys of a cluster. Pass it as the `snapshot` option of a read. Close it, because the stores
 * keep all later versions while it is open.
 */
export interface ClusterSnapshot extends DatabaseSnapshot {}

/** A savepoint of a transaction on a cluster. */
export type ClusterSavepoint = Savepoint;

/** A put or a delete in a batch. `DatabaseOperation` also includes range deletes and atomic operations. */
export type TypedBatchInput<K, V> = Extract<DatabaseOperation<K, V>, { readonly type: 'put' | 'del' }>;

/** The transaction of a `TypedClient` or a collection, with keys of type `K` and values of type `V`. */
export interface TypedTransaction<K, V> extends TransactionCalls<K, V, 'async'> {}

/** The transaction of a client without encodings. */
export interface ClusterTransaction extends TypedTransaction<Uint8Array, Uint8Array> {}

type OwnResults = Record<'scan' | 'watch' | 'transaction', unknown>;

/** The calls that clients and collections share. `R` is that of `HandleCalls`. */
export interface ClusterCalls<K, V, R extends OwnResults = Results<K, V>['async']> extends HandleCalls<
  K,
  V,
  'async',
  R
> {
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

/**
 * The types of the cluster client with key and value encodings, and of its collections. client-view.ts implements them.
 */

import type { AtomicOptions, WriteOptions } from '../../../base/arguments/types.js';
import type { Watch } from '../../../base/rows/change.js';
import type { RangeEstimate } from '../../../cluster/rpc/messages/kv.js';
import type { NodeStatus } from '../../../cluster/rpc/messages/status.js';
import type { Given } from '../../encoding/encoding.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  TypedEncodings,
  WithKeys,
  WithValue,
} from '../../encoding/types.js';
import type { Election, Lock, LockOptions } from '../../locks/types.js';
import type { Filtered } from '../../queries/types.js';
import type { DatabaseOperation, HandleCalls } from '../../types/database.js';
import type { ClusterTransactionOptions } from '../cluster-client.js';
import type { ClusterSnapshot } from '../cluster-snapshot.js';
import type {
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterPutOptions,
  ClusterRange,
} from '../options.js';
import type { ClusterBeginOptions } from '../txn/transaction.js';
import type { ClusterWatchOptions } from '../watch/cluster-watch.js';
import type { EncodedRowCalls, RowChange } from './encoded-calls.js';
import type { TypedReads } from './typed-reads.js';
import type { TypedScan } from './typed-scan.js';
import type { TypedTransaction } from './typed-transaction.js';

/** A put or a delete in a batch. `DatabaseOperation` also includes range deletes and atomic operations. */
export type TypedBatchInput<K, V> = Extract<DatabaseOperation<K, V>, { readonly type: 'put' | 'del' }>;

type Body<K, V, T> = (transaction: TypedTransaction<K, V>) => T | Promise<T>;
type RowCalls<K, V> = EncodedRowCalls<K, V, TypedScan<K, V>, Watch<RowChange<K, V>>>;

/**
 * A named key space of a cluster, with keys of type `K` and values of type `V`. `ClusterClient.collection` returns it.
 * @interface
 */
export type ClusterCollection<K, V> = RowCalls<K, V> & CollectionCalls<K, V>;
/**
 * The client that `connect` returns when `keyEncoding` or `valueEncoding` is set. Its calls take and return keys of
 * type `K` and values of type `V` instead of bytes.
 * @interface
 */
export type TypedClient<K, V> = RowCalls<K, V> & TypedClientCalls<K, V>;

/** The calls of a collection, which behave like those of `ClusterClient` with the same names. */
export interface CollectionCalls<K, V> extends TypedReads<K, V>, ClientViewCalls<K, V> {
  /** Exists only for type inference, and is never set at run time. @hidden */
  readonly rowTypes?: readonly [K, V];
  /** The name of a collection. It is empty for a client. */
  readonly name: string;

  /** See `ClientView.hasByteRows`. @internal */
  readonly hasByteRows: boolean;

  /** Sets the value of a key. See `ClusterClient.put`. */
  put(key: Given<K>, value: Given<V>, options?: WithValue<ClusterPutOptions, V>): Promise<void>;

  /** See `ClusterClient.add`. */
  add(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number>;

  /** See `ClusterClient.min`. */
  min(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number>;

  /** See `ClusterClient.max`. */
  max(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number>;

  /** Deletes a key. See `ClusterClient.del`. */
  del(key: Given<K>, options?: WithValue<ClusterDeleteOptions, V>): Promise<void>;

  /** Deletes every key in [start, end) atomically. See `ClusterClient.deleteRange`. */
  deleteRange(start: Given<K>, end: Given<K>, options?: ClusterDeleteRangeOptions): Promise<void>;

  /** Applies all operations atomically. They may belong to different collections. See `ClusterClient.batch`. */
  batch(operations: readonly DatabaseOperation<K, V>[], options?: WriteOptions): Promise<void>;

  /** Returns the exact number of rows in a range. See `ClusterClient.count`. */
  count(range?: WithKeys<ClusterCountRange, K> & Filtered<K, V>, options?: ClusterCountOptions): Promise<number>;

  /** Estimates the number of rows and bytes in a range. See `ClusterClient.estimate`. */
  estimate(range?: WithKeys<ClusterRange, K>): Promise<RangeEstimate>;

  /** Deletes the rows of a range, or all rows if no range is given. See `ClusterClient.clear`. */
  clear(range?: WithKeys<ClusterRange, K>, options?: WriteOptions): Promise<void>;

  /** Takes a snapshot of the whole cluster. See `ClusterClient.snapshot`. */
  snapshot(): Promise<ClusterSnapshot>;

  /** Watches a range for changes, and decodes their keys and values. See `ClusterClient.watch`. */
  watch(options?: WithKeys<ClusterWatchOptions, K>): Watch<RowChange<K, V>>;

  /** Begins a transaction, which the caller must end with `commit` or `rollback`. See `ClusterClient.begin`. */
  begin(options?: ClusterBeginOptions): TypedTransaction<K, V>;

  /** Runs `fn` in a transaction and commits it. After a conflict, `fn` runs again. See `ClusterClient.transaction`. */
  transaction<T>(fn: Body<K, V, T>, options?: ClusterTransactionOptions): Promise<T>;

  /** Like `transaction`, but makes only one attempt. */
  update<T>(fn: Body<K, V, T>, options?: Omit<ClusterTransactionOptions, 'retries'>): Promise<T>;

  /** Runs `fn` in a read-only transaction and resolves to its result. */
  view<T>(fn: Body<K, V, T>, options?: Omit<ClusterBeginOptions, 'readOnly' | 'isolation'>): Promise<T>;

  /** Acquires a lock, and waits for it in the order of arrival. See docs/guides/locks.md. */
  lock(name: string, options?: LockOptions): Promise<Lock<TypedTransaction<K, V>>>;

  /** Acquires a lock if it has no holder and no waiters, and otherwise resolves to undefined. */
  tryLock(name: string, options?: LockOptions): Promise<Lock<TypedTransaction<K, V>> | undefined>;

  /** Returns the leader election with this name. See docs/guides/locks.md. */
  election(name: string): Election<TypedTransaction<K, V>>;
}

/** The calls that a client without encodings has with the same signatures as a collection. */
export interface ClientViewCalls<K, V> extends HandleCalls<K, V, 'async'> {
  /**
   * Returns a collection: a named key space with the same calls for rows, transactions, watches and locks. It inherits
   * the encodings that `options` does not set. A collection is only a key prefix, so it needs no creating or closing.
   * See docs/guides/encodings.md.
   * @example
   * ```ts
   * const users = db.collection('users');
   * const emails = db.collection('emails', { valueEncoding: 'utf8' });
   * await db.batch([
   *   { type: 'put', in: users, key: 'u1', value: { name: 'Ada' } },
   *   { type: 'put', in: emails, key: 'ada@example.com', value: 'u1' },
   * ]);
   * console.log(await emails.get('ada@example.com')); // u1
   * console.log(await db.has('u1')); // false
   * ```
   * @throws NOKV_INVALID if the name does not have 1 to 1,024 bytes, or an encoding is unknown.
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ClusterCollection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): ClusterCollection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): ClusterCollection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ClusterCollection<CK, CV>;

  /** Returns the sorted names of the non-empty collections at this level, without their nested collections. */
  collections(): Promise<string[]>;
}

export interface TypedClientCalls<K, V> extends CollectionCalls<K, V> {
  /** True once `close` has been called. */
  readonly isClosed: boolean;

  /** Returns one node's view of itself, its regions and the other nodes. */
  status(): Promise<NodeStatus>;

  /** Resolves when the writes in flight have settled. See `ClusterClient.sync`. */
  sync(): Promise<void>;

  /** Waits for the pending calls and closes the connections. See `ClusterClient.close`. */
  close(): Promise<void>;

  [Symbol.asyncDispose](): Promise<void>;
}

/** The type of a cluster transaction with key and value encodings. client-view.ts implements it. */

import type { TxnAtomicOptions, WriteOptions } from '../../../base/arguments/types.js';
import type { Given } from '../../encoding/encoding.js';
import type { Place, WithKeys } from '../../encoding/types.js';
import type { HasView, ViewBox, ViewOf } from '../../types/view-types.js';
import type { ClusterRange, ClusterReadOptions } from '../options.js';
import type { ClusterTransaction, TransactionPutOptions } from '../txn/transaction.js';
import type { ClusterSavepoint } from '../txn/write-buffer.js';
import type { EncodedTransactionCalls } from './encoded-calls.js';
import type { TypedReads } from './typed-reads.js';
import type { TypedScan } from './typed-scan.js';

/**
 * The transaction of a `TypedClient` or a collection, with keys of type `K` and values of type `V`.
 * @interface
 */
export type TypedTransaction<K, V> = EncodedTransactionCalls<K, V, TypedScan<K, V>> & TransactionCalls<K, V>;

export interface TransactionCalls<K, V> extends TypedReads<K, V> {
  /** True until the transaction starts to commit, is rolled back, expires or fails. */
  readonly isOpen: boolean;

  /** Returns a view of this transaction on a plain collection, a defined collection or an index. */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, TypedTransaction<CK, CV>>;

  /** Buffers a write that sets the value of a key at the commit. */
  put(key: Given<K>, value: Given<V>, options?: TransactionPutOptions): void;

  /** See `ClusterTransaction.add`. */
  add(key: Given<K>, operand: number, options?: TxnAtomicOptions): void;

  /** See `ClusterTransaction.min`. */
  min(key: Given<K>, operand: number, options?: TxnAtomicOptions): void;

  /** See `ClusterTransaction.max`. */
  max(key: Given<K>, operand: number, options?: TxnAtomicOptions): void;

  /** Buffers a write that deletes a key at the commit. */
  del(key: Given<K>, options?: ClusterReadOptions): void;

  /** Buffers a delete of [start, end) until the commit. See `ClusterTransaction.deleteRange`. */
  deleteRange(start: Given<K>, end: Given<K>, options?: ClusterReadOptions): void;

  /** Like `deleteRange`, but takes the bounds of a scan. Without a range, deletes all keys. */
  clear(range?: WithKeys<ClusterRange, K>, options?: object): void;

  /** Returns a savepoint, to which `rollbackTo` can later reset the buffered writes. */
  savepoint(): ClusterSavepoint;

  /** Undoes every write since the savepoint. */
  rollbackTo(savepoint: ClusterSavepoint): void;

  /** Registers a callback that is called once if the transaction commits. */
  onCommit(callback: () => void): void;

  /** Registers a callback that is called once if the transaction ends without a successful commit. */
  onRollback(callback: Parameters<ClusterTransaction['onRollback']>[0]): void;

  /** Applies all buffered writes atomically. See `ClusterTransaction.commit`. */
  commit(options?: WriteOptions): Promise<void>;

  /** Ends the transaction and discards its writes. */
  rollback(): void;

  [Symbol.dispose](): void;
}

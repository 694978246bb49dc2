/** A cluster transaction with key and value encodings. Each method delegates to ClusterTransaction. */
import type { Given } from '../../encoding/encoding.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterReadOptions } from '../options.js';
import type { ClusterSavepoint } from '../txn/write-buffer.js';
import type { ClusterTransaction, TransactionPutOptions } from '../txn/transaction.js';
import { TypedReads } from './typed-reads.js';

export class TypedTransaction<K, V> extends TypedReads<K, V, ClusterTransaction> {
  get isOpen(): boolean {
    return this.rows.isOpen;
  }

  /** Returns a view of this transaction that reads and writes the rows of a collection. */
  in<CK, CV>(place: TypedReads<CK, CV, ClusterClient>): TypedTransaction<CK, CV> {
    return new TypedTransaction(this.client, this.rows, this.formatIn(place));
  }

  put(key: Given<K>, value: Given<V>, options?: TransactionPutOptions): void {
    this.rows.put(this.format.keyOf(key), this.format.valueOf(value, key), options);
  }

  del(key: Given<K>, options?: ClusterReadOptions): void {
    this.rows.del(this.format.keyOf(key), options);
  }

  savepoint(): ClusterSavepoint {
    return this.rows.savepoint();
  }

  rollbackTo(savepoint: ClusterSavepoint): void {
    this.rows.rollbackTo(savepoint);
  }

  onCommit(callback: () => void): void {
    this.rows.onCommit(callback);
  }

  onRollback(callback: Parameters<ClusterTransaction['onRollback']>[0]): void {
    this.rows.onRollback(callback);
  }

  commit(options?: object): Promise<void> {
    return this.rows.commit(options);
  }

  rollback(): void {
    this.rows.rollback();
  }

  [Symbol.dispose](): void {
    this.rows[Symbol.dispose]();
  }
}

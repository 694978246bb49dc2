/** Adds collections and per-call encodings to the byte-level transaction. A call without encodings goes straight to the base class. */
import { BYTE_ROWS, isEncoded } from '../../encoding/call-options.js';
import type { Place } from '../../encoding/types.js';
import type { Key, RowEntry, TxnAtomicOptions, Value } from '../../engine/requests.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterRange, ClusterReadOptions, ClusterScanOptions } from '../options.js';
import {
  type ClusterBeginOptions,
  ClusterTransaction,
  type TransactionHost,
  type TransactionPutOptions,
} from '../txn/transaction.js';
import type { TransactionScan } from '../txn/transaction-scan.js';
import type { EncodedTransactionCalls } from './encoded-calls.js';
import { TransactionView, type TypedTransaction } from './typed-transaction.js';

/** A transaction of a client without encodings. */
export type ByteTransaction = EncodedTransactionCalls<Uint8Array, Uint8Array, TransactionScan> &
  EncodedTransaction;

export class EncodedTransaction extends ClusterTransaction {
  readonly #view: TransactionView<Uint8Array, Uint8Array>;

  constructor(
    client: ClusterClient,
    host: TransactionHost,
    options: Required<ClusterBeginOptions>,
  ) {
    super(host, options);
    this.#view = new TransactionView(client, this, BYTE_ROWS);
  }

  /** Returns a view of this transaction that reads and writes the rows of a collection. */
  in<CK, CV>(place: Place<CK, CV>): TypedTransaction<CK, CV> {
    return this.#view.in(place);
  }

  override get(key: Key, options?: ClusterReadOptions): Promise<Uint8Array | undefined> {
    return isEncoded(options) ? this.#view.get(key, options) : super.get(key, options);
  }

  override getEntry(key: Key, options?: ClusterReadOptions): Promise<RowEntry | undefined> {
    return isEncoded(options) ? this.#view.getEntry(key, options) : super.getEntry(key, options);
  }

  override getMany(
    keys: readonly Key[],
    options?: ClusterReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    return isEncoded(options) ? this.#view.getMany(keys, options) : super.getMany(keys, options);
  }

  /** The same as `get`. */
  getAsync(key: Key, options?: ClusterReadOptions): Promise<Uint8Array | undefined> {
    return this.get(key, options);
  }

  /** The same as `getMany`. */
  getManyAsync(
    keys: readonly Key[],
    options?: ClusterReadOptions,
  ): Promise<(Uint8Array | undefined)[]> {
    return this.getMany(keys, options);
  }

  override has(key: Key, options?: ClusterReadOptions): Promise<boolean> {
    return isEncoded(options) ? this.#view.has(key, options) : super.has(key, options);
  }

  override scan(options?: ClusterScanOptions): TransactionScan {
    if (!isEncoded(options)) return super.scan(options);
    return this.#view.scan(options) as unknown as TransactionScan;
  }

  override put(key: Key, value: Value, options?: TransactionPutOptions): void {
    if (isEncoded(options)) this.#view.put(key, value, options);
    else super.put(key, value, options);
  }

  override add(key: Key, operand: number, options?: TxnAtomicOptions): void {
    if (isEncoded(options)) this.#view.add(key, operand, options);
    else super.add(key, operand, options);
  }

  override min(key: Key, operand: number, options?: TxnAtomicOptions): void {
    if (isEncoded(options)) this.#view.min(key, operand, options);
    else super.min(key, operand, options);
  }

  override max(key: Key, operand: number, options?: TxnAtomicOptions): void {
    if (isEncoded(options)) this.#view.max(key, operand, options);
    else super.max(key, operand, options);
  }

  override del(key: Key, options?: ClusterReadOptions): void {
    if (isEncoded(options)) this.#view.del(key, options);
    else super.del(key, options);
  }

  override deleteRange(start: Key, end: Key, options?: ClusterReadOptions): void {
    if (isEncoded(options)) this.#view.deleteRange(start, end, options);
    else super.deleteRange(start, end, options);
  }

  override clear(range?: ClusterRange, options?: object): void {
    if (isEncoded(range)) this.#view.clear(range, options);
    else super.clear(range, options);
  }
}

/**
 * Adds collections and per-call encodings to the byte-level transaction. A call without encodings goes straight to the
 * base class.
 */

import type { Key } from '../../../base/arguments/types.js';
import { forwardMethods } from '../../../base/forward-methods.js';
import { settleLayout } from '../../../base/object-layout.js';
import { BYTE_ROWS } from '../../encoding/call-options.js';
import { overrideEncodedMethods } from '../../encoding/encoded-methods.js';
import type { Place } from '../../encoding/types.js';
import type { ByteReads } from '../../handles/backend.js';
import { TRANSACTION_VIEW_CALLS } from '../../handles/transaction-view.js';
import type { HasView, ViewBox, ViewOf } from '../../types/view-types.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterPageOptions, ClusterReadOptions } from '../options.js';
import { DeferredRootWrites } from '../txn/root-commit.js';
import type { TransactionScan } from '../txn/transaction-scan.js';
import {
  type ClusterBeginOptions,
  ClusterTransaction,
  type RootWrites,
  type TransactionHost,
} from '../txn/transaction.js';
import { ClientTransactionView } from './client-view.js';
import type { EncodedTransactionCalls } from './encoded-calls.js';
import type { ClusterPage } from './typed-scan.js';
import type { TypedTransaction } from './typed-transaction.js';

/**
 * A group of reads and writes that commits atomically, also across regions. Its reads see one snapshot and its own
 * writes. The client buffers the writes until the commit. See docs/guides/transactions.md.
 * @interface
 */
export type ByteTransaction = EncodedTransactionCalls<Uint8Array, Uint8Array, TransactionScan> &
  EncodedTransaction &
  ForwardedReads;

/** The calls that `EncodedTransaction` forwards to its view. */
export interface ForwardedReads {
  /** Returns one page of a range, and a cursor for the next page. See docs/guides/paging.md. */
  page(options?: ClusterPageOptions): Promise<ClusterPage>;
}

export class EncodedTransaction extends ClusterTransaction {
  readonly #view: ClientTransactionView;

  static {
    overrideEncodedMethods(this, (transaction) => transaction.#view);
    forwardMethods(this, TRANSACTION_VIEW_CALLS, (transaction) => transaction.#view);
  }

  constructor(client: ClusterClient, host: TransactionHost, options: Required<ClusterBeginOptions>) {
    super(host, options);
    this.#view = new ClientTransactionView(client, this, BYTE_ROWS);
    // The spare instances must not start timers.
    settleLayout(EncodedTransaction, client, host, { ...options, timeoutMs: 0 });
  }

  /** Returns a view of this transaction on a plain collection, a defined collection or an index. */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, TypedTransaction<CK, CV>> {
    return this.#view.in(place) as unknown as TypedTransaction<CK, CV>;
  }

  /** @internal */
  rootWrites(client: ByteReads): RootWrites {
    return this.ownRootWrites('write', (writes) => new DeferredRootWrites(client, writes));
  }

  /** The same as `get`. */
  getAsync(key: Key, options?: ClusterReadOptions): Promise<Uint8Array | undefined> {
    return this.get(key, options);
  }

  /** The same as `getMany`. */
  getManyAsync(keys: readonly Key[], options?: ClusterReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.getMany(keys, options);
  }
}

/**
 * Adds collections and per-call encodings to the byte-level client, as library/embedded/encoded-db.ts does for the engine. A call
 * without encodings goes straight to the base class. The command line uses the base class alone, which saves it from
 * loading the encodings.
 */

import type { BatchInput, Key, WriteOptions } from '../../../base/arguments/types.js';
import { forwardMethods } from '../../../base/forward-methods.js';
import { BYTE_ROWS, isEncodedBatch } from '../../encoding/call-options.js';
import { overrideEncodedMethods } from '../../encoding/encoded-methods.js';
import { HANDLE_VIEW_CALLS } from '../../handles/handle-view.js';
import type { IndexHost } from '../../indexes/host.js';
import type { Election, Lock, LockOptions } from '../../locks/types.js';
import type { FindOptions, FoundPage } from '../../queries/types.js';
import type { DatabaseOperation } from '../../types/database.js';
import { ClusterClient } from '../cluster-client.js';
import type { ClusterScan } from '../cluster-scan.js';
import type { ClusterPageOptions, ClusterReadOptions } from '../options.js';
import type { ClusterBeginOptions, ClusterTransaction, TransactionHost } from '../txn/transaction.js';
import type { ClusterWatch } from '../watch/cluster-watch.js';
import { ClientView } from './client-view.js';
import type { EncodedRowCalls } from './encoded-calls.js';
import { type ByteTransaction, EncodedTransaction } from './encoded-transaction.js';
import type { ClientViewCalls } from './typed-client.js';
import type { ClusterPage } from './typed-scan.js';

type Body<T> = (transaction: ByteTransaction) => T | Promise<T>;
type BaseBody<T> = (transaction: ClusterTransaction) => T | Promise<T>;
type OptionsOf<M extends 'transaction' | 'update' | 'view'> = Parameters<ClusterClient[M]>[1];

/**
 * A client of a cluster, as `connect` returns it without encodings. With encodings it is a `TypedClient`, which has the
 * same calls.
 *
 * Reads are linearizable unless they name a past state. A write resolves when a majority of the replicas has synced it,
 * and is applied only once, however often the client has to send it. The client retries each call through elections and
 * region changes until `timeoutMs` has passed. See docs/reference/guarantees.md.
 * @throws NOKV_TIMEOUT from every call that does not finish within the `timeoutMs` of `connect`.
 * @throws NOKV_BUSY from every call, if too many calls are waiting.
 * @throws NOKV_DENIED from every call for which the user lacks a permission.
 * @throws NOKV_CLOSED from every call after `close`.
 * @interface
 */
export type ByteClient = EncodedRowCalls<Uint8Array, Uint8Array, ClusterScan, ClusterWatch> &
  EncodedClient &
  ForwardedCalls;

/** The calls that `EncodedClient` forwards to its view. */
export interface ForwardedCalls extends ClientViewCalls<Uint8Array, Uint8Array> {
  /**
   * Returns one page of the rows that `scan` would return, and a cursor for the next page. The cursor is undefined
   * after the last page. Pass it with the same range and direction. Each page reads its own snapshot. See
   * docs/guides/paging.md.
   * @example
   * ```ts
   * for (const name of ['ada', 'alan', 'grace']) await db.put(`user:${name}`, name);
   * const first = await db.page({ prefix: 'user:', limit: 2 });
   * console.log(first.rows.map((row) => row.value)); // [ 'ada', 'alan' ]
   * const { rows, cursor } = await db.page({ prefix: 'user:', limit: 2, cursor: first.cursor });
   * console.log(rows[0].value, cursor); // grace undefined
   * ```
   * @throws NOKV_INVALID if the cursor is malformed, or belongs to another collection, column family or direction.
   * @throws the errors of `get`
   */
  page(options?: ClusterPageOptions): Promise<ClusterPage>;

  /**
   * Returns one page of the rows that match a filter, and a cursor for the next page. The filter runs in this process,
   * so every examined row crosses the network. See docs/guides/lists.md.
   * @example
   * ```ts
   * await db.put('ticket:1', { status: 'closed' });
   * await db.put('ticket:2', { status: 'open' });
   * const { rows } = await db.find({ prefix: 'ticket:', filter: (ticket) => ticket.status === 'open' });
   * console.log(rows[0].key); // ticket:2
   * ```
   * @throws NOKV_INVALID if the filter returns a promise, or if `keysOnly` is set beside a filter.
   * @throws the errors of `page`, the reason of `options.signal`, and whatever the filter throws
   */
  find(options?: ClusterPageOptions & FindOptions): Promise<FoundPage>;
}

export class EncodedClient extends ClusterClient {
  readonly #view: ClientView = new ClientView(this, BYTE_ROWS);

  static {
    overrideEncodedMethods(this, (client) => client.#view);
    forwardMethods(this, HANDLE_VIEW_CALLS, (client) => client.#view);
  }

  /**
   * True if keys and values have no encoding. The Level and keyv adapters accept only such a client or
   * collection. @internal
   */
  get hasByteRows(): boolean {
    return true;
  }

  protected override createTransaction(
    host: TransactionHost,
    options: Required<ClusterBeginOptions>,
  ): ClusterTransaction {
    return new EncodedTransaction(this, host, options);
  }

  // These seven methods only give the transactions their real type.
  override begin(options?: ClusterBeginOptions): ByteTransaction {
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- see createTransaction
    return super.begin(options) as ByteTransaction;
  }

  override transaction<T>(fn: Body<T>, options?: OptionsOf<'transaction'>): Promise<T> {
    return super.transaction(fn as BaseBody<T>, options);
  }

  override update<T>(fn: Body<T>, options?: OptionsOf<'update'>): Promise<T> {
    return super.update(fn as BaseBody<T>, options);
  }

  override view<T>(fn: Body<T>, options?: OptionsOf<'view'>): Promise<T> {
    return super.view(fn as BaseBody<T>, options);
  }

  override lock(name: string, options?: LockOptions): Promise<Lock<ByteTransaction>> {
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- see createTransaction
    return super.lock(name, options) as Promise<Lock<ByteTransaction>>;
  }

  override tryLock(name: string, options?: LockOptions): Promise<Lock<ByteTransaction> | undefined> {
    return super.tryLock(name, options) as Promise<Lock<ByteTransaction> | undefined>;
  }

  override election(name: string): Election<ByteTransaction> {
    // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- see createTransaction
    return super.election(name) as Election<ByteTransaction>;
  }

  /** The same as `get`. */
  getAsync(key: Key, options?: ClusterReadOptions): Promise<Uint8Array | undefined> {
    return this.get(key, options);
  }

  /** The same as `getMany`. */
  getManyAsync(keys: readonly Key[], options?: ClusterReadOptions): Promise<(Uint8Array | undefined)[]> {
    return this.getMany(keys, options);
  }

  override batch(operations: readonly (BatchInput | DatabaseOperation)[], options?: WriteOptions): Promise<void> {
    return isEncodedBatch(operations, options)
      ? this.#view.batch(operations, options)
      : super.batch(operations as readonly BatchInput[], options);
  }

  /** @internal */
  get indexHost(): IndexHost {
    return this.#view.indexHost;
  }
}

/** The operations that locks need from an embedded database or a cluster client. All keys and values are bytes. */

import type { Caller, StrayWrites } from '../../base/arguments/stray-writes.js';
import type { BatchInput, WriteOptions } from '../../base/arguments/types.js';
import type { Env } from '../../base/env.js';
import type { Watch } from '../../base/rows/change.js';
import type { LocalEvents } from './local-events.js';
import type { GuardedTransactionOptions } from './types.js';

interface InLockFamily {
  readonly columnFamily: 'lock';
}

interface KeyBounds extends InLockFamily {
  readonly gte: Uint8Array;
  readonly lt?: Uint8Array;
  readonly lte?: Uint8Array;
}

type Values = readonly (Uint8Array | undefined)[];

export type LockWrite = Extract<BatchInput, { readonly type: 'put' | 'del' }>;

/** The reads of a database or of a transaction. */
export interface LockReads {
  getMany(keys: readonly Uint8Array[], options: InLockFamily): Values | Promise<Values>;
}

export interface LockStore extends LockReads {
  readonly strayWrites: StrayWrites;
  scan(
    options: KeyBounds & { readonly reverse: boolean; readonly limit: number },
  ): AsyncIterable<{ readonly key: Uint8Array }>;
  batch(operations: readonly LockWrite[], options?: WriteOptions): Promise<void>;
}

export interface LockHost<Txn = unknown> {
  readonly env: Pick<Env, 'clock' | 'random'>;
  /** All collections of a database or client share this object, and its `close` closes it. */
  readonly events: LocalEvents;
  readonly store: LockStore;
  /**
   * Like `store.batch`, but passes the writes that wait for a transaction, or on a cluster for earlier writes of their
   * keys.
   */
  readonly writeRenewal?: LockStore['batch'];
  /** The key prefix of the collection that contains the locks. It is empty for the database itself. */
  readonly prefix: Uint8Array;
  /** It is absent if this thread is the only writer. */
  readonly watch?: ((options: KeyBounds) => Watch) | undefined;
  /** It is absent for an embedded database. */
  readonly cluster?: {
    /**
     * True if the nodes refuse this client's login, or belong to another cluster. Calls then time out, but waiting does
     * not help.
     */
    isRefused(): boolean;
  };
  /** Runs a transaction. `fn` gets it twice: for reads of bytes, and with the encodings that the application uses. */
  transaction<T>(
    fn: (reads: LockReads & Caller, transaction: Txn) => Promise<T>,
    options: GuardedTransactionOptions & { readonly isolation: 'serializable' },
  ): Promise<T>;
}

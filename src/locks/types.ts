/** The public types of locks and leader election (docs/guides/locks.md). `Txn` is the transaction type of the database or client. */
import type { Durability } from '../engine/options.js';

export interface LockOptions {
  /**
   * The length of the lease in milliseconds, from 100 to 86,400,000. The lock becomes free this long after the last renewal by a
   * holder that has died. Default: 15,000.
   */
  readonly ttlMs?: number;
  /** Cancels the attempt to acquire the lock, which then rejects with the signal's reason. It has no effect on a lock that is held. */
  readonly signal?: AbortSignal;
}

/** The options of a guarded transaction. They mean the same as in `db.transaction`. */
export interface GuardedTransactionOptions {
  readonly retries?: number;
  readonly timeoutMs?: number;
  readonly durability?: Durability;
}

/** A lock that was acquired. Its lease is renewed in the background until the lock is released or lost. */
export interface Lock<Txn = unknown> {
  readonly name: string;
  /** The fencing token. It is greater than the token of every earlier holder of this lock, and has up to 53 bits. */
  readonly token: number;
  /** Aborts when the lock is lost or released, or the database closes. Its reason is a NokvError with the code NOKV_LOCK_LOST. */
  readonly signal: AbortSignal;
  /** False once the lock is lost or released. Unlike `signal.aborted`, it is also current after code that blocked the event loop. */
  readonly isHeld: boolean;
  /**
   * Runs `fn` in a serializable transaction that commits only if the lock has not passed to another holder.
   * @throws (rejects) NokvError NOKV_LOCK_LOST, and nothing was written; the errors of `db.transaction`
   */
  transaction<T>(
    fn: (transaction: Txn) => T | Promise<T>,
    options?: GuardedTransactionOptions,
  ): Promise<T>;
  /**
   * Releases the lock. It may be called repeatedly, and never releases the lock of another holder.
   * @throws (rejects) the errors of `db.batch`, but only if the lock was still held. The lease is no longer renewed then, so it expires.
   */
  unlock(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The lock of an elected leader. */
export interface Leadership<Txn = unknown> extends Lock<Txn> {
  /** Replaces the leader's value without a new election. @throws (rejects) NokvError NOKV_LOCK_LOST; the errors of `db.batch` */
  proclaim(value: string): Promise<void>;
  /** Lets the next candidate lead. It is the same as `unlock`. */
  resign(): Promise<void>;
}

export interface Leader {
  /** The value of the leader's `campaign`, or of its last `proclaim`. */
  readonly value: string;
  /** The leader's fencing token. */
  readonly token: number;
}

/** An election is a lock whose holder publishes a value, such as its address. */
export interface Election<Txn = unknown> {
  /** Waits until this candidate leads. The value has at most 64 KiB. @throws (rejects) the errors of `lock` */
  campaign(value: string, options?: LockOptions): Promise<Leadership<Txn>>;
  /** Returns the current leader, or undefined if there is none. @throws (rejects) the errors of `db.get` */
  leader(): Promise<Leader | undefined>;
  /**
   * Yields the current leader, or undefined if there is none, and then each change. It may skip states that do not last. The loop
   * ends when the database closes, and throws the reason of the signal when that aborts.
   */
  observe(options?: Pick<LockOptions, 'signal'>): AsyncGenerator<Leader | undefined, void, void>;
}

/** The lock methods of databases, clients and collections. A name has 1 to 1,024 bytes, and each collection has its own names. */
export interface LockCalls<Txn> {
  /**
   * Acquires a lock. The calls of one database or client are served in order, and clients take turns. A call keeps waiting while the
   * cluster is unavailable. Locks are not reentrant.
   * @throws (rejects) the reason of `options.signal`; TypeError or RangeError for invalid arguments; NokvError NOKV_LOCK_LOST if
   * writes take longer than the lease; ClosedError, and the other errors of `db.batch` that a retry cannot fix
   */
  lock(name: string, options?: LockOptions): Promise<Lock<Txn>>;
  /**
   * Acquires a lock if it has no holder and no waiters, and otherwise resolves to undefined.
   * @throws (rejects) the errors of `lock`; TimeoutError, BusyError
   */
  tryLock(name: string, options?: LockOptions): Promise<Lock<Txn> | undefined>;
  /** Returns the election with this name, without accessing the database. @throws TypeError or RangeError for an invalid name */
  election(name: string): Election<Txn>;
}

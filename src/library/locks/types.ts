/**
 * The public types of locks and leader election (docs/guides/locks.md). `Txn` is the transaction type of the database
 * or client.
 */

import type { Durability } from '../../base/arguments/types.js';

/** The options of `lock`, `tryLock` and `Election.campaign`. */
export interface LockOptions {
  /**
   * The length of the lease in milliseconds, from 100 to 86,400,000. The lock becomes free this long after the last
   * renewal by a holder that has died. Default: 15,000.
   */
  readonly ttlMs?: number | undefined;
  /**
   * Cancels the attempt to acquire the lock, which then rejects with the signal's reason. It has no effect on a lock
   * that is held.
   */
  readonly signal?: AbortSignal | undefined;
}

/** The options of a guarded transaction. They mean the same as in `db.transaction`. */
export interface GuardedTransactionOptions {
  /** How often `fn` runs again after a conflict, from 0 to 1,000. Default: 10. */
  readonly retries?: number | undefined;
  /** The transaction expires if it stays open for longer than this many milliseconds. 0 means no limit. */
  readonly timeoutMs?: number | undefined;
  /** The durability of the commit. It has no effect on a cluster, which syncs every write. */
  readonly durability?: Durability | undefined;
}

/** A lock that was acquired. Its lease is renewed in the background until the lock is released or lost. */
export interface Lock<Txn = unknown> {
  /** The name that was passed to `lock`. */
  readonly name: string;
  /** The fencing token. It is greater than the token of every earlier holder of this lock, and has up to 53 bits. */
  readonly token: number;
  /**
   * Aborts when the lock is lost or released, or the database closes. Its reason is a NokvError with the code
   * NOKV_LOCK_LOST.
   */
  readonly signal: AbortSignal;
  /**
   * False once the lock is lost or released. Unlike `signal.aborted`, it is also current after code that blocked the
   * event loop.
   */
  readonly isHeld: boolean;
  /**
   * Runs `fn` in a serializable transaction that commits only if the lock has not passed to another holder.
   * @throws NOKV_LOCK_LOST if the lock was lost or released. Nothing was written.
   * @throws the errors of `db.transaction`
   */
  transaction<T>(fn: (transaction: Txn) => T | Promise<T>, options?: GuardedTransactionOptions): Promise<T>;
  /**
   * Releases the lock. It may be called repeatedly, and never releases the lock of another holder.
   * @throws (rejects) the errors of `db.batch`, but only if the lock was still held. The lease is no longer renewed
   * then, so it expires.
   */
  unlock(): Promise<void>;
  /** Calls `unlock` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/** The lock of an elected leader. */
export interface Leadership<Txn = unknown> extends Lock<Txn> {
  /**
   * Replaces the leader's value without a new election.
   * @throws NOKV_LOCK_LOST if this candidate no longer leads.
   * @throws the errors of `db.batch`
   */
  proclaim(value: string): Promise<void>;
  /** Lets the next candidate lead. It is the same as `unlock`. */
  resign(): Promise<void>;
}

/** The current leader of an election. */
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
   * Yields the current leader, or undefined if there is none, and then each change. It may skip states that do not
   * last. The loop ends when the database closes, and throws the reason of the signal when that aborts.
   */
  observe(options?: Pick<LockOptions, 'signal'>): AsyncGenerator<Leader | undefined, void, void>;
}

/**
 * The lock methods of databases, clients and collections. A name has 1 to 1,024 bytes, and each collection has its own
 * names.
 */
export interface LockCalls<Txn> {
  /**
   * Acquires the lock with this name, and waits for its turn if the lock has a holder. A call keeps waiting while a
   * cluster is unavailable. Locks are not reentrant. A name has 1 to 1,024 bytes, and each collection has its own
   * names. See docs/guides/locks.md.
   * @example
   * ```ts
   * const lock = await db.lock('billing', { signal: AbortSignal.timeout(30_000) });
   * try {
   *   // This commits only if no other holder has taken over the lock.
   *   await lock.transaction((txn) => txn.put('billing:last-run', '2026-12'));
   *   console.log(await db.tryLock('billing')); // undefined
   * } finally {
   *   await lock.unlock();
   * }
   * ```
   * @throws NOKV_LOCK_LOST if writes take longer than the lease.
   * @throws NOKV_CLOSED if the database or client closes while the call waits.
   * @throws the reason of `options.signal`, and those errors of `batch` that a retry cannot fix
   */
  lock(name: string, options?: LockOptions): Promise<Lock<Txn>>;
  /**
   * Acquires a lock if it has no holder and no waiters, and otherwise resolves to undefined.
   * @throws NOKV_TIMEOUT or NOKV_BUSY if the database or cluster cannot take the write.
   * @throws the errors of `lock`
   */
  tryLock(name: string, options?: LockOptions): Promise<Lock<Txn> | undefined>;
  /**
   * Returns the leader election with this name, without accessing the database. See docs/guides/locks.md.
   * @example
   * ```ts
   * const election = db.election('scheduler');
   * const leadership = await election.campaign('10.0.0.7:8080'); // resolves when this process leads
   * console.log((await election.leader()).value); // 10.0.0.7:8080
   * await leadership.resign();
   * ```
   * @throws NOKV_INVALID if the name does not have 1 to 1,024 bytes.
   */
  election(name: string): Election<Txn>;
}

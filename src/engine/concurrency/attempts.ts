/**
 * The retry loop of managed transactions: begin, call the user's function, commit, and repeat after a conflict.
 * Embedded and cluster transactions share it, and so do the Redis commands that a gateway runs on a cluster.
 *
 * Before a retry, the loop waits for a grant on the contended keys (wait-lines.ts). From the second retry on, it first
 * backs off exponentially with jitter, because the transaction has then lost to a writer that is not in these lines.
 *
 * An attempt that has used a defined collection before an earlier `clear` of it has ended does not count. Whether its
 * function returns or throws, the transaction begins again after that clear, unless it may run only once.
 */

import { rejectedWith } from '../../base/arguments/checks.js';
import type { Caller, StrayWrites } from '../../base/arguments/stray-writes.js';
import { assert } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import {
  atCaller,
  ConflictError,
  rangeError,
  TimeoutError,
  type TransactionEnd,
  typeError,
} from '../../base/errors.js';
import type { TransactionLayer } from '../../base/rows/transaction-layer.js';
import { backoffMs, withJitter } from '../../base/time/backoff.js';
import { Ticket, type WaitLines } from './wait-lines.js';

/** What an attempt needs of a transaction. */
export interface Attempted<C> extends Caller {
  /** @internal */
  readonly layer?: TransactionLayer | undefined;
  /**
   * Called before the user's function. It promises a call of `conclude`, so the function need not await a commit of its
   * own. A commit that conflicts adds the contended keys to `ticket`.
   */
  run(ticket: Ticket): void;
  /**
   * Commits the transaction if it is open. Resolves if it committed or was rolled back explicitly, and otherwise
   * rejects like `commit`.
   */
  conclude(options: C): Promise<void>;
  rollback(): void;
  /** True if `error` is the error with which this transaction's commit failed. */
  hasFailedWith(error: unknown): boolean;
}

export interface AttemptSource<X> {
  readonly lines: WaitLines;
  /** Absent if `fn` is no function of the program. */
  readonly strayWrites?: StrayWrites;
  /** The transaction whose function has started this one. */
  readonly enclosing?: Caller | undefined;
  /** The age of the transaction in `lines`. Default: that of its first wait. */
  readonly age?: number;
  /** `attempt` counts from 0. */
  begin(attempt: number): X;
  /** Called before each retry, once the transaction has its grant. `retry` counts from 1. */
  beforeRetry(retry: number, ticket: Ticket): Promise<void> | undefined;
}

const RETRIES_DEFAULT = 10;
export const RETRIES_MAX = 1000;
/** The longest wait before the second retry. It doubles with each further retry, up to BACKOFF_MS_MAX. */
const BACKOFF_MS_MIN = 2;
const BACKOFF_MS_MAX = 128;

export type AttemptsEnv = Pick<Env, 'clock' | 'random'>;

/** @throws RangeError */
export function retriesOf(retries = RETRIES_DEFAULT): number {
  if (Number.isInteger(retries) && retries >= 0 && retries <= RETRIES_MAX) return retries;
  throw rangeError(`Cannot run transaction: retries must be an integer from 0 to ${RETRIES_MAX}`);
}

/** @throws TypeError */
export function checkBody(fn: unknown): void {
  if (typeof fn !== 'function') {
    throw typeError('Cannot run transaction: its body must be a function');
  }
}

/**
 * Returns the promise of a `commit` that could not start. If the transaction of a retry loop (`isRun`) has already
 * failed, `conclude` reports that failure. The promise is then marked as handled, because the user's function need not
 * await it.
 */
export function refusedCommit(
  error: unknown,
  state: 'open' | 'committing' | TransactionEnd,
  isRun: boolean,
): Promise<never> {
  const refusal = rejectedWith(error);
  const hasFailed = state === 'failed' || state === 'expired' || state === 'closed';
  if (isRun && hasFailed) refusal.catch(() => undefined);
  return refusal;
}

/**
 * Runs `fn` in a transaction and commits it, retrying after a conflict. If `fn` throws, the transaction is rolled back
 * and the error is rethrown. Resolves only if the transaction committed or `fn` rolled it back. It rejects if the
 * transaction expired or the database was closed, and if a commit that `fn` started fails, whether or not `fn` awaited
 * it.
 */
export async function runAttempts<T, C, X extends Attempted<C>>(
  env: AttemptsEnv,
  source: AttemptSource<X>,
  fn: (transaction: X) => T | Promise<T>,
  { retries, commit }: { readonly retries: number; readonly commit: C },
): Promise<T> {
  const { strayWrites, enclosing } = source;
  const ticket = new Ticket(source.lines, source.age);
  try {
    for (let attempt = 0; ; attempt++) {
      const transaction = source.begin(attempt);
      transaction.run(ticket);
      if (enclosing !== undefined) transaction.enclosing = enclosing;
      // Only the last attempt is sure not to yield, so a caller without one could yield forever, each time on another
      // key.
      ticket.startLease(attempt < retries && retries !== Infinity);
      try {
        const result = await (strayWrites === undefined
          ? fn(transaction)
          : strayWrites.run(transaction, fn, transaction));
        if (transaction.refusal !== undefined) throw transaction.refusal;
        ticket.stopLease();
        if (!mustRestart(transaction, retries)) {
          await transaction.conclude(commit);
          return result;
        }
        transaction.rollback();
      } catch (error) {
        ticket.stopLease();
        if (transaction.isOpen) transaction.rollback();
        // `fn` may have started a commit before it threw. Wait for that commit, but report the error of `fn`.
        else await transaction.conclude(commit).catch(() => undefined);
        if (!mustRestart(transaction, retries)) {
          // A conflict of some other transaction that `fn` ran is an ordinary error of `fn`, and is not retried.
          if (!transaction.hasFailedWith(error)) throw error;
          if (!isRetried(error, transaction.layer) || attempt === retries) throw atCaller(error);
          assert(error.outcome === 'none', 'attempts: a commit in doubt is not repeated');
        }
      }
      if (mustRestart(transaction, retries)) {
        await transaction.layer?.untilCleared();
        attempt = -1;
        continue;
      }
      ticket.leave();
      // eslint-disable-next-line no-restricted-syntax -- every transaction runs this loop, and most never need a Poller
      if (attempt > 0) await env.clock.sleep(delayMs(env, attempt));
      await ticket.waitForGrant();
      await source.beforeRetry(attempt + 1, ticket);
    }
  } catch (error) {
    if (error instanceof TimeoutError) ticket.dissolveLines();
    throw error;
  } finally {
    ticket.leave();
  }
}

/**
 * An `insert` of an existing key would fail again. The other conditions of a commit are the library's own, such as that
 * on the recorded encodings, and the next attempt reads their rows again.
 */
const isRetried = (error: unknown, layer: TransactionLayer | undefined): error is ConflictError =>
  error instanceof ConflictError && (error.retryable || layer?.hasFailedWith(error) !== true);

const mustRestart = ({ layer, refusal }: Pick<Attempted<unknown>, 'layer' | 'refusal'>, retries: number): boolean =>
  retries > 0 && layer?.isTooEarly === true && refusal === undefined;

/** Returns the error for a setting under which a transaction could not keep the indexes correct. */
export const unfitForLayer = (setting: string): RangeError =>
  rangeError(`Cannot write to a defined collection in a transaction with ${setting}`);

function delayMs({ random }: AttemptsEnv, attempt: number): number {
  return Math.ceil(withJitter(backoffMs(attempt, BACKOFF_MS_MIN, BACKOFF_MS_MAX), random));
}

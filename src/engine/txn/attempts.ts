/**
 * Functions run inside a transaction: begin, call, commit; again on a conflict. For transactions of a database, and of a cluster.
 *
 * Before an attempt is repeated, everything that was written when it failed becomes visible: otherwise the next one
 * would begin before the write it had lost to. From the second repetition on it waits, longer each time, with
 * jitter, so that rivals part.
 */
import { assert } from '../../base/assert.js';
import { ConflictError } from '../../base/errors.js';
import type { Env } from '../../base/env.js';

/** What an attempt needs of a transaction. */
export interface Attempted<C> {
  readonly isOpen: boolean;
  /** Before its function is called: it will be concluded, so that nobody has to await a commit of the function's. */
  run(): void;
  /** Commits if it is open. Resolves when it is committed, or was rolled back by a call; else rejects as its commit. */
  conclude(options: C): Promise<void>;
  rollback(): void;
  /** Is this what its commit failed with? */
  hasFailedWith(error: unknown): boolean;
}

const RETRIES_DEFAULT = 10;
export const RETRIES_MAX = 1000;
/** Longest wait before the second repetition; doubles up to BACKOFF_MS_MAX. */
const BACKOFF_MS_MIN = 2;
const BACKOFF_MS_MAX = 128;

export type AttemptsEnv = Pick<Env, 'clock' | 'random'>;

/** @throws RangeError */
export function retriesOf(retries = RETRIES_DEFAULT): number {
  if (Number.isInteger(retries) && retries >= 0 && retries <= RETRIES_MAX) return retries;
  throw new RangeError(
    `Cannot run transaction: retries must be an integer from 0 to ${RETRIES_MAX}`,
  );
}

/** @throws TypeError */
export function checkBody(fn: unknown): void {
  if (typeof fn !== 'function') {
    throw new TypeError('Cannot run transaction: what is to run in it must be a function');
  }
}

/**
 * Calls `fn` in a transaction and commits it, again after a conflict. What `fn` throws rolls back and is thrown on.
 * Resolves only when the transaction is committed, or `fn` rolled it back: one that expired, that ended with the
 * database, or whose commit by `fn` fails rejects as that commit does, awaited by `fn` or not.
 */
export async function runAttempts<T, C, X extends Attempted<C>>(
  env: AttemptsEnv,
  source: { begin(): X; untilVisible(): Promise<void> | undefined },
  fn: (transaction: X) => T | Promise<T>,
  { retries, commit }: { readonly retries: number; readonly commit: C },
): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    const transaction = source.begin();
    transaction.run();
    try {
      const result = await fn(transaction);
      await transaction.conclude(commit);
      return result;
    } catch (error) {
      if (transaction.isOpen) transaction.rollback();
      // A commit that fn left may be under way; its outcome is not what fn threw.
      else await transaction.conclude(commit).catch(() => undefined);
      if (!(error instanceof ConflictError) || attempt === retries) throw error;
      assert(error.outcome === 'none', 'attempts: a commit that may have happened is not repeated');
      // One of another transaction is fn's.
      if (!transaction.hasFailedWith(error)) throw error;
    }
    await source.untilVisible();
    if (attempt > 0) await env.clock.sleep(backoffMs(env, attempt));
  }
}

/** Between half and the whole of what the attempt allows. */
function backoffMs(env: AttemptsEnv, attempt: number): number {
  const longest = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(attempt - 1, 10));
  return Math.ceil(longest / 2 + (env.random.u32() / 2 ** 32) * (longest / 2));
}

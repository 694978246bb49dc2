/**
 * How operators and clients deal with the errors that faults cause. A workload must let every other error fail the
 * seed.
 */

import type { Env } from '../../base/env.js';
import { NokvError, type NokvErrorCode } from '../../base/errors.js';

/** The errors that faults and contention explain. */
const EXPECTED: ReadonlySet<NokvErrorCode> = new Set([
  'NOKV_TIMEOUT',
  'NOKV_BUSY',
  'NOKV_CONFLICT',
  // The snapshot of a read is older than the safe point.
  'NOKV_CHANGED',
  // The disk of a store is full, or has failed.
  'NOKV_IO',
  'NOKV_NO_SPACE',
  'NOKV_READ_ONLY',
]);

export const isExpected = (error: unknown): error is NokvError =>
  error instanceof NokvError && EXPECTED.has(error.code);

export const isNokvError = (error: unknown): error is NokvError => error instanceof NokvError;

export interface Retry {
  /** Returns the result of `work`, or undefined after a tolerated error and the pause that follows it. */
  readonly attempt: <T>(env: Env, work: () => Promise<T>) => Promise<T | undefined>;
  /** Repeats `work` while it fails with a tolerated error. An error that persists ends the run for lack of progress. */
  readonly insist: <T>(env: Env, work: () => Promise<T>) => Promise<T>;
}

/** Both functions rethrow an error that is not tolerated, which fails the seed. */
export function retryOn(isTolerated: (error: unknown) => boolean, pauseMs: number): Retry {
  const attempt: Retry['attempt'] = async (env, work) => {
    try {
      return await work();
    } catch (error) {
      if (!isTolerated(error)) throw error;
      env.log.write('info', 'attempt failed', { message: String(error) });
      await env.clock.sleep(pauseMs);
      return undefined;
    }
  };
  const insist: Retry['insist'] = async (env, work) => {
    for (;;) {
      const outcome = await attempt(env, async () => ({ result: await work() }));
      if (outcome !== undefined) return outcome.result;
    }
  };
  return { attempt, insist };
}

export const { attempt, insist } = retryOn(isNokvError, 100);

/** The clock of a workload, and the signal that ends it. */
export interface Pace {
  readonly sleep: (ms: number) => Promise<void>;
  readonly isOver: () => boolean;
}

/** Repeats `work` until it returns true. Returns false if the workload ends first. */
export async function persist({ sleep, isOver }: Pace, work: () => Promise<boolean>): Promise<boolean> {
  while (!(await work())) {
    if (isOver()) return false;
    await sleep(200);
  }
  return true;
}

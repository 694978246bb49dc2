/** How the operators and clients of a scenario deal with the errors that its faults cause. */
import type { Env } from '../../base/env.js';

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

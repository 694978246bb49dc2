/** Lends an Env to a database that is closed before the owner of the Env is done. */

import type { Env, Executor } from './env.js';

/**
 * Returns `env` with an executor that ignores `close`. A database closes the executor of its Env when it closes, even
 * if it is read-only, so a caller that goes on using `env` afterwards must open the database with this Env.
 */
export function borrowedEnv(env: Env): Env {
  const executor: Executor = {
    run: (lane, job) => env.executor.run(lane, job),
    close: () => Promise.resolve(),
    onExit: (hook) => env.executor.onExit?.(hook) ?? (() => undefined),
  };
  return { ...env, executor };
}

/** Lets Ctrl-C break a long computation, during which no signal handler of the process could run. */

import { runInThisContext } from 'node:vm';

const KEY = Symbol.for('nokv.breakable');

/**
 * Returns the result of `compute`, which must have no effect besides that result, because SIGINT ends it without
 * running its `finally` blocks. The signal is then passed to the handlers of the process, which must abort
 * `signal`. @throws the reason of `signal`
 */
export function breakable<T>(compute: () => T, signal: AbortSignal): T {
  signal.throwIfAborted();
  Reflect.set(globalThis, KEY, compute);
  try {
    return runInThisContext(`globalThis[Symbol.for('nokv.breakable')]()`, {
      breakOnSigint: true,
    }) as T;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_SCRIPT_EXECUTION_INTERRUPTED') {
      process.emit('SIGINT', 'SIGINT');
      signal.throwIfAborted();
    }
    throw error;
  } finally {
    Reflect.deleteProperty(globalThis, KEY);
  }
}

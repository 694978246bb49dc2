/** The error of a command that fails after some of its effects have happened. */

import { NokvError } from '../base/errors.js';

/**
 * Returns `error` with the outcome `unknown`, so that no caller retries the command or reports it as not done. `done`
 * says what has happened already. Anything but a NokvError is a defect, and is returned unchanged.
 */
export function partlyDone(error: unknown, done: string): unknown {
  if (!(error instanceof NokvError)) return error;
  return new NokvError(error.code, error.message, {
    outcome: 'unknown',
    hint: done,
    details: error.details,
    cause: error,
  });
}

/** Converts the error of an operation that a write depended on into an error of that write. */

import { errorFromPlain, errorToPlain, NokvError } from '../../base/errors.js';

/**
 * Returns a copy of `error` with outcome `none`. The write was never started, whatever the outcome of the failed
 * operation was.
 */
export function nothingWritten(error: unknown): unknown {
  if (!(error instanceof NokvError) || error.outcome === 'none') return error;
  const { name, message, stack = '', code, hint, retryable, details } = error;
  return errorFromPlain({
    name,
    message,
    stack,
    nokv: { code, hint, retryable, details, outcome: 'none' },
    cause: errorToPlain(error),
  });
}

/** Errors of work that a write waits for, as the write's own. */
import { errorFromPlain, errorToPlain, NokvError } from '../../base/errors.js';

/** The same error for a write that was not begun: whatever became of what failed, nothing of the write is there. */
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

/** Maps errors to the codes that classic-level uses. The NoKV error becomes the `cause`. */

import { NokvError, type NokvErrorCode } from '../../base/errors.js';

const CODES: Partial<Readonly<Record<NokvErrorCode, string>>> = {
  NOKV_LOCKED: 'LEVEL_LOCKED',
  NOKV_CORRUPTION: 'LEVEL_CORRUPTION',
  NOKV_IO: 'LEVEL_IO_ERROR',
  NOKV_NO_SPACE: 'LEVEL_IO_ERROR',
  NOKV_CLOSED: 'LEVEL_DATABASE_NOT_OPEN',
};

/** An error with a `code` that begins with LEVEL_. */
export class LevelError extends Error {
  readonly code: string;

  constructor(message: string, code: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** Converts a NoKV error to a LevelError, or returns it unchanged if no code corresponds. */
export function levelError(error: unknown): unknown {
  const code = error instanceof NokvError ? CODES[error.code] : undefined;
  if (code === undefined) return error;
  return new LevelError((error as NokvError).message, code, error);
}

/** A promise `catch` handler that throws the converted error. */
export function rethrow(error: unknown): never {
  throw levelError(error);
}

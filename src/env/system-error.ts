/** Converts the errors of node:fs to IoError. */

import { IoError } from '../base/errors.js';
import { isError } from '../base/realms.js';

/** The POSIX name of a system error, or undefined for any other thrown value. */
export function errnoOf(thrown: unknown): string | undefined {
  if (!isError(thrown)) return undefined;
  const { code, errno } = thrown as NodeJS.ErrnoException;
  return typeof code === 'string' && typeof errno === 'number' ? code : undefined;
}

/**
 * An IoError for a failed system call. Anything else (a wrong argument is a TypeError or a
 * RangeError of Node) comes back as it is, so that the caller throws the result either way.
 */
export function toIoError(op: string, path: string, thrown: unknown): Error {
  const errno = errnoOf(thrown);
  if (errno !== undefined) return new IoError({ op, path, errno }, { cause: thrown });
  return toError(thrown);
}

/** Wraps a thrown value in an Error if necessary, so that promises reject only with errors. */
export function toError(thrown: unknown): Error {
  return isError(thrown) ? thrown : new Error(String(thrown));
}

/**
 * The public `hasCode`, which narrows the type of its argument. The library itself uses that of base/errors.ts, because
 * it also meets errors of other classes whose cause has the code.
 */

import {
  type DuplicateError,
  hasCode as hasOwnOrCause,
  type NokvError,
  type NokvErrorCode,
} from '../../base/errors.js';

/**
 * Returns true if the error or one of its causes has this code. The error may come from any copy or version of the
 * library. TypeScript then takes it for a `NokvError`, so if your code wraps errors in a class of its own, test
 * `instanceof NokvError` too before you read `details`.
 * @example
 * ```ts
 * import { hasCode } from 'nokv';
 *
 * await db.put('name', 'Ada');
 * const error = await db.add('name', 1).catch((failure) => failure);
 * console.log(hasCode(error, 'NOKV_ENCODING')); // true
 * ```
 */
export function hasCode<Code extends NokvErrorCode | 'NOKV_DUPLICATE'>(
  error: unknown,
  code: Code,
): error is ErrorWithCode<Code> {
  return hasOwnOrCause(error, code);
}

/** The type `NokvErrorCode` lacks NOKV_DUPLICATE, so its class stands for that code. */
type ErrorWithCode<Code> = Code extends NokvErrorCode ? NokvError & { readonly code: Code } : DuplicateError;

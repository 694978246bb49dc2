/**
 * Calls the user's function of `modify`, and refuses a result that is not meant as the new value. The arrow function
 * `(ticket) => ticket.done = true` returns `true`, which would replace the whole row.
 */

import { isDeepStrictEqual } from 'node:util';
import { typeError } from '../../base/errors.js';
import { isPromiseLike } from '../../base/realms.js';
import { assignsField, returnsImplicitly } from './function-source.js';

export type Modifier = (value: unknown) => unknown;

/** Calls `next` with a value, at once unless the value is a promise or another thenable. */
export function whenResolved(value: unknown, next: (value: unknown) => unknown): unknown {
  return isPromiseLike(value) ? Promise.resolve(value).then(next) : next(value);
}

/** True for a value that has fields. Bytes have none, and the encoding `bytes` accepts a string in their place. */
const hasFields = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !ArrayBuffer.isView(value);

/**
 * Calls `fn` once, and returns its result, as a promise if `fn` returns one. `decode` returns a new copy of the stored
 * value.
 * @throws TypeError, and whatever `fn` throws
 */
export function resultOf(fn: Modifier, decode: () => unknown): unknown {
  const argument = decode();
  return whenResolved(fn(argument), (result) => {
    if (result === undefined) {
      throw typeError('Cannot modify: the function returned undefined instead of the new value');
    }
    if (!hasFields(argument) || result === argument) return result;
    const isObject = typeof result === 'object' && result !== null;
    if (isObject && !hasPart(argument, result)) return result;
    const source = Function.prototype.toString.call(fn);
    // A function that says `return row.data` means to unwrap the row.
    if (isObject && !returnsImplicitly(source)) return result;
    if (assignsField(source) || !isDeepStrictEqual(argument, decode())) throw changedInPlace(result);
    return result;
  });
}

/** True if a field of the row, at any depth, is that very object. */
function hasPart(row: object, wanted: object): boolean {
  // The set grows during the loop. It also ends a cycle, which a custom encoding can decode.
  const parts = new Set([row]);
  for (const part of parts) {
    for (const value of Object.values(part) as unknown[]) {
      if (value === wanted) return true;
      if (hasFields(value)) parts.add(value);
    }
  }
  return false;
}

function changedInPlace(result: unknown): TypeError {
  const what = typeof result === 'object' ? 'one of its fields' : `a ${typeof result}`;
  return typeError(
    `Cannot modify: the function changed its argument in place, but returned ${result === null ? 'null' : what}. ` +
      'Return the whole row, as in (row) => ({ ...row, done: true })',
  );
}

/**
 * Calls the user's function of `modify`, and refuses a result that is not meant as the new value. The arrow function
 * `(ticket) => ticket.done = true` returns `true`, and `(queue) => queue.jobs.pop()` returns a job. Either would
 * replace the whole row.
 */

import { isDeepStrictEqual } from 'node:util';
import { isMap, isSet } from 'node:util/types';
import { typeError } from '../../base/errors.js';
import { isPromiseLike } from '../../base/realms.js';

export type Modifier = (value: unknown) => unknown;

/** Calls `next` with a value, at once unless the value is a promise or another thenable. */
export function whenResolved(value: unknown, next: (value: unknown) => unknown): unknown {
  return isPromiseLike(value) ? Promise.resolve(value).then(next) : next(value);
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null;

/**
 * Calls `fn` once, and returns its result, as a promise if `fn` returns one. `decode` returns a new copy of the stored
 * value.
 * @throws TypeError, and whatever `fn` throws
 */
export function resultOf(fn: Modifier, decode: () => unknown): unknown {
  const argument = decode();
  // The parts are listed before the call, because the function may remove the one that it returns.
  const parts = isObject(argument) ? partsOf(argument) : undefined;
  return whenResolved(fn(argument), (result) => {
    if (result === undefined) {
      throw typeError('Cannot modify: the function returned undefined instead of the new value');
    }
    if (parts === undefined || result === argument) return result;
    if (!isObject(result)) {
      // The encoding `bytes` accepts a string in place of bytes.
      if (typeof result === 'string' && ArrayBuffer.isView(argument)) return result;
      throw notTheRow(`returned ${result === null ? 'null' : `a ${typeof result}`} in place of an object`);
    }
    // A result that has become a part during the call proves a change, even if it equals the part that it has replaced.
    const isNewPart = !parts.has(result) && partsOf(argument as object).has(result);
    // `splice` returns the parts that it has removed in a new array.
    const isOldPart = parts.has(result) || (Array.isArray(result) && !Array.isArray(argument));
    if (isNewPart || (isOldPart && !isDeepStrictEqual(argument, decode()))) {
      throw notTheRow('changed its argument in place, but returned a part of it');
    }
    return result;
  });
}

/** Returns a row and the objects in it, at any depth. */
function partsOf(row: object): Set<object> {
  // The set grows during the loop. It also ends a cycle, which a custom encoding can decode.
  const parts = new Set([row]);
  for (const part of parts) {
    for (const value of childrenOf(part)) if (isObject(value)) parts.add(value);
  }
  return parts;
}

function childrenOf(part: object): readonly unknown[] {
  if (Array.isArray(part)) return part;
  if (part.constructor === Object) return Object.values(part);
  if (isMap(part) || isSet(part)) return [...part.keys(), ...part.values()];
  return ArrayBuffer.isView(part) ? [] : Object.values(part);
}

const notTheRow = (mistake: string): TypeError =>
  typeError(`Cannot modify: the function ${mistake}. Return the whole row, as in (row) => ({ ...row, done: true })`);

/**
 * Calls the user's function of `modify`, and refuses a result that is not meant as the new value. The arrow function
 * `(ticket) => ticket.done = true` returns `true`, and `(queue) => queue.jobs.pop()` returns a job. Either would
 * replace the whole row. A part of the row is refused even if the function has changed nothing, because
 * `(user) => user.prefs ??= {}` changes only some rows, and would destroy all others.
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
 * Calls `fn` once, and returns its result, as a promise if `fn` returns one. `argument` is a new copy of the
 * stored value.
 * @throws TypeError, and whatever `fn` throws
 */
export function resultOf(fn: Modifier, argument: unknown): unknown {
  // The parts are listed before the call, because the function may remove the one that it returns.
  const parts = isObject(argument) ? partsOf(argument) : undefined;
  const elements = Array.isArray(argument) ? (argument as unknown[]).slice() : undefined;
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
    const isRemoved = elements && Array.isArray(result) && isSpliced(elements, argument as unknown[], result);
    // The function may also have added the part that it returns.
    if (parts.has(result) || isRemoved === true || partsOf(argument as object).has(result)) {
      throw notTheRow('returned a part of its argument');
    }
    // `splice`, `filter` and `map` of a field return new arrays.
    if (elements === undefined && Array.isArray(result)) throw notTheRow('returned an array in place of an object');
    return result;
  });
}

/**
 * True if `result` has the elements that a `splice` has removed or replaced to turn `before` into `after`. A result
 * that may be a copy of either array is a whole row, and an empty one proves nothing.
 */
function isSpliced(before: readonly unknown[], after: readonly unknown[], result: readonly unknown[]): boolean {
  if (result.length === 0 || after.length > before.length) return false;
  // A `splice` keeps the elements on both sides of its result.
  const kept = before.length - result.length;
  if (kept <= 0 || kept > after.length || isDeepStrictEqual(result, after)) return false;
  let [head, tail] = [0, 0];
  while (head < after.length && Object.is(before[head], after[head])) head++;
  if (head === before.length) return false;
  while (tail < after.length && Object.is(before.at(-1 - tail), after.at(-1 - tail))) tail++;
  for (let start = Math.max(0, kept - tail); start <= Math.min(head, kept); start++) {
    if (result.every((element, i) => Object.is(element, before[start + i]))) return true;
  }
  return false;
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

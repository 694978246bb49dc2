/**
 * Calls the user's function of `modify`, and refuses a result that is not meant as the new value. The arrow function
 * `(ticket) => ticket.done = true` returns `true`, which would replace the whole row.
 */
import { isDeepStrictEqual } from 'node:util';
import { typeError } from '../../base/errors.js';
import { isPromiseLike } from '../../base/realms.js';

export type Modifier = (value: unknown) => unknown;

/** Calls `next` with a value, at once unless the value is a promise or another thenable. */
export function whenResolved(value: unknown, next: (value: unknown) => unknown): unknown {
  return isPromiseLike(value) ? Promise.resolve(value).then(next) : next(value);
}

/** True for a value that has fields. Bytes have none, and the encoding `bytes` accepts a string in their place. */
const hasFields = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !ArrayBuffer.isView(value);

/**
 * Returns the result of `fn`, as a promise if `fn` returns one. `decode` returns a new copy of the stored value.
 * @throws TypeError, and whatever `fn` throws
 */
export function resultOf(fn: Modifier, decode: () => unknown): unknown {
  const argument = decode();
  return whenResolved(fn(argument), (result) => {
    if (result === undefined)
      throw typeError('Cannot modify: the function returned undefined instead of the new value');
    if (!hasFields(argument) || (typeof result === 'object' && result !== null)) return result;
    const original = decode();
    if (!isDeepStrictEqual(argument, original)) throw changedInPlace(result);
    // An assignment changes nothing if the field already has that value. Only a second call, with setters on such fields, reveals it.
    let isAssigned = false;
    if (!watchFields(original, result, () => (isAssigned = true))) return result;
    return whenResolved(fn(original), () => {
      if (isAssigned) throw changedInPlace(result);
      return result;
    });
  });
}

/** Makes each field that equals `primitive`, at any depth, report an assignment. Returns false if there is no such field. */
function watchFields(row: unknown, primitive: unknown, onAssign: () => void): boolean {
  const watcher = { get: () => primitive, set: onAssign };
  let isWatching = false;
  // The set grows during the loop. It also ends a cycle, which a custom encoding can decode.
  const parts = new Set([row]);
  for (const part of parts) {
    if (!hasFields(part)) continue;
    for (const [name, value] of Object.entries(part)) {
      if (!Object.is(value, primitive)) parts.add(value);
      else if (Reflect.defineProperty(part, name, watcher)) isWatching = true;
    }
  }
  return isWatching;
}

function changedInPlace(result: unknown): TypeError {
  return typeError(
    `Cannot modify: the function changed its argument in place, but returned ${result === null ? 'null' : `a ${typeof result}`}. ` +
      'Return the whole row, as in (row) => ({ ...row, done: true })',
  );
}

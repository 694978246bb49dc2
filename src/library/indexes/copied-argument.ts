/**
 * A read on a cluster may encode its arguments only after an earlier round trip. It works on a copy, so the caller may
 * reuse them.
 */

import { isDate } from 'node:util/types';
import { KEY_TUPLES_DEPTH_MAX } from '../../base/limits.js';
import { endOf, isPrefixEnd, prefixIn } from '../../base/prefix-end.js';
import { isBytes } from '../../base/realms.js';

/**
 * A key lies inside a list of arguments, an object with options and a bound. Deeper values are not copied, which also
 * ends a cycle.
 */
const DEPTH_MAX = KEY_TUPLES_DEPTH_MAX + 3;

/** Returns a deep copy of keys, bounds and options. Instances of other classes stay as they are. */
export function copied<T>(argument: T): T {
  return copyOf(argument, 0) as T;
}

function copyOf(value: unknown, depth: number): unknown {
  if (typeof value !== 'object' || value === null || depth > DEPTH_MAX) return value;
  if (Array.isArray(value)) return value.map((element) => copyOf(element, depth + 1));
  // Unlike `Buffer.slice`, this call copies the bytes. It keeps the class, on which the encoding `json` depends.
  if (isBytes(value)) return Uint8Array.prototype.slice.call(value);
  // eslint-disable-next-line no-restricted-globals -- this copies a date, and reads no clock
  if (isDate(value)) return new Date(value);
  if (isPrefixEnd(value)) return endOf(copyOf(prefixIn(value), depth + 1));
  if (Object.getPrototypeOf(value) !== Object.prototype) return value;
  return Object.fromEntries(Object.entries(value).map(([name, property]) => [name, copyOf(property, depth + 1)]));
}

/** Converts between scan bounds and key ranges. Scan bounds mean the same in the client as in the embedded database. */

import { familyOf } from '../base/arguments/families.js';
import { NAMES } from '../base/arguments/option-names.js';
import type { Key } from '../base/arguments/types.js';
import { compareArrays, detach } from '../base/bytes/bytes.js';
import { rangeError, typeError } from '../base/errors.js';
import { type EncodedRange, FIRST_KEY, prefixEnd, successorOf, type UserRange } from '../base/key-range.js';
import { KEY_BYTES_MAX } from '../base/limits.js';
import { isPrefixEnd } from '../base/prefix-end.js';
import { encodeKey } from './key.js';
import { boundOf, keyBehind, type ScanOptions } from './requests.js';

/** A range in one column family. All given bounds apply together. Without bounds, the range covers the whole family. */
export type RangeOptions = Pick<ScanOptions, 'columnFamily' | 'gte' | 'gt' | 'lte' | 'lt' | 'prefix'>;

/** Returns the smallest valid key greater than `key`, or undefined if there is none. */
export function keyAfter(key: Uint8Array): Uint8Array | undefined {
  return key.length === KEY_BYTES_MAX ? prefixEnd(key) : successorOf(key);
}

/** Converts scan bounds to a range. @throws TypeError, RangeError for an invalid bound */
export function keyRangeOf(options: Omit<ScanOptions, 'snapshot' | 'version'>): UserRange {
  let start: Uint8Array | undefined;
  let end: Uint8Array | undefined;
  const raise = (bound: Uint8Array | undefined): void => {
    // The lower bound is past the greatest possible key, so the range is empty.
    if (bound === undefined) end = new Uint8Array(0);
    else if (start === undefined || compareArrays(bound, start) > 0) start = bound;
  };
  const cut = (bound: Uint8Array | undefined): void => {
    if (bound === undefined) return;
    if (end === undefined || compareArrays(bound, end) < 0) end = bound;
  };
  const { prefix, gte, gt, lte, lt } = options;
  if (prefix !== undefined) {
    const bytes = bytesOf(prefix);
    raise(bytes);
    cut(prefixEnd(bytes));
  }
  if (gte !== undefined) raise(firstKeyFrom(gte));
  if (gt !== undefined) raise(firstKeyAfter(gt));
  if (lt !== undefined) cut(firstKeyFrom(lt));
  if (lte !== undefined) cut(firstKeyAfter(lte));
  return { start, end };
}

const firstKeyFrom = (bound: Key): Uint8Array | undefined => (isPrefixEnd(bound) ? keyBehind(bound) : bytesOf(bound));
const firstKeyAfter = (bound: Key): Uint8Array | undefined =>
  isPrefixEnd(bound) ? keyBehind(bound) : keyAfter(bytesOf(bound));

/** Converts a range to scan bounds. */
export function boundsOf({ start, end }: UserRange): { gte?: Uint8Array; lt?: Uint8Array } {
  return {
    ...(start === undefined ? {} : { gte: start }),
    ...(end === undefined ? {} : { lt: end }),
  };
}

function bytesOf(key: Key): Uint8Array {
  boundOf(0, key);
  return typeof key === 'string' ? Buffer.from(key, 'utf8') : detach(key, 0, key.length);
}

/**
 * Guards against clearing all keys by mistake. Rejects a bound that is present but undefined, and any range that is not
 * a plain object, such as a promise that was not awaited.
 * @throws TypeError
 */
export function mustBeMeant(range: object): void {
  // A non-object is rejected where the option names are checked.
  if (typeof range !== 'object' || (range as unknown) === null) return;
  if (!isPlain(range)) throw typeError('Cannot clear: the range must be a plain object');
  for (const name of NAMES.range) {
    if (!(name in range) || range[name as keyof typeof range] !== undefined) continue;
    throw typeError(`Cannot clear: ${name} is undefined; omit it to clear without that bound`);
  }
}

/** The encoded bounds of a range to delete. @throws TypeError, RangeError when no key can lie in the range */
export function rangeToClear(range: RangeOptions): EncodedRange {
  const family = familyOf(range, NAMES.range);
  mustBeMeant(range);
  const { start = FIRST_KEY, end } = keyRangeOf(range);
  const lower = encodeKey(family, start);
  const upper = end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end);
  if (compareArrays(lower, upper) < 0) return { lower, upper };
  throw rangeError('Cannot clear: no key can lie in this range');
}

/** True for a plain object, including one from another realm (such as a `vm` context). */
function isPlain(value: object): boolean {
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Compares the values of fields exactly as their `ordered` encodings compare, so that a condition matches the same rows
 * whether a key, an index or a test of each row evaluates it:
 *
 * - An equality tells a number from the equal bigint, as a key does. 0 equals -0.
 * - A range compares numbers and bigints by their value, and matches no value of another type.
 * - Strings sort by code points, whereas JavaScript compares UTF-16 units.
 */

import { isDate } from 'node:util/types';
import { isBytes } from '../../../base/realms.js';
import type { IndexValue } from '../types.js';

export type Scalar = Exclude<IndexValue, null>;
export type ScalarType = 'boolean' | 'number' | 'date' | 'string' | 'bytes';

export interface Bound {
  readonly value: Scalar;
  readonly isInclusive: boolean;
}

/** The values of one type between two bounds. An absent bound stands for that end of the type. */
export interface Interval {
  readonly type: ScalarType;
  readonly lower?: Bound | undefined;
  readonly upper?: Bound | undefined;
}

const [SURROGATES_START, SURROGATES_END] = [0xd800, 0xe000];

/** Returns undefined for null, and for a value that no key or index can hold. */
export function typeOf(value: unknown): ScalarType | undefined {
  if (typeof value === 'string') return 'string';
  if (typeof value === 'number') return Number.isNaN(value) ? undefined : 'number';
  if (typeof value === 'boolean') return 'boolean';
  if (typeof value === 'bigint') return 'number';
  if (typeof value !== 'object' || value === null) return undefined;
  if (isDate(value)) return Number.isNaN(value.getTime()) ? undefined : 'date';
  return isBytes(value) ? 'bytes' : undefined;
}

export function isEqual(field: unknown, value: IndexValue): boolean {
  if (typeof value !== 'object' || value === null) return field === value;
  return typeOf(field) === typeOf(value) && compare(field as Scalar, value) === 0;
}

/** The field must have the type of the interval. */
export function isWithin(field: unknown, { lower, upper }: Interval): boolean {
  if (lower !== undefined && compare(field as Scalar, lower.value) < (lower.isInclusive ? 0 : 1)) return false;
  return upper === undefined || compare(field as Scalar, upper.value) < (upper.isInclusive ? 1 : 0);
}

/** Compares two values of one type, and returns an integer with the sign of `a - b`. */
function compare(a: Scalar, b: Scalar): number {
  if (typeof a === 'string') return compareText(a, b as string);
  if (typeof a !== 'object') return a < b ? -1 : a > b ? 1 : 0;
  return isBytes(a) ? Buffer.compare(a, b as Uint8Array) : a.getTime() - (b as Date).getTime();
}

function compareText(a: string, b: string): number {
  const length = Math.min(a.length, b.length);
  for (let at = 0; at < length; at++) {
    const unit = a.charCodeAt(at);
    const other = b.charCodeAt(at);
    if (unit !== other) return rankOf(unit) - rankOf(other);
  }
  return a.length - b.length;
}

/** A surrogate belongs to a code point above all that take one unit. */
const rankOf = (unit: number): number => (unit >= SURROGATES_START && unit < SURROGATES_END ? unit + 0x1_0000 : unit);

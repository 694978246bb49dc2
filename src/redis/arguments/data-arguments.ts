/**
 * Argument parsing for data commands: case-insensitive keywords, integers as Redis parses them, and the related errors.
 * Valid arguments are parsed without allocation. Integers are numbers where that is exact, and bigints otherwise.
 */

import { asBuffer } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { NOT_AN_INTEGER } from '../protocol/error-text.js';
import { RedisError } from '../protocol/reply.js';
import { parseLongDouble } from './long-double.js';

export const INT64_MAX = 9_223_372_036_854_775_807n;
export const INT64_MIN = -9_223_372_036_854_775_808n;

/** Longest value, bytes: proto-max-bulk-len. */
export const STRING_BYTES_MAX = 512 * 1024 * 1024;

/** Integers of at most this many digits are exact as numbers. */
const EXACT_DIGITS = 15;
const INT64_CHARACTERS_MAX = 20;
const POINT = 0x2e;
const MINUS = 0x2d;
const ZERO = 0x30;

/** The argument at `i`, which the arity says is there. */
export function arg(args: readonly Buffer[], i: number): Buffer {
  return args[i] as Buffer;
}

/** Is it this word, in any case? `word` is in lower case. */
export function isWord(bytes: Uint8Array, word: string): boolean {
  const { length } = bytes;
  if (length !== word.length) return false;
  for (let i = 0; i < length; i++) {
    const byte = bytes[i] as number;
    const lower = byte >= 0x41 && byte <= 0x5a ? byte + 0x20 : byte;
    if (lower !== word.charCodeAt(i)) return false;
  }
  return true;
}

/**
 * Parses a 64-bit integer in canonical form: no plus sign, no leading zero, no blanks. Returns a bigint beyond the safe
 * integers, and undefined for invalid input.
 */
export function parseInteger(bytes: Uint8Array): number | bigint | undefined {
  const { length } = bytes;
  const isNegative = bytes[0] === MINUS;
  const first = isNegative ? 1 : 0;
  if (length === first || length > INT64_CHARACTERS_MAX) return undefined;
  if (bytes[first] === ZERO) return length === 1 ? 0 : undefined;
  let value = 0;
  for (let i = first; i < length; i++) {
    const digit = (bytes[i] as number) - ZERO;
    if (digit < 0 || digit > 9) return undefined;
    value = value * 10 + digit;
  }
  if (length - first <= EXACT_DIGITS) return isNegative ? -value : value;
  return bigInteger(bytes);
}

/** Parses digits with an optional minus sign. */
function bigInteger(bytes: Uint8Array): number | bigint | undefined {
  const text = asBuffer(bytes).toString('latin1');
  const value = BigInt(text);
  if (value > INT64_MAX || value < INT64_MIN) return undefined;
  return narrow(value);
}

/** A number when that is exact. */
export function narrow(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** @throws RedisError "value is not an integer", or `error` */
export function integerArg(args: readonly Buffer[], i: number, error: RedisError = NOT_AN_INTEGER): number | bigint {
  const value = parseInteger(arg(args, i));
  if (value === undefined) throw error;
  return value;
}

/** Like `integerArg`, for positions and lengths. The value is clamped to the safe integers. */
export function positionArg(args: readonly Buffer[], i: number): number {
  return clamp(integerArg(args, i));
}

/** Like `positionArg`, for an integer of at least `min`. @throws `error` for anything else */
export function countArg(args: readonly Buffer[], i: number, min: number, error: RedisError): number {
  const count = clamp(integerArg(args, i, error));
  if (count < min) throw error;
  return count;
}

/** Like `positionArg`, for an integer whose negation also fits into 64 bits. @throws RedisError */
export function negatableArg(args: readonly Buffer[], i: number): number {
  const value = integerArg(args, i);
  if (value !== INT64_MIN) return clamp(value);
  throw new RedisError(`ERR value is out of range, value must between ${-INT64_MAX} and ${INT64_MAX}`);
}

export function clamp(value: number | bigint): number {
  if (typeof value === 'number') return value;
  return value > 0n ? Number.MAX_SAFE_INTEGER : Number.MIN_SAFE_INTEGER;
}

const DECIMAL = /^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i;
const FLOAT_CHARACTERS_MAX = 64 * 1024;

/** Parses the whole argument as a C double. Returns undefined if it is invalid, NaN or out of range. */
export function parseDouble(bytes: Uint8Array): number | undefined {
  const plain = parsePlainDecimal(bytes);
  if (plain !== undefined) return plain;
  if (bytes.length > FLOAT_CHARACTERS_MAX) return undefined;
  const text = asBuffer(bytes).toString('latin1');
  if (DECIMAL.test(text)) return inRange(Number(text), !/^[+-]?[0.]*[1-9]/.test(text));
  // Hexadecimal, or an infinity.
  const long = parseLongDouble(bytes);
  if (long === undefined) return undefined;
  if (long.infinite !== 0) return long.infinite * Infinity;
  const half = long.exponent >> 1;
  return inRange(Number(long.mantissa) * 2 ** half * 2 ** (long.exponent - half), long.mantissa === 0n);
}

function inRange(value: number, isZero: boolean): number | undefined {
  return Number.isFinite(value) && (value !== 0 || isZero) ? value : undefined;
}

/**
 * Parses digits with an optional minus sign and decimal point, without building a string. Both operands of the division
 * are safe integers, so the result is the nearest double. Returns undefined for any other input.
 */
function parsePlainDecimal(bytes: Uint8Array): number | undefined {
  const first = bytes[0] === MINUS ? 1 : 0;
  const { length } = bytes;
  // A number with one more digit is often still a safe integer, which the check after the loop decides.
  if (length === first || length - first > EXACT_DIGITS + 1) return undefined;
  let digits = 0;
  let divisor = 0;
  for (let i = first; i < length; i++) {
    const digit = (bytes[i] as number) - ZERO;
    if (digit >= 0 && digit <= 9) {
      digits = digits * 10 + digit;
      divisor *= 10;
    } else if (bytes[i] === POINT && divisor === 0 && i > first) {
      divisor = 1;
    } else {
      return undefined;
    }
  }
  if (digits > Number.MAX_SAFE_INTEGER) return undefined;
  return (first === 0 ? digits : -digits) / (divisor || 1);
}

export function integerBytes(value: number | bigint): Buffer {
  const text = String(value);
  const bytes = pooledBytes(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}

/** @throws RedisError if `bytes` exceeds the maximum length of a string */
export function checkStringLength(bytes: number): void {
  if (bytes > STRING_BYTES_MAX) {
    throw new RedisError('ERR string exceeds maximum allowed size (proto-max-bulk-len)');
  }
}

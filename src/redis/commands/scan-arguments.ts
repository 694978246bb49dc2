/** The arguments of SCAN, HSCAN, SSCAN and ZSCAN. */

import { arg, isWord, parseInteger, positionArg } from '../arguments/data-arguments.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { RedisError } from '../protocol/reply.js';

const STAR = 0x2a;
const COUNT_DEFAULT = 10;
/** 2^64 - 1. */
const CURSOR_MAX = 18_446_744_073_709_551_615n;
const CURSOR_BYTES_MAX = 64;

/** Returns the MATCH pattern, or undefined if it matches everything. */
export function patternOf(bytes: Uint8Array): Uint8Array | undefined {
  return bytes.length === 1 && bytes[0] === STAR ? undefined : bytes;
}

export interface ScanOptions {
  readonly pattern: Uint8Array | undefined;
  readonly count: number;
  /** The argument of the TYPE option, which only SCAN takes. */
  readonly type: Uint8Array | undefined;
  /** True for a hash, unless the option NOVALUES is given. */
  readonly hasValues: boolean;
}

/** Parses the options of a scan over `subject`. @throws RedisError */
export function scanOptionsOf(args: readonly Buffer[], subject: 'keys' | 'hash' | 'set' | 'zset'): ScanOptions {
  let hasValues = subject === 'hash';
  let pattern: Uint8Array | undefined;
  let count = COUNT_DEFAULT;
  let type: Uint8Array | undefined;
  for (let i = subject === 'keys' ? 2 : 3; i < args.length; i++) {
    const word = arg(args, i);
    if (isWord(word, 'novalues')) {
      if (subject !== 'hash') throw new RedisError('ERR NOVALUES option can only be used in HSCAN');
      hasValues = false;
      continue;
    }
    if (i + 1 === args.length) throw SYNTAX_ERROR;
    if (isWord(word, 'count')) {
      count = positionArg(args, ++i);
      if (count < 1) throw SYNTAX_ERROR;
    } else if (isWord(word, 'match')) {
      pattern = patternOf(arg(args, ++i));
    } else if (isWord(word, 'type') && subject === 'keys') {
      type = arg(args, ++i);
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return { pattern, count, type, hasValues };
}

/**
 * Parses a cursor as Redis does: it refuses a negative 64-bit integer, and gives everything else to strtoull, which
 * allows leading blanks and a sign. Such a negative number matches no cursor that the server has issued.
 * @throws RedisError unless it is a 64-bit number
 */
export function cursorNumber(cursor: Uint8Array): number {
  const text = Buffer.from(cursor.subarray(0, CURSOR_BYTES_MAX + 1)).toString('latin1');
  const [, sign, digits] = /^[ \t-\r]*([+-]?)(\d+)$/.exec(text) ?? [];
  const isNumber = digits !== undefined && cursor.length <= CURSOR_BYTES_MAX && BigInt(digits) <= CURSOR_MAX;
  if (!isNumber || (parseInteger(cursor) ?? 0) < 0) throw new RedisError('ERR invalid cursor');
  return sign === '-' ? 0 : Number(digits);
}

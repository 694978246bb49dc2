/** Values as numbers: INCR and its relatives, in exact 64-bit integers, and INCRBYFLOAT. */

import {
  arg,
  INT64_MAX,
  INT64_MIN,
  integerArg,
  integerBytes,
  narrow,
  parseInteger,
} from '../arguments/data-arguments.js';
import { addLongDoubles, formatLongDouble, type LongDouble, parseLongDouble, ZERO } from '../arguments/long-double.js';
import { NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { EVENT_STRING } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { NOT_A_FLOAT, NOT_AN_INTEGER } from '../protocol/error-text.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { GROW_FAST, keyCommand, ONE_KEY } from './command-specs.js';

const OVERFLOW = new RedisError('ERR increment or decrement would overflow');

function add(keyspace: Keyspace, key: Buffer, increment: number | bigint): Reply {
  const old = keyspace.get(key);
  const before = old === undefined ? 0 : parseInteger(old.bytes);
  if (before === undefined) throw NOT_AN_INTEGER;
  const after = sumOf(before, increment);
  keyspace.set(key, integerBytes(after), old === undefined ? NO_EXPIRY : old.expiresAt);
  keyspace.notify(EVENT_STRING, 'incrby', key);
  return after;
}

/** Adds two integers. @throws RedisError if the sum overflows 64 bits */
export function sumOf(a: number | bigint, b: number | bigint): number | bigint {
  if (typeof a === 'number' && typeof b === 'number') {
    const sum = a + b;
    if (Number.isSafeInteger(sum)) return sum;
  }
  const sum = BigInt(a) + BigInt(b);
  if (sum > INT64_MAX || sum < INT64_MIN) throw OVERFLOW;
  return narrow(sum);
}

/** Adds two floats, and returns the sum as text. @throws RedisError unless it is finite */
export function floatSumOf(a: LongDouble, b: LongDouble): Buffer {
  const sum = addLongDoubles(a, b);
  if (sum === undefined) throw new RedisError('ERR increment would produce NaN or Infinity');
  return Buffer.from(formatLongDouble(sum), 'latin1');
}

function decrby(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const decrement = integerArg(args, 2);
  if (decrement === INT64_MIN) throw new RedisError('ERR decrement would overflow');
  return add(keyspace, arg(args, 1), -decrement);
}

function incrbyfloat(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const old = keyspace.get(key);
  const before = old === undefined ? ZERO : parseLongDouble(old.bytes);
  const increment = parseLongDouble(arg(args, 2));
  if (before === undefined || increment === undefined) throw NOT_A_FLOAT;
  const bytes = floatSumOf(before, increment);
  keyspace.set(key, bytes, old === undefined ? NO_EXPIRY : old.expiresAt);
  keyspace.notify(EVENT_STRING, 'incrbyfloat', key);
  return bytes;
}

export const COUNTER_COMMANDS: readonly KeyCommand[] = [
  keyCommand('incr', 2, GROW_FAST, ONE_KEY, (keyspace, args) => add(keyspace, arg(args, 1), 1)),
  keyCommand('decr', 2, GROW_FAST, ONE_KEY, (keyspace, args) => add(keyspace, arg(args, 1), -1)),
  keyCommand('incrby', 3, GROW_FAST, ONE_KEY, (keyspace, args) => add(keyspace, arg(args, 1), integerArg(args, 2))),
  keyCommand('decrby', 3, GROW_FAST, ONE_KEY, decrby),
  keyCommand('incrbyfloat', 3, GROW_FAST, ONE_KEY, incrbyfloat),
];

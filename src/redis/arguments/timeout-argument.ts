/** How long a blocking command may wait. */

import { RedisError } from '../protocol/reply.js';
import { arg, INT64_MAX, integerArg, parseDouble } from './data-arguments.js';

const NOT_A_FLOAT = new RedisError('ERR timeout is not a float or out of range');
const NOT_AN_INTEGER = new RedisError('ERR timeout is not an integer or out of range');
const NEGATIVE = new RedisError('ERR timeout is negative');
const TOO_LONG = new RedisError('ERR timeout is out of range');

/** Parses a timeout into milliseconds, where 0 means no timeout. @throws RedisError */
export function timeoutArg(
  args: readonly Buffer[],
  i: number,
  unit: 'seconds' | 'milliseconds',
  nowMs: number,
): number {
  const ms = unit === 'seconds' ? msOfSeconds(arg(args, i)) : integerArg(args, i, NOT_AN_INTEGER);
  if (ms < 0) throw NEGATIVE;
  if (ms > INT64_MAX - BigInt(Math.floor(nowMs))) throw TOO_LONG;
  return ms > Number.MAX_SAFE_INTEGER - nowMs ? 0 : Math.abs(Number(ms));
}

function msOfSeconds(bytes: Uint8Array): number {
  const seconds = parseDouble(bytes);
  if (seconds === undefined) throw NOT_A_FLOAT;
  return Math.ceil(1000 * seconds);
}

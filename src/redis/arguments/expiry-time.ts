/**
 * Converts the expiry arguments of commands, which are seconds or milliseconds, relative or absolute. For Redis the
 * expiry is the last millisecond in which the key exists, but the backend stores the first millisecond in which it is
 * gone.
 */

import { NO_EXPIRY } from '../backend.js';
import { RedisError } from '../protocol/reply.js';
import { clamp, INT64_MAX, INT64_MIN, integerArg, narrow } from './data-arguments.js';

/** Times up to this many units need no bigint: seconds in milliseconds stay exact. */
const EXACT_MAX = 4_000_000_000_000;

/** Converts the last millisecond of a key to the expiry that the backend stores. */
export function goneAfter(lastMs: number): number {
  return Math.min(lastMs + 1, Number.MAX_SAFE_INTEGER);
}

/** The inverse of `goneAfter`. NO_EXPIRY is returned unchanged. */
export function lastMsOf(expiresAt: number): number {
  return expiresAt === NO_EXPIRY ? NO_EXPIRY : expiresAt - 1;
}

export function invalidExpireTime(command: string): RedisError {
  return new RedisError(`ERR invalid expire time in '${command}' command`);
}

/**
 * Parses the argument at `i` as a time relative to `baseMs`, and returns Unix milliseconds, clamped to the safe
 * integers.
 * @throws RedisError when it is not an integer, or the milliseconds overflow 64 bits
 */
export function timeArg(
  args: readonly Buffer[],
  i: number,
  isSeconds: boolean,
  baseMs: number,
  command: string,
): number {
  const value = integerArg(args, i);
  if (typeof value === 'number' && Math.abs(value) <= EXACT_MAX) {
    return (isSeconds ? value * 1000 : value) + baseMs;
  }
  const inMs = BigInt(value) * (isSeconds ? 1000n : 1n);
  const atMs = inMs + BigInt(baseMs);
  if (inMs > INT64_MAX || inMs < INT64_MIN || atMs > INT64_MAX) throw invalidExpireTime(command);
  return clamp(narrow(atMs));
}

/** Like `timeArg`, for commands that require a positive time. @throws RedisError also when it is not positive */
export function futureArg(
  args: readonly Buffer[],
  i: number,
  isSeconds: boolean,
  baseMs: number,
  command: string,
): number {
  if (integerArg(args, i) <= 0) throw invalidExpireTime(command);
  return timeArg(args, i, isSeconds, baseMs, command);
}

/** The number of a database as an argument. */

import { RedisError } from '../protocol/reply.js';
import { DATABASES } from '../rows/row-keys.js';
import { arg, integerArg, parseInteger } from './data-arguments.js';

export const NO_SUCH_DATABASE = new RedisError('ERR DB index is out of range');
const INT32_MAX = 2 ** 31 - 1;
const INT32_MIN = -INT32_MAX - 1;
const BEYOND_INT32 = new RedisError(`ERR value is out of range, value must between ${INT32_MIN} and ${INT32_MAX}`);

export function isDatabase(index: number | bigint | undefined): index is number {
  return typeof index === 'number' && index >= 0 && index < DATABASES;
}

/** @throws RedisError as Redis words it, or `error` */
export function int32Arg(args: readonly Buffer[], i: number, error?: RedisError): number {
  const value = integerArg(args, i, error);
  if (value < INT32_MIN || value > INT32_MAX) throw error ?? BEYOND_INT32;
  return Number(value);
}

/** @throws RedisError unless it is the number of a database */
export function databaseArg(args: readonly Buffer[], i: number): number {
  const index = int32Arg(args, i);
  if (!isDatabase(index)) throw NO_SUCH_DATABASE;
  return index;
}

/** The database of a call of SELECT; undefined when the call will fail. */
export function selectedDatabase(args: readonly Buffer[]): number | undefined {
  const index = parseInteger(arg(args, 1));
  return isDatabase(index) ? index : undefined;
}

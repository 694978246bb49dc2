/** The arguments that pops of lists, sets and sorted sets share. */

import { arg, countArg, isWord } from '../arguments/data-arguments.js';
import { BAD_NUMKEYS, NOT_POSITIVE, SYNTAX_ERROR } from '../protocol/error-text.js';
import { RedisError } from '../protocol/reply.js';

const BAD_COUNT = new RedisError('ERR count should be greater than 0');

export interface MultiPop<Side> {
  readonly keys: readonly Buffer[];
  readonly side: Side;
  readonly count: number;
}

/** The count in `key count`. @throws RedisError */
export function popCountArg(args: readonly Buffer[]): number {
  return countArg(args, 2, 0, NOT_POSITIVE);
}

/** Reads `numkeys key... side [COUNT count]` from `at` on. @throws RedisError */
export function multiPopOf<Side extends string>(
  args: readonly Buffer[],
  at: number,
  sides: readonly Side[],
): MultiPop<Side> {
  const sideAt = at + 1 + countArg(args, at, 1, BAD_NUMKEYS);
  const side = sides.find((word) => sideAt < args.length && isWord(arg(args, sideAt), word));
  if (side === undefined) throw SYNTAX_ERROR;
  const hasCount = sideAt + 2 < args.length && isWord(arg(args, sideAt + 1), 'count');
  const count = hasCount ? countArg(args, sideAt + 2, 1, BAD_COUNT) : 1;
  if (args.length !== sideAt + (hasCount ? 3 : 1)) throw SYNTAX_ERROR;
  return { keys: args.slice(at + 1, sideAt), side, count };
}

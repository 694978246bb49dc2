/** Commands that find the elements of a list by position or by value. */

import { arg, countArg, isWord, negatableArg, positionArg } from '../../arguments/data-arguments.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NO_SUCH_KEY, SYNTAX_ERROR } from '../../protocol/error-text.js';
import { OK, RedisError, type Reply } from '../../protocol/reply.js';
import type { List } from '../../types/list/list.js';
import { openList, saveList } from './list-key.js';

const OUT_OF_RANGE = new RedisError('ERR index out of range');
const NEGATIVE_COUNT = new RedisError("ERR COUNT can't be negative");
const NEGATIVE_MAXLEN = new RedisError("ERR MAXLEN can't be negative");
const ZERO_RANK = new RedisError(
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
    'or use negative to start from the end of the list',
);

/** Converts an index to a position; a negative index counts from the right. Returns undefined if it is out of range. */
function positionIn({ length }: List, index: number): number | undefined {
  const position = index < 0 ? length + index : index;
  return position >= 0 && position < length ? position : undefined;
}

/** The positions [from, to) of two inclusive indexes. */
export function rangeIn({ length }: List, first: number, last: number): [from: number, to: number] {
  const from = first < 0 ? Math.max(length + first, 0) : first;
  const to = Math.min((last < 0 ? length + last : last) + 1, length);
  return from < to ? [from, to] : [0, 0];
}

export function llen(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return openList(keyspace, arg(args, 1))?.length ?? 0;
}

export function lindex(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const list = openList(keyspace, arg(args, 1));
  if (list === undefined) return null;
  const position = positionIn(list, positionArg(args, 2));
  return position === undefined ? null : (list.range(position, position + 1)[0] as Uint8Array);
}

export function lset(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const list = openList(keyspace, arg(args, 1));
  if (list === undefined) throw NO_SUCH_KEY;
  const position = positionIn(list, positionArg(args, 2));
  if (position === undefined) throw OUT_OF_RANGE;
  list.set(position, arg(args, 3));
  saveList(keyspace, arg(args, 1), list, 'lset');
  return OK;
}

export function lrange(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const first = positionArg(args, 2);
  const last = positionArg(args, 3);
  const list = openList(keyspace, arg(args, 1));
  return list?.rangeReply(...rangeIn(list, first, last)) ?? [];
}

export function ltrim(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const first = positionArg(args, 2);
  const last = positionArg(args, 3);
  const list = openList(keyspace, arg(args, 1));
  if (list === undefined) return OK;
  list.trim(...rangeIn(list, first, last));
  saveList(keyspace, arg(args, 1), list, 'ltrim');
  return OK;
}

export function linsert(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const isBefore = isWord(arg(args, 2), 'before');
  if (!isBefore && !isWord(arg(args, 2), 'after')) throw SYNTAX_ERROR;
  const list = openList(keyspace, arg(args, 1));
  if (list === undefined) return 0;
  const [pivot] = list.find(arg(args, 3), 'left', 1);
  if (pivot === undefined) return -1;
  list.insert(pivot, isBefore ? 'left' : 'right', arg(args, 4));
  saveList(keyspace, arg(args, 1), list, 'linsert');
  return list.length;
}

export function lrem(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const count = negatableArg(args, 2);
  const list = openList(keyspace, arg(args, 1));
  if (list === undefined) return 0;
  const positions = list.find(arg(args, 3), count < 0 ? 'right' : 'left', zeroIsAll(Math.abs(count)));
  if (positions.length === 0) return 0;
  list.remove(count < 0 ? positions.reverse() : positions);
  saveList(keyspace, arg(args, 1), list, 'lrem');
  return positions.length;
}

function zeroIsAll(count: number): number {
  return count === 0 ? Infinity : count;
}

export function lpos(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  let rank = 1;
  let count: number | undefined;
  let depth = Infinity;
  for (let i = 3; i < args.length; i += 2) {
    const option = arg(args, i);
    if (i + 1 === args.length) throw SYNTAX_ERROR;
    if (isWord(option, 'rank')) rank = negatableArg(args, i + 1);
    else if (isWord(option, 'count')) count = zeroIsAll(countArg(args, i + 1, 0, NEGATIVE_COUNT));
    else if (isWord(option, 'maxlen')) depth = zeroIsAll(countArg(args, i + 1, 0, NEGATIVE_MAXLEN));
    else throw SYNTAX_ERROR;
    if (rank === 0) throw ZERO_RANK;
  }
  const skipped = Math.abs(rank) - 1;
  const list = openList(keyspace, arg(args, 1));
  const found = list?.find(arg(args, 2), rank < 0 ? 'right' : 'left', skipped + (count ?? 1), depth) ?? [];
  return count === undefined ? (found[skipped] ?? null) : found.slice(skipped);
}

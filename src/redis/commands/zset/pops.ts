/** Commands that take the lowest or highest members of a sorted set, with their blocking forms. */
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { arg, SYNTAX_ERROR } from '../data-arguments.js';
import { type MultiPop, multiPopOf, popCountArg } from '../pop-arguments.js';
import { timeoutArg } from '../timeout-argument.js';
import { membersReply, pairReply, saveSet } from './results.js';

const SIDES = ['min', 'max'] as const;
type Side = (typeof SIDES)[number];

/** ZPOPMIN and ZPOPMAX. */
export function pop(side: Side): KeyCommand['run'] {
  return (keyspace, args) => {
    if (args.length > 3) throw SYNTAX_ERROR;
    const key = arg(args, 1);
    if (args.length === 3)
      return membersReply(keyspace, take(keyspace, key, side, popCountArg(args)), true);
    const entry = take(keyspace, key, side, 1)[0];
    return entry === undefined ? [] : pairReply(entry);
  };
}

/** BZPOPMIN and BZPOPMAX. */
export function blockingPop(side: Side): KeyCommand['run'] {
  return (keyspace, args) => {
    const request = { keys: args.slice(1, -1), side, count: 1 };
    const timeoutMs = timeoutArg(args, args.length - 1, 'seconds', keyspace.nowMs);
    const popped = takeFromFirst(keyspace, request, timeoutMs);
    return popped === NIL_ARRAY ? popped : [popped[0], ...popped[1].flat(1)];
  };
}

export function zmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return takeFromFirst(keyspace, multiPopOf(args, 1, SIDES));
}

export function bzmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const request = multiPopOf(args, 2, SIDES);
  return takeFromFirst(keyspace, request, timeoutArg(args, 1, 'seconds', keyspace.nowMs));
}

/** Pops from the first key that exists. With a timeout, the client blocks when there is none. */
function takeFromFirst(
  keyspace: Keyspace,
  { keys, side, count }: MultiPop<Side>,
  timeoutMs?: number,
): [key: Buffer, pairs: Reply[][]] | typeof NIL_ARRAY {
  for (const key of keyspace.readyKey === undefined ? keys : [keyspace.readyKey]) {
    const entries = take(keyspace, key, side, count);
    // A reply may outlive the arguments.
    if (entries.length > 0) return [Buffer.from(key), entries.map(pairReply)];
  }
  if (timeoutMs !== undefined)
    keyspace.blocked = { keys, type: 'zset', timeoutMs, timeoutReply: NIL_ARRAY };
  return NIL_ARRAY;
}

function take(keyspace: Keyspace, key: Buffer, side: Side, count: number): ScoredMember[] {
  const collection = keyspace.open(key, 'zset');
  if (collection === undefined || count === 0) return [];
  const set = new SortedSet(collection);
  const length = Math.min(count, set.size);
  const from = side === 'min' ? 0 : set.size - length;
  set.expectRemoval(length);
  const entries = set.slice(from, from + length);
  set.deleteRanks(from, from + length, entries);
  saveSet(keyspace, key, set, side === 'min' ? 'zpopmin' : 'zpopmax');
  return side === 'min' ? entries : entries.reverse();
}

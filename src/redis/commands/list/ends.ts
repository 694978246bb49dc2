/** Commands at the ends of lists: pushes, pops and moves, with their blocking forms. */

import { arg, isWord } from '../../arguments/data-arguments.js';
import { timeoutArg } from '../../arguments/timeout-argument.js';
import type { KeyCommand } from '../../command.js';
import { EVENT_LIST } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR, wrongArity } from '../../protocol/error-text.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import { List, type Side } from '../../types/list/list.js';
import { quickPop, quickPush } from '../../types/list/quick-ends.js';
import { type MultiPop, multiPopOf, popCountArg } from '../pop-arguments.js';
import { openList, saveList } from './list-key.js';

type Handler = KeyCommand['run'];

const SIDES: readonly Side[] = ['left', 'right'];

const pushEvent = (side: Side): string => (side === 'left' ? 'lpush' : 'rpush');
const popEvent = (side: Side): string => (side === 'left' ? 'lpop' : 'rpop');

function sideArg(args: readonly Buffer[], i: number): Side {
  if (isWord(arg(args, i), 'left')) return 'left';
  if (isWord(arg(args, i), 'right')) return 'right';
  throw SYNTAX_ERROR;
}

/** LPUSH, RPUSH, and their forms for a key that must exist. */
export function push(side: Side, ifMissing: 'create' | 'skip'): Handler {
  return (keyspace, args) => {
    const key = arg(args, 1);
    const collection = keyspace.openOrCreate(key, 'list');
    if (ifMissing === 'skip' && collection.isNew) return 0;
    let length = args.length === 3 ? quickPush(collection, side, arg(args, 2)) : undefined;
    if (length === undefined) {
      const list = new List(collection);
      list.push(side, args.slice(2));
      list.save();
      length = list.length;
    }
    keyspace.notify(EVENT_LIST, pushEvent(side), key);
    return length;
  };
}

/** Pops up to `count` elements. Returns undefined if the key does not exist. */
function popFrom(keyspace: Keyspace, key: Buffer, side: Side, count: number): Uint8Array[] | undefined {
  const collection = keyspace.open(key, 'list');
  if (collection === undefined) return undefined;
  if (count === 0) return [];
  const element = count === 1 ? quickPop(collection, side) : undefined;
  if (element !== undefined) {
    keyspace.notify(EVENT_LIST, popEvent(side), key);
    return [element];
  }
  const list = new List(collection);
  const elements = list.pop(side, count);
  saveList(keyspace, key, list, popEvent(side));
  return elements;
}

/** LPOP and RPOP. */
export function pop(side: Side): Handler {
  return (keyspace, args) => {
    if (args.length === 2) return popFrom(keyspace, arg(args, 1), side, 1)?.[0] ?? null;
    if (args.length > 3) throw wrongArity(popEvent(side));
    return popFrom(keyspace, arg(args, 1), side, popCountArg(args)) ?? NIL_ARRAY;
  };
}

/** Pops from the first key that exists. */
function popFirst(
  keyspace: Keyspace,
  { keys, side, count }: MultiPop<Side>,
): [key: Buffer, elements: Uint8Array[]] | undefined {
  for (const key of keyspace.readyKey === undefined ? keys : [keyspace.readyKey]) {
    const elements = popFrom(keyspace, key, side, count);
    // A reply may outlive the arguments.
    if (elements !== undefined) return [Buffer.from(key), elements];
  }
  return undefined;
}

function block(keyspace: Keyspace, keys: readonly Buffer[], timeoutMs: number, reply: Reply): Reply {
  keyspace.blocked = { keys, type: 'list', timeoutMs, timeoutReply: NIL_ARRAY };
  return reply;
}

/** BLPOP and BRPOP. */
export function blockingPop(side: Side): Handler {
  return (keyspace, args) => {
    const timeoutMs = timeoutArg(args, args.length - 1, 'seconds', keyspace.nowMs);
    const keys = args.slice(1, -1);
    const popped = popFirst(keyspace, { keys, side, count: 1 });
    return popped === undefined ? block(keyspace, keys, timeoutMs, NIL_ARRAY) : [popped[0], ...popped[1]];
  };
}

export function lmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return popFirst(keyspace, multiPopOf(args, 1, SIDES)) ?? NIL_ARRAY;
}

export function blmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const request = multiPopOf(args, 2, SIDES);
  const timeoutMs = timeoutArg(args, 1, 'seconds', keyspace.nowMs);
  return popFirst(keyspace, request) ?? block(keyspace, request.keys, timeoutMs, NIL_ARRAY);
}

function move(keyspace: Keyspace, args: readonly Buffer[], from: Side, to: Side): Reply {
  const sourceKey = arg(args, 1);
  const targetKey = arg(args, 2);
  const source = openList(keyspace, sourceKey);
  if (source === undefined) return null;
  const target = sourceKey.equals(targetKey) ? source : new List(keyspace.openOrCreate(targetKey, 'list'));
  const elements = source.pop(from, 1);
  target.push(to, elements);
  if (target !== source) target.save();
  keyspace.notify(EVENT_LIST, pushEvent(to), targetKey);
  saveList(keyspace, sourceKey, source, popEvent(from));
  return elements[0] as Uint8Array;
}

function blockingMove(keyspace: Keyspace, args: readonly Buffer[], from: Side, to: Side): Reply {
  const timeoutMs = timeoutArg(args, args.length - 1, 'seconds', keyspace.nowMs);
  return move(keyspace, args, from, to) ?? block(keyspace, [arg(args, 1)], timeoutMs, null);
}

export const lmove: Handler = (keyspace, args) => move(keyspace, args, sideArg(args, 3), sideArg(args, 4));
export const blmove: Handler = (keyspace, args) => blockingMove(keyspace, args, sideArg(args, 3), sideArg(args, 4));
export const rpoplpush: Handler = (keyspace, args) => move(keyspace, args, 'right', 'left');
export const brpoplpush: Handler = (keyspace, args) => blockingMove(keyspace, args, 'right', 'left');

/** ZUNION, ZINTER and ZDIFF, with their forms that store or count. */

import { arg, countArg, isWord, parseDouble, positionArg } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NEGATIVE_LIMIT, SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import { MemberTable } from '../../types/table/member-table.js';
import { LEAST_SIZES, type LeastSize } from '../../types/table/set-algebra.js';
import {
  type Aggregate,
  AGGREGATES,
  difference,
  intersection,
  type Operand,
  type Operation,
  sorted,
  type Source,
  sourceOfSet,
  union,
} from '../../types/zset/algebra.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { expectStore, membersReply, storeSet } from './results.js';

export type Name = 'zunion' | 'zinter' | 'zdiff';
type Option = 'weights' | 'aggregate' | 'withscores' | 'limit';

const OPERATIONS: Readonly<Record<Name, readonly [Operation, readonly Option[], LeastSize]>> = {
  zunion: [union, ['weights', 'aggregate'], LEAST_SIZES.union],
  zinter: [intersection, ['weights', 'aggregate'], LEAST_SIZES.intersection],
  zdiff: [difference, [], LEAST_SIZES.difference],
};

const BAD_WEIGHT = new RedisError('ERR weight value is not a float');

export interface Request {
  operands: readonly Operand[];
  aggregate: Aggregate;
  withScores: boolean;
  /** The LIMIT of ZINTERCARD, or 0 for no limit. */
  limit: number;
}

/** Parses the arguments of ZUNION, ZINTER or ZDIFF, and opens their keys. */
export function combinationOf(keyspace: Keyspace, args: readonly Buffer[], name: Name): Request {
  return requestOf(keyspace, args, 1, name, [...OPERATIONS[name][1], 'withscores']);
}

export function combine(name: Name): KeyCommand['run'] {
  const [operation] = OPERATIONS[name];
  return (keyspace, args) => {
    const { operands, aggregate, withScores } = combinationOf(keyspace, args, name);
    return membersReply(keyspace, sorted(operation(operands, aggregate)), withScores);
  };
}

export function combineAndStore(name: Name): KeyCommand['run'] {
  const [operation, options, leastSize] = OPERATIONS[name];
  return (keyspace, args) => {
    const { operands, aggregate } = requestOf(keyspace, args, 2, `${name}store`, options);
    expectStore(keyspace, leastSize(operands.map(({ source }) => source.size)));
    const entries = sorted(operation(operands, aggregate), (size) => expectStore(keyspace, size));
    return storeSet(keyspace, arg(args, 1), entries, entries.length, `${name}store`);
  };
}

export function zintercard(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const { operands, aggregate, limit } = requestOf(keyspace, args, 1, 'zintercard', ['limit']);
  let count = 0;
  for (const _ of intersection(operands, aggregate)) if (++count === limit) break;
  return count;
}

/** Reads `numkeys key... option...` from `at` on. As in Redis, a wrong type is found before a bad option. */
export function requestOf(
  keyspace: Keyspace,
  args: readonly Buffer[],
  at: number,
  name: string,
  allowed: readonly Option[],
): Request {
  const keyCount = positionArg(args, at);
  if (keyCount < 1) throw new RedisError(`ERR at least 1 input key is needed for '${name}' command`);
  if (at + keyCount >= args.length) throw SYNTAX_ERROR;
  const keys = args.slice(at + 1, at + 1 + keyCount);
  keyspace.prefetch(() => keys);
  const operands = keys.map((key) => ({ source: openSource(keyspace, key), weight: 1 }));
  const request: Request = { operands, aggregate: AGGREGATES.sum, withScores: false, limit: 0 };
  for (let i = at + 1 + keyCount; i < args.length; i++) {
    const option = allowed.find((word) => isWord(arg(args, i), word));
    const left = args.length - 1 - i;
    if (option === 'weights' && left >= keyCount) {
      for (const operand of operands) operand.weight = weightOf(arg(args, ++i));
    } else if (option === 'aggregate' && left > 0) {
      request.aggregate = aggregateOf(arg(args, ++i));
    } else if (option === 'limit' && left > 0) {
      request.limit = countArg(args, ++i, 0, NEGATIVE_LIMIT);
    } else if (option === 'withscores') {
      request.withScores = true;
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return request;
}

function openSource(keyspace: Keyspace, key: Buffer): Source {
  if (keyspace.facts(key)?.type !== 'set') return SortedSet.open(keyspace, key);
  return sourceOfSet(MemberTable.open(keyspace, key, 'set'));
}

function weightOf(bytes: Buffer): number {
  const weight = parseDouble(bytes);
  if (weight === undefined) throw BAD_WEIGHT;
  return weight;
}

function aggregateOf(bytes: Buffer): Aggregate {
  const found = Object.entries(AGGREGATES).find(([word]) => isWord(bytes, word));
  if (found === undefined) throw SYNTAX_ERROR;
  return found[1];
}

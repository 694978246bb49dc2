/** The commands of sorted sets. */

import { arg, isWord } from '../../arguments/data-arguments.js';
import { timeoutArg } from '../../arguments/timeout-argument.js';
import type { CommandFlag, KeyCommand } from '../../command.js';
import { numKeysAt } from '../../key-positions.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR, wrongArity } from '../../protocol/error-text.js';
import { formatG, formatShortest } from '../../protocol/float-text.js';
import { matchesGlob } from '../../protocol/glob-pattern.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import {
  ALL_BUT_LAST,
  GROW,
  GROW_FAST,
  keyCommand,
  NO_KEYS,
  ONE_KEY,
  READ,
  READ_FAST,
  TWO_KEYS,
  WRITE,
  WRITE_FAST,
} from '../command-specs.js';
import { type MultiPop, multiPopOf, popCountArg } from '../pop-arguments.js';
import { cursorNumber, scanOptionsOf } from '../scan-arguments.js';
import { randomCountArg, randomMembers, randomSlot } from '../table/random-members.js';
import { readAheadStart, scanStep } from '../table/table-scan.js';
import { zadd, zincrby } from './add.js';
import { combine, combineAndStore, zintercard } from './combinations.js';
import { countRange, readRange, removeRange, zrangestore } from './ranges.js';
import { membersReply, pairReply, saveSet, scoreReply } from './results.js';

const BLOCKING: readonly CommandFlag[] = ['write', 'blocking'];
const BLOCKING_FAST: readonly CommandFlag[] = ['write', 'blocking', 'fast'];

const SIDES = ['min', 'max'] as const;

type Side = (typeof SIDES)[number];

/** The argument `at` says how many keys follow. */
function withNumKeys(at: number, base: KeyCommand): KeyCommand {
  return { ...base, flags: [...base.flags, 'movablekeys'], keys: NO_KEYS, findKeys: numKeysAt(at) };
}

/** A destination, then the number of sources. */
function withSources(base: KeyCommand): KeyCommand {
  const findKeys = (args: readonly Buffer[]): Buffer[] => {
    const sources = numKeysAt(2)(args);
    return sources.length === 0 ? [] : [arg(args, 1), ...sources];
  };
  return { ...withNumKeys(2, base), keys: ONE_KEY, findKeys };
}

export const ZSET_COMMANDS: readonly KeyCommand[] = [
  keyCommand('zadd', -4, GROW_FAST, ONE_KEY, zadd),
  keyCommand('zincrby', 4, GROW_FAST, ONE_KEY, zincrby),
  keyCommand('zrem', -3, WRITE_FAST, ONE_KEY, zrem),
  keyCommand('zcard', 2, READ_FAST, ONE_KEY, zcard),
  keyCommand('zscore', 3, READ_FAST, ONE_KEY, zscore),
  keyCommand('zmscore', -3, READ_FAST, ONE_KEY, zmscore),
  keyCommand('zrank', -3, READ_FAST, ONE_KEY, rankFrom('min')),
  keyCommand('zrevrank', -3, READ_FAST, ONE_KEY, rankFrom('max')),
  keyCommand('zrandmember', -2, READ, ONE_KEY, zrandmember),
  keyCommand('zscan', -3, READ, ONE_KEY, zscan),
  keyCommand('zrange', -4, READ, ONE_KEY, readRange({})),
  keyCommand('zrangestore', -5, GROW, TWO_KEYS, zrangestore),
  keyCommand('zrevrange', -4, READ, ONE_KEY, readRange({ by: 'rank', isReverse: true })),
  keyCommand('zrangebyscore', -4, READ, ONE_KEY, readRange({ by: 'score', isReverse: false })),
  keyCommand('zrevrangebyscore', -4, READ, ONE_KEY, readRange({ by: 'score', isReverse: true })),
  keyCommand('zcount', 4, READ_FAST, ONE_KEY, countRange('score')),
  keyCommand('zrangebylex', -4, READ, ONE_KEY, readRange({ by: 'lex', isReverse: false })),
  keyCommand('zrevrangebylex', -4, READ, ONE_KEY, readRange({ by: 'lex', isReverse: true })),
  keyCommand('zlexcount', 4, READ_FAST, ONE_KEY, countRange('lex')),
  keyCommand('zremrangebyscore', 4, WRITE, ONE_KEY, removeRange('score')),
  keyCommand('zremrangebylex', 4, WRITE, ONE_KEY, removeRange('lex')),
  keyCommand('zremrangebyrank', 4, WRITE, ONE_KEY, removeRange('rank')),
  keyCommand('zpopmin', -2, WRITE_FAST, ONE_KEY, pop('min')),
  keyCommand('bzpopmin', -3, BLOCKING_FAST, ALL_BUT_LAST, blockingPop('min')),
  keyCommand('zpopmax', -2, WRITE_FAST, ONE_KEY, pop('max')),
  keyCommand('bzpopmax', -3, BLOCKING_FAST, ALL_BUT_LAST, blockingPop('max')),
  withNumKeys(1, keyCommand('zmpop', -4, WRITE, ONE_KEY, zmpop)),
  withNumKeys(2, keyCommand('bzmpop', -5, BLOCKING, ONE_KEY, bzmpop)),
  withNumKeys(1, keyCommand('zunion', -3, READ, ONE_KEY, combine('zunion'))),
  withSources(keyCommand('zunionstore', -4, GROW, ONE_KEY, combineAndStore('zunion'))),
  withNumKeys(1, keyCommand('zinter', -3, READ, ONE_KEY, combine('zinter'))),
  withSources(keyCommand('zinterstore', -4, GROW, ONE_KEY, combineAndStore('zinter'))),
  withNumKeys(1, keyCommand('zdiff', -3, READ, ONE_KEY, combine('zdiff'))),
  withSources(keyCommand('zdiffstore', -4, GROW, ONE_KEY, combineAndStore('zdiff'))),
  withNumKeys(1, keyCommand('zintercard', -3, READ, ONE_KEY, zintercard)),
];

function zcard(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return SortedSet.open(keyspace, arg(args, 1)).size;
}

function zscore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return scoreReply(SortedSet.open(keyspace, arg(args, 1)).score(arg(args, 2)));
}

function zmscore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const set = SortedSet.open(keyspace, arg(args, 1));
  const members = args.slice(2);
  set.prefetchScores(() => members);
  return members.map((member) => scoreReply(set.score(member)));
}

/** ZRANK and ZREVRANK. */
function rankFrom(end: 'min' | 'max'): KeyCommand['run'] {
  return (keyspace, args) => {
    if (args.length > 4) throw wrongArity(end === 'min' ? 'zrank' : 'zrevrank');
    const withScore = args.length === 4;
    if (withScore && !isWord(arg(args, 3), 'withscore')) throw SYNTAX_ERROR;
    const set = SortedSet.open(keyspace, arg(args, 1));
    const fromMin = set.rank(arg(args, 2));
    if (fromMin === undefined) return withScore ? NIL_ARRAY : null;
    const rank = end === 'min' ? fromMin : set.size - 1 - fromMin;
    return withScore ? [rank, scoreReply(set.score(arg(args, 2)))] : rank;
  };
}

function zrem(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const set = SortedSet.open(keyspace, arg(args, 1));
  const deleted = set.delete(args.slice(2));
  if (deleted > 0) saveSet(keyspace, arg(args, 1), set, 'zrem');
  return deleted;
}

function zrandmember(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const count = args.length > 2 ? randomCountArg(args, 'withscores') : undefined;
  const withScores = args.length > 3;
  const set = SortedSet.open(keyspace, arg(args, 1));
  const { size } = set;
  if (count === undefined) return set.atRanks([randomSlot(keyspace, size)])[0]?.member ?? null;
  // Redis gives a whole set in descending order.
  if (size === 0 || count >= size) return membersReply(keyspace, set.entries(), withScores, true);
  const drawn = randomMembers(keyspace, size, count, (ranks) =>
    set.atRanks(ranks).map((entry) => (withScores ? pairReply(entry) : entry.member)),
  );
  return withScores && keyspace.protocol === 2 ? drawn.flat() : drawn;
}

/** A small set comes in one step, as in Redis. For the cursors of a large one see table-scan.ts. */
function zscan(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const cursor = cursorNumber(arg(args, 2));
  const set = SortedSet.open(keyspace, arg(args, 1));
  if (set.size === 0) return ['0', []];
  const { pattern, count } = scanOptionsOf(args, 'zset');
  const isWanted = (member: Uint8Array): boolean => pattern === undefined || matchesGlob(pattern, member);
  const isWhole = set.isCompact || !set.hasSlots;
  const [start, end] = isWhole ? [0, set.size] : scanStep(set.size, cursor, count);
  const ahead = isWhole ? undefined : readAheadStart(keyspace, start, end);
  if (ahead !== undefined) {
    const coming = set.inSlots(ahead, end, () => true);
    set.prefetchUpdates(coming.filter(({ member }) => isWanted(member)));
  }
  const found = isWhole
    ? set.slice(start, end).filter(({ member }) => isWanted(member))
    : set.inSlots(start, end, isWanted);
  return [String(start), found.flatMap(({ member, score }) => [member, scanText(score, set.isCompact)])];
}

/** Redis returns the stored text of a listpack, but formats the scores of a skip list with `%.17g`. */
function scanText(score: number, isCompact: boolean): string {
  return isCompact ? formatShortest(score) : formatG(score, 17);
}

/** ZPOPMIN and ZPOPMAX. */
function pop(side: Side): KeyCommand['run'] {
  return (keyspace, args) => {
    if (args.length > 3) throw SYNTAX_ERROR;
    const key = arg(args, 1);
    if (args.length === 3) return membersReply(keyspace, take(keyspace, key, side, popCountArg(args)), true);
    const entry = take(keyspace, key, side, 1)[0];
    return entry === undefined ? [] : pairReply(entry);
  };
}

/** BZPOPMIN and BZPOPMAX. */
function blockingPop(side: Side): KeyCommand['run'] {
  return (keyspace, args) => {
    const request = { keys: args.slice(1, -1), side, count: 1 };
    const timeoutMs = timeoutArg(args, args.length - 1, 'seconds', keyspace.nowMs);
    const popped = takeFromFirst(keyspace, request, timeoutMs);
    return popped === NIL_ARRAY ? popped : [popped[0], ...popped[1].flat(1)];
  };
}

function zmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return takeFromFirst(keyspace, multiPopOf(args, 1, SIDES));
}

function bzmpop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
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
  if (timeoutMs !== undefined) keyspace.blocked = { keys, type: 'zset', timeoutMs, timeoutReply: NIL_ARRAY };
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

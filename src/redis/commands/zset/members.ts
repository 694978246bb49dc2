/** Commands that look up, sample or scan the members of a sorted set. */
import { wrongArity } from '../../protocol/error-text.js';
import { formatG, formatShortest } from '../../protocol/float-text.js';
import type { KeyCommand } from '../../command.js';
import { matchesGlob } from '../../protocol/glob-pattern.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { NIL_ARRAY, type Reply } from '../../protocol/reply.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { arg, isWord, SYNTAX_ERROR } from '../data-arguments.js';
import { cursorNumber, scanOptionsOf } from '../scan-arguments.js';
import { randomCountArg, randomMembers, randomSlot } from '../table/random-members.js';
import { readAheadStart, scanStep } from '../table/table-scan.js';
import { membersReply, pairReply, saveSet, scoreReply } from './results.js';

export function zcard(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return SortedSet.open(keyspace, arg(args, 1)).size;
}

export function zscore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return scoreReply(SortedSet.open(keyspace, arg(args, 1)).score(arg(args, 2)));
}

export function zmscore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const set = SortedSet.open(keyspace, arg(args, 1));
  const members = args.slice(2);
  set.prefetchScores(() => members);
  return members.map((member) => scoreReply(set.score(member)));
}

/** ZRANK and ZREVRANK. */
export function rankFrom(end: 'min' | 'max'): KeyCommand['run'] {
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

export function zrem(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const set = SortedSet.open(keyspace, arg(args, 1));
  const deleted = set.delete(args.slice(2));
  if (deleted > 0) saveSet(keyspace, arg(args, 1), set, 'zrem');
  return deleted;
}

export function zrandmember(keyspace: Keyspace, args: readonly Buffer[]): Reply {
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
export function zscan(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const cursor = cursorNumber(arg(args, 2));
  const set = SortedSet.open(keyspace, arg(args, 1));
  if (set.size === 0) return ['0', []];
  const { pattern, count } = scanOptionsOf(args, 'zset');
  const isWanted = (member: Uint8Array): boolean =>
    pattern === undefined || matchesGlob(pattern, member);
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
  return [
    String(start),
    found.flatMap(({ member, score }) => [member, scanText(score, set.isCompact)]),
  ];
}

/** Redis returns the stored text of a listpack, but formats the scores of a skip list with `%.17g`. */
function scanText(score: number, isCompact: boolean): string {
  return isCompact ? formatShortest(score) : formatG(score, 17);
}

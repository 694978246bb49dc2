/** Commands that read, store, count or remove a range of a sorted set. */

import { arg, isWord, parseDouble, positionArg } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError, type Reply } from '../../protocol/reply.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { COMPACT_BYTES_MAX, COMPACT_MEMBERS_MAX, SortedSet } from '../../types/zset/sorted-set.js';
import { expectStore, membersReply, saveSet, storeSet } from './results.js';

type Handler = KeyCommand['run'];

const NO_LIMIT = -1;
const LIMIT_BY_RANK = new RedisError(
  'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX',
);
const SCORES_BY_LEX = new RedisError('ERR syntax error, WITHSCORES not supported in combination with BYLEX');

/** The options that a command's name implies, as in ZREVRANGEBYSCORE. The others come from its arguments. */
export interface Form {
  readonly by?: RangeBy;
  readonly isReverse?: boolean;
  readonly isStore?: boolean;
}

interface Options {
  readonly by: RangeBy;
  readonly isReverse: boolean;
  readonly withScores: boolean;
  readonly offset: number;
  readonly count: number;
}

type RangeBy = 'rank' | 'score' | 'lex';
/** 0 <= from <= to <= size; `to` is not in the range. */
type Ranks = readonly [from: number, to: number];

/** Gives the number of members on the lower side of the bound. */
type Bound = (set: SortedSet) => number;

const EXCLUSIVE = 0x28;
const INCLUSIVE = 0x5b;
const PLUS = 0x2b;
const MINUS = 0x2d;
const SCORE_CHARACTERS_MAX = 64 * 1024;
const BAD_SCORE = new RedisError('ERR min or max is not a float');
const BAD_MEMBER = new RedisError('ERR min or max not valid string range item');

/** Finds the members of ZRANGE or one of its older forms. */
export function selectRange(keyspace: Keyspace, args: readonly Buffer[], form: Form) {
  const options = optionsOf(args, 4, form);
  const [set, ranks] = select(keyspace, args, 1, options);
  return { set, ranks, withScores: options.withScores, isReverse: options.isReverse };
}

/** ZRANGE and its older forms. */
export function readRange(form: Form): Handler {
  return (keyspace, args) => {
    const { set, ranks, withScores, isReverse } = selectRange(keyspace, args, form);
    return membersReply(keyspace, set.entries(ranks[0], ranks[1]), withScores, isReverse);
  };
}

export function zrangestore(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const options = optionsOf(args, 5, { isStore: true });
  const [set, [from, to]] = select(keyspace, args, 2, options);
  expectStore(keyspace, to - from);
  const order = { isByRank: options.by === 'rank', isReverse: options.isReverse };
  const entries = copiedRange(set, [from, to], order);
  return storeSet(keyspace, arg(args, 1), entries, to - from, 'zrangestore');
}

/** ZCOUNT and ZLEXCOUNT. */
export function countRange(by: RangeBy): Handler {
  return (keyspace, args) => {
    const ranksIn = rangeArg(args, 2, by);
    const [from, to] = ranksIn(SortedSet.open(keyspace, arg(args, 1)));
    return to - from;
  };
}

export function removeRange(by: RangeBy): Handler {
  return (keyspace, args) => {
    const ranksIn = rangeArg(args, 2, by);
    const set = SortedSet.open(keyspace, arg(args, 1));
    const [from, to] = ranksIn(set);
    if (from === to) return 0;
    set.deleteRanks(from, to);
    saveSet(keyspace, arg(args, 1), set, `zremrangeby${by}`);
    return to - from;
  };
}

function optionsOf(args: readonly Buffer[], first: number, form: Form): Options {
  let { by, isReverse } = form;
  let withScores = false;
  let offset = 0;
  let count = NO_LIMIT;
  for (let i = first; i < args.length; i++) {
    const word = arg(args, i);
    if (isWord(word, 'limit') && i + 2 < args.length) {
      offset = positionArg(args, ++i);
      count = positionArg(args, ++i);
    } else if (form.isStore !== true && isWord(word, 'withscores')) {
      withScores = true;
    } else if (isReverse === undefined && isWord(word, 'rev')) {
      isReverse = true;
    } else if (by === undefined && isWord(word, 'byscore')) {
      by = 'score';
    } else if (by === undefined && isWord(word, 'bylex')) {
      by = 'lex';
    } else {
      throw SYNTAX_ERROR;
    }
  }
  by ??= 'rank';
  if (by === 'rank' && count !== NO_LIMIT) throw LIMIT_BY_RANK;
  if (by === 'lex' && withScores) throw SCORES_BY_LEX;
  return { by, isReverse: isReverse ?? false, withScores, offset, count };
}

/** The set and the ranks of `key start stop`. */
function select(keyspace: Keyspace, args: readonly Buffer[], keyAt: number, options: Options): [SortedSet, Ranks] {
  const ranksIn = rangeArg(args, keyAt + 1, options.by, options.isReverse);
  const set = SortedSet.open(keyspace, arg(args, keyAt));
  return [set, options.by === 'rank' ? ranksIn(set) : limited(ranksIn(set), options)];
}

function limited([from, to]: Ranks, { offset, count, isReverse }: Options): Ranks {
  if (offset < 0 || offset >= to - from) return [0, 0];
  const length = Math.min(to - from - offset, count < 0 ? Infinity : count);
  const start = isReverse ? to - offset - length : from + offset;
  return [start, start + length];
}

/**
 * Reads the bounds in the arguments `at` and `at + 1`, which are indexes, scores or members, and returns a function
 * that turns them into ranks. A reverse range is given from the highest member down. @throws RedisError
 */
function rangeArg(args: readonly Buffer[], at: number, by: RangeBy, isReverse = false): (set: SortedSet) => Ranks {
  if (by === 'rank') {
    const start = positionArg(args, at);
    const stop = positionArg(args, at + 1);
    return ({ size }) => {
      const from = Math.max(0, start < 0 ? size + start : start);
      const to = Math.min(size, (stop < 0 ? size + stop : stop) + 1);
      if (from >= to) return [0, 0];
      return isReverse ? [size - to, size - from] : [from, to];
    };
  }
  const boundOf = by === 'score' ? scoreBound : memberBound;
  const min = boundOf(arg(args, isReverse ? at + 1 : at), false);
  const max = boundOf(arg(args, isReverse ? at : at + 1), true);
  return (set) => {
    const from = min(set);
    return [from, Math.max(from, max(set))];
  };
}

function scoreBound(bytes: Buffer, isMax: boolean): Bound {
  const isExclusive = bytes[0] === EXCLUSIVE;
  const text = isExclusive ? bytes.subarray(1) : bytes;
  const score = parseDouble(text) ?? lenientScore(text);
  if (Number.isNaN(score)) throw BAD_SCORE;
  return (set) => set.countBelowScore(score, isMax !== isExclusive);
}

/**
 * Parses a score bound. Redis is more lenient here than for scores: it accepts an empty string, leading blanks, a
 * terminating NUL and numbers out of range.
 */
function lenientScore(bytes: Buffer): number {
  if (bytes.length > SCORE_CHARACTERS_MAX) return NaN;
  const [whole = ''] = bytes.toString('latin1').split('\0', 1);
  if (whole === '') return 0;
  const text = whole.replace(/^[\t-\r ]+/, '');
  return /^[\d.e+-]+$/i.test(text) ? Number(text) : (parseDouble(Buffer.from(text, 'latin1')) ?? NaN);
}

function memberBound(bytes: Buffer, isMax: boolean): Bound {
  const [mark, next = 0] = bytes;
  if (mark === MINUS && next === 0) return () => 0;
  if (mark === PLUS && next === 0) return (set) => set.size;
  if (mark !== EXCLUSIVE && mark !== INCLUSIVE) throw BAD_MEMBER;
  return (set) => set.countBelowMember(bytes.subarray(1), isMax === (mark === INCLUSIVE));
}

/**
 * Returns the members that ZRANGESTORE stores for the ranks [from, to), in ascending order. Redis adds them one by one
 * to a listpack until that is full, unless it knows in advance that there are too many. A listpack stores -0 as 0, so
 * the first members lose that sign although the result is large. With `isReverse`, Redis adds the last one first.
 */
function copiedRange(
  set: SortedSet,
  [from, to]: readonly [number, number],
  { isByRank, isReverse }: { readonly isByRank: boolean; readonly isReverse: boolean },
): Iterable<ScoredMember> {
  const count = to - from;
  const entries = set.entries(from, to);
  if (count === 0 || (isByRank && count > COMPACT_MEMBERS_MAX)) return entries;
  const room = Math.min(count, COMPACT_MEMBERS_MAX);
  const first = isReverse ? set.slice(to - room, to).reverse() : set.slice(from, from + room);
  const longAt = first.findIndex(({ member }) => member.length > COMPACT_BYTES_MAX);
  const packed = longAt < 0 ? room : longAt;
  return withoutNegativeZero(entries, isReverse ? count - packed : 0, packed);
}

function* withoutNegativeZero(entries: Iterable<ScoredMember>, start: number, count: number): Generator<ScoredMember> {
  let i = 0;
  for (const entry of entries) {
    const isPacked = i >= start && i < start + count;
    yield isPacked && entry.score === 0 ? { member: entry.member, score: 0 } : entry;
    i++;
  }
}

/** The two bounds of a range in a sorted set: indexes, scores or members. Each range becomes a range of ranks. */
import { RedisError } from '../../protocol/reply.js';
import type { SortedSet } from '../../types/zset/sorted-set.js';
import { arg, parseDouble, positionArg } from '../data-arguments.js';

export type RangeBy = 'rank' | 'score' | 'lex';
/** 0 <= from <= to <= size; `to` is not in the range. */
export type Ranks = readonly [from: number, to: number];

/** Gives the number of members on the lower side of the bound. */
type Bound = (set: SortedSet) => number;

const EXCLUSIVE = 0x28;
const INCLUSIVE = 0x5b;
const PLUS = 0x2b;
const MINUS = 0x2d;
const SCORE_CHARACTERS_MAX = 64 * 1024;
const BAD_SCORE = new RedisError('ERR min or max is not a float');
const BAD_MEMBER = new RedisError('ERR min or max not valid string range item');

/** Reads the arguments `at` and `at + 1`. A reverse range is given from the highest member down. @throws RedisError */
export function rangeArg(
  args: readonly Buffer[],
  at: number,
  by: RangeBy,
  isReverse = false,
): (set: SortedSet) => Ranks {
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
 * Parses a score bound. Redis is more lenient here than for scores: it accepts an empty string, leading blanks, a terminating NUL
 * and numbers out of range.
 */
function lenientScore(bytes: Buffer): number {
  if (bytes.length > SCORE_CHARACTERS_MAX) return NaN;
  const [whole = ''] = bytes.toString('latin1').split('\0', 1);
  if (whole === '') return 0;
  const text = whole.replace(/^[\t-\r ]+/, '');
  return /^[\d.e+-]+$/i.test(text)
    ? Number(text)
    : (parseDouble(Buffer.from(text, 'latin1')) ?? NaN);
}

function memberBound(bytes: Buffer, isMax: boolean): Bound {
  const [mark, next = 0] = bytes;
  if (mark === MINUS && next === 0) return () => 0;
  if (mark === PLUS && next === 0) return (set) => set.size;
  if (mark !== EXCLUSIVE && mark !== INCLUSIVE) throw BAD_MEMBER;
  return (set) => set.countBelowMember(bytes.subarray(1), isMax === (mark === INCLUSIVE));
}

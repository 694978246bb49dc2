/** ZADD and ZINCRBY. */

import { arg, isWord, parseDouble } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import { NOT_A_FLOAT, SYNTAX_ERROR } from '../../protocol/error-text.js';
import { RedisError } from '../../protocol/reply.js';
import type { ScoredMember } from '../../types/zset/score-key.js';
import { SortedSet } from '../../types/zset/sorted-set.js';
import { saveSet, scoreReply } from './results.js';

/** The bit of each option is given by its index in this list. */
const OPTIONS = ['nx', 'xx', 'gt', 'lt', 'ch', 'incr'];
const NX = 1;
const XX = 2;
const GT = 4;
const LT = 8;
const CH = 16;
const INCR = 32;
const FIRST_LETTER = 0x41;

const NAN_SCORE = new RedisError('ERR resulting score is not a number (NaN)');

export const zadd = addWith(0);
export const zincrby = addWith(INCR);

function addWith(implied: number): KeyCommand['run'] {
  return (keyspace, args) => {
    let options = implied;
    let first = 2;
    for (let bit = optionAt(args, first); bit !== 0; bit = optionAt(args, ++first)) options |= bit;
    checkOptions(options, args.length - first);
    const updates = updatesOf(args, first);
    const set = SortedSet.open(keyspace, arg(args, 1));
    if (updates.length > 1) set.prefetchUpdates(updates);
    set.expectMembers(updates.length);
    const { size } = set;
    let changed = 0;
    let score: number | undefined;
    for (const update of updates) {
      const before = set.score(update.member);
      score = nextScore(options, before, update.score);
      if (score === undefined || score === before) continue;
      set.change(update.member, before, score);
      changed++;
    }
    if (changed > 0) saveSet(keyspace, arg(args, 1), set, options & INCR ? 'zincr' : 'zadd');
    if (options & INCR) return scoreReply(score);
    return options & CH ? changed : set.size - size;
  };
}

/** Returns the bit of the option at `at`, or 0 if the argument is not an option. */
function optionAt(args: readonly Buffer[], at: number): number {
  const word = args[at];
  // Most calls have a score here.
  if (word === undefined || (word[0] ?? 0) < FIRST_LETTER) return 0;
  const index = OPTIONS.findIndex((option) => isWord(word, option));
  return index < 0 ? 0 : 1 << index;
}

function checkOptions(options: number, argumentsLeft: number): void {
  if (argumentsLeft === 0 || argumentsLeft % 2 !== 0) throw SYNTAX_ERROR;
  if (options & NX && options & XX) {
    throw new RedisError('ERR XX and NX options at the same time are not compatible');
  }
  if ((options & NX && options & (GT | LT)) || (options & GT && options & LT)) {
    throw new RedisError('ERR GT, LT, and/or NX options at the same time are not compatible');
  }
  if (options & INCR && argumentsLeft > 2) {
    throw new RedisError('ERR INCR option supports a single increment-element pair');
  }
}

function updatesOf(args: readonly Buffer[], first: number): ScoredMember[] {
  const updates: ScoredMember[] = [];
  for (let i = first; i < args.length; i += 2) {
    const score = parseDouble(arg(args, i));
    if (score === undefined) throw NOT_A_FLOAT;
    updates.push({ member: arg(args, i + 1), score });
  }
  return updates;
}

/** Returns the new score, or undefined if the options forbid the update. */
function nextScore(options: number, before: number | undefined, given: number): number | undefined {
  if (before === undefined) return options & XX ? undefined : given;
  if (options & NX) return undefined;
  const score = options & INCR ? before + given : given;
  if (Number.isNaN(score)) throw NAN_SCORE;
  if ((options & GT && score <= before) || (options & LT && score >= before)) return undefined;
  return score;
}

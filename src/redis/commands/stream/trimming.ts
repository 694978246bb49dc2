/** The options of XADD and XTRIM that remove old entries: MAXLEN|MINID [=|~] threshold [LIMIT count]. */
import { DEFAULT_SETTINGS } from '../../keyspace/settings.js';
import { RedisError } from '../../protocol/reply.js';
import type { StreamId } from '../../types/stream/stream-id.js';
import type { Stream } from '../../types/stream/stream.js';
import { arg, isWord, positionArg } from '../data-arguments.js';
import { idOf } from './id-arguments.js';

const TWO_RULES = new RedisError(
  'ERR syntax error, MAXLEN and MINID options at the same time are not compatible',
);
const NO_RULE = new RedisError('ERR syntax error, XTRIM must be called with a trimming strategy');
const LIMIT_WITHOUT_RULE = new RedisError(
  'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy',
);
const LIMIT_WITHOUT_TILDE = new RedisError(
  'ERR syntax error, LIMIT cannot be used without the special ~ option',
);
/** Without LIMIT, a trim with `~` removes at most this many full nodes, and at most this many entries. */
const DEFAULT_LIMIT_NODES = 100;
const DEFAULT_LIMIT_MAX = 1_000_000;

export class Trimming {
  #lengthMax: number | undefined;
  #idMin: StreamId | undefined;
  #isApproximate = false;
  #limit: number | undefined;

  get #hasRule(): boolean {
    return this.#lengthMax !== undefined || this.#idMin !== undefined;
  }

  /** Parses the options from `from` on. Returns the index of the first argument that is not an option. @throws RedisError */
  parse(args: readonly Buffer[], from: number): number {
    let i = from;
    for (; i + 1 < args.length; i += 2) {
      const option = arg(args, i);
      if (isWord(option, 'limit')) {
        this.#limit = notNegative(args, i + 1, 'LIMIT');
        continue;
      }
      const isByLength = isWord(option, 'maxlen');
      if (!isByLength && !isWord(option, 'minid')) break;
      if (this.#hasRule) throw TWO_RULES;
      if (i + 2 < args.length) {
        this.#isApproximate = isWord(arg(args, i + 1), '~');
        if (this.#isApproximate || isWord(arg(args, i + 1), '=')) i++;
      }
      if (isByLength) this.#lengthMax = notNegative(args, i + 1, 'MAXLEN');
      else this.#idMin = idOf(arg(args, i + 1));
    }
    return i;
  }

  /** @throws RedisError when the options do not go together */
  check(rule: 'required' | 'optional'): void {
    if (!this.#hasRule && (this.#limit ?? 0) > 0) throw LIMIT_WITHOUT_RULE;
    if (!this.#hasRule && rule === 'required') throw NO_RULE;
    if (this.#limit !== undefined && !this.#isApproximate) throw LIMIT_WITHOUT_TILDE;
  }

  /** Returns how many entries it has removed. */
  apply(stream: Stream, nodeEntriesMax: number): number {
    let count =
      this.#lengthMax === undefined
        ? stream.countBelow(this.#idMin ?? 0n)
        : Math.max(stream.length - this.#lengthMax, 0);
    if (this.#isApproximate) {
      const nodeEntries =
        nodeEntriesMax === 0 ? DEFAULT_SETTINGS.streamNodeEntries : nodeEntriesMax;
      const limit = this.#limit ?? Math.min(DEFAULT_LIMIT_NODES * nodeEntries, DEFAULT_LIMIT_MAX);
      count = stream.countInWholeNodes(limit === 0 ? count : Math.min(count, limit));
    }
    if (count > 0) stream.trim(count);
    return count;
  }
}

function notNegative(args: readonly Buffer[], i: number, option: string): number {
  const value = positionArg(args, i);
  if (value < 0) throw new RedisError(`ERR The ${option} argument must be >= 0.`);
  return value;
}

/** Commands on the entries of a stream: XADD, XTRIM, XDEL, XLEN, XRANGE, XREVRANGE and XSETID. */

import { arg, integerArg, isWord, positionArg, STRING_BYTES_MAX } from '../../arguments/data-arguments.js';
import type { KeyCommand } from '../../command.js';
import { EVENT_STREAM } from '../../keyspace/events.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { DEFAULT_SETTINGS } from '../../keyspace/settings.js';
import { NO_SUCH_KEY, SYNTAX_ERROR, wrongArity } from '../../protocol/error-text.js';
import { NIL_ARRAY, OK, RedisError, type Reply } from '../../protocol/reply.js';
import { fieldsBytes } from '../../types/stream/entry-fields.js';
import { ID_MAX, idText, PART_MAX, streamId, type StreamId } from '../../types/stream/stream-id.js';
import { Stream } from '../../types/stream/stream.js';
import { firstIdOf, idOf, lastIdOf } from './id-arguments.js';
import { entryReply } from './replies.js';
import { openStream, saveStream } from './stream-key.js';

const ZERO_ID = new RedisError('ERR The ID specified in XADD must be greater than 0-0');
const ID_TOO_SMALL = new RedisError('ERR The ID specified in XADD is equal or smaller than the target stream top item');
const EXHAUSTED = new RedisError('ERR The stream has exhausted the last possible ID, unable to add more items');
const TOO_LARGE = new RedisError('ERR Elements are too large to be stored');
const NEGATIVE_ADDED = new RedisError('ERR entries_added must be positive');
const BELOW_DELETED = new RedisError(
  'ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id',
);
const BELOW_TOP = new RedisError('ERR The ID specified in XSETID is smaller than the target stream top item');
const BELOW_LENGTH = new RedisError(
  'ERR The entries_added specified in XSETID is smaller than the target stream length',
);

const TWO_RULES = new RedisError('ERR syntax error, MAXLEN and MINID options at the same time are not compatible');
const NO_RULE = new RedisError('ERR syntax error, XTRIM must be called with a trimming strategy');
const LIMIT_WITHOUT_RULE = new RedisError(
  'ERR syntax error, LIMIT cannot be used without specifying a trimming strategy',
);
const LIMIT_WITHOUT_TILDE = new RedisError('ERR syntax error, LIMIT cannot be used without the special ~ option');
/** Without LIMIT, a trim with `~` removes at most this many full nodes, and at most this many entries. */
const DEFAULT_LIMIT_NODES = 100;
const DEFAULT_LIMIT_MAX = 1_000_000;

/** The ids that `*`, `ms-*` or a plain id allow. The entry gets the lowest that is free. */
function allowedIds(bytes: Buffer | undefined, nowMs: number): [low: StreamId, high: StreamId] {
  if (bytes === undefined || isWord(bytes, '*')) return [streamId(BigInt(nowMs), 0n), ID_MAX];
  const isOpen = isWord(bytes.subarray(-2), '-*') && bytes.indexOf('-') === bytes.length - 2;
  const id = idOf(isOpen ? bytes.subarray(0, -2) : bytes);
  return [id, isOpen ? id + PART_MAX : id];
}

export function xadd(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const trimming = new Trimming();
  let mayCreate = true;
  let idAt = trimming.parse(args, 2);
  while (idAt < args.length && isWord(arg(args, idAt), 'nomkstream')) {
    mayCreate = false;
    idAt = trimming.parse(args, idAt + 1);
  }
  const [low, high] = allowedIds(args[idAt], keyspace.nowMs);
  trimming.check('optional');
  const fields = args.slice(idAt + 1);
  if (fields.length === 0 || fields.length % 2 === 1) throw wrongArity('xadd');
  if (high === 0n) throw ZERO_ID;

  const key = arg(args, 1);
  const collection = keyspace.openOrCreate(key, 'stream');
  if (collection.isNew && !mayCreate) return null;
  const stream = new Stream(collection);
  if (stream.lastId === ID_MAX) throw EXHAUSTED;
  if (stream.lastId >= high) throw ID_TOO_SMALL;
  if (fieldsBytes(fields) > STRING_BYTES_MAX) throw TOO_LARGE;
  const { streamNodeEntries } = keyspace.settings;
  stream.add(low > stream.lastId ? low : stream.lastId + 1n, fields, streamNodeEntries);
  const trimmed = trimming.apply(stream, streamNodeEntries);
  saveStream(keyspace, key, stream, 'xadd');
  if (trimmed > 0) keyspace.notify(EVENT_STREAM, 'xtrim', key);
  return idText(stream.lastId);
}

export function xtrim(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const trimming = new Trimming();
  if (trimming.parse(args, 2) < args.length) throw SYNTAX_ERROR;
  trimming.check('required');
  const stream = openStream(keyspace, arg(args, 1));
  if (stream === undefined) return 0;
  const trimmed = trimming.apply(stream, keyspace.settings.streamNodeEntries);
  if (trimmed > 0) saveStream(keyspace, arg(args, 1), stream, 'xtrim');
  return trimmed;
}

export function xdel(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const stream = openStream(keyspace, arg(args, 1));
  if (stream === undefined) return 0;
  const deleted = stream.delete(args.slice(2).map((bytes) => idOf(bytes)));
  if (deleted > 0) saveStream(keyspace, arg(args, 1), stream, 'xdel');
  return deleted;
}

export function xlen(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  return openStream(keyspace, arg(args, 1))?.length ?? 0;
}

interface Selection {
  readonly stream: Stream;
  readonly ranks: readonly [from: number, to: number];
}

/**
 * Finds the entries of XRANGE or XREVRANGE. Returns undefined if the key does not exist, and NIL_ARRAY for a count
 * of 0.
 */
export function selectEntries(
  keyspace: Keyspace,
  args: readonly Buffer[],
  isReverse: boolean,
): Selection | typeof NIL_ARRAY | undefined {
  const first = firstIdOf(arg(args, isReverse ? 3 : 2));
  const last = lastIdOf(arg(args, isReverse ? 2 : 3));
  let count = Infinity;
  for (let i = 4; i < args.length; i += 2) {
    if (!isWord(arg(args, i), 'count') || i + 1 === args.length) throw SYNTAX_ERROR;
    count = positionArg(args, i + 1);
  }
  const stream = openStream(keyspace, arg(args, 1));
  if (stream === undefined) return undefined;
  if (count <= 0) return NIL_ARRAY;
  const from = stream.countBelow(first);
  const to = stream.countBelow(last + 1n);
  return {
    stream,
    ranks: isReverse ? [Math.max(from, to - count), to] : [from, Math.min(to, from + count)],
  };
}

/** XRANGE and XREVRANGE. */
export function xrange(isReverse: boolean): KeyCommand['run'] {
  return (keyspace, args) => {
    const selected = selectEntries(keyspace, args, isReverse);
    if (selected === undefined || selected === NIL_ARRAY) return selected ?? [];
    const entries = selected.stream.slice(...selected.ranks);
    return (isReverse ? entries.reverse() : entries).map(entryReply);
  };
}

export function xsetid(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const lastId = idOf(arg(args, 2));
  let entriesAdded: bigint | undefined;
  let maxDeletedId = 0n;
  for (let i = 3; i < args.length; i += 2) {
    if (i + 1 === args.length) throw SYNTAX_ERROR;
    if (isWord(arg(args, i), 'entriesadded')) entriesAdded = BigInt(integerArg(args, i + 1));
    else if (isWord(arg(args, i), 'maxdeletedid')) maxDeletedId = idOf(arg(args, i + 1));
    else throw SYNTAX_ERROR;
    if (entriesAdded !== undefined && entriesAdded < 0n) throw NEGATIVE_ADDED;
    if (lastId < maxDeletedId) throw BELOW_DELETED;
  }
  const stream = openStream(keyspace, arg(args, 1));
  if (stream === undefined) throw NO_SUCH_KEY;
  if (lastId < stream.maxDeletedId) {
    throw new RedisError('ERR The ID specified in XSETID is smaller than current max_deleted_entry_id');
  }
  if (stream.countBelow(lastId + 1n) < stream.length) throw BELOW_TOP;
  if (entriesAdded !== undefined && entriesAdded < stream.length) throw BELOW_LENGTH;
  stream.lastId = lastId;
  if (entriesAdded !== undefined) stream.entriesAdded = entriesAdded;
  if (maxDeletedId !== 0n) stream.maxDeletedId = maxDeletedId;
  saveStream(keyspace, arg(args, 1), stream, 'xsetid');
  return OK;
}

/** The options of XADD and XTRIM that remove old entries: MAXLEN|MINID [=|~] threshold [LIMIT count]. */
class Trimming {
  #lengthMax: number | undefined;
  #idMin: StreamId | undefined;
  #isApproximate = false;
  #limit: number | undefined;

  get #hasRule(): boolean {
    return this.#lengthMax !== undefined || this.#idMin !== undefined;
  }

  /**
   * Parses the options from `from` on. Returns the index of the first argument that is not an option. @throws
   * RedisError
   */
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
      const nodeEntries = nodeEntriesMax === 0 ? DEFAULT_SETTINGS.streamNodeEntries : nodeEntriesMax;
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

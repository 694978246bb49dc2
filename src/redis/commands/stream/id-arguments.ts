/** Stream ids as arguments: `ms-seq` or `ms`; in ranges also `-`, `+` and `(id`. */

import { INT64_MIN, isWord } from '../../arguments/data-arguments.js';
import { RedisError } from '../../protocol/reply.js';
import { ID_MAX, PART_MAX, type StreamId, streamId } from '../../types/stream/stream-id.js';

const INVALID_ID = new RedisError('ERR Invalid stream ID specified as stream command argument');
const INVALID_START = new RedisError('ERR invalid start ID for the interval');
const INVALID_END = new RedisError('ERR invalid end ID for the interval');
const ID_CHARACTERS_MAX = 127;
const OPENING_PARENTHESIS = 0x28;

/** Redis falls back on C's strtoull: it allows blanks, a sign and zeros in front, and a negative number wraps. */
function parsePart(text: string): bigint | undefined {
  if (!/^[ \t-\r]*[+-]?\d+$/.test(text)) return undefined;
  const value = BigInt(text);
  if (value >= 0n) return value > PART_MAX ? undefined : value;
  const isPlainNegative = value >= INT64_MIN && text === String(value);
  return isPlainNegative || -value > PART_MAX ? undefined : BigInt.asUintN(64, value);
}

/** Parses an id. Returns undefined if it is invalid. */
export function parseId(bytes: Buffer, missingSeq = 0n): StreamId | undefined {
  if (bytes.length > ID_CHARACTERS_MAX) return undefined;
  const text = bytes.toString('latin1');
  const dash = text.indexOf('-');
  const ms = parsePart(dash < 0 ? text : text.slice(0, dash));
  const seq = dash < 0 ? missingSeq : parsePart(text.slice(dash + 1));
  return ms === undefined || seq === undefined ? undefined : streamId(ms, seq);
}

/** @throws RedisError */
export function idOf(bytes: Buffer, missingSeq = 0n): StreamId {
  const id = parseId(bytes, missingSeq);
  if (id === undefined) throw INVALID_ID;
  return id;
}

/** An id, `-` or `+`. @throws RedisError */
export function boundOf(bytes: Buffer, missingSeq = 0n): StreamId {
  if (isWord(bytes, '-')) return 0n;
  return isWord(bytes, '+') ? ID_MAX : idOf(bytes, missingSeq);
}

/** The lowest id of a range. @throws RedisError */
export function firstIdOf(bytes: Buffer): StreamId {
  if (bytes[0] !== OPENING_PARENTHESIS) return boundOf(bytes);
  const id = idOf(bytes.subarray(1));
  if (id === ID_MAX) throw INVALID_START;
  return id + 1n;
}

/** The highest id of a range. @throws RedisError */
export function lastIdOf(bytes: Buffer): StreamId {
  if (bytes[0] !== OPENING_PARENTHESIS) return boundOf(bytes, PART_MAX);
  const id = idOf(bytes.subarray(1), PART_MAX);
  if (id === 0n) throw INVALID_END;
  return id - 1n;
}

/** Commands that treat strings as bit arrays. Bit 0 is the most significant bit of the first byte. */

import {
  arg,
  clamp,
  integerArg,
  isWord,
  parseInteger,
  positionArg,
  STRING_BYTES_MAX,
} from '../arguments/data-arguments.js';
import { NO_EXPIRY } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { ChunkedString, GROUP_BYTES } from '../keyspace/chunked-string.js';
import { EVENT_GENERIC, EVENT_STRING } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import { type Piece, PlainString, type StringDraft, type StringValue } from '../keyspace/string-value.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { spend } from '../time-slice.js';
import { GROW, keyCommand, ONE_KEY, READ, READ_FAST } from './command-specs.js';

const BIT_NOT_AN_INTEGER = new RedisError('ERR bit is not an integer or out of range');
const OFFSET_NOT_AN_INTEGER = new RedisError('ERR bit offset is not an integer or out of range');
const EMPTY = new PlainString(new Uint8Array(0), NO_EXPIRY);

/** Parses a bit offset, which must lie within a string of the maximum length. @throws RedisError */
export function bitOffset(bytes: Uint8Array, factor = 1): number {
  const value = parseInteger(bytes);
  const offset = value === undefined ? -1 : clamp(value) * factor;
  if (offset < 0 || offset >= 8 * STRING_BYTES_MAX) throw OFFSET_NOT_AN_INTEGER;
  return offset;
}

/** Returns 0 beyond the end of the string. */
function byteAt(string: StringValue | undefined, at: number): number {
  return string?.read(at, at + 1)[0] ?? 0;
}

function setbit(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const key = arg(args, 1);
  const offset = bitOffset(arg(args, 2));
  const bit = integerArg(args, 3, BIT_NOT_AN_INTEGER);
  if (bit !== 0 && bit !== 1) throw BIT_NOT_AN_INTEGER;
  const byte = Math.floor(offset / 8);
  const mask = 0x80 >> (offset & 7);
  const altered = keyspace.alterByte(key, byte, mask, bit === 1);
  if (altered !== undefined) {
    const was = (altered & mask) === 0 ? 0 : 1;
    if (was !== bit) keyspace.notify(EVENT_STRING, 'setbit', key);
    return was;
  }
  const old = keyspace.openString(key);
  const oldByte = byteAt(old, byte);
  const before = (oldByte & mask) === 0 ? 0 : 1;
  if (old !== undefined && byte < old.length && before === bit) return before;
  const draft = keyspace.changeString(key, old, byte + 1);
  draft.write(byte, Uint8Array.of(bit === 1 ? oldByte | mask : oldByte & ~mask));
  draft.save();
  keyspace.notify(EVENT_STRING, 'setbit', key);
  return before;
}

function getbit(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const offset = bitOffset(arg(args, 2));
  const byte = byteAt(keyspace.openString(arg(args, 1)), Math.floor(offset / 8));
  return (byte & (0x80 >> (offset & 7))) === 0 ? 0 : 1;
}

/** Parses the unit of a range: true for BIT, false for BYTE. */
function isInBits(args: readonly Buffer[], i: number): boolean {
  if (i >= args.length) return false;
  if (isWord(arg(args, i), 'bit')) return true;
  if (isWord(arg(args, i), 'byte')) return false;
  throw SYNTAX_ERROR;
}

/** First and last bit of a range of bytes or bits that may count from the end; first > last: nothing. */
function bitRange(start: number, end: number, length: number, inBits: boolean): [number, number] {
  const total = inBits ? 8 * length : length;
  const first = Math.max(0, start < 0 ? total + start : start);
  const last = Math.min(Math.max(0, end < 0 ? total + end : end), total - 1);
  return inBits ? [first, last] : [8 * first, 8 * last + 7];
}

function bitcount(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  if (args.length === 3 || args.length > 5) throw SYNTAX_ERROR;
  const start = args.length > 2 ? positionArg(args, 2) : 0;
  const end = args.length > 2 ? positionArg(args, 3) : -1;
  const inBits = isInBits(args, 4);
  const string = keyspace.openString(arg(args, 1));
  if (string === undefined || (start < 0 && end < 0 && start > end)) return 0;
  const [first, last] = bitRange(start, end, string.length, inBits);
  if (first > last) return 0;
  let count = 0;
  for (const piece of string.pieces(Math.floor(first / 8), Math.floor(last / 8) + 1)) {
    count += countBits(piece.bytes, ...bitsInPiece(piece, first, last));
  }
  return count;
}

/** Cuts a range of bits of the string down to a piece, and makes it relative to the piece. */
function bitsInPiece({ at, bytes }: Piece, first: number, last: number): [number, number] {
  return [Math.max(0, first - 8 * at), Math.min(8 * bytes.length - 1, last - 8 * at)];
}

/** Counts the set bits from bit `first` to bit `last`. */
function countBits(bytes: Uint8Array, first: number, last: number): number {
  if (first > last) return 0;
  const firstByte = Math.floor(first / 8);
  const lastByte = Math.floor(last / 8);
  let count = 0;
  for (let i = firstByte; i <= lastByte; i++) {
    let byte = bytes[i] as number;
    if (i === firstByte) byte &= 0xff >> (first & 7);
    if (i === lastByte) byte &= 0xff00 >> ((last & 7) + 1);
    byte -= (byte >> 1) & 0x55;
    byte = (byte & 0x33) + ((byte >> 2) & 0x33);
    count += (byte + (byte >> 4)) & 0x0f;
  }
  return count;
}

function bitpos(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const bit = positionArg(args, 2);
  if (bit !== 0 && bit !== 1) throw new RedisError('ERR The bit argument must be 1 or 0.');
  if (args.length > 6) throw SYNTAX_ERROR;
  const start = args.length > 3 ? positionArg(args, 3) : 0;
  const inBits = isInBits(args, 5);
  const hasEnd = args.length > 4;
  const end = hasEnd ? positionArg(args, 4) : -1;
  const string = keyspace.openString(arg(args, 1));
  if (string === undefined) return bit === 1 ? -1 : 0;
  const [first, last] = bitRange(start, end, string.length, inBits);
  if (first > last) return -1;
  const found = findInString(string, bit, first, last);
  if (found !== -1) return found;
  // The value counts as padded with zeros, unless an end was given.
  return bit === 0 && !hasEnd ? 8 * string.length : -1;
}

/** Like `findBit`, over the pieces of a string and the zeros between them. */
function findInString(string: StringValue, bit: number, first: number, last: number): number {
  let unseen = first;
  for (const piece of string.pieces(Math.floor(first / 8), Math.floor(last / 8) + 1, true)) {
    if (bit === 0 && unseen < 8 * piece.at) return unseen;
    const found = findBit(piece.bytes, bit, ...bitsInPiece(piece, first, last));
    if (found !== -1) return 8 * piece.at + found;
    unseen = Math.max(unseen, 8 * (piece.at + piece.bytes.length));
  }
  return bit === 0 && unseen <= last ? unseen : -1;
}

/** The first `bit` from bit `first` to bit `last`, or -1. */
function findBit(bytes: Uint8Array, bit: number, first: number, last: number): number {
  const dull = bit === 1 ? 0 : 0xff;
  for (let i = first; i <= last; i++) {
    const byte = bytes[Math.floor(i / 8)] as number;
    if (byte === dull) i += 7 - (i & 7);
    else if (((byte >> (7 - (i & 7))) & 1) === bit) return i;
  }
  return -1;
}

const OPERATIONS = ['and', 'or', 'xor', 'not'] as const;
type Operation = (typeof OPERATIONS)[number];

function bitop(keyspace: Keyspace, args: readonly Buffer[]): Reply {
  const operation = OPERATIONS.find((one) => isWord(arg(args, 1), one));
  if (operation === undefined) throw SYNTAX_ERROR;
  if (operation === 'not' && args.length !== 4) {
    throw new RedisError('ERR BITOP NOT must be called with a single source key.');
  }
  const sources = args.slice(3).map((key) => keyspace.openString(key) ?? EMPTY);
  const length = sources.reduce((max, source) => Math.max(max, source.length), 0);
  const target = arg(args, 2);
  // NOT turns the holes of its source into stored bytes, so it can write far more than it reads.
  if (operation === 'not') keyspace.view.expectBytes?.(length - (sources[0] as StringValue).storedBytes);
  if (length > 0) {
    if (sources.some((source) => source instanceof ChunkedString)) {
      combineInSteps(operation, sources, keyspace.createString(target, length));
    } else {
      keyspace.set(target, combine(operation, sources, 0, length), NO_EXPIRY);
    }
    keyspace.notify(EVENT_STRING, 'set', target);
  } else if (keyspace.delete(target)) {
    keyspace.notify(EVENT_GENERIC, 'del', target);
  }
  return length;
}

/** Fills and saves `target`. It skips the parts where the holes of the sources show that the result is zero. */
function combineInSteps(operation: Operation, sources: readonly StringValue[], target: StringDraft): void {
  const steps: [start: number, end: number][] = [];
  for (let start = 0; start < target.length; start += GROUP_BYTES) {
    const end = Math.min(start + GROUP_BYTES, target.length);
    spend(sources.length);
    const isHole = (source: StringValue): boolean => source.isHole(start, end);
    const isZero = operation === 'and' ? sources.some(isHole) : operation !== 'not' && sources.every(isHole);
    if (!isZero) steps.push([start, end]);
  }
  for (const step of steps) for (const source of sources) source.prefetch(...step);
  for (const [start, end] of steps) target.write(start, combine(operation, sources, start, end));
  target.save();
}

/** Computes the bytes [start, end) of the result. Shorter sources count as continued by zeros. */
function combine(operation: Operation, strings: readonly StringValue[], start: number, end: number): Uint8Array {
  const result = new Uint8Array(end - start);
  for (let at = start; at < end; at += GROUP_BYTES) {
    const stop = Math.min(end, at + GROUP_BYTES);
    const sources = strings.map((string) => string.read(at, stop));
    combineInto(result.subarray(at - start, stop - start), operation, sources);
  }
  return result;
}

function combineInto(result: Uint8Array, operation: Operation, sources: readonly Uint8Array[]): void {
  const { length } = result;
  spend(length);
  result.set(sources[0] as Uint8Array);
  if (operation === 'not') for (let i = 0; i < length; i++) result[i] = ~(result[i] as number);
  for (const source of sources.slice(1)) {
    spend(length);
    const shared = source.length;
    if (operation === 'and') {
      for (let i = 0; i < shared; i++) result[i] = (result[i] as number) & (source[i] as number);
      result.fill(0, shared);
    } else if (operation === 'or') {
      for (let i = 0; i < shared; i++) result[i] = (result[i] as number) | (source[i] as number);
    } else {
      for (let i = 0; i < shared; i++) result[i] = (result[i] as number) ^ (source[i] as number);
    }
  }
}

export const BIT_COMMANDS: readonly KeyCommand[] = [
  keyCommand('setbit', 4, GROW, ONE_KEY, setbit),
  keyCommand('getbit', 3, READ_FAST, ONE_KEY, getbit),
  keyCommand('bitcount', -2, READ, ONE_KEY, bitcount),
  keyCommand('bitpos', -3, READ, ONE_KEY, bitpos),
  keyCommand('bitop', -4, GROW, [2, -1, 1], bitop),
];

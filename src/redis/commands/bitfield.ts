/** BITFIELD: integers of 1 to 64 bits anywhere in a value, highest bit first. */

import { arg, integerArg, isWord, narrow, parseInteger } from '../arguments/data-arguments.js';
import { COUNT_VALUES } from '../backend.js';
import type { KeyCommand } from '../command.js';
import { EVENT_STRING } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { StringDraft, StringValue } from '../keyspace/string-value.js';
import { SYNTAX_ERROR } from '../protocol/error-text.js';
import { RedisError, type Reply } from '../protocol/reply.js';
import { ELEMENT_STEPS, spend } from '../time-slice.js';
import { bitOffset } from './bits.js';
import { GROW, keyCommand, ONE_KEY, READ_FAST } from './command-specs.js';

const INVALID_TYPE = new RedisError(
  'ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.',
);
const HASH = 0x23;
const LETTER_I = 0x69;
const LETTER_U = 0x75;

const OVERFLOWS = ['wrap', 'sat', 'fail'] as const;
type Overflow = (typeof OVERFLOWS)[number];

interface Field {
  readonly isSigned: boolean;
  readonly bits: number;
  readonly offset: number;
}

interface Operation extends Field {
  readonly kind: 'get' | 'set' | 'incrby';
  readonly operand: bigint;
  readonly overflow: Overflow;
}

/** Parses all operations first, so that nothing runs if one of them is invalid. */
function parse(args: readonly Buffer[]): Operation[] {
  const operations: Operation[] = [];
  let overflow: Overflow = 'wrap';
  for (let i = 2; i < args.length;) {
    const word = arg(args, i);
    const left = args.length - i - 1;
    if (isWord(word, 'overflow') && left >= 1) {
      overflow = overflowOf(arg(args, i + 1));
      i += 2;
    } else if (isWord(word, 'get') && left >= 2) {
      operations.push({ kind: 'get', ...fieldOf(args, i), operand: 0n, overflow });
      i += 3;
    } else if ((isWord(word, 'set') || isWord(word, 'incrby')) && left >= 3) {
      const kind = isWord(word, 'set') ? 'set' : 'incrby';
      const field = fieldOf(args, i);
      operations.push({ kind, ...field, operand: BigInt(integerArg(args, i + 3)), overflow });
      i += 4;
    } else {
      throw SYNTAX_ERROR;
    }
  }
  return operations;
}

function overflowOf(word: Uint8Array): Overflow {
  const overflow = OVERFLOWS.find((one) => isWord(word, one));
  if (overflow === undefined) throw new RedisError('ERR Invalid OVERFLOW type specified');
  return overflow;
}

/** The type and offset after the word at `i`. */
function fieldOf(args: readonly Buffer[], i: number): Field {
  const type = arg(args, i + 1);
  const isSigned = type[0] === LETTER_I;
  const bits = parseInteger(type.subarray(1));
  const isType = isSigned || type[0] === LETTER_U;
  if (!isType || typeof bits !== 'number' || bits < 1 || bits > (isSigned ? 64 : 63)) {
    throw INVALID_TYPE;
  }
  const place = arg(args, i + 2);
  const offset = place[0] === HASH ? bitOffset(place.subarray(1), bits) : bitOffset(place);
  return { isSigned, bits, offset };
}

/** The range of the bytes that hold a field. */
function bytesOf({ bits, offset }: Field): [start: number, end: number] {
  return [Math.floor(offset / 8), Math.ceil((offset + bits) / 8)];
}

function readField(string: StringValue | undefined, field: Field): bigint {
  const { isSigned, bits, offset } = field;
  const bytes = string?.read(...bytesOf(field));
  spend(bits * ELEMENT_STEPS);
  let value = 0n;
  for (let i = offset % 8; i < (offset % 8) + bits; i++) {
    const bit = ((bytes?.[i >> 3] ?? 0) >> (7 - (i & 7))) & 1;
    value = (value << 1n) | BigInt(bit);
  }
  return isSigned ? BigInt.asIntN(bits, value) : value;
}

function writeField(draft: StringDraft, field: Field, value: bigint): void {
  const { bits, offset } = field;
  const [start, end] = bytesOf(field);
  const bytes = new Uint8Array(draft.read(start, end));
  let rest = BigInt.asUintN(bits, value);
  for (let i = (offset % 8) + bits - 1; i >= offset % 8; i--) {
    const mask = 0x80 >> (i & 7);
    const byte = bytes[i >> 3] as number;
    bytes[i >> 3] = (rest & 1n) === 1n ? byte | mask : byte & ~mask;
    rest >>= 1n;
  }
  draft.write(start, bytes);
}

/** Returns what a field stores for `value`, or undefined if the value overflows and the mode is FAIL. */
function fit(value: bigint, { isSigned, bits, overflow }: Operation): bigint | undefined {
  const width = BigInt(bits);
  const max = isSigned ? (1n << (width - 1n)) - 1n : (1n << width) - 1n;
  const min = isSigned ? -max - 1n : 0n;
  if (value >= min && value <= max) return value;
  if (overflow === 'fail') return undefined;
  if (overflow === 'sat') return value > max ? max : min;
  return isSigned ? BigInt.asIntN(bits, value) : BigInt.asUintN(bits, value);
}

/**
 * For SET, Redis takes a negative value of an unsigned field for a very large one. It does the same for a signed field
 * when the distance from the value to the maximum does not fit in 64 bits.
 */
function settable({ isSigned, bits, operand }: Operation): bigint {
  const isTooFar = bits < 64 && (1n << BigInt(bits - 1)) - operand > 1n << 63n;
  return isSigned && !isTooFar ? operand : BigInt.asUintN(64, operand);
}

function bitfield(keyspace: Keyspace, args: readonly Buffer[], isReadOnly: boolean): Reply {
  const key = arg(args, 1);
  const operations = parse(args);
  const writes = operations.filter(({ kind }) => kind !== 'get');
  if (isReadOnly && writes.length > 0) {
    throw new RedisError('ERR BITFIELD_RO only supports the GET subcommand');
  }
  if (writes.length === 0) keyspace.view.counting = COUNT_VALUES;
  const old = keyspace.openString(key);
  for (const operation of operations) old?.prefetch(...bytesOf(operation));
  if (writes.length === 0) return operations.map((operation) => narrow(readField(old, operation)));
  const end = writes.reduce((max, field) => Math.max(max, bytesOf(field)[1]), 0);
  // Growing the string counts as a change, even if every operation overflows.
  let isChanged = end > (old?.length ?? 0);
  const draft = keyspace.changeString(key, old, end);
  const replies = operations.map((operation): Reply => {
    const before = readField(draft, operation);
    if (operation.kind === 'get') return narrow(before);
    const isSet = operation.kind === 'set';
    const after = fit(isSet ? settable(operation) : before + operation.operand, operation);
    if (after === undefined) return null;
    writeField(draft, operation, after);
    isChanged ||= after !== before;
    return narrow(isSet ? before : after);
  });
  if (isChanged) {
    draft.save();
    keyspace.notify(EVENT_STRING, 'setbit', key);
  }
  return replies;
}

export const BITFIELD_COMMANDS: readonly KeyCommand[] = [
  keyCommand('bitfield', -2, GROW, ONE_KEY, (keyspace, args) => bitfield(keyspace, args, false)),
  keyCommand('bitfield_ro', -2, READ_FAST, ONE_KEY, (keyspace, args) => bitfield(keyspace, args, true)),
];

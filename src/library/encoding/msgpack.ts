/**
 * The MessagePack encoding, for values that JSON cannot represent: Date, bigint, undefined, Map, Set, bytes and typed
 * arrays. Each value is self-contained; msgpackr's shared record structures are not used. The output uses the standard
 * types, msgpackr's extensions and two more: one for a Map, which msgpackr would decode as an object, and one for a
 * long string whose byte order mark msgpackr would drop.
 *
 * A value that cannot be represented is rejected, never silently omitted.
 */

import {
  isAnyArrayBuffer,
  isBoxedPrimitive,
  isDate,
  isMap,
  isRegExp,
  isSet,
  isWeakMap,
  isWeakSet,
} from 'node:util/types';
import type * as Msgpackr from 'msgpackr';
import * as pack from 'msgpackr/pack';
import { bufferOver } from '../../base/bytes/bytes.js';
import { isBytes, isError } from '../../base/realms.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import { checkMsgpackSize, endangeredHeapBytes } from './decoded-size.js';
import { classOf, lossOfDate, lossOfInstance, LostContentError } from './lost-content.js';
import { checkArrayLengths } from './msgpack-lengths.js';
import { shapedMsgpack } from './shaped/shaped-msgpack.js';

/** The msgpackr entry point without native code and streams. It has no type declarations, hence the cast. */
const { addExtension, Packr } = pack as unknown as typeof Msgpackr;

/** Extension type of a Map: an array of its keys and values in turn; on disk, frozen. */
const MAP_TYPE = 0x4d;
/** Extension type of a long text that begins with a byte order mark: its UTF-8; on disk, frozen. */
const MARKED_TEXT_TYPE = 0x55;
/**
 * msgpackr's extension type of an error: an array of name, message and cause. A `code` may follow.
 */
const ERROR_TYPE = 0x65;
/**
 * MessagePack's extension type of a date. msgpackr keeps its reader under the unsigned number 255, so an extension with
 * this number writes the same type byte and leaves that reader in place.
 */
const TIMESTAMP_TYPE = -1;
/** From this time on, in the year 2106, the seconds of a date need more than 32 bits. */
const LATE_DATE_MS = 2 ** 32 * 1000;
/**
 * The views that msgpackr has a type code for. It writes any other, such as a Float16Array, with a code that it cannot
 * read.
 */
const READABLE_VIEW = /^(?:DataView|(?:(?:Int|Uint)(?:8|16|32)|Uint8Clamped|Float(?:32|64)|Big(?:Int|Uint)64)Array)$/;
const ERROR_CLASSES = [EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError];
/** msgpackr decodes longer texts with a TextDecoder. */
const SHORT_TEXT_BYTES = 64;
/** The one byte that MessagePack never uses as a type. msgpackr would decode it without an error. */
const NEVER_USED = 0xc1;
/**
 * The deepest nesting that a write accepts. Without a limit, the stack would decide, and a process with optimized code
 * could store a value that another process cannot read or export.
 */
const NESTING_MAX = 500;
const RENAME = 'Rename the property, or use a Map';
const [FIXMAP, FIXSTR, ARRAY_16, MAP_16, MAP_32] = [0x80, 0xa0, 0xdc, 0xde, 0xdf];

/** The wrapper that represents a Map during encoding. */
class PackedMap {
  readonly items: readonly unknown[];

  constructor(items: readonly unknown[]) {
    this.items = items;
  }
}

addExtension({
  Class: PackedMap,
  type: MAP_TYPE,
  write: (map: PackedMap) => map.items,
  read: (items: unknown) => mapOf(items),
});

class MarkedText {
  readonly bytes: Uint8Array;

  constructor(text: string) {
    this.bytes = Buffer.from(text);
  }
}

addExtension({
  Class: MarkedText,
  type: MARKED_TEXT_TYPE,
  pack: (text: MarkedText) => text.bytes,
  unpack: (bytes) => Buffer.from(bytes).toString(),
});

/**
 * A date from LATE_DATE_MS on, as a timestamp of 96 bits; on disk, frozen. msgpackr would use 64 bits until the year
 * 2514, and a conditional write would then find the bytes of a stored row different from those of an equal value.
 */
class LateDate {
  readonly bytes = Buffer.alloc(12);

  constructor(ms: number) {
    this.bytes.writeUInt32BE((ms % 1000) * 1_000_000);
    this.bytes.writeBigInt64BE(BigInt(ms) / 1000n, 4);
  }
}

addExtension({ Class: LateDate, type: TIMESTAMP_TYPE, pack: (date: LateDate) => date.bytes });

/** The wrapper that represents an error during encoding. */
class PackedError {
  readonly fields: readonly unknown[];

  constructor(error: Error, depth: number) {
    const { name, message, cause } = error;
    const code = codeOfError(error);
    this.fields = [
      packablePart(name, 'name', 'error', depth),
      packablePart(message, 'message', 'error', depth),
      packablePart(cause, 'cause', 'error', depth),
      ...(code === undefined ? [] : [packablePart(code, 'code', 'error', depth)]),
    ];
  }
}

// msgpackr's own reader loses the message of an AggregateError, and fails on names such as "__proto__".
addExtension({
  Class: PackedError,
  type: ERROR_TYPE,
  write: (error: PackedError) => error.fields,
  read: (fields: unknown) => errorOf(fields),
});

const packr = new Packr({
  ...{ useRecords: false, variableMapSize: true, moreTypes: true, copyBuffers: true },
  // `packable` has called each `toJSON` that counts. msgpackr would store a subclass of Date that has its own as text.
  useToJSON: false,
});

/**
 * `Coder.encode` explains `hasSchema`. `depth` is the number of containers around the value.
 * @throws LostContentError; RangeError if the value is cyclic, too deep or too large
 */
export function encodeMsgpack(value: unknown, hasSchema = false, depth = 0): Uint8Array {
  return packr.pack(packable(value, hasSchema ? 'schema' : 'plain', depth));
}

/**
 * Decodes bytes[start, start + length). The result does not refer to them, because `copyBuffers` is set.
 * @throws Error if the bytes are not valid MessagePack; RangeError if the value cannot fit into the heap
 */
export function decodeMsgpack(bytes: Uint8Array, start = 0, length = bytes.length): unknown {
  const shaped = shapedMsgpack(bytes, start, length);
  return shaped ?? unpackMsgpack(bytes, start, length);
}

/** Like `decodeMsgpack`, but always with msgpackr. */
export function unpackMsgpack(bytes: Uint8Array, start: number, length: number): unknown {
  if (length === 1 && bytes[start] === NEVER_USED) throw new Error('it is no MessagePack');
  // Decoded byte arrays get the class of the input, so pass a plain Uint8Array.
  const plain = new Uint8Array(bytes.buffer, bytes.byteOffset + start, length);
  checkArrayLengths(plain);
  const heapBytes = endangeredHeapBytes(plain.length);
  if (heapBytes !== undefined) checkMsgpackSize(plain, heapBytes);
  return packr.unpack(plain);
}

/** True for the first bytes of the short maps and arrays, and of those with a length of 16 or 32 bits. */
export const isMapOrArray = (type: number): boolean =>
  (type >= FIXMAP && type < FIXSTR) || (type >= ARRAY_16 && type <= MAP_32);

/**
 * Maps each field of an encoded object to the bytes of its name and of its value, which refer to `bytes`.
 * The input must be valid MessagePack. Returns undefined unless it is a standard map.
 */
export function splitMsgpackFields(bytes: Uint8Array): Map<string, [name: Buffer, value: Buffer]> | undefined {
  const type = bytes[0] ?? 0;
  const start = (type & 0xf0) === FIXMAP ? 1 : type === MAP_16 ? 3 : type === MAP_32 ? 5 : 0;
  if (start === 0) return undefined;
  const fields = new Map<string, [Buffer, Buffer]>();
  let name: [text: string, bytes: Buffer] | undefined;
  visitMsgpackItems(bytes, start, (item, part) => {
    if (name !== undefined) fields.set(name[0], [name[1], part]);
    name = name === undefined ? [String(item), part] : undefined;
  });
  return fields;
}

/** Passes each value from the offset `start` on to `visit`, with a view of its bytes. @throws for invalid bytes */
export function visitMsgpackItems(
  bytes: Uint8Array,
  start: number,
  visit: (item: unknown, part: Buffer) => void,
): void {
  const body = bufferOver(bytes.buffer, bytes.byteOffset + start, bytes.length - start);
  if (body.length === 0) return;
  packr.unpackMultiple(body, (item: unknown, from = 0, to = 0) => visit(item, body.subarray(from, to)));
}

/**
 * Encodes an object from its fields, each a name followed by a value. It chooses the shortest header, as
 * `encodeMsgpack` does.
 */
export function joinMsgpackFields(fields: readonly Uint8Array[]): Uint8Array {
  const { length } = fields;
  const [type, lengthBytes] = length < 16 ? [FIXMAP | length, 0] : length < 65_536 ? [MAP_16, 2] : [MAP_32, 4];
  const header = Buffer.alloc(1 + lengthBytes, type);
  if (lengthBytes > 0) header.writeUIntBE(length, 1, lengthBytes);
  return Buffer.concat([header, ...fields]);
}

/** The Coder (encoding.ts) of this encoding. */
export const MSGPACK_CODER = {
  label: 'msgpack',
  numbers: 'msgpack',
  encode: encodeMsgpack,
  decode: decodeMsgpack,
  decodePart: decodeMsgpack,
} as const;

function mapOf(items: unknown): Map<unknown, unknown> {
  if (!Array.isArray(items) || items.length % 2 !== 0) throw new Error('it has half a Map in it');
  const map = new Map<unknown, unknown>();
  for (let i = 0; i < items.length; i += 2) map.set(items[i], items[i + 1]);
  return map;
}

/**
 * Returns the `code` that is stored with an error. A code of another type is dropped, so that it cannot make the write
 * fail.
 */
export function codeOfError(error: object): string | number | undefined {
  const { code } = error as { code?: unknown };
  return typeof code === 'number' || (typeof code === 'string' && isUtf8Text(code)) ? code : undefined;
}

function errorOf(fields: unknown): Error {
  const [name, message, cause, code] = fields as [string, string, unknown, unknown];
  const error =
    name === 'AggregateError'
      ? new AggregateError([], message, { cause })
      : new (ERROR_CLASSES.find((one) => one.name === name) ?? Error)(message, { cause });
  if (error.name !== name) error.name = name;
  return code === undefined ? error : Object.assign(error, { code });
}

/**
 * Where a part of a value lies: in a row without a schema, in one with a schema, or in an error. An instance in an
 * error may lose its content, because a program that records a failure must not fail again.
 */
type Setting = 'plain' | 'schema' | 'error';

/** Like `packable`, for a part of a container at `depth`. It adds `step` to the path of a refusal. */
function packablePart(value: unknown, step: unknown, setting: Setting, depth: number): unknown {
  if (depth >= NESTING_MAX) throw new RangeError(`it is cyclic, or nested more than ${NESTING_MAX} levels deep`);
  try {
    return packable(value, setting, depth + 1);
  } catch (error) {
    throw error instanceof LostContentError ? error.within([step]) : error;
  }
}

/**
 * Converts the parts of a value that msgpackr would alter or drop into forms that it preserves. Copies only if
 * something changes.
 */
function packable(value: unknown, setting: Setting, depth: number): unknown {
  // V8 compiles these comparisons to type checks, whereas a switch would compute the name of the type.
  if (typeof value === 'string') return packableText(value);
  if (typeof value === 'object') return value === null ? null : packableObject(value, setting, depth);
  if (typeof value === 'function' || typeof value === 'symbol') throw new LostContentError(`a ${typeof value}`);
  return value;
}

/** Returns the text. @throws LostContentError if it has no UTF-8 */
export function wholeText(text: string): string {
  if (!isUtf8Text(text)) throw new LostContentError('half of a surrogate pair', 'Call toWellFormed on the text');
  return text;
}

function packableText(text: string): string | MarkedText {
  const isMarked = wholeText(text).startsWith('\uFEFF') && Buffer.byteLength(text) > SHORT_TEXT_BYTES;
  return isMarked ? new MarkedText(text) : text;
}

function packableObject(value: object, setting: Setting, depth: number): unknown {
  if (Array.isArray(value)) return packableItems(value, setting, depth);
  if (Object.getPrototypeOf(value) === Object.prototype) return packableRecord(value, setting, false, depth);
  if (isMap(value)) {
    return new PackedMap(
      [...value].flatMap((entry) => entry.map((part) => packablePart(part, entry[0], setting, depth))),
    );
  }
  if (isSet(value)) return new Set(packableItems([...value], setting, depth));
  if (isBoxedPrimitive(value)) return packable(value.valueOf(), setting, depth);
  if (isWeakMap(value) || isWeakSet(value)) throw new LostContentError('a weak collection');
  return packableBuiltIn(value, depth) ?? packableRecord(value, setting, setting !== 'error', depth);
}

/**
 * Recreates a built-in object of another realm or of a subclass, because msgpackr matches by class. Undefined for other
 * objects. A type that is added here also belongs into `isBuiltIn`.
 */
function packableBuiltIn(value: object, depth: number): object | undefined {
  // A Buffer is encoded as the standard bin type, which other languages can read, unlike the Uint8Array extension.
  if (isBytes(value)) return bufferOver(value.buffer, value.byteOffset, value.length);
  if (isDate(value)) {
    const loss = lossOfDate(value);
    if (loss !== undefined) throw loss;
    if (value.getTime() >= LATE_DATE_MS) return new LateDate(value.getTime());
    // eslint-disable-next-line no-restricted-globals -- a value of the caller, not the time
    return value instanceof Date ? value : new Date(value);
  }
  if (isAnyArrayBuffer(value)) return new Uint8Array(value).slice().buffer;
  if (ArrayBuffer.isView(value)) {
    const kind = (value as Int8Array)[Symbol.toStringTag];
    if (!READABLE_VIEW.test(kind)) throw new LostContentError(`a ${kind}`);
    const View = globalThis[kind];
    if (value.constructor === View) return value;
    return new View(new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice().buffer);
  }
  if (isRegExp(value)) return new RegExp(wholeText(value.source), value.flags);
  return isError(value) ? new PackedError(value, depth) : undefined;
}

/** True for the objects that the encoding judges by their type, and never stores as their fields or by `toJSON`. */
export const isBuiltIn = (value: object): boolean =>
  isDate(value) ||
  ArrayBuffer.isView(value) ||
  isMap(value) ||
  isSet(value) ||
  isError(value) ||
  isRegExp(value) ||
  isAnyArrayBuffer(value) ||
  isWeakMap(value) ||
  isWeakSet(value);

function packableRecord(value: object, setting: Setting, mayHideContent: boolean, depth: number): unknown {
  const content = contentOfRecord(value, setting === 'schema', mayHideContent);
  if (content === OWN_FIELDS) return packableFields(value as Record<string, unknown>, setting, depth);
  return packable(content, setting, depth);
}

/** The result of `contentOfRecord` for an object that is stored as its own enumerable fields. */
export const OWN_FIELDS = Symbol('own fields');

/**
 * Returns OWN_FIELDS, or the result of `toJSON`. `mayHideContent` is true for an instance that must have its content in
 * its fields, unless it has `toJSON`. @throws LostContentError
 */
export function contentOfRecord(value: object, hasSchema: boolean, mayHideContent: boolean): unknown {
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON !== 'function') {
    const loss = mayHideContent ? lossOfInstance(value) : undefined;
    if (loss !== undefined) throw loss;
    return OWN_FIELDS;
  }
  const converted: unknown = toJSON.call(value);
  if (hasSchema && (typeof converted !== 'object' || converted === null)) {
    const form = typeof converted === 'string' ? 'text' : 'a primitive';
    throw new LostContentError(
      `this ${classOf(value)}, which a read would return as ${form}`,
      `Let the schema take and store ${form}, and create the object after a read`,
    );
  }
  return converted;
}

/** @throws LostContentError if a property with this name would not be read back */
export function checkName(name: string): void {
  // Decoders rename this property to prevent prototype pollution, so it would not round-trip.
  if (name === '__proto__') throw new LostContentError('a property __proto__', RENAME);
  if (packableText(name) !== name) {
    throw new LostContentError('a long property name that begins with a byte order mark', RENAME);
  }
}

function packableItems(items: readonly unknown[], setting: Setting, depth: number): readonly unknown[] {
  let changed: unknown[] | undefined;
  for (let i = 0; i < items.length; i++) {
    const item = packablePart(items[i], i, setting, depth);
    if (Object.is(item, items[i])) continue;
    changed ??= [...items];
    changed[i] = item;
  }
  return changed ?? items;
}

function packableFields(fields: Readonly<Record<string, unknown>>, setting: Setting, depth: number): object {
  let changed: Record<string, unknown> | undefined;
  // In this form of loop, V8 reads each property by its position, and does not look up its name.
  for (const name in fields) {
    if (!Object.prototype.hasOwnProperty.call(fields, name)) continue;
    checkName(name);
    const field = packablePart(fields[name], name, setting, depth);
    if (Object.is(field, fields[name])) continue;
    changed ??= { ...fields };
    changed[name] = field;
  }
  return changed ?? fields;
}

/**
 * The shaped decoder (shapes.ts) of MessagePack. It reads the types that JSON has, dates, and properties that are
 * undefined.
 */

import { asciiText, BYTES, CURSOR, utf8Text, VIEW } from './row.js';
import { Shape } from './shape.js';
import { DEPTH_MAX, FIELDS_MAX, Shapes } from './shapes.js';

const FIXMAP = 0x80;
const FIXARRAY = 0x90;
const FIXSTR = 0xa0;
const NIL = 0xc0;
const STR_8 = 0xd9;
const ARRAY_16 = 0xdc;
const MAP_16 = 0xde;
const NEGATIVE_FIXINT = 0xe0;
/** The extension type of a date, and the three bytes with which msgpackr stores undefined. */
const TIMESTAMP = 0xff;
const UNDEFINED = 0xd4_00_00;
/** msgpackr drops a byte order mark from some strings. */
const BYTE_ORDER_MARK = 0xef_bb_bf;
/** msgpackr stores the numbers of an array without boxes, which matters for a long one. */
const NUMBERS_MAX = 32;

export const MSGPACK_SHAPES = new Shapes(
  { readValue, readString, readNumber: readValue, passUndefined, passEnd, readFields },
  false,
);

/** Decodes source[start, start + length). Returns undefined if msgpackr has to do it. */
export function shapedMsgpack(source: Uint8Array, start: number, length: number): unknown {
  const type = source[start] as number;
  const isNested = (type >= FIXMAP && type < FIXSTR) || type === MAP_16 || type === ARRAY_16;
  return isNested ? MSGPACK_SHAPES.decode(source, start, length) : undefined;
}

function readValue(start: number, place: Shape, depth: number): unknown {
  if (start >= CURSOR.end) return undefined;
  const type = BYTES[start] as number;
  const at = start + 1;
  if (type >= FIXSTR && type < NIL) return readText(at, type - FIXSTR);
  CURSOR.at = at;
  if (type < FIXMAP) return type;
  if (type < FIXARRAY) return readObject(at, type - FIXMAP, place, depth);
  if (type < FIXSTR) return readArray(at, type - FIXARRAY, place, depth);
  if (type >= NEGATIVE_FIXINT) return type - 0x100;
  if (type === MAP_16) return readObject(at + 2, VIEW.getUint16(at), place, depth);
  if (type === ARRAY_16) return readArray(at + 2, VIEW.getUint16(at), place, depth);
  return readScalar(type, at);
}

function readString(at: number, place: Shape, depth: number): unknown {
  const type = BYTES[at] as number;
  return type >= FIXSTR && type < NIL ? readText(at + 1, type - FIXSTR) : readValue(at, place, depth);
}

function readScalar(type: number, at: number): unknown {
  switch (type) {
    case NIL:
      return null;
    case 0xc2:
      return false;
    case 0xc3:
      return true;
    case 0xcb:
      return passed(8, VIEW.getFloat64(at));
    case 0xcc:
      return passed(1, VIEW.getUint8(at));
    case 0xcd:
      return passed(2, VIEW.getUint16(at));
    case 0xce:
      return passed(4, VIEW.getUint32(at));
    case 0xd0:
      return passed(1, VIEW.getInt8(at));
    case 0xd1:
      return passed(2, VIEW.getInt16(at));
    case 0xd2:
      return passed(4, VIEW.getInt32(at));
    case 0xd6:
      return dateOf(at, passed(5, 1000 * VIEW.getUint32(at + 1)));
    case 0xd7: {
      // The upper 30 bits are nanoseconds, and the other 34 are seconds.
      const upper = VIEW.getUint32(at + 1);
      const seconds = (upper & 3) * 2 ** 32 + VIEW.getUint32(at + 5);
      return dateOf(at, passed(9, (upper >>> 2) / 1e6 + 1000 * seconds));
    }
    case STR_8:
      return readText(at + 1, VIEW.getUint8(at));
    case 0xda:
      return readText(at + 2, VIEW.getUint16(at));
    default:
      return undefined;
  }
}

/** Moves the cursor past the bytes of a number. */
function passed(bytes: number, value: number): number {
  CURSOR.at += bytes;
  return value;
}

/** `at` is the offset of the extension type. */
function dateOf(at: number, ms: number): Date | undefined {
  // eslint-disable-next-line no-restricted-globals -- a stored value, not the time
  return BYTES[at] === TIMESTAMP ? new Date(ms) : undefined;
}

function readText(start: number, length: number): string | undefined {
  const end = start + length;
  if (end > CURSOR.end) return undefined;
  CURSOR.at = end;
  let at = start;
  let bits = 0;
  for (; at + 4 <= end; at += 4) bits |= VIEW.getInt32(at, true);
  bits |= VIEW.getInt32(at, true) & ((1 << (8 * (end - at))) - 1);
  if ((bits & 0x8080_8080) === 0) return asciiText(start, end);
  return VIEW.getUint32(start) >>> 8 === BYTE_ORDER_MARK ? undefined : utf8Text(start, end);
}

function readArray(start: number, count: number, place: Shape, depth: number): unknown {
  if (depth === DEPTH_MAX || start + count > CURSOR.end) return undefined;
  const items = new Array<unknown>(count);
  CURSOR.at = start;
  for (let i = 0; i < count; i++) {
    const item = readValue(CURSOR.at, place, depth + 1);
    if (item === undefined || (count > NUMBERS_MAX && typeof item === 'number')) return undefined;
    items[i] = item;
  }
  return items;
}

function readObject(start: number, count: number, place: Shape, depth: number): unknown {
  if (depth === DEPTH_MAX || count > FIELDS_MAX) return undefined;
  CURSOR.at = start;
  if (count === 0) return {};
  const empty = (place.inner ??= new Shape());
  if (empty.trace !== undefined) return empty.trace(start, undefined, depth + 1, count);
  return readFields(start, empty, new Array<unknown>(count), depth + 1, count);
}

function readFields(start: number, from: Shape, values: unknown[], depth: number, count: number): object | undefined {
  let shape = from;
  for (let at = start; !passEnd(at, shape.fields, count); at = CURSOR.at) {
    if (shape !== from && shape.trace !== undefined) return shape.trace(at, values, depth, count);
    const next: Shape | undefined = shape.successorAt(VIEW, at) ?? learnName(shape, at);
    if (next === undefined) return undefined;
    CURSOR.names++;
    const value = readValue(at + next.length, next, depth);
    if (value === undefined && !passUndefined(at + next.length)) return undefined;
    values[shape.fields] = value;
    shape = next;
  }
  return MSGPACK_SHAPES.objectOf(shape, values, from);
}

function passEnd(at: number, fields: number, count: number): boolean {
  CURSOR.at = at;
  return fields === count;
}

function passUndefined(at: number): boolean {
  CURSOR.at = at + 3;
  return at + 3 <= CURSOR.end && VIEW.getUint32(at) >>> 8 === UNDEFINED;
}

function learnName(shape: Shape, at: number): Shape | undefined {
  const type = BYTES[at] as number;
  const isText = (type >= FIXSTR && type < NIL) || type === STR_8;
  const name = MSGPACK_SHAPES.mayLearn && isText ? readValue(at, shape, 0) : undefined;
  return typeof name === 'string' ? MSGPACK_SHAPES.learn(shape, name, at, CURSOR.at) : undefined;
}

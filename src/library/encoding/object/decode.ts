/**
 * Reads the encoding `object` (format.ts). One native call makes the text of a piece, and its strings are slices of
 * that text. A frequent shape gets a compiled literal, and later a trace (shaped/compiler.ts). Any other shape is read
 * without generated code.
 *
 * Malformed bytes give an error or some value. The work is linear in the length of the row, because each value takes a
 * tag, and no array or object begins beyond the body.
 */

import { endangeredHeapBytes } from '../decoded-size.js';
import { isMapOrArray, unpackMsgpack } from '../msgpack.js';
import { TRACE_USES } from '../shaped/compiler.js';
import type { Shape } from '../shaped/shape.js';
import { closeRow, enterPiece, openRow, releaseRow, ROW } from './cursor.js';
import { checkObjectSize } from './decoded-size.js';
import {
  BIGINT,
  BINARY,
  DATE,
  DEPTH_MAX,
  DICTIONARY,
  FALSE,
  FLOAT_64,
  INT_16,
  INT_32,
  LONG_ARRAY,
  LONG_STRING,
  malformed,
  MARK,
  NEXT_PIECE,
  NULL,
  PACKED,
  SHAPED,
  SHORT_ARRAY,
  SMALL_INTEGER,
  TRUE,
  UNDEFINED,
} from './format.js';
import { checkedName, LITERAL_USES, OBJECT_COMPILER, ROW_SHAPES } from './shape-list.js';
import { compileObjectTrace } from './trace.js';

/** The process may forbid code generation. */
const CODE = { isForbidden: false };

/**
 * Decodes bytes[start, start + length). The result does not refer to them.
 * @throws Error if the bytes are malformed; RangeError if the value cannot fit into the heap
 */
export function decodeObject(bytes: Uint8Array, start = 0, length = bytes.length): unknown {
  if (length === 0 || bytes[start] !== MARK) return decodeOther(bytes, start, length);
  OBJECT_COMPILER.countRow();
  try {
    openRow(bytes, start, length);
    const heapBytes = endangeredHeapBytes(length);
    if (heapBytes !== undefined) checkObjectSize(heapBytes);
    if (ROW.pieceEnd < ROW.end) enterPiece();
    const value = readValue(0);
    closeRow();
    return value;
  } finally {
    releaseRow();
  }
}

/**
 * The encoder never stores a map or an array of MessagePack as a whole value. Such a row belongs to the encoding
 * `msgpack`, and if it were accepted, no `ifValue` would ever match it.
 */
function decodeOther(bytes: Uint8Array, start: number, length: number): unknown {
  const type = length === 0 ? 0 : (bytes[start] as number);
  if (isMapOrArray(type)) throw new Error('it looks like a value of the encoding msgpack');
  return unpackMsgpack(bytes, start, length);
}

/** `depth` is the number of arrays and objects around the value. */
export function readValue(depth: number): unknown {
  const { at, view } = ROW;
  const tag = view.getUint8(at);
  ROW.at = at + 1;
  if (tag < SMALL_INTEGER) return readString(tag);
  if (tag < SHAPED) return tag - SMALL_INTEGER;
  if (tag < SHORT_ARRAY) return readShaped(tag - SHAPED, depth + 1);
  if (tag < NULL) return readArray(tag - SHORT_ARRAY, depth + 1);
  return readOther(tag, depth);
}

function readOther(tag: number, depth: number): unknown {
  const { view } = ROW;
  switch (tag) {
    case NULL:
      return null;
    case FALSE:
      return false;
    case TRUE:
      return true;
    case UNDEFINED:
      return undefined;
    case NEXT_PIECE:
      enterPiece();
      return readValue(depth);
    case INT_16:
      return view.getInt16(pass(2), true);
    case INT_32:
      return view.getInt32(pass(4), true);
    case FLOAT_64:
      return view.getFloat64(pass(8), true);
    case DATE:
      return dateOf(view.getFloat64(pass(8), true));
    case BIGINT:
      return view.getBigInt64(pass(8), true);
    case LONG_STRING:
      return readString(readLength());
    case LONG_ARRAY:
      return readLongArray(readLength(), depth + 1);
    case DICTIONARY:
      return readDictionary(readLength(), depth + 1);
    case BINARY:
    case PACKED:
      return readSized(tag, readLength());
    default:
      return malformed();
  }
}

/** Moves the cursor past an operand, and returns its offset. */
function pass(bytes: number): number {
  const { at } = ROW;
  ROW.at = at + bytes;
  return at;
}

function readLength(): number {
  const length = ROW.view.getUint32(pass(4), true);
  return length <= ROW.end ? length : malformed();
}

/** A string that reaches beyond its piece is cut short, and `enterPiece` or `closeRow` then refuses the row. */
function readString(length: number): string {
  const { textAt } = ROW;
  ROW.textAt = textAt + length;
  return ROW.text.substring(textAt, textAt + length);
}

function dateOf(ms: number): Date {
  // eslint-disable-next-line no-restricted-globals -- a stored value, not the time
  const date = new Date(ms);
  return date.getTime() === ms ? date : malformed();
}

function readSized(tag: typeof BINARY | typeof PACKED, length: number): unknown {
  const start = pass(length);
  if (start + length > ROW.bodyEnd) malformed();
  if (tag === BINARY) return new Uint8Array(ROW.bytes.subarray(start, start + length));
  // The shaped decoder of MessagePack would copy its input over the row.
  return unpackMsgpack(ROW.bytes, start, length);
}

function checkArray(length: number, depth: number): void {
  ROW.elementsLeft -= length;
  if (depth > DEPTH_MAX || ROW.elementsLeft < 0) malformed();
}

function readArray(length: number, depth: number): unknown[] {
  checkArray(length, depth);
  if (length === 0) return [];
  const items = new Array<unknown>(length);
  for (let i = 0; i < length; i++) items[i] = readValue(depth);
  return items;
}

/**
 * V8 stores numbers without boxes only if the code that allocates and fills the array has never seen other values. So
 * the leading numbers of a long array, such as a vector, have a loop of their own.
 */
function readLongArray(length: number, depth: number): unknown[] {
  if (!isAtNumber()) return readArray(length, depth);
  checkArray(length, depth);
  const numbers = new Array<unknown>(length);
  let i = 0;
  for (; i < length && isAtNumber(); i++) numbers[i] = readValue(depth);
  if (i === length) return numbers;
  const items = numbers.slice();
  for (; i < length; i++) items[i] = readValue(depth);
  return items;
}

function isAtNumber(): boolean {
  const tag = ROW.bytes[ROW.at] ?? NULL;
  return (tag >= SMALL_INTEGER && tag < SHAPED) || (tag >= INT_16 && tag <= FLOAT_64);
}

function readDictionary(count: number, depth: number): object {
  if (depth > DEPTH_MAX || ROW.at + 2 * count > ROW.bodyEnd) malformed();
  const object: Record<string, unknown> = {};
  for (let i = 0; i < count; i++) object[checkedName(readValue(depth))] = readValue(depth);
  return object;
}

function readShaped(index: number, depth: number): object {
  if (depth > DEPTH_MAX || index >= ROW.shapeCount || ROW.at > ROW.bodyEnd) malformed();
  const shape = ROW_SHAPES[index] as Shape;
  const { trace, make, fields } = shape;
  if (trace !== undefined) return trace(ROW.at, undefined, depth, fields) as object;
  if (make === undefined) return readWithoutCode(shape, depth);
  const values = new Array<unknown>(fields);
  for (let i = 0; i < fields; i++) values[i] = readValue(depth);
  if (++shape.uses >= TRACE_USES) compileFor(shape, values);
  return make(values);
}

function readWithoutCode(shape: Shape, depth: number): object {
  const object: Record<string, unknown> = {};
  for (const name of shape.names) object[name] = readValue(depth);
  // A shape without stored bytes is not remembered, so its code would serve only one row.
  if (shape.length > 0 && ++shape.uses >= LITERAL_USES) compileFor(shape, undefined);
  return object;
}

/** Compiles the trace for values like those of `sample`, or without a sample the literal. */
function compileFor(shape: Shape, sample: unknown[] | undefined): void {
  if (CODE.isForbidden) return;
  try {
    if (sample === undefined) OBJECT_COMPILER.compileLiteral(shape);
    else OBJECT_COMPILER.compileTrace(shape, shape.fields, () => compileObjectTrace(shape.names, sample, readValue));
  } catch (error) {
    // A caller that is close to the end of its stack gets a RangeError, which says nothing about later rows.
    CODE.isForbidden = !(error instanceof RangeError);
  }
}

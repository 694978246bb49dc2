/**
 * Ordered keys: null, booleans, numbers, bigints, dates, texts, bytes, and tuples of all of these, as bytes that sort
 * as the values do. Stored keys have this layout: docs/internals/formats/ordered-key.md. Bytes 0 and 1, which take two
 * bytes in a stored key, occur nowhere, nor does 255 at the beginning.
 *
 *   null, false, true   head
 *   number, bigint      ordered-number.ts
 *   date                head, its milliseconds as a number
 *   text, bytes         head, the bytes with 0 to 3 escaped, END
 *   tuple               head, its elements, END
 *
 * At the end of a key the END of the outermost value is left out. So the key of a tuple is what the keys of all longer
 * tuples that begin with it begin with, and the same holds for texts.
 */

import { isDate } from 'node:util/types';
import { KEY_TUPLES_DEPTH_MAX } from '../../base/limits.js';
import { END_IS_NO_KEY, isPrefixEnd } from '../../base/prefix-end.js';
import { isBytes } from '../../base/realms.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import { KeyReader } from './key-reader.js';
import { KeyWriter } from './key-writer.js';
import { readNumber, writeBigint, writeNumber } from './ordered-number.js';
import { decodeText } from './shaped/short-text.js';

/** A key of the encoding `ordered`. Numbers and dates sort by value, and arrays element by element. */
export type OrderedKey = null | boolean | number | bigint | Date | string | Uint8Array | readonly OrderedKey[];

/** Head bytes, frozen on disk. The unused values are reserved for future types. */
const END = 0x02;
const ESCAPE = 0x03;
const NULL = 0x04;
const FALSE = 0x05;
const TRUE = 0x06;
const DATE = 0xa0;
const TEXT = 0xb0;
const BYTES = 0xc0;
const TUPLE = 0xd0;

/** A type of value. The head bytes of its values lie from `start` up to but excluding `end`. */
export interface ValueType {
  /** The name of the type in a message, with its article. */
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

const VALUE_TYPES: readonly ValueType[] = [
  { name: 'null', start: NULL, end: FALSE },
  { name: 'a boolean', start: FALSE, end: TRUE + 1 },
  { name: 'a number', start: TRUE + 1, end: DATE },
  { name: 'a date', start: DATE, end: TEXT },
  { name: 'a string', start: TEXT, end: BYTES },
  { name: 'bytes', start: BYTES, end: TUPLE },
  { name: 'a tuple', start: TUPLE, end: 0x100 },
];

/** Returns the type of the value that begins with this byte. Numbers and bigints are one type. */
export const valueTypeOf = (head: number): ValueType => VALUE_TYPES.find(({ end }) => head < end) as ValueType;

/** A byte up to ESCAPE is written as ESCAPE, followed by the byte plus this offset. */
const ESCAPED_BY = 4;
const ASCII_END = 0x80;

/** @throws TypeError, RangeError with what is wrong */
export function encodeOrdered(value: unknown): Uint8Array {
  const writer = new KeyWriter();
  if (typeof value === 'string') writeText(writer, value);
  else if (isBytes(value)) writeBytes(writer, value, BYTES);
  else if (Array.isArray(value)) writeTuple(writer, value, 1);
  else write(writer, value, 0);
  return writer.end();
}

/** Begins a key that is a tuple, for a caller that has no array of its elements. The key needs no end. */
export function beginTuple(writer: KeyWriter): void {
  writer.byte(TUPLE);
}

/** Appends an element to the key that `beginTuple` has begun. @throws TypeError, RangeError */
export function appendElement(writer: KeyWriter, value: unknown): void {
  write(writer, value, 1);
}

/** Like `appendElement` for bytes[start, end). @throws RangeError */
export function appendBytes(writer: KeyWriter, bytes: Uint8Array, start: number, end: number): void {
  writeBytes(writer, bytes, BYTES, start, end);
  writer.byte(END);
}

function write(writer: KeyWriter, value: unknown, depth: number): void {
  switch (typeof value) {
    case 'number':
      return writeNumber(writer, value);
    case 'string':
      writeText(writer, value);
      return writer.byte(END);
    case 'boolean':
      return writer.byte(value ? TRUE : FALSE);
    case 'bigint':
      return writeBigint(writer, value);
    case 'object':
      return writeObject(writer, value, depth);
    default:
      throw new TypeError(`it has ${value === undefined ? 'undefined' : `a ${typeof value}`} in it`);
  }
}

function writeObject(writer: KeyWriter, value: object | null, depth: number): void {
  if (value === null) return writer.byte(NULL);
  if (Array.isArray(value)) writeTuple(writer, value, depth + 1);
  else if (isBytes(value)) writeBytes(writer, value, BYTES);
  else if (isDate(value)) return writeDate(writer, value);
  else if (isPrefixEnd(value)) throw new TypeError(END_IS_NO_KEY);
  else throw new TypeError('it has an object in it that is no array, date or Uint8Array');
  writer.byte(END);
}

function writeDate(writer: KeyWriter, date: Date): void {
  const ms = date.getTime();
  if (Number.isNaN(ms)) throw new TypeError('it has an invalid date in it');
  writer.byte(DATE);
  writeNumber(writer, ms);
}

/** Writes a tuple without its END byte. */
function writeTuple(writer: KeyWriter, elements: readonly unknown[], depth: number): void {
  if (depth > KEY_TUPLES_DEPTH_MAX) {
    throw new RangeError(`it has tuples in each other more than ${KEY_TUPLES_DEPTH_MAX} deep`);
  }
  writer.byte(TUPLE);
  for (let i = 0; i < elements.length; i++) write(writer, elements[i], depth);
}

/** Writes a string without its END byte. */
function writeText(writer: KeyWriter, text: string): void {
  const target = writer.reserve(1 + text.length);
  let at = writer.length;
  target[at++] = TEXT;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    target[at++] = code;
    if (code > ESCAPE && code < ASCII_END) continue;
    if (!isUtf8Text(text)) throw new TypeError('it has half of a surrogate pair, which has no UTF-8');
    return writeBytes(writer, Buffer.from(text), TEXT);
  }
  writer.endAt(at);
}

/** Writes bytes[start, end) with escapes, but without the END byte. */
function writeBytes(writer: KeyWriter, bytes: Uint8Array, head: number, start = 0, end = bytes.length): void {
  let target = writer.reserve(1 + end - start);
  let at = writer.length;
  target[at++] = head;
  for (let i = start; i < end; i++) {
    let byte = bytes[i] as number;
    if (byte <= ESCAPE) {
      writer.endAt(at);
      target = writer.reserve(1 + end - i);
      target[at++] = ESCAPE;
      byte += ESCAPED_BY;
    }
    target[at++] = byte;
  }
  writer.endAt(at);
}

/**
 * Decodes bytes[start, start + length). The result does not refer to them.
 * @throws Error with the reason if `encodeOrdered` cannot have produced these bytes
 */
export function decodeOrdered(bytes: Uint8Array, start = 0, length = bytes.length): OrderedKey {
  const reader = new KeyReader(bytes, start, start + length);
  const value = read(reader, 0);
  if (!reader.isAtEnd) throw new Error(`something follows byte ${reader.at - start - 1}, where it ends`);
  return value;
}

function read(reader: KeyReader, depth: number): OrderedKey {
  const head = reader.byte();
  const number = readNumber(reader, head);
  if (number !== undefined) return number;
  switch (head) {
    case NULL:
      return null;
    case FALSE:
      return false;
    case TRUE:
      return true;
    case DATE:
      return readDate(reader);
    case TEXT:
      return readEscaped(reader, depth, decodeText);
    case BYTES:
      return readEscaped(reader, depth, copyOfPart);
    case TUPLE:
      return readTuple(reader, depth + 1);
    default:
      throw reader.corruption();
  }
}

function readDate(reader: KeyReader): Date {
  const ms = readNumber(reader, reader.byte());
  // eslint-disable-next-line no-restricted-globals -- a stored date, not the current time
  const date = typeof ms === 'number' ? new Date(ms) : undefined;
  if (date === undefined || date.getTime() !== ms) throw reader.corruption();
  return date;
}

function readTuple(reader: KeyReader, depth: number): OrderedKey[] {
  if (depth > KEY_TUPLES_DEPTH_MAX) throw reader.corruption();
  const elements: OrderedKey[] = [];
  while (!isOver(reader, depth - 1)) elements.push(read(reader, depth));
  return elements;
}

/**
 * Returns true at the end of a value. The outermost value ends with the key; a nested one ends with END, which is
 * consumed.
 */
function isOver(reader: KeyReader, depth: number): boolean {
  if (depth === 0) return reader.isAtEnd;
  if (reader.isAtEnd || reader.bytes[reader.at] !== END) return false;
  reader.at++;
  return true;
}

const copyOfPart = (bytes: Uint8Array, start: number, length: number): Uint8Array =>
  new Uint8Array(bytes.subarray(start, start + length));

/** Reads a string or bytes. `decode` receives them without their escapes. */
function readEscaped<T>(
  reader: KeyReader,
  depth: number,
  decode: (bytes: Uint8Array, start: number, length: number) => T,
): T {
  const { bytes, at } = reader;
  let end = at;
  while (end < reader.end && (bytes[end] as number) > ESCAPE) end++;
  reader.at = end;
  if (isOver(reader, depth)) return decode(bytes, at, end - at);
  const found = [...bytes.subarray(at, end)];
  while (!isOver(reader, depth)) {
    const byte = reader.byte();
    found.push(byte === ESCAPE ? reader.byte() - ESCAPED_BY : byte);
    if (byte < ESCAPE || (found[found.length - 1] as number) < 0) throw reader.corruption();
    if (byte === ESCAPE && (found[found.length - 1] as number) > ESCAPE) throw reader.corruption();
  }
  return decode(Uint8Array.from(found), 0, found.length);
}

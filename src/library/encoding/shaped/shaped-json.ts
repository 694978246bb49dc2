/** The shaped decoder (shapes.ts) of JSON without white space, as `JSON.stringify` writes it. */

import { asciiText, BYTES, CURSOR, utf8Text, VIEW } from './row.js';
import { Shape } from './shape.js';
import { DEPTH_MAX, FIELDS_MAX, Shapes } from './shapes.js';

const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_ARRAY = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_ARRAY = 0x5d;
const LETTER_E = 0x65;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
/** The first four letters of each literal, as a little-endian word. */
const TRUE = 0x6575_7274;
const NULL = 0x6c6c_756e;
const FALSE = 0x736c_6166;

/** An integer of this many digits and these powers of ten are exact, so their quotient is correctly rounded. */
const DIGITS_MAX = 15;
const POWERS = [1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15];
/** `JSON.parse` stores the numbers of an array without boxes, which matters for a long one. */
const NUMBERS_MAX = 32;

export const JSON_SHAPES = new Shapes(
  { readValue, readString, readNumber, passUndefined: () => false, passEnd, readFields },
  true,
);

/** Decodes source[start, start + length). Returns undefined if `JSON.parse` has to do it. */
export function shapedJson(source: Uint8Array, start: number, length: number): unknown {
  const first = source[start];
  if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) return undefined;
  return JSON_SHAPES.decode(source, start, length);
}

function readValue(at: number, place: Shape, depth: number): unknown {
  const first = BYTES[at] as number;
  if (first === QUOTE) return readText(at + 1);
  if (first <= NINE) return readDigits(at);
  if (depth === DEPTH_MAX) return undefined;
  if (first === OPEN_OBJECT) return readObject(at, (place.inner ??= new Shape()), depth + 1);
  if (first === OPEN_ARRAY) return readArray(at + 1, place, depth + 1);
  const word = VIEW.getInt32(at, true);
  CURSOR.at = at + (word === FALSE ? 5 : 4);
  if (word === FALSE) return BYTES[at + 4] === LETTER_E ? false : undefined;
  return word === TRUE ? true : word === NULL ? null : undefined;
}

function readString(at: number, place: Shape, depth: number): unknown {
  return BYTES[at] === QUOTE ? readText(at + 1) : readValue(at, place, depth);
}

function readNumber(at: number, place: Shape, depth: number): unknown {
  return readDigits(at) ?? readValue(at, place, depth);
}

/** `at` is the offset of the opening brace. */
function readObject(at: number, empty: Shape, depth: number): object | undefined {
  if (passEnd(at + 1)) return {};
  if (empty.trace !== undefined) return empty.trace(at, undefined, depth, FIELDS_MAX);
  return readFields(at, empty, new Array<unknown>(empty.expected), depth);
}

function readFields(start: number, from: Shape, values: unknown[], depth: number): object | undefined {
  let shape = from;
  for (let at = start; !passEnd(at); at = CURSOR.at) {
    if (shape !== from && shape.trace !== undefined) return shape.trace(at, values, depth, FIELDS_MAX);
    const next: Shape | undefined = shape.successorAt(VIEW, at) ?? learnName(shape, at);
    if (next === undefined) return undefined;
    CURSOR.names++;
    const value = readString(at + next.length, next, depth);
    if (value === undefined) return undefined;
    values[shape.fields] = value;
    shape = next;
  }
  return JSON_SHAPES.objectOf(shape, values, from);
}

function passEnd(at: number): boolean {
  CURSOR.at = at + 1;
  return BYTES[at] === CLOSE_OBJECT;
}

/** The stored form of a name includes the brace or comma before it, and its colon. */
function learnName(shape: Shape, at: number): Shape | undefined {
  const isName = BYTES[at] === (shape.fields === 0 ? OPEN_OBJECT : COMMA) && BYTES[at + 1] === QUOTE;
  const name = isName && JSON_SHAPES.mayLearn ? readText(at + 2) : undefined;
  if (name === undefined || BYTES[CURSOR.at] !== COLON) return undefined;
  return JSON_SHAPES.learn(shape, name, at, CURSOR.at + 1);
}

function readArray(start: number, place: Shape, depth: number): unknown[] | undefined {
  CURSOR.at = start + 1;
  if (BYTES[start] === CLOSE_ARRAY) return [];
  const items: unknown[] = [];
  let at = start;
  do {
    const item = readValue(at, place, depth);
    if (item === undefined) return undefined;
    if (items.push(item) > NUMBERS_MAX && typeof item === 'number') return undefined;
    at = CURSOR.at + 1;
  } while (BYTES[at - 1] === COMMA);
  CURSOR.at = at;
  // The copy has no spare capacity, which would stay in memory with the row.
  return BYTES[at - 1] === CLOSE_ARRAY ? items.slice() : undefined;
}

/** `start` is the offset after the opening quote. */
function readText(start: number): string | undefined {
  for (let at = start; ; at += 4) {
    const word = VIEW.getInt32(at, true);
    // The lowest mark is exact: it is the top bit of the first byte that is a quote, a backslash, a control character
    // or not ASCII.
    const quotes = (word ^ 0x2222_2222) - 0x0101_0101;
    const backslashes = (word ^ 0x5c5c_5c5c) - 0x0101_0101;
    const marks = (quotes | backslashes | (word - 0x2020_2020) | word) & 0x8080_8080;
    if (marks === 0) continue;
    const end = at + ((31 - Math.clz32(marks & -marks)) >> 3);
    if (BYTES[end] !== QUOTE) return readOtherText(start, end);
    CURSOR.at = end + 1;
    return asciiText(start, end);
  }
}

/** Reads a string that has an escape or is not ASCII from offset `from` on. */
function readOtherText(start: number, from: number): string | undefined {
  let hasEscape = false;
  let end = from;
  for (; BYTES[end] !== QUOTE; end++) {
    if (BYTES[end] === BACKSLASH) {
      hasEscape = true;
      end++;
    }
    if ((BYTES[end] as number) < 0x20) return undefined;
  }
  CURSOR.at = end + 1;
  CURSOR.calls += (end - from) >> 7;
  if (!hasEscape) return utf8Text(start, end);
  const quoted = utf8Text(start - 1, end + 1);
  CURSOR.calls++;
  try {
    return quoted === undefined ? undefined : (JSON.parse(quoted) as string);
  } catch {
    return undefined;
  }
}

function readDigits(start: number): number | undefined {
  const first = BYTES[start] === MINUS ? start + 1 : start;
  let at = first;
  let byte = BYTES[at] as number;
  // Integer arithmetic is several times as fast, but holds only nine digits.
  let head = 0;
  for (; byte >= ZERO && byte <= NINE && at - first < 9; byte = BYTES[++at] as number) {
    head = (Math.imul(head, 10) + byte - ZERO) | 0;
  }
  let value = head;
  for (; byte >= ZERO && byte <= NINE; byte = BYTES[++at] as number) value = 10 * value + (byte - ZERO);
  let digits = at - first;
  if (digits === 0 || (digits > 1 && BYTES[first] === ZERO)) return undefined;
  if (byte === POINT) {
    const point = at;
    for (byte = BYTES[++at] as number; byte >= ZERO && byte <= NINE; byte = BYTES[++at] as number) {
      value = 10 * value + (byte - ZERO);
    }
    if (at === point + 1) return undefined;
    digits += at - point - 1;
    if (digits <= DIGITS_MAX) value /= POWERS[at - point - 1] as number;
  }
  if (digits > DIGITS_MAX || (byte | 0x20) === LETTER_E) return readLongNumber(start, at);
  CURSOR.at = at;
  return first === start ? value : -value;
}

/** Reads a number with many digits or an exponent. `from` is the offset after its digits. */
function readLongNumber(start: number, from: number): number | undefined {
  let end = from;
  if (((BYTES[end] as number) | 0x20) === LETTER_E) {
    end += BYTES[end + 1] === PLUS || BYTES[end + 1] === MINUS ? 2 : 1;
    const first = end;
    while ((BYTES[end] as number) >= ZERO && (BYTES[end] as number) <= NINE) end++;
    if (end === first) return undefined;
  }
  CURSOR.at = end;
  CURSOR.calls++;
  return Number(asciiText(start, end));
}

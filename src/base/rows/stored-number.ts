/**
 * The stored forms of the numbers on which `add`, `min` and `max` work. A region's leader reads and writes them without
 * the encodings of the application, so this file produces the same bytes as those encodings do.
 *
 *   text     a JSON number, which is also how Redis stores a counter. As in JSON, whitespace may surround it.
 *   msgpack  the shortest MessagePack integer of up to 32 bits, and otherwise a float 64. The encoding `object`
 *            has this format too.
 */

import { asBuffer } from '../bytes/bytes.js';

/** The index of a format is its value on the wire. */
export const NUMBER_FORMATS = ['text', 'msgpack'] as const;
export type NumberFormat = (typeof NUMBER_FORMATS)[number];

/**
 * The key under which a view with encodings passes its NumberFormat in the options of a byte-level call. Default:
 * `text`.
 */
export const NUMBER_FORMAT = Symbol('number format');

/** No encoded number is longer. */
export const NUMBER_BYTES_MAX = 32;
/** A longer value is not parsed. Other programs may write more digits than JavaScript does. */
const TEXT_BYTES_MAX = 64;
/** A number represents every integer of this many digits. */
const EXACT_DIGITS_MAX = 15;
const DIGIT_ZERO = 0x30;
const JSON_NUMBER = /^[ \t\n\r]*-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?[ \t\n\r]*$/;

/** MessagePack's type bytes. The types for 16 and 32 bits follow those for 8 bits. */
const FLOAT_32 = 0xca;
const FLOAT_64 = 0xcb;
const UINT_8 = 0xcc;
const INT_8 = 0xd0;
const INTEGER_BYTES = [1, 2, 4];

export function encodeNumber(value: number, format: NumberFormat): Uint8Array {
  return format === 'text' ? Buffer.from(String(value), 'latin1') : pack(value);
}

/** Returns undefined unless the bytes are exactly one number. */
export function decodeNumber(bytes: Uint8Array, format: NumberFormat): number | undefined {
  if (format === 'msgpack') return unpack(bytes);
  if (bytes.length > TEXT_BYTES_MAX) return undefined;
  const counter = positiveInteger(bytes);
  if (counter > 0) return counter;
  const text = asBuffer(bytes).toString('latin1');
  return JSON_NUMBER.test(text) ? Number(text) : undefined;
}

/** Parses the usual counter without making a string of it. Returns 0 for any other text. */
function positiveInteger(bytes: Uint8Array): number {
  if (bytes.length > EXACT_DIGITS_MAX || bytes[0] === DIGIT_ZERO) return 0;
  let value = 0;
  for (let i = 0; i < bytes.length; i++) {
    const digit = (bytes[i] as number) - DIGIT_ZERO;
    if (digit < 0 || digit > 9) return 0;
    value = 10 * value + digit;
  }
  return value;
}

function pack(value: number): Uint8Array {
  if (Number.isInteger(value)) {
    if (value >= -32 && value < 128) return Uint8Array.of(value);
    const size = INTEGER_BYTES.findIndex((bytes) => (value < 0 ? value >= -(256 ** bytes) / 2 : value < 256 ** bytes));
    const length = INTEGER_BYTES[size];
    if (length !== undefined) {
      const bytes = new Uint8Array(1 + length);
      bytes[0] = (value < 0 ? INT_8 : UINT_8) + size;
      for (let i = 0; i < length; i++) bytes[length - i] = value >>> (8 * i);
      return bytes;
    }
  }
  const bytes = new Uint8Array(9);
  bytes[0] = FLOAT_64;
  new DataView(bytes.buffer).setFloat64(1, value);
  return bytes;
}

/** The 64-bit integer types are not accepted, because the encoding `msgpack` decodes them as bigint. */
function unpack(bytes: Uint8Array): number | undefined {
  const type = bytes[0];
  const length = bytes.length - 1;
  if (type === undefined) return undefined;
  if (length === 0) return type < 0x80 ? type : type >= 0xe0 ? type - 256 : undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset + 1, length);
  if (type === FLOAT_64 && length === 8) return view.getFloat64(0);
  if (type === FLOAT_32 && length === 4) return view.getFloat32(0);
  const isSigned = INTEGER_BYTES[type - INT_8] === length;
  if (!isSigned && INTEGER_BYTES[type - UINT_8] !== length) return undefined;
  let value = isSigned ? view.getInt8(0) : view.getUint8(0);
  for (let i = 1; i < length; i++) value = 256 * value + view.getUint8(i);
  return value;
}

/**
 * Lays out one row of the encoding `object` (format.ts). The shapes, the body and the text grow at the same time, so
 * the builder keeps them apart until `finish`:
 *
 *   0          shapesEnd       BODY_AT     at
 *   | shapes   | free          | body      | free       The text is a list of strings.
 */

import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import { KIB } from '../../../base/limits.js';
import { isUtf8Text, UTF8_BYTES_MAX } from '../../../base/text/utf8.js';
import {
  FIELDS_MAX,
  LONG_STRING,
  MARK,
  NAME_BYTES_MAX,
  NEXT_PIECE,
  PIECE_UNITS_MAX,
  SHAPE_HEAD_BYTES,
  SHAPES_AT,
  SHAPES_END_MAX,
  SHAPES_MAX,
  SMALL_INTEGER,
} from './format.js';

/** The result of `shapeOf` for an object that must be a dictionary. */
export const NO_SHAPE = -1;

const BODY_AT = SHAPES_END_MAX + 4;
/** A builder that has outgrown this size is not used again. */
const KEPT_BYTES_MAX = 256 * KIB;
/** A tag with the longest operand. */
const VALUE_BYTES_MAX = 9;
const BYTE_ORDER_MARK = '\uFEFF';
/** The constants of the hash function FNV-1a. */
const FNV_BASIS = 0x811c_9dc5 | 0;
const FNV_PRIME = 0x0100_0193;

/** The method behind `Buffer.write`. It accepts any Uint8Array. */
const { utf8Write } = Buffer.prototype as unknown as {
  utf8Write: (this: Uint8Array, text: string, at: number, bytesMax: number) => number;
};

export class RowBuilder {
  #bytes = new Uint8Array(2 * SHAPES_END_MAX);
  #view = new DataView(this.#bytes.buffer);
  #at = BODY_AT;
  #shapesEnd = SHAPES_AT;
  /** The names of each listed shape. */
  #shapes: (readonly string[])[] = [];
  /** The full pieces, and the current one. */
  #pieces: string[] | undefined = undefined;
  #text = '';

  /** True if the builder is small enough to be kept for the next row. */
  get isWorthKeeping(): boolean {
    return this.#bytes.length <= KEPT_BYTES_MAX;
  }

  tag(tag: number): void {
    this.#begin(tag, 0);
  }

  int16(tag: number, value: number): void {
    const at = this.#begin(tag, 2);
    this.#view.setInt16(at, value, true);
  }

  /** Also writes a length, which has the same bytes. */
  int32(tag: number, value: number): void {
    const at = this.#begin(tag, 4);
    this.#view.setInt32(at, value, true);
  }

  float64(tag: number, value: number): void {
    const at = this.#begin(tag, 8);
    this.#view.setFloat64(at, value, true);
  }

  bigint64(tag: number, value: bigint): void {
    const at = this.#begin(tag, 8);
    this.#view.setBigInt64(at, value, true);
  }

  sized(tag: number, bytes: Uint8Array): void {
    this.int32(tag, bytes.length);
    this.#reserve(bytes.length);
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  /** The string must have no lone surrogate. */
  string(value: string): void {
    const { length } = value;
    const before = this.#text.length;
    if (before + length > PIECE_UNITS_MAX && before > 0 && length > 0) {
      (this.#pieces ??= []).push(this.#text);
      this.#text = value;
      this.tag(NEXT_PIECE);
    } else {
      this.#text += value;
    }
    if (length < SMALL_INTEGER) this.tag(length);
    else this.int32(LONG_STRING, length);
  }

  /** Writes a tag, and returns the offset of its operand. It may replace the buffer. */
  #begin(tag: number, operandBytes: number): number {
    this.#reserve(VALUE_BYTES_MAX);
    const at = this.#at;
    this.#bytes[at] = tag;
    this.#at = at + 1 + operandBytes;
    return at + 1;
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#bytes.length) this.#grow(bytes);
  }

  #grow(bytes: number): void {
    const grown = new Uint8Array(2 * this.#at + bytes);
    grown.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }

  /** Returns the index of the shape with these names, and lists it if it is new. Returns NO_SHAPE if it cannot. */
  shapeOf(names: readonly string[]): number {
    const shapes = this.#shapes;
    for (let i = shapes.length - 1; i >= 0; i--) if (isSameList(shapes[i] as string[], names)) return i;
    if (shapes.length === SHAPES_MAX || names.length > FIELDS_MAX || !this.#listShape(names)) return NO_SHAPE;
    return shapes.push(names) - 1;
  }

  #listShape(names: readonly string[]): boolean {
    const bytes = this.#bytes;
    const start = this.#shapesEnd;
    let at = start + SHAPE_HEAD_BYTES;
    if (at > SHAPES_END_MAX) return false;
    let hash = FNV_BASIS;
    for (const name of names) {
      let { length } = name;
      if (length > NAME_BYTES_MAX || at + 1 + UTF8_BYTES_MAX * length > SHAPES_END_MAX) return false;
      let bits = 0;
      for (let i = 0; i < length; i++) {
        const unit = name.charCodeAt(i);
        bytes[at + 1 + i] = unit;
        bits |= unit;
        hash = Math.imul(hash ^ unit, FNV_PRIME);
      }
      if (bits >= 0x80) length = utf8Write.call(bytes, name, at + 1, UTF8_BYTES_MAX * length);
      // The encoder judges each name of a dictionary, so that form takes all names that it might refuse.
      const isDoubtful = bits >= 0x80 ? !isUtf8Text(name) || name.startsWith(BYTE_ORDER_MARK) : name === '__proto__';
      if (isDoubtful || length > NAME_BYTES_MAX) return false;
      bytes[at] = length;
      at += 1 + length;
    }
    this.#view.setUint16(start, at - start, true);
    this.#view.setUint16(start + 2, hash ^ (hash >>> 16), true);
    this.#shapesEnd = at;
    return true;
  }

  /** Returns the row in pooled memory (base/bytes/pooled-bytes.ts). */
  finish(): Uint8Array {
    this.#view.setUint32(SHAPES_END_MAX, this.#at - BODY_AT, true);
    if (this.#pieces !== undefined) for (const piece of this.#pieces) this.#writePiece(piece);
    if (this.#text !== '') this.#writePiece(this.#text);
    const bytes = this.#bytes;
    const start = SHAPES_END_MAX - this.#shapesEnd;
    bytes[0] = MARK;
    bytes[1] = this.#shapes.length;
    bytes.copyWithin(start, 0, this.#shapesEnd);
    return pooledCopy(bytes, start, this.#at - start);
  }

  #writePiece(text: string): void {
    const bytesMax = text.length > PIECE_UNITS_MAX ? Buffer.byteLength(text) : UTF8_BYTES_MAX * text.length;
    this.#reserve(4 + bytesMax);
    const length = utf8Write.call(this.#bytes, text, this.#at + 4, bytesMax);
    this.#view.setUint32(this.#at, 2 * length + (length === text.length ? 0 : 1), true);
    this.#at += 4 + length;
  }

  /** Prepares the next row, and releases the strings of this one. */
  reset(): void {
    this.#at = BODY_AT;
    this.#shapesEnd = SHAPES_AT;
    this.#shapes = [];
    this.#pieces = undefined;
    this.#text = '';
  }
}

function isSameList(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false;
  return true;
}

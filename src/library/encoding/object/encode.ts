/**
 * Writes the encoding `object` (format.ts) in one pass, which also refuses the content that would be lost. The rules
 * for that are those of msgpack.ts. The encoder remembers nothing between rows, so the bytes depend only on the value.
 * A value has the same bytes as the one that a read returns for it, which `ifValue` relies on.
 */

import { isBoxedPrimitive, isDate } from 'node:util/types';
import { isBytes } from '../../../base/realms.js';
import { lossOfDate, LostContentError } from '../lost-content.js';
import { checkName, contentOfRecord, encodeMsgpack, isBuiltIn, OWN_FIELDS, wholeText } from '../msgpack.js';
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
  NULL,
  PACKED,
  SHAPED,
  SHORT_ARRAY,
  SMALL_INTEGER,
  TRUE,
  UNDEFINED,
} from './format.js';
import { NO_SHAPE, RowBuilder } from './row-builder.js';

type Fields = Readonly<Record<string, unknown>>;

class ObjectEncoder {
  readonly row = new RowBuilder();
  hasSchema = false;

  encode(value: unknown): Uint8Array {
    if (typeof value !== 'object' || value === null) return encodeMsgpack(value);
    if (Array.isArray(value)) {
      this.#writeArray(value, 1);
      return this.row.finish();
    }
    const isPlain = Object.getPrototypeOf(value) === Object.prototype;
    if (!isPlain && (isBuiltIn(value) || isBoxedPrimitive(value))) return encodeMsgpack(value, this.hasSchema);
    const content = contentOfRecord(value, this.hasSchema, !isPlain);
    if (content !== OWN_FIELDS) return this.encode(content);
    this.#writeFields(value as Fields, 1);
    return this.row.finish();
  }

  /** `depth` is the number of arrays and objects around the value. */
  #write(value: unknown, depth: number): void {
    // V8 compiles these comparisons to type checks, whereas a switch would compute the name of the type.
    if (typeof value === 'string') this.row.string(wholeText(value));
    else if (typeof value === 'number') this.#writeNumber(value);
    else if (typeof value === 'boolean') this.row.tag(value ? TRUE : FALSE);
    else if (value === null) this.row.tag(NULL);
    else if (typeof value === 'object') this.#writeObject(value, depth);
    else if (value === undefined) this.row.tag(UNDEFINED);
    else if (typeof value === 'bigint' && BigInt.asIntN(64, value) === value) this.row.bigint64(BIGINT, value);
    else this.#writePacked(value, depth);
  }

  #writeNumber(value: number): void {
    const integer = value | 0;
    // A computed NaN may have other bits than the constant.
    if (integer !== value) this.row.float64(FLOAT_64, Number.isNaN(value) ? NaN : value);
    else if (integer >>> 0 < SHAPED - SMALL_INTEGER) this.row.tag(SMALL_INTEGER + integer);
    else if ((integer << 16) >> 16 === integer) this.row.int16(INT_16, integer);
    else this.row.int32(INT_32, integer);
  }

  #writePacked(value: unknown, depth: number): void {
    this.row.sized(PACKED, encodeMsgpack(value, this.hasSchema, depth));
  }

  #writeObject(value: object, depth: number): void {
    if (Array.isArray(value)) {
      return depth === DEPTH_MAX ? this.#writePacked(value, depth) : this.#writeArray(value, depth + 1);
    }
    const isPlain = Object.getPrototypeOf(value) === Object.prototype;
    if (!isPlain && isBuiltIn(value)) return this.#writeBuiltIn(value, depth);
    if (!isPlain && isBoxedPrimitive(value)) return this.#write(value.valueOf(), depth);
    const content = contentOfRecord(value, this.hasSchema, !isPlain);
    if (content !== OWN_FIELDS) this.#write(content, depth);
    else if (depth === DEPTH_MAX) this.#writePacked(value, depth);
    else this.#writeFields(value as Fields, depth + 1);
  }

  #writeBuiltIn(value: object, depth: number): void {
    if (isDate(value) && lossOfDate(value) === undefined) this.row.float64(DATE, value.getTime());
    else if (isBytes(value)) this.row.sized(BINARY, value);
    else this.#writePacked(value, depth);
  }

  #writeArray(items: readonly unknown[], depth: number): void {
    const { length } = items;
    if (length < NULL - SHORT_ARRAY) this.row.tag(SHORT_ARRAY + length);
    else this.row.int32(LONG_ARRAY, length);
    let i = 0;
    try {
      for (; i < length; i++) this.#write(items[i], depth);
    } catch (error) {
      throw error instanceof LostContentError ? error.within([i]) : error;
    }
  }

  #writeFields(fields: Fields, depth: number): void {
    const { row } = this;
    const names = Object.keys(fields);
    const shape = row.shapeOf(names);
    if (shape === NO_SHAPE) row.int32(DICTIONARY, names.length);
    else row.tag(SHAPED + shape);
    for (const name of names) {
      if (shape === NO_SHAPE) {
        checkName(name);
        row.string(name);
      }
      try {
        this.#write(fields[name], depth);
      } catch (error) {
        throw error instanceof LostContentError ? error.within([name]) : error;
      }
    }
  }
}

/** A getter or a `toJSON` may write to a database, so each running call has an encoder of its own. */
const IDLE: { encoder: ObjectEncoder | undefined } = { encoder: undefined };

/**
 * `Coder.encode` explains `hasSchema`. The result shares its buffer with other results.
 * @throws LostContentError; RangeError if the value is cyclic, too deep or too large
 */
export function encodeObject(value: unknown, hasSchema = false): Uint8Array {
  const encoder = IDLE.encoder ?? new ObjectEncoder();
  IDLE.encoder = undefined;
  encoder.hasSchema = hasSchema;
  try {
    return encoder.encode(value);
  } finally {
    encoder.row.reset();
    if (encoder.row.isWorthKeeping) IDLE.encoder = encoder;
  }
}

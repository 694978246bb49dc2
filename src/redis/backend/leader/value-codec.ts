/**
 * Encodes trees of reply values for the way between a gateway and a leader. Unlike RESP, the encoding keeps the exact
 * type, so the gateway can still write a reply in either protocol. Each value is a tag byte and the fields of its type
 * (docs/internals/formats/rpc.md).
 */

import { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { bufferOver } from '../../../base/bytes/bytes.js';
import { pooledArray } from '../../../base/bytes/pooled-bytes.js';
import { NokvError } from '../../../base/errors.js';
import {
  BigNumber,
  BorrowedBytes,
  BulkArray,
  Double,
  NIL_ARRAY,
  OK,
  Pushes,
  RedisError,
  type Reply,
  ReplyMap,
  ReplySet,
  SimpleString,
  VerbatimText,
} from '../../protocol/reply.js';

// A tag is never reused.
const NULL = 0;
const FALSE = 1;
const TRUE = 2;
const NATURAL = 3;
/** Any other number, as text. */
const NUMBER = 4;
const BIGINT = 5;
const BYTES = 6;
const TEXT = 7;
const ARRAY = 8;
const SET = 9;
const MAP = 10;
const STATUS_OK = 11;
const STATUS = 12;
const ERROR = 13;
const DOUBLE = 14;
const BIG_NUMBER = 15;
const VERBATIM = 16;
const NULL_ARRAY = 17;

const DEPTH_MAX = 128;

export class ValueWriter extends ByteWriter {
  /** The limit on `length`. */
  lengthMax = Infinity;

  /** A call needs several short-lived writers, so their first buffers come from the pool. */
  constructor(capacity = 512) {
    super(pooledArray(capacity));
  }

  /** @throws RangeError beyond `lengthMax`, and for a value that is nested too deeply or has no encoding */
  value(value: Reply, depth = 0): void {
    if (value instanceof Uint8Array) this.writeBytes(value, 0, value.length);
    else if (Array.isArray(value)) this.#list(ARRAY, value, depth);
    else if (typeof value === 'number') this.#number(value);
    else if (value === null) this.u8(NULL);
    else if (value === OK) this.u8(STATUS_OK);
    else if (typeof value === 'boolean') this.u8(value ? TRUE : FALSE);
    else if (typeof value === 'string') this.#text(TEXT, value);
    else this.#other(value, depth);
  }

  #other(value: Reply, depth: number): void {
    if (value === NIL_ARRAY) {
      this.u8(NULL_ARRAY);
    } else if (typeof value === 'bigint') {
      this.#text(BIGINT, value.toString());
    } else if (value instanceof RedisError) {
      this.#text(ERROR, value.text);
    } else if (value instanceof SimpleString) {
      this.#text(STATUS, value.text);
    } else if (value instanceof Double) {
      this.#text(DOUBLE, value.text);
    } else if (value instanceof BigNumber) {
      this.#text(BIG_NUMBER, value.digits);
    } else if (value instanceof VerbatimText) {
      this.#list(VERBATIM, [value.text, value.format], depth);
    } else if (value instanceof ReplySet) {
      this.#list(SET, value.members, depth);
    } else if (value instanceof ReplyMap) {
      this.#list(MAP, value.entries, depth);
    } else if (value instanceof BorrowedBytes) {
      this.writeBytes(value.bytes, value.start, value.length);
    } else if (value instanceof BulkArray) {
      this.u8(ARRAY);
      this.varint(value.length);
      value.writeTo(this);
    } else {
      throw new RangeError(`no encoding for ${value instanceof Pushes ? 'pushes' : 'a value'}`);
    }
  }

  /** Implements BulkSink. */
  writeBytes(bytes: Uint8Array, start: number, length: number): void {
    this.#mustFit(length);
    this.u8(BYTES);
    this.sized(length === bytes.length ? bytes : bytes.subarray(start, start + length));
  }

  #number(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) return this.#text(NUMBER, String(value));
    this.u8(NATURAL);
    this.varint(value);
  }

  #text(tag: number, text: string): void {
    this.#mustFit(text.length);
    this.u8(tag);
    this.sized(Buffer.from(text));
  }

  #list(tag: number, items: readonly Reply[], depth: number): void {
    if (depth === DEPTH_MAX) throw new RangeError('a value is nested too deeply');
    this.#mustFit(items.length);
    this.u8(tag);
    this.varint(items.length);
    for (const item of items) this.value(item, depth + 1);
  }

  #mustFit(bytes: number): void {
    if (this.length + bytes > this.lengthMax) throw new RangeError('a value is too large');
  }
}

export class ValueReader extends ByteReader {
  constructor(bytes: Uint8Array) {
    super(bytes, 0, bytes.length);
  }

  /** Byte strings are Buffers over the input. @throws NokvError NOKV_INVALID */
  value(depth = 0): Reply {
    const tag = this.u8();
    const value = tag <= ARRAY ? this.#common(tag, depth) : this.#other(tag, depth);
    if (!this.ok) throw malformed();
    return value;
  }

  #common(tag: number, depth: number): Reply {
    if (tag === BYTES) return this.#buffer();
    if (tag === ARRAY) return this.#list(depth);
    if (tag === NATURAL) return this.read();
    if (tag === NULL) return null;
    if (tag === FALSE || tag === TRUE) return tag === TRUE;
    const text = this.#text();
    if (tag === TEXT) return text;
    if (tag === NUMBER) return Number(text);
    if (!/^-?\d{1,20}$/.test(text)) throw malformed();
    return BigInt(text);
  }

  #other(tag: number, depth: number): Reply {
    switch (tag) {
      case STATUS_OK:
        return OK;
      case NULL_ARRAY:
        return NIL_ARRAY;
      case SET:
        return new ReplySet(this.#list(depth));
      case MAP:
        return new ReplyMap(this.#list(depth) as [Reply, Reply][]);
      case VERBATIM:
        return new VerbatimText(...(this.#list(depth) as [string, string]));
      case STATUS:
        return new SimpleString(this.#text());
      case ERROR:
        return new RedisError(this.#text());
      case BIG_NUMBER:
        return new BigNumber(this.#text());
      case DOUBLE: {
        const text = this.#text();
        return new Double(Number(text.replace('inf', 'Infinity')), text);
      }
      default:
        throw malformed();
    }
  }

  #buffer(): Buffer {
    const length = this.read();
    if (!this.ok || length > this.end - this.at) throw malformed();
    const start = this.bytes.byteOffset + this.at;
    this.at += length;
    return bufferOver(this.bytes.buffer, start, length);
  }

  #text(): string {
    return this.#buffer().toString();
  }

  #list(depth: number): Reply[] {
    const length = this.read();
    if (depth === DEPTH_MAX || length > this.end - this.at) throw malformed();
    const items: Reply[] = [];
    while (items.length < length) items.push(this.value(depth + 1));
    return items;
  }
}

export function malformed(): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot understand a Redis call: it has malformed values');
}

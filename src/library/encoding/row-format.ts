/**
 * Maps the rows of a database or collection to bytes, using a key encoding, a value encoding and a key prefix. Every
 * error names the key. The code is pure; the database and the cluster client share it.
 */

import { inspect } from 'node:util';
import { detach } from '../../base/bytes/bytes.js';
import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { NokvError, rangeError, typeError } from '../../base/errors.js';
import { prefixEnd } from '../../base/key-range.js';
import { SHOWN_KEY_LENGTH_MAX } from '../../base/limits.js';
import { END_IS_NO_KEY, endOf, isPrefixEnd, prefixIn } from '../../base/prefix-end.js';
import { isBytes, isError } from '../../base/realms.js';
import type { NumberFormat } from '../../base/rows/stored-number.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { COLLECTIONS_MARK, isCollectionKey } from './collection-prefix.js';
import { type EncodingRecord, type FormatGuard, UNGUARDED } from './encoding-record.js';
import { BYTES, type Coder, coderOf, type Encoding, type EncodingName } from './encoding.js';
import { LostContentError } from './lost-content.js';

type Bytes = Uint8Array | string;

/** The encoding options that every call accepts. */
export interface EncodingOptions {
  readonly keyEncoding?: Encoding | undefined;
  readonly valueEncoding?: Encoding | undefined;
}

/** Bounds of keys in the options of a call. */
export interface Bounds<K> {
  readonly prefix?: K;
  readonly gte?: K;
  readonly gt?: K;
  readonly lte?: K;
  readonly lt?: K;
}

/** Characters of a key that an error shows. */
const SHOWN_MAX = 200;
const ASCII_END = 0x80;

export class RowFormat {
  /** What stored keys begin with. Empty: the database itself. */
  readonly prefix: Uint8Array;
  /** Only the format of a handle has a real guard. `with` does not pass it on. */
  readonly guard: FormatGuard;
  /** True for the root of a database, which leaves out the rows of collections and locks (src/library/handles/root). */
  readonly isRoot: boolean;
  readonly #key: Coder;
  readonly #value: Coder;

  constructor(prefix: Uint8Array, key: Coder, value: Coder, isRoot = false, guard = UNGUARDED) {
    this.isRoot = isRoot;
    this.prefix = prefix;
    this.guard = guard;
    this.#key = key;
    this.#value = value;
  }

  /** True if keys and values are stored unchanged. */
  get isPlain(): boolean {
    return this.prefix.length === 0 && this.isBytes;
  }

  /** True if neither keys nor values have an encoding. The keys may have a prefix. */
  get isBytes(): boolean {
    return this.#key === BYTES && this.#value === BYTES;
  }

  /** True if `valueFromPart` needs no copy of the stored value. */
  get decodesInPlace(): boolean {
    return this.#value.decodePart !== undefined;
  }

  /** True if decoding a key runs code of the application. */
  get hasCustomKeys(): boolean {
    return this.#key.isCustom === true;
  }

  /** How `add`, `min` and `max` store numbers. @throws TypeError if the value encoding does not support them */
  get numbers(): NumberFormat {
    const { numbers, label } = this.#value;
    if (numbers !== undefined) return numbers;
    throw typeError(
      `Cannot use add, min or max with ${label}: the valueEncoding must be json, msgpack, object, utf8 or bytes`,
    );
  }

  /** True if values are stored unchanged. */
  get hasByteValues(): boolean {
    return this.#value === BYTES;
  }

  /** True if `add`, `min` and `max` must pass `FormatGuard.counters`. Stored keys belong to no single key space. */
  get hasByteCounters(): boolean {
    return this.#value === BYTES && (this.isRoot || this.prefix.length > 0);
  }

  /** True if keys are stored unchanged, apart from the prefix. */
  get hasByteKeys(): boolean {
    return this.#key === BYTES;
  }

  /** The built-in encodings of this format, apart from `bytes`. */
  get record(): EncodingRecord {
    return { keyEncoding: recordedName(this.#key), valueEncoding: recordedName(this.#value) };
  }

  guardedBy(guard: FormatGuard): RowFormat {
    return new RowFormat(this.prefix, this.#key, this.#value, this.isRoot, guard);
  }

  /** Returns a copy of this format with the given encodings. @throws TypeError for an unknown encoding */
  with({ keyEncoding, valueEncoding }: EncodingOptions, prefix = this.prefix): RowFormat {
    const key = keyEncoding === undefined ? this.#key : coderOf(keyEncoding, 'keyEncoding');
    const value = valueEncoding === undefined ? this.#value : coderOf(valueEncoding, 'valueEncoding');
    const isRoot = prefix.length === 0 && (keyEncoding === undefined ? this.isRoot : keyEncoding !== 'stored');
    return new RowFormat(prefix, key, value, isRoot);
  }

  /** The stored key. @throws TypeError, RangeError naming it when it cannot be encoded */
  keyOf(key: unknown): Bytes {
    return this.#whole(this.#encodeKey(key, encodeWhole));
  }

  /** Like `keyOf`, but the result is pooled (base/bytes/pooled-bytes.ts). The format must be that of a collection. */
  pooledKeyOf(key: unknown): Buffer {
    return joined(this.prefix, this.#encodeKey(key, encodeWhole), pooledBytes);
  }

  #whole(key: Bytes): Bytes {
    const { prefix } = this;
    if (prefix.length > 0) return joined(prefix, key, newBytes);
    if (this.#key === BYTES || !isCollectionKey(key)) return key;
    throw rangeError(`Cannot use key ${shown(key)}: those that begin with bytes 255, 255 belong to collections`);
  }

  #encodeKey(key: unknown, encode: (coder: Coder, key: unknown) => Bytes): Bytes {
    try {
      if (isPrefixEnd(key)) throw new TypeError(END_IS_NO_KEY);
      return encode(this.#key, key);
    } catch (error) {
      throw refusal(`Cannot use key ${shown(key)} as ${this.#key.label}`, error);
    }
  }

  /** Decodes a stored key. @throws NokvError NOKV_ENCODING */
  keyFrom(stored: Uint8Array): unknown {
    const own = this.prefix.length === 0 ? stored : stored.subarray(this.prefix.length);
    try {
      return this.#key.decode(own);
    } catch (error) {
      throw unreadable(`key ${shown(own)}`, this.#key, error);
    }
  }

  /**
   * Decodes a stored key and formats it for an error. Returns undefined if this format would not store any key as these
   * bytes.
   */
  nameOf(stored: Uint8Array): string | undefined {
    try {
      const key = this.keyFrom(stored);
      if (Buffer.compare(Buffer.from(this.keyOf(key)), stored) !== 0) return undefined;
      return typeof key === 'string' ? key.slice(0, SHOWN_KEY_LENGTH_MAX) : shown(key);
    } catch {
      return undefined;
    }
  }

  /** Like `keyFrom`, for bytes[0, length). The result does not refer to `bytes`. */
  keyFromPart(bytes: Uint8Array, length: number): unknown {
    const start = this.prefix.length;
    try {
      return decodePart(this.#key, bytes, start, length - start);
    } catch (error) {
      throw unreadable(`key ${shown(bytes.subarray(start, length))}`, this.#key, error);
    }
  }

  /**
   * The value to store under a key. `Coder.encode` explains `hasSchema`.
   * @throws TypeError, RangeError naming the key
   */
  valueOf(value: unknown, key: unknown, hasSchema = false): Bytes {
    try {
      return this.#value.encode(value, hasSchema);
    } catch (error) {
      throw refusal(`Cannot use the value of key ${shown(key)} as ${this.#value.label}`, error);
    }
  }

  /** Decodes a stored value; `key` appears in errors. @throws NokvError NOKV_ENCODING */
  valueFrom(stored: Uint8Array, key: unknown): unknown {
    try {
      return this.#value.decode(stored);
    } catch (error) {
      throw unreadable(`the value of key ${shown(key)}`, this.#value, error);
    }
  }

  /** Like `valueFrom`, for bytes[start, start + length). The result does not refer to `bytes`. */
  valueFromPart(bytes: Uint8Array, start: number, length: number, key: unknown): unknown {
    try {
      return decodePart(this.#value, bytes, start, length);
    } catch (error) {
      throw unreadable(`the value of key ${shown(key)}`, this.#value, error);
    }
  }

  /**
   * Encodes range bounds as stored keys. At the top level of a database, the range ends before the rows of collections,
   * unless its keys are bytes, which may lie among those rows.
   * @throws TypeError, RangeError
   */
  boundsOf(given: Bounds<unknown>): Bounds<Bytes> {
    const bounds: { -readonly [name in keyof Bounds<Bytes>]: Bytes } = {};
    for (const name of ['gte', 'gt', 'lte', 'lt'] as const) {
      const bound = given[name];
      if (bound === undefined) continue;
      if (isPrefixEnd(bound)) bounds[name] = endOf(this.#prefixOf(prefixIn(bound)));
      else bounds[name] = this.keyOf(bound);
    }
    if (given.prefix !== undefined) bounds.prefix = this.#prefixOf(given.prefix);
    else if (this.prefix.length > 0) bounds.prefix = this.prefix;
    if (this.prefix.length > 0 || this.#key === BYTES) return bounds;
    if (bounds.lt === undefined || isEndless(bounds.lt)) bounds.lt = COLLECTIONS_MARK;
    return bounds;
  }

  /** Returns the stored form of a key prefix. */
  #prefixOf(prefix: unknown): Bytes {
    const own = this.#encodeKey(prefix, (coder) => {
      if (coder.prefixOf === undefined) throw new TypeError('such keys have no common prefixes');
      return coder.prefixOf(prefix);
    });
    return this.#whole(own);
  }
}

/** True for a stored bound from `endOf` that no key follows, such as that of the empty prefix. */
function isEndless(bound: Bytes): boolean {
  return isPrefixEnd(bound) && prefixEnd(Buffer.from(prefixIn(bound) as Bytes)) === undefined;
}

function recordedName(coder: Coder): EncodingName | undefined {
  return coder === BYTES || coder.isCustom === true ? undefined : (coder.label as EncodingName);
}

function decodePart(coder: Coder, bytes: Uint8Array, start: number, length: number): unknown {
  if (coder.decodePart !== undefined) return coder.decodePart(bytes, start, length);
  return coder.decode(detach(bytes, start, length));
}

const encodeWhole = (coder: Coder, key: unknown): Bytes => coder.encode(key);
const newBytes = (length: number): Uint8Array => new Uint8Array(length);

function joined<B extends Uint8Array>(prefix: Uint8Array, key: Bytes, allocate: (length: number) => B): B {
  const whole = allocate(prefix.length + key.length);
  whole.set(prefix);
  if (typeof key !== 'string') {
    whole.set(key, prefix.length);
    return whole;
  }
  // A call of the native encoder costs more than this loop does for a usual key.
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i);
    if (code >= ASCII_END) return joined(prefix, Buffer.from(key), allocate);
    whole[prefix.length + i] = code;
  }
  return whole;
}

/** A key in one line of an error. */
function shown(key: unknown): string {
  const text = isBytes(key)
    ? readableKey(key.subarray(0, SHOWN_MAX))
    : inspect(key, { breakLength: Infinity, maxArrayLength: 10, maxStringLength: SHOWN_MAX });
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
}

function refusal(what: string, cause: unknown): Error {
  const message = `${what}: ${cause instanceof LostContentError ? cause.reason : reasonOf(cause)}`;
  return cause instanceof RangeError ? rangeError(message, { cause }) : typeError(message, { cause });
}

function unreadable(what: string, { label }: Coder, cause: unknown): NokvError {
  return new NokvError('NOKV_ENCODING', `Cannot read ${what} as ${label}: ${reasonOf(cause)}`, {
    cause,
  });
}

const reasonOf = (error: unknown): string => (isError(error) ? error.message : String(error));

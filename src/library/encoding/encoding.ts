/**
 * Encodings convert the keys and values of an application to bytes and back. The database and the cluster client share
 * them.
 *
 *   bytes    Uint8Array; a string is stored as UTF-8
 *   utf8     string
 *   json     JSON values
 *   msgpack  JSON values, Date, bigint, undefined, Map, Set and typed arrays (msgpack.ts)
 *   object   for values: the same as msgpack, in a form that decodes faster (object/format.ts)
 *   ordered  for keys: the bytes sort in the same order as the values (ordered.ts)
 */

import { isAscii } from 'node:buffer';
import { bufferOver } from '../../base/bytes/bytes.js';
import { typeError } from '../../base/errors.js';
import { isBytes } from '../../base/realms.js';
import type { NumberFormat } from '../../base/rows/stored-number.js';
import { closestName } from '../../base/text/closest-name.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import { checkJsonSize, endangeredHeapBytes } from './decoded-size.js';
import { checkJsonContent, stringifyJson } from './lost-content.js';
import { MSGPACK_CODER } from './msgpack.js';
import { OBJECT_CODER } from './object/coder.js';
import { decodeOrdered, encodeOrdered, type OrderedKey } from './ordered.js';
import { shapedJson } from './shaped/shaped-json.js';
import { decodeText } from './shaped/short-text.js';
import { decodeUtf8 } from './utf8.js';

/** The name of a built-in encoding. See docs/guides/encodings.md. */
export type EncodingName = 'bytes' | 'utf8' | 'json' | 'msgpack' | 'object' | 'ordered';

/** A custom encoding. An error thrown by either method becomes the cause of an error that names the key. */
export interface Codec<T> {
  /** Returns the encoded value. A string is stored as UTF-8. */
  encode(value: T): Uint8Array | string;
  /** Returns the value that `encode` has turned into these bytes. */
  decode(bytes: Uint8Array): T;
}

/**
 * A built-in or custom encoding of keys or values. The key encoding `stored` is like `bytes`, but lets the root of a
 * database see and write the stored keys of collections and locks too.
 */
export type Encoding = EncodingName | 'stored' | Codec<unknown>;

/** The type that encoding `E` decodes to. */
export type Decoded<E> = E extends 'bytes' | 'stored'
  ? Uint8Array
  : E extends 'utf8'
    ? string
    : E extends 'ordered'
      ? OrderedKey
      : E extends { decode(bytes: Uint8Array): infer T }
        ? T
        : unknown;

/** The encodings that can represent type `T`. */
export type EncodingOf<T> =
  | 'json'
  | 'msgpack'
  | 'object'
  | 'ordered'
  | (string extends T ? 'utf8' : never)
  | ([T] extends [string] ? 'utf8' : never)
  | (Uint8Array extends T ? 'bytes' | 'stored' : never)
  | Codec<T>;

/** The input accepted for type `T`: also a string in place of bytes, and a read-only tuple in place of a tuple. */
export type Given<T> =
  | T
  | (Uint8Array extends T ? string : never)
  | (T extends readonly unknown[] ? Readonly<T> : never);

/** The internal form of an encoding. */
export interface Coder extends Codec<unknown> {
  /**
   * `hasSchema` is true if a schema promises the type of the value to its readers. `msgpack` and `object` then refuse
   * an object that a read would return as a primitive.
   */
  encode(value: unknown, hasSchema?: boolean): Uint8Array | string;
  /** The name of the encoding in error messages. */
  readonly label: string;
  /** True if the methods run code of the application, which may call into the database. */
  readonly isCustom?: boolean;
  /** How `add`, `min` and `max` store numbers. Absent if the encoding does not support them. */
  readonly numbers?: NumberFormat;
  /**
   * Decodes bytes[start, start + length). Only an encoding whose results never refer to their input has this method.
   */
  decodePart?(bytes: Uint8Array, start: number, length: number): unknown;
  /** Encodes a key prefix for a prefix scan. Absent if the encoding does not preserve prefixes. */
  prefixOf?(value: unknown): Uint8Array | string;
}

function textOf(value: unknown): string {
  if (typeof value !== 'string') throw new TypeError('it is no string');
  if (!isUtf8Text(value)) throw new TypeError('it has half of a surrogate pair, which has no UTF-8');
  return value;
}

function bytesOf(value: unknown): Uint8Array | string {
  if (isBytes(value)) return value;
  if (typeof value !== 'string') throw new TypeError('it is neither a string nor a Uint8Array');
  return textOf(value);
}

function jsonOf(value: unknown): string {
  const text = stringifyJson(value);
  if (text === undefined) throw new TypeError(`${typeof value} has no JSON`);
  checkJsonContent(value);
  return text;
}

function decodeJson(source: Uint8Array, start = 0, length = source.length): unknown {
  const shaped = shapedJson(source, start, length);
  if (shaped !== undefined) return shaped;
  const heapBytes = endangeredHeapBytes(length);
  if (heapBytes === undefined) return JSON.parse(decodeUtf8(source, start, length));
  const bytes = source.subarray(start, start + length);
  checkJsonSize(bytes, heapBytes);
  // Node keeps a long Latin-1 string outside the heap, which leaves the whole heap to the decoded value.
  const buffer = bufferOver(bytes.buffer, bytes.byteOffset, bytes.length);
  return JSON.parse(isAscii(bytes) ? buffer.toString('latin1') : decodeUtf8(bytes));
}

export const BYTES: Coder = {
  label: 'bytes',
  numbers: 'text',
  encode: bytesOf,
  decode: (bytes) => bytes,
  prefixOf: bytesOf,
};

const CODERS: Readonly<Record<EncodingName, Coder>> = {
  bytes: BYTES,
  utf8: {
    label: 'utf8',
    numbers: 'text',
    encode: textOf,
    decode: decodeUtf8,
    decodePart: decodeText,
    prefixOf: textOf,
  },
  json: {
    label: 'json',
    numbers: 'text',
    encode: jsonOf,
    decode: decodeJson,
    decodePart: decodeJson,
  },
  // The build loads the code of these two when one of its names is first evaluated. The getters make that happen when
  // the encoding is chosen, because a read or write would report a failed load as a bad value.
  get msgpack() {
    return MSGPACK_CODER;
  },
  get object() {
    return OBJECT_CODER;
  },
  ordered: {
    label: 'ordered',
    encode: encodeOrdered,
    decode: decodeOrdered,
    decodePart: decodeOrdered,
    prefixOf: encodeOrdered,
  },
};

const NAMES = Object.keys(CODERS).join(', ');

/** Resolves an encoding. `option` is the option's name, for errors. @throws TypeError if there is no such encoding */
export function coderOf(encoding: Encoding, option: 'keyEncoding' | 'valueEncoding'): Coder {
  if (typeof encoding === 'string') {
    if (encoding === 'stored' && option === 'keyEncoding') return BYTES;
    if (encoding === 'object' && option === 'keyEncoding') {
      throw typeError('Cannot use keyEncoding: "object" is only for values; use "ordered" for keys with several parts');
    }
    if (Object.hasOwn(CODERS, encoding)) return CODERS[encoding as EncodingName];
    const closest = closestName(encoding, Object.keys(CODERS));
    const suggestion = closest === undefined ? `; there are ${NAMES}` : `; did you mean "${closest}"?`;
    throw typeError(`Cannot use ${option}: there is no "${encoding as string}"${suggestion}`);
  }
  const given = encoding as Partial<Codec<unknown>> | null | undefined;
  if (typeof given?.encode !== 'function' || typeof given.decode !== 'function') {
    throw typeError(`Cannot use ${option}: it must be one of ${NAMES}, or { encode, decode }`);
  }
  const codec = encoding;
  const encode = (value: unknown): Uint8Array | string => {
    const bytes = bytesOf(codec.encode(value));
    // A copy: the next call may fill the same buffer.
    return typeof bytes === 'string' ? bytes : Buffer.from(bytes);
  };
  return {
    label: `${option} of your own`,
    isCustom: true,
    encode,
    decode: (bytes) => codec.decode(bytes),
    prefixOf: encode,
  };
}

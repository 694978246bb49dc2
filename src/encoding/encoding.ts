/**
 * Encodings: how keys and values of programs become bytes, and bytes become them again. For databases and clients of clusters.
 *
 *   bytes    Uint8Array; a string stands for its UTF-8
 *   utf8     string
 *   json     what JSON has
 *   msgpack  that, Date, bigint, undefined, Map, Set and typed arrays (msgpack.ts)
 *   ordered  for keys: the bytes sort as the values do (ordered.ts)
 */
import { closestName } from '../base/closest-name.js';
import { isBytes } from '../base/realms.js';
import { isUtf8Text } from '../base/utf8.js';
import { decodeMsgpack, encodeMsgpack } from './msgpack.js';
import { decodeOrdered, encodeOrdered, type OrderedKey } from './ordered.js';
import { decodeUtf8 } from './utf8.js';

export type EncodingName = 'bytes' | 'utf8' | 'json' | 'msgpack' | 'ordered';

/** An encoding of one's own. What one of the two throws becomes the cause of an error that names the key. */
export interface Codec<T> {
  /** A string stands for its UTF-8. */
  encode(value: T): Uint8Array | string;
  decode(bytes: Uint8Array): T;
}

export type Encoding = EncodingName | Codec<unknown>;

/** What an encoding gives back. */
export type Decoded<E> = E extends 'bytes'
  ? Uint8Array
  : E extends 'utf8'
    ? string
    : E extends 'ordered'
      ? OrderedKey
      : E extends { decode(bytes: Uint8Array): infer T }
        ? T
        : unknown;

/** The encodings that can have a type. */
export type EncodingOf<T> =
  | 'json'
  | 'msgpack'
  | 'ordered'
  | (string extends T ? 'utf8' : never)
  | (Uint8Array extends T ? 'bytes' : never)
  | Codec<T>;

/** What may be given where a value of this type is asked for: instead of bytes also a string, and tuples that are read-only. */
export type Given<T> =
  | T
  | (Uint8Array extends T ? string : never)
  | (T extends readonly unknown[] ? Readonly<T> : never);

/** An encoding as code of ours uses it. */
export interface Coder extends Codec<unknown> {
  /** For errors. */
  readonly label: string;
  /** What the bytes of all keys begin with that begin like this one; absent when there is no such thing. */
  prefixOf?(value: unknown): Uint8Array | string;
}

function textOf(value: unknown): string {
  if (typeof value !== 'string') throw new TypeError('it is no string');
  if (!isUtf8Text(value))
    throw new TypeError('it has half of a surrogate pair, which has no UTF-8');
  return value;
}

function bytesOf(value: unknown): Uint8Array | string {
  if (isBytes(value)) return value;
  if (typeof value !== 'string') throw new TypeError('it is neither a string nor a Uint8Array');
  return textOf(value);
}

function jsonOf(value: unknown): string {
  const text = JSON.stringify(value) as string | undefined;
  if (text === undefined) throw new TypeError(`${typeof value} has no JSON`);
  return text;
}

export const BYTES: Coder = {
  label: 'bytes',
  encode: bytesOf,
  decode: (bytes) => bytes,
  prefixOf: bytesOf,
};

const CODERS: Readonly<Record<EncodingName, Coder>> = {
  bytes: BYTES,
  utf8: { label: 'utf8', encode: textOf, decode: decodeUtf8, prefixOf: textOf },
  json: {
    label: 'json',
    encode: jsonOf,
    decode: (bytes) => JSON.parse(decodeUtf8(bytes)) as unknown,
  },
  msgpack: { label: 'msgpack', encode: encodeMsgpack, decode: decodeMsgpack },
  ordered: {
    label: 'ordered',
    encode: encodeOrdered,
    decode: decodeOrdered,
    prefixOf: encodeOrdered,
  },
};

const NAMES = Object.keys(CODERS).join(', ');

/** `option` is the name under which it was given. @throws TypeError when there is no such encoding */
export function coderOf(encoding: Encoding, option: 'keyEncoding' | 'valueEncoding'): Coder {
  if (typeof encoding === 'string') {
    if (Object.hasOwn(CODERS, encoding)) return CODERS[encoding];
    const closest = closestName(encoding, Object.keys(CODERS));
    const suggestion =
      closest === undefined ? `; there are ${NAMES}` : `; did you mean "${closest}"?`;
    throw new TypeError(`Cannot use ${option}: there is no "${encoding as string}"${suggestion}`);
  }
  const given = encoding as Partial<Codec<unknown>> | null | undefined;
  if (typeof given?.encode !== 'function' || typeof given.decode !== 'function') {
    throw new TypeError(`Cannot use ${option}: it must be one of ${NAMES}, or { encode, decode }`);
  }
  const codec = encoding;
  const encode = (value: unknown): Uint8Array | string => {
    const bytes = bytesOf(codec.encode(value));
    // A copy: the next call may fill the same buffer.
    return typeof bytes === 'string' ? bytes : Buffer.from(bytes);
  };
  return {
    label: `${option} of your own`,
    encode,
    decode: (bytes) => codec.decode(bytes),
    prefixOf: encode,
  };
}

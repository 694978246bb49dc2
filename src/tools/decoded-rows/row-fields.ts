/**
 * Splits encoded objects into their fields, and joins them again. The fields stay bytes, because decoding and encoding
 * them again could round a number or change a type. Values are MessagePack under `msgpack`, and JSON under most
 * other encodings. The fields of an `object` row share its shapes and its text, so such a row is converted to
 * MessagePack before it is split, which holds the same values.
 */

import { coderOf, type EncodingName } from '../../library/encoding/encoding.js';
import {
  decodeMsgpack,
  encodeMsgpack,
  joinMsgpackFields,
  splitMsgpackFields,
  visitMsgpackItems,
} from '../../library/encoding/msgpack.js';
import { encodeObject } from '../../library/encoding/object/encode.js';
import { decodeUtf8 } from '../../library/encoding/utf8.js';
import { elementsOf, propertiesOf } from '../json-lines/json-text.js';

export type Fields = Readonly<Record<string, unknown>>;
/** The encoded name and value of a field. In JSON, the name includes its colon. */
export type FieldBytes = readonly [name: Uint8Array, value: Uint8Array];

/** The first bytes of the arrays of MessagePack. A short array has its length in the low four bits. */
const FIXARRAY = 0x90;
const ARRAY_16 = 0xdc;
const ARRAY_32 = 0xdd;

/** True for a decoded object with fields, and false for an array, a date, a map and the like. */
export function isPlainObject(value: unknown): value is Fields {
  return Object.prototype.toString.call(value) === '[object Object]';
}

export class RowFields {
  readonly encoding: 'json' | 'msgpack' | 'object';

  constructor(valueEncoding: EncodingName | undefined) {
    this.encoding = valueEncoding === 'msgpack' || valueEncoding === 'object' ? valueEncoding : 'json';
  }

  /** Returns a row in the form that `split` takes. `value` is the result of `decode` for these bytes. */
  splittable(bytes: Uint8Array, value: Fields): Uint8Array {
    return this.encoding === 'object' ? encodeMsgpack(value) : bytes;
  }

  /** Returns the stored form of a row that `join` has made. */
  storable(joined: Uint8Array): Uint8Array {
    return this.encoding === 'object' ? encodeObject(decodeMsgpack(joined)) : joined;
  }

  /** Returns the names of the fields that a row loses if `given` replaces `stored`. */
  erased(stored: Uint8Array, given: Uint8Array): string[] {
    const [before = {}, after = {}] = [this.decode(stored), this.decode(given)];
    return Object.keys(before).filter((name) => before[name] !== undefined && !Object.hasOwn(after, name));
  }

  /** Returns undefined unless the bytes are an object. */
  decode(bytes: Uint8Array): Fields | undefined {
    const coder = coderOf(this.encoding, 'valueEncoding');
    try {
      const value = coder.decode(bytes);
      return isPlainObject(value) ? value : undefined;
    } catch {
      return undefined;
    }
  }

  /**
   * `bytes` must be an object within a value that decodes. Returns undefined for MessagePack that cannot be read apart
   * from its row.
   */
  split(bytes: Uint8Array): ReadonlyMap<string, FieldBytes> | undefined {
    if (this.encoding === 'json') {
      const members = propertiesOf(decodeUtf8(bytes));
      return new Map(members.map(([name, json]) => [name, [this.encodeName(name), Buffer.from(json)]]));
    }
    try {
      return splitMsgpackFields(bytes);
    } catch {
      return undefined;
    }
  }

  join(fields: readonly FieldBytes[]): Uint8Array {
    const members = fields.map((field) => Buffer.concat(field));
    return this.encoding === 'json' ? Buffer.from(`{${members.join(',')}}`) : joinMsgpackFields(members);
  }

  /** Like `split`, for the elements of a list. */
  splitList(bytes: Uint8Array): Uint8Array[] | undefined {
    if (this.encoding === 'json') return elementsOf(decodeUtf8(bytes)).map((json) => Buffer.from(json));
    const type = bytes[0] ?? 0;
    const start = (type & 0xf0) === FIXARRAY ? 1 : type === ARRAY_16 ? 3 : type === ARRAY_32 ? 5 : 0;
    if (start === 0) return undefined;
    const elements: Uint8Array[] = [];
    try {
      visitMsgpackItems(bytes, start, (_, part) => elements.push(part));
    } catch {
      return undefined;
    }
    return elements;
  }

  joinList(elements: readonly Uint8Array[]): Uint8Array {
    if (this.encoding === 'json') return Buffer.from(`[${elements.map((one) => decodeUtf8(one)).join(',')}]`);
    const { length } = elements;
    const [type, lengthBytes] = length < 16 ? [FIXARRAY | length, 0] : length < 65_536 ? [ARRAY_16, 2] : [ARRAY_32, 4];
    const header = Buffer.alloc(1 + lengthBytes, type);
    if (lengthBytes > 0) header.writeUIntBE(length, 1, lengthBytes);
    return Buffer.concat([header, ...elements]);
  }

  /** @throws TypeError for a name that MessagePack could not read back */
  encodeName(name: string): Uint8Array {
    if (this.encoding === 'json') return Buffer.from(`${JSON.stringify(name)}:`);
    // Encoding an object applies the library's checks of names. Its header and its value have one byte each.
    return encodeMsgpack({ [name]: 0 }).subarray(1, -1);
  }
}

/**
 * Splits encoded objects into their fields, and joins them again. The fields stay bytes, because decoding and encoding
 * them again could round a number or change a type. Values are MessagePack under that encoding, and JSON under any
 * other.
 */

import { coderOf, type EncodingName } from '../../encoding/encoding.js';
import { encodeMsgpack, joinMsgpackFields, splitMsgpackFields } from '../../encoding/msgpack.js';
import { decodeUtf8 } from '../../encoding/utf8.js';
import { membersOf } from '../lines/json-text.js';

export type Fields = Readonly<Record<string, unknown>>;
/** The encoded name and value of a field. In JSON, the name includes its colon. */
export type FieldBytes = readonly [name: Uint8Array, value: Uint8Array];

/** True for a decoded object with fields, and false for an array, a date, a map and the like. */
export function isPlainObject(value: unknown): value is Fields {
  return Object.prototype.toString.call(value) === '[object Object]';
}

export class RowFields {
  readonly encoding: 'json' | 'msgpack';

  constructor(valueEncoding: EncodingName | undefined) {
    this.encoding = valueEncoding === 'msgpack' ? 'msgpack' : 'json';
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
      const members = membersOf(decodeUtf8(bytes));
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
    return this.encoding === 'msgpack' ? joinMsgpackFields(members) : Buffer.from(`{${members.join(',')}}`);
  }

  /** @throws TypeError for a name that MessagePack could not read back */
  encodeName(name: string): Uint8Array {
    if (this.encoding === 'json') return Buffer.from(`${JSON.stringify(name)}:`);
    // Encoding an object applies the library's checks of names. Its header and its value have one byte each.
    return encodeMsgpack({ [name]: 0 }).subarray(1, -1);
  }
}

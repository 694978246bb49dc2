/**
 * The view of a collection with a key encoding and a value encoding. It uses the library's RowFormat, so both store the
 * same bytes.
 */

import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { readableKey } from '../../base/text/escaped-text.js';
import type { FamilyName } from '../../engine/options.js';
import type { StoredRow } from '../../engine/read/row.js';
import { COLLECTIONS_MARK } from '../../library/encoding/collection-prefix.js';
import { BYTES, type EncodingName } from '../../library/encoding/encoding.js';
import { RowFormat } from '../../library/encoding/row-format.js';
import { decodeUtf8 } from '../../library/encoding/utf8.js';
import { compactJson } from '../json-lines/json-text.js';
import { fieldBytes } from '../json-lines/row-line.js';
import {
  type DecodedRow,
  type EncodingFlags,
  isShownAsJson,
  type RowCodec,
  type RowSource,
  type ShownPages,
  shownPages,
  type ShownRange,
  type ShownRow,
} from './app-view.js';
import { isOpenEnded, prefixOfRows } from './collections.js';
import { formatTaggedJson, parseExactJson, parseJson, parseTaggedJson } from './tagged-json.js';

/** The number of bytes of a key that an error shows. */
const SHOWN_BYTES = 200;
/** A double holds every integer with fewer digits. */
const UNSAFE_DIGITS = 16;

export class EncodedView implements RowCodec {
  readonly isPlain = false;
  readonly isDecoding: boolean;
  readonly isKeyJson: boolean;
  readonly isValueJson: boolean;
  readonly #keyEncoding: EncodingName;
  readonly #valueEncoding: EncodingName;
  readonly #format: RowFormat;
  /**
   * A search decodes each key from this copy. V8 keeps a small array in its heap, and the first `subarray` of it is
   * slow.
   */
  #keyCopy = new Uint8Array(0);

  /** @throws NokvError NOKV_INVALID for a bad collection name */
  constructor(flags: EncodingFlags) {
    const { 'key-encoding': keyEncoding = 'bytes', 'value-encoding': valueEncoding = 'bytes' } = flags;
    const prefix = orInvalid(() => prefixOfRows(flags));
    this.#format = new RowFormat(prefix, BYTES, BYTES).with({ keyEncoding, valueEncoding });
    this.#keyEncoding = keyEncoding;
    this.#valueEncoding = valueEncoding;
    this.isDecoding = keyEncoding !== 'bytes' || valueEncoding !== 'bytes';
    this.isKeyJson = isShownAsJson(keyEncoding);
    this.isValueJson = isShownAsJson(valueEncoding);
  }

  async get(source: RowSource, key: Uint8Array, columnFamily: FamilyName): Promise<ShownRow | undefined> {
    const row = await source.get(this.storedKey(key), { columnFamily });
    return row && this.shownRow(row, false);
  }

  scan(source: RowSource, range: ShownRange): ShownPages {
    return shownPages(this, source.scan(this.storedRange(range)), range.keysOnly);
  }

  storedKey(key: Uint8Array): Uint8Array {
    return checkedKey(orInvalid(() => this.#format.keyOf(this.#parseKey(key))));
  }

  storedValue(value: Uint8Array, key: Uint8Array): Uint8Array {
    const encoding = this.#valueEncoding;
    const parse = (): unknown => {
      if (encoding !== 'json') return parsed(value, encoding);
      const json = decodeUtf8(value);
      parseJson(json);
      // The text is stored instead of its value, so that every number keeps its digits.
      return compactJson(json);
    };
    const given = orInvalid(parse, () => `Cannot use the value of key ${this.#named(key)} as ${encoding}`);
    if (encoding === 'json') return Buffer.from(given as string);
    return fieldBytes(orInvalid(() => this.#format.valueOf(given, this.#parseKey(key))));
  }

  storedRange<R extends ShownRange>(range: R): R {
    const stored: Record<string, Uint8Array> = {};
    const [prefix, gte, lt] = [range.prefix, range.gte, range.lt].map((key) =>
      key === undefined ? undefined : this.#parseKey(key),
    );
    const bounds = orInvalid(() => this.#format.boundsOf({ prefix, gte, lt }));
    for (const name of ['prefix', 'gte', 'lt'] as const) {
      if (bounds[name] !== undefined) stored[name] = checkedKey(bounds[name]);
    }
    // Unlike the library, the view also ends before the collections if its keys are bytes, because collections have
    // their own encodings.
    if (this.#format.prefix.length === 0 && isOpenEnded(range)) stored['lt'] = COLLECTIONS_MARK;
    return { ...range, ...stored };
  }

  shownRow({ key, value, expiresAt }: StoredRow, isKeyOnly: boolean): ShownRow {
    const format = this.#format;
    const { isKeyJson, isValueJson } = this;
    try {
      const decodedKey = format.keyFrom(key);
      const shownKey = shown(key.subarray(format.prefix.length), decodedKey, this.#keyEncoding);
      const shownValue = isKeyOnly ? value : shown(value, format.valueFrom(value, decodedKey), this.#valueEncoding);
      return { key: shownKey, value: shownValue, expiresAt, isKeyJson, isValueJson };
    } catch (cause) {
      throw undecodable(key, cause);
    }
  }

  decodedRow({ key, value }: StoredRow): DecodedRow {
    try {
      if (this.#keyCopy.length < key.length) this.#keyCopy = new Uint8Array(key.length);
      this.#keyCopy.set(key);
      const decodedKey = this.#format.keyFromPart(this.#keyCopy, key.length);
      const decoded = this.#format.valueFrom(value, decodedKey);
      const isText = typeof decodedKey === 'string' || decodedKey instanceof Uint8Array;
      return {
        key: isText ? decodedKey : formatTaggedJson(decodedKey),
        value: this.#valueEncoding === 'json' ? withAllDigits(value, decoded) : decoded,
      };
    } catch (cause) {
      throw undecodable(key, cause);
    }
  }

  #parseKey(key: Uint8Array): unknown {
    const encoding = this.#keyEncoding;
    return orInvalid(
      () => parsed(key, encoding),
      () => `Cannot use key ${this.#named(key)} as ${encoding}`,
    );
  }

  #named(key: Uint8Array): string {
    const start = key.subarray(0, SHOWN_BYTES);
    return this.isKeyJson ? Buffer.from(start).toString() : readableKey(start);
  }
}

/** Returns the application's value for the shown bytes. */
function parsed(bytes: Uint8Array, encoding: EncodingName): unknown {
  if (encoding === 'bytes') return bytes;
  const text = decodeUtf8(bytes);
  if (encoding === 'utf8') return text;
  return encoding === 'json' ? parseExactJson(text) : parseTaggedJson(text);
}

/** Returns the shown bytes for stored bytes that have been decoded. */
function shown(stored: Uint8Array, decoded: unknown, encoding: EncodingName): Uint8Array {
  if (!isShownAsJson(encoding)) return stored;
  return Buffer.from(encoding === 'json' ? compactJson(decodeUtf8(stored)) : formatTaggedJson(decoded));
}

/**
 * Returns the decoded JSON with its large integers as bigints, so that a filter finds the digits that the commands
 * show.
 */
function withAllDigits(stored: Uint8Array, decoded: unknown): unknown {
  if (!mayHaveLargeInteger(stored)) return decoded;
  return JSON.parse(decodeUtf8(stored), (_, value: unknown, { source = '' }: { source?: string } = {}) =>
    !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  );
}

/** Looks for a long run of digits that is not a fraction. */
function mayHaveLargeInteger(json: Uint8Array): boolean {
  let digits = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] as number;
    digits = byte >= 0x30 && byte <= 0x39 ? digits + 1 : 0;
    if (digits === UNSAFE_DIGITS && json[at - digits] !== 0x2e) return true;
  }
  return false;
}

function undecodable(key: Uint8Array, cause: unknown): NokvError {
  const message =
    cause instanceof NokvError
      ? cause.message
      : `Cannot show the row ${readableKey(key.subarray(0, SHOWN_BYTES))}: ${reasonOf(cause)}`;
  return new NokvError('NOKV_ENCODING', message, {
    hint: 'Give the --collection and the encodings that the application uses. Without the encodings, every row can be read as bytes',
    cause,
  });
}

function checkedKey(encoded: Uint8Array | string): Uint8Array {
  const key = fieldBytes(encoded);
  if (key.length <= KEY_BYTES_MAX) return key;
  throw new NokvError('NOKV_INVALID', `Cannot use key: it has ${key.length} bytes when it is stored`, {
    hint: `An encoded key and the name of its collection have at most ${KEY_BYTES_MAX} bytes together`,
  });
}

/**
 * Reports the TypeError or RangeError of an encoding as wrong usage. `what` begins the message, if the error is only a
 * clause.
 */
function orInvalid<T>(work: () => T, what?: () => string): T {
  try {
    return work();
  } catch (cause) {
    if (cause instanceof NokvError) throw cause;
    const message = what === undefined ? reasonOf(cause) : `${what()}: ${reasonOf(cause)}`;
    throw new NokvError('NOKV_INVALID', message, {
      hint: 'Check --collection and the encodings. docs/reference/cli.md describes how keys and values are written',
      cause,
    });
  }
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

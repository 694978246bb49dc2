/**
 * Encodes and parses a row as a line of JSON, the format of `nokv export` and `nokv import`. See
 * docs/reference/json-lines.md.
 *
 *   {"key":"user:42","value":"Ada"}
 *   {"key_base64":"AP8=","value_base64":"AAEC"}     for bytes that are not valid UTF-8
 *   {"key":"session:7","value":"x","expires_at":1766031554000}
 *   {"key":"","value":"x","redis":true}             the empty key of Redis database 0
 *   {"key":["ada",7],"value":{"total":30}}          with encodings that are shown as JSON (transfer/app-data)
 *
 * `encodeRow` writes the canonical form: the key first, no spaces, and the escapes of JSON.stringify. It uses base64
 * only for invalid UTF-8 and for large values whose escaped text would be longer. A canonical line survives import and
 * export byte for byte.
 *
 * The parser accepts any JSON object with these fields. It also accepts the output of `scan --json`, whose `key` held
 * base64 up to release 0.10.0. If a `_base64` field is present, it decides, and the other fields for the same name must
 * agree with it.
 */

import { isUtf8 } from 'node:buffer';
import { assert } from '../../base/assert.js';
import { asBuffer, base64Of } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX, LINE_BYTES_MAX, MIB } from '../../base/limits.js';
import { jsonErrorReason } from '../../base/text/secrets.js';
import type { Row } from '../../engine/read/row.js';
import { problemOfSize, propertiesOf } from './json-text.js';
import { isVersionLine } from './version-line.js';

/** Tells which parts of a row are JSON text, which a line holds as a nested value instead of as a string. */
export interface JsonParts {
  readonly isKeyJson?: boolean;
  readonly isValueJson?: boolean;
}

/** A row to write. A string stands for its UTF-8 bytes. */
export interface ParsedRow {
  readonly key: string | Uint8Array;
  readonly value: string | Uint8Array;
  /** The expiry time in milliseconds since 1970, or 0 if the row does not expire. */
  readonly expiresAt: number;
  /**
   * Set if the line itself has the expiry time 0. A merge then removes the stored expiry time, which it otherwise
   * keeps.
   */
  readonly isPermanent?: true;
  /** Set if the row is the empty key of Redis. */
  readonly isRedis?: true;
}

/** Returns the bytes of the key or the value of a ParsedRow. */
export function fieldBytes(field: string | Uint8Array): Uint8Array {
  return typeof field === 'string' ? Buffer.from(field) : field;
}

/** A row to encode. If `expiresAt` is absent or 0, the row does not expire. */
export interface PrintedRow extends Row, JsonParts {
  /** The type of a Redis key. Import refuses a line that has one. */
  readonly type?: string;
  readonly expiresAt?: number;
  readonly isRedis?: true;
}

/** Stands for the last line of `nokv export --json`, {"end":true,...}, which has no row fields and is not a row. */
export const TRAILER = 'trailer';

/** The number of characters of an invalid line that are searched for the cause. */
const DIAGNOSED_LENGTH = 64 * 1024;

const FIELDS: readonly string[] = [
  'key',
  'key_base64',
  'value',
  'value_base64',
  'expires_at',
  'key_utf8',
  'value_utf8',
  'redis',
];
/** This is a time in 1973. A smaller value was most likely given in seconds by mistake. */
const EXPIRES_AT_MIN = 100_000_000_000;
const LONE_SURROGATE = /\p{Surrogate}/u;
const SHOWN_LENGTH = 40;
/** A value up to this size always fits into a line, even if every byte becomes a six-byte escape. */
const WEIGHED_ABOVE = 40 * MIB;
/** Control characters that JSON.stringify writes in two bytes: \b \t \n \f \r. */
const SHORT_ESCAPES: readonly number[] = [8, 9, 10, 12, 13];

assert(
  6 * (WEIGHED_ABOVE + KEY_BYTES_MAX) + 64 <= LINE_BYTES_MAX,
  'row lines: a value that is not weighed fits a line',
);

/** Returns the row in a line, or TRAILER, or a clause that describes what is wrong with the line. */
export function parseRow(
  line: string,
  parts: JsonParts = {},
): ParsedRow | typeof TRAILER | { readonly problem: string } {
  const given = parseObject(line);
  if (typeof given === 'string') return { problem: given };
  if (given['end'] === true && !FIELDS.some((name) => name in given)) return TRAILER;
  if ('row_version' in given && isVersionLine(given)) return TRAILER;
  for (const name in given) {
    if (!FIELDS.includes(name)) return { problem: `it has an unknown field ${shown(name)}${adviceFor(given)}` };
  }
  const isObject = typeof given['value'] === 'object' && given['value'] !== null;
  const isNested = isObject || parts.isKeyJson === true || parts.isValueJson === true;
  const problem = isNested
    ? takeNested(line, given, { ...parts, isValueJson: isObject || parts.isValueJson === true })
    : undefined;
  if (problem !== undefined) return { problem };
  const row = checkedRow(given, parts.isKeyJson === true);
  if ('problem' in row) return row;
  if (!isNested && isFieldTwice(line, given)) return { problem: 'it has a duplicate field' };
  if (given['redis'] === undefined) return row;
  return given['redis'] === true && row.key.length === 0
    ? { isRedis: true, ...row }
    : { problem: '"redis" must be true, and its key empty' };
}

/**
 * Returns the row that the fields of a line describe, or what is wrong with them. Nested JSON must have been replaced
 * with its text.
 */
export function checkedRow(
  given: Readonly<Record<string, unknown>>,
  isKeyJson: boolean,
): ParsedRow | { readonly problem: string } {
  const key = bytesOf('key', given['key'], given['key_base64'], given['key_utf8']);
  if (typeof key === 'object' && 'problem' in key) return key;
  // The JSON of a key may be longer than its stored bytes, which the encoding checks.
  const keyProblem = isKeyJson ? undefined : problemOfKey(key);
  if (keyProblem !== undefined) return { problem: keyProblem };
  const value = bytesOf('value', given['value'], given['value_base64'], given['value_utf8']);
  if (typeof value === 'object' && 'problem' in value) return value;
  const expiresAt = given['expires_at'] ?? 0;
  if (!isExpiry(expiresAt)) {
    return { problem: '"expires_at" is not a time in milliseconds since 1970' };
  }
  const row = { key, value, expiresAt };
  return given['expires_at'] === 0 ? { ...row, isPermanent: true } : row;
}

/** Returns the object in a line, or a clause that describes what is wrong with the line. */
export function parseObject(line: string): Record<string, unknown> | string {
  const problem = problemOfSize(line);
  if (problem !== undefined) return `it ${problem}`;
  let fields: unknown;
  try {
    fields = JSON.parse(line);
  } catch (error) {
    return `it is not valid JSON (${foreignSyntaxOf(line) ?? jsonErrorReason(error)})`;
  }
  const isObject = typeof fields === 'object' && fields !== null && !Array.isArray(fields);
  return isObject ? (fields as Record<string, unknown>) : 'it is not a JSON object';
}

/** Names the syntax that other tools mix into JSON, without quoting the line, which may be a secret. */
function foreignSyntaxOf(line: string): string | undefined {
  const outsideStrings = line.slice(0, DIAGNOSED_LENGTH).replaceAll(/"(?:[^"\\]|\\.)*"?/g, '""');
  if (/^\s*(```|~~~)/.test(outsideStrings)) return 'it is a code fence of Markdown; delete the line';
  if (/(^|[\s,{}[\]])(\/\/|\/\*|#)/.test(outsideStrings)) return 'JSON has no comments; delete the comment';
  const word = /\b(NaN|Infinity|undefined)\b/.exec(outsideStrings)?.[0];
  return word && `JSON has no ${word}; write null instead`;
}

function adviceFor(given: object): string {
  return 'key' in given || 'key_base64' in given ? '' : '; to import whole objects, give --key-column';
}

/** Replaces the fields that hold nested JSON with their text. Returns what is wrong with the line, if anything. */
function takeNested(line: string, given: Record<string, unknown>, parts: JsonParts): string | undefined {
  const properties = propertiesOf(line);
  if (properties.length !== Object.keys(given).length) return 'it has a duplicate field';
  for (const [name, isJson] of [
    ['key', parts.isKeyJson],
    ['value', parts.isValueJson],
  ] as const) {
    if (isJson !== true) continue;
    if (`${name}_base64` in given) return `it has "${name}_base64", although its ${name} must be JSON`;
    given[name] = properties.find(([one]) => one === name)?.[1];
  }
  return undefined;
}

function isExpiry(time: unknown): time is number {
  return time === 0 || (Number.isSafeInteger(time) && (time as number) >= EXPIRES_AT_MIN);
}

/**
 * True if the line has a duplicate field, of which JSON.parse keeps only the last. All fields except expires_at and
 * redis must be strings. Two cheap tests come first: a line of minimal length, or one in which no field name occurs
 * twice, has no duplicate.
 */
function isFieldTwice(line: string, given: Readonly<Record<string, unknown>>): boolean {
  // The two braces, minus one because there is one comma fewer than there are fields.
  let bareLength = 1;
  let quotes = 0;
  for (const name in given) {
    const value = given[name];
    const isText = typeof value === 'string';
    bareLength += name.length + 4 + (isText ? value.length + 2 : String(value).length);
    quotes += isText ? 4 : 2;
  }
  if (line.length === bareLength) return false;
  // A field name may be spelled with escapes, each of which contains "u00".
  const isSuspect =
    hasTwice(line, 'key') ||
    hasTwice(line, 'value') ||
    (given['expires_at'] !== undefined && hasTwice(line, 'expires_at')) ||
    (given['redis'] !== undefined && hasTwice(line, 'redis')) ||
    line.includes('u00');
  return isSuspect && quotesOf(line) !== quotes;
}

function hasTwice(line: string, name: string): boolean {
  return line.indexOf(name, line.indexOf(name) + name.length) >= 0;
}

/** Counts the unescaped quotes in a line of valid JSON. */
function quotesOf(line: string): number {
  let count = 0;
  for (let i = 0; i < line.length; i++) {
    const unit = line.charCodeAt(i);
    if (unit === 0x22) count++;
    else if (unit === 0x5c) i++;
  }
  return count;
}

/**
 * Returns the line for a row, without a line ending.
 * @throws NokvError NOKV_INVALID if the line would be too long for import
 */
export function encodeRow(row: PrintedRow): string {
  const { expiresAt = 0, isRedis } = row;
  const expiry = expiresAt === 0 ? '' : `,"expires_at":${expiresAt}`;
  return `{${keyField(row)},${valueFields(row)}${expiry}${isRedis ? ',"redis":true' : ''}}`;
}

/** Returns the property of a line that holds the key. */
export function keyField({ key, isKeyJson }: PrintedRow): string {
  if (isKeyJson === true) return `"key":${asBuffer(key).toString()}`;
  return isUtf8(key) ? `"key":${jsonText(key)}` : `"key_base64":"${base64Of(key)}"`;
}

/** Returns the properties of a line that hold the type, if there is one, and the value. @throws like `encodeRow` */
export function valueFields({ key, value, type, isValueJson }: PrintedRow): string {
  const typeField = type === undefined ? '' : `"type":"${type}",`;
  if (isValueJson === true) {
    checkLineBytes(key, value, value.length);
    return `${typeField}"value":${asBuffer(value).toString()}`;
  }
  const isText = value.length > WEIGHED_ABOVE ? isTextOfLarge(key, value) : isUtf8(value);
  return typeField + (isText ? `"value":${jsonText(value)}` : `"value_base64":"${base64Of(value)}"`);
}

/** Returns the line that `scan --json` prints for a decoded row. */
export function encodeListedRow(row: PrintedRow, isKeyOnly: boolean): string {
  if (!isKeyOnly) return encodeRow(row);
  return `{${keyField(row)}${row.expiresAt ? `,"expires_at":${row.expiresAt}` : ''}}`;
}

/**
 * True if a large value is written as text: it must be valid UTF-8, and its escaped form must not be longer than
 * base64.
 */
function isTextOfLarge(key: Uint8Array, value: Uint8Array): boolean {
  const base64Bytes = Math.ceil(value.length / 3) * 4;
  const textBytes = isUtf8(value) ? jsonBytesUpTo(base64Bytes, value) : Infinity;
  const isText = textBytes <= base64Bytes;
  checkLineBytes(key, value, isText ? textBytes : base64Bytes);
  return isText;
}

/** `valueBytes` is the size of the value within the line. */
function checkLineBytes(key: Uint8Array, value: Uint8Array, valueBytes: number): void {
  if (valueBytes + 6 * key.length + 64 <= LINE_BYTES_MAX) return;
  throw new NokvError('NOKV_INVALID', 'Cannot export row: its line would be too long', {
    hint: 'Leave the key out by --prefix, --from and --to; "nokv get --value-format raw" has its value',
    details: { key: base64Of(key), bytes: value.length, line_limit: LINE_BYTES_MAX },
  });
}

/** Returns the size of the value as a JSON string. It stops counting once the size exceeds `limit`. */
function jsonBytesUpTo(limit: number, value: Uint8Array): number {
  let sum = value.length;
  for (let i = 0; i < value.length && sum <= limit; i++) {
    const byte = value[i] as number;
    if (byte < 0x20) sum += SHORT_ESCAPES.includes(byte) ? 1 : 5;
    else if (byte === 0x22 || byte === 0x5c) sum++;
  }
  return sum;
}

/** Decodes the key or the value. `text`, `encoded` and `utf8` are the line's fields NAME, NAME_base64 and NAME_utf8. */
function bytesOf(
  name: string,
  text: unknown,
  encoded: unknown,
  utf8: unknown,
): string | Uint8Array | { readonly problem: string } {
  if (encoded !== undefined) {
    const bytes = bytesOfBase64(name, encoded);
    if ('problem' in bytes) return bytes;
    const isAgreed = text === undefined || text === encoded || isTextOf(text, bytes);
    if (isAgreed && (utf8 === undefined || isTextOf(utf8, bytes))) return bytes;
    return { problem: `"${name}_base64" and "${name}" hold different bytes` };
  }
  if (utf8 !== undefined) return { problem: `it has "${name}_utf8" without "${name}_base64"` };
  if (text === undefined) return { problem: `it has neither "${name}" nor "${name}_base64"` };
  if (typeof text !== 'string') return { problem: `"${name}" is not a string` };
  if (!LONE_SURROGATE.test(text)) return text;
  return { problem: `"${name}" has half a surrogate pair, which no UTF-8 can hold` };
}

function bytesOfBase64(name: string, encoded: unknown): Uint8Array | { readonly problem: string } {
  if (typeof encoded !== 'string') return { problem: `"${name}_base64" is not a string` };
  const bytes = Buffer.from(encoded, 'base64');
  // Node's decoder skips invalid characters, so the bytes are encoded again and compared.
  if (bytes.toString('base64') === encoded) return bytes;
  return { problem: `"${name}_base64" is not padded base64` };
}

function isTextOf(text: unknown, bytes: Uint8Array): boolean {
  return typeof text === 'string' && Buffer.from(text).equals(bytes);
}

function problemOfKey(key: string | Uint8Array): string | undefined {
  const bytes = typeof key === 'string' ? Buffer.byteLength(key) : key.length;
  return bytes > KEY_BYTES_MAX ? `its key has ${bytes} bytes; a key has at most ${KEY_BYTES_MAX}` : undefined;
}

export function shown(name = ''): string {
  return JSON.stringify(name.length > SHOWN_LENGTH ? `${name.slice(0, SHOWN_LENGTH)}...` : name);
}

function jsonText(bytes: Uint8Array): string {
  return JSON.stringify(asBuffer(bytes).toString('utf8'));
}

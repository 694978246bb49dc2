/**
 * The text form of `msgpack`, `object` and `ordered` data on the command line. It is JSON, in which an object with one
 * of these names as its only member stands for a value that JSON lacks, as in MongoDB's Extended JSON:
 *
 *   {"$date":"2026-01-31T12:00:00.000Z"}   {"$bigint":"12"}   {"$bytes":"AP8="}
 *   {"$number":"NaN"}   {"$undefined":true}
 *   {"$map":[[KEY,VALUE]]}   {"$set":[ITEM]}
 *   {"$msgpack":"BASE64"}    any other built-in object, such as a typed array or a RegExp
 *   {"$object":{"$date":1}}  an ordinary object that would be mistaken for one of these
 */

import { base64Of } from '../../base/bytes/bytes.js';
import { jsonErrorReason } from '../../base/text/secrets.js';
import { parseIsoTime } from '../../base/text/time-text.js';
import { decodeMsgpack, encodeMsgpack } from '../../library/encoding/msgpack.js';
import { numbersIn } from '../json-lines/json-text.js';

const ISO_TIME = /^[+-]?\d{4,6}-\d\d-\d\d(T\d\d:\d\d(:\d\d(\.\d{1,3})?)?(Z|[+-]\d\d:\d\d))?$/;
const NUMBER_NAMES: readonly unknown[] = ['NaN', 'Infinity', '-Infinity', '-0'];
/** The name of every tag begins with this character, which JSON may also write as an escape. */
const DOLLAR_SIGN = /\$|\\u0024/;
/**
 * Matches each number that has an exponent or more than 15 characters, and some strings. A double holds the digits of
 * every other number.
 */
const LONG_NUMBER = /(?:^|[:,[])\s*-?(?:[\d.]{16}|[\d.]{1,15}e)/i;
/** The number of characters of a number that an error shows. */
const SHOWN_DIGITS = 40;
/** The limit of `toPrecision`. */
const PRECISION_MAX = 100;

type Fields = Readonly<Record<string, unknown>>;

interface Tag {
  /** What the member must hold, for errors. */
  readonly form: string;
  /** Returns the value in an array, or undefined if `given` does not have the form. */
  readonly read: (given: unknown) => [unknown] | undefined;
}

const TAGS: Readonly<Record<string, Tag>> = {
  $date: { form: 'a time such as "2026-01-31T12:00:00Z"', read: readDate },
  $bigint: {
    form: 'an integer in quotes',
    read: (given) => (typeof given === 'string' && /^-?\d+$/.test(given) ? [BigInt(given)] : undefined),
  },
  $bytes: { form: 'padded base64', read: readBytes },
  $number: {
    form: '"NaN", "Infinity", "-Infinity" or "-0"',
    read: (given) => (NUMBER_NAMES.includes(given) ? [Number(given)] : undefined),
  },
  $undefined: { form: 'true', read: (given) => (given === true ? [undefined] : undefined) },
  $map: {
    form: 'an array of [key, value] pairs',
    read: (given) =>
      Array.isArray(given) && given.every((pair) => Array.isArray(pair) && pair.length === 2)
        ? [new Map(untagged(given) as [unknown, unknown][])]
        : undefined,
  },
  $set: {
    form: 'an array',
    read: (given) => (Array.isArray(given) ? [new Set(given.map(untagged))] : undefined),
  },
  $msgpack: {
    form: 'padded base64',
    read: (given) => {
      const [bytes] = readBytes(given) ?? [];
      return bytes && [decodeMsgpack(bytes)];
    },
  },
  $object: {
    form: 'an object',
    read: (given) => (isRecord(given) ? [mapFields(given, untagged)] : undefined),
  },
};

export function formatTaggedJson(value: unknown): string {
  return JSON.stringify(tagged(value));
}

/** @throws Error with a clause that says what is wrong with the text */
export function parseTaggedJson(json: string): unknown {
  const value = parseExactJson(json);
  return DOLLAR_SIGN.test(json) ? untagged(value) : value;
}

/** Like JSON.parse, but its error never quotes the text, which may be a secret. @throws TypeError */
export function parseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch (cause) {
    throw new TypeError(`it is not valid JSON (${jsonErrorReason(cause)})`, { cause });
  }
}

/** Like `parseJson`, but refuses a number whose digits a double cannot hold. @throws RangeError */
export function parseExactJson(json: string): unknown {
  const value = parseJson(json);
  if (!LONG_NUMBER.test(json)) return value;
  for (const [text] of numbersIn(json)) {
    if (fitsDouble(text)) continue;
    throw new RangeError(
      `a double cannot hold the number ${text.slice(0, SHOWN_DIGITS)}; write it as a string, or an integer as {"$bigint":"DIGITS"}`,
    );
  }
  return value;
}

/**
 * True if the nearest double prints with the digits of `text`, either in its shortest form or at the precision of
 * `text`.
 */
function fitsDouble(text: string): boolean {
  const number = Number(text);
  if (!Number.isFinite(number)) return false;
  const shortest = String(number);
  if (shortest === text) return true;
  const digits = digitsOf(text);
  if (number === 0) return digits === '';
  const significant = (all: string): string | undefined => /^\d*[1-9]/.exec(all)?.[0];
  if (significant(digits) === significant(digitsOf(shortest))) return true;
  return digits.length <= PRECISION_MAX && digits === digitsOf(number.toPrecision(digits.length));
}

/** Returns the digits of a number without its exponent and its leading zeros. */
function digitsOf(text: string): string {
  return text.replaceAll(/^[-0.]+|\.|e.*/gi, '');
}

function tagged(value: unknown): unknown {
  if (value === undefined) return { $undefined: true };
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (Object.is(value, -0)) return { $number: '-0' };
  if (typeof value === 'number' && !Number.isFinite(value)) return { $number: String(value) };
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(tagged);
  if (value instanceof Uint8Array) return { $bytes: base64Of(value) };
  // eslint-disable-next-line no-restricted-globals -- a stored date, not the current time
  if (value instanceof Date) return { $date: value.toISOString() };
  if (value instanceof Map) return { $map: [...value].map(tagged) };
  if (value instanceof Set) return { $set: [...value].map(tagged) };
  if (!isRecord(value)) return { $msgpack: base64Of(encodeMsgpack(value)) };
  const fields = mapFields(value, tagged);
  return tagNameOf(fields) === undefined ? fields : { $object: fields };
}

function untagged(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(untagged);
  if (!isRecord(value)) return value;
  const name = tagNameOf(value);
  if (name === undefined) return mapFields(value, untagged);
  const { form, read } = TAGS[name] as Tag;
  const found = read(value[name]);
  if (found === undefined) throw new TypeError(`"${name}" must be ${form}`);
  return found[0];
}

function tagNameOf(fields: Fields): string | undefined {
  const [name, other] = Object.keys(fields);
  return name !== undefined && other === undefined && Object.hasOwn(TAGS, name) ? name : undefined;
}

function isRecord(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

function mapFields(fields: Fields, convert: (value: unknown) => unknown): Fields {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, convert(value)]));
}

function readDate(given: unknown): [unknown] | undefined {
  const ms = typeof given === 'string' && ISO_TIME.test(given) ? parseIsoTime(given) : NaN;
  // eslint-disable-next-line no-restricted-globals -- a date of the user, not the current time
  return Number.isNaN(ms) ? undefined : [new Date(ms)];
}

function readBytes(given: unknown): [Uint8Array] | undefined {
  if (typeof given !== 'string') return undefined;
  const bytes = Buffer.from(given, 'base64');
  // Node's decoder skips invalid characters, so the bytes are encoded again and compared.
  return bytes.toString('base64') === given ? [bytes] : undefined;
}

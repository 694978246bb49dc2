/** Parses a condition of a row filter, such as `address.city="New York"`, into a field, a comparison and a value. */

import { NokvError } from '../../base/errors.js';
import { parseTaggedJson } from '../decoded-rows/tagged-json.js';

export type Comparison = '=' | '!=' | '<' | '<=' | '>' | '>=' | '~';

/** The value of a condition, with one property for each type of field that it can be compared with. */
export interface Operand {
  readonly text?: string;
  readonly bytes?: Uint8Array;
  readonly number?: number | bigint;
  readonly bigint?: number | bigint;
  readonly timeMs?: number;
  /** True for an unquoted day. It has no zone, so it is compared with text as text. */
  readonly isDay?: boolean;
  /** A value that has no order. Null also stands for undefined and for an absent field. */
  readonly constant?: boolean | null;
}

export interface Condition {
  /** The names that lead from the row to the field. The path of the whole value is empty. */
  readonly path: readonly string[];
  readonly comparison: Comparison;
  readonly operand: Operand;
}

const QUOTED_NAME = /^"(?:[^"\\]|\\.)*"/s;
const BARE_NAME = /^[^.=!<>~"'[\]]*/;
const COMPARISON = /^(?:!=|<=|>=|[=<>~])/;
const JSON_SCALAR = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
const NOT_FINITE = /^(?:NaN|-?Infinity)$/;
const LIKE_A_TIME = /^\d{4}-\d\d?-\d\d?(?:[T ]\d[\d:.]*(?:Z|[+-][\d:]+)?)?$/;
/** The start of a date outside the years 0 to 9999. A phone number can begin like that, so an invalid date is text. */
const EXPANDED_YEAR = /^[+-]\d{6}-/;
/** A number with thousands separators, such as 1,000. */
const GROUPED_NUMBER = /^-?\d{1,3}(?:,\d{3})+(?:\.\d+)?$/;
/** The number of characters of a condition that an error shows. */
const SHOWN_LENGTH = 80;

const FORM_HINT =
  'Write a field, one of = != < <= > >= ~, and a value, such as cents<0. In a shell, put the condition in single quotes';
const NAME_HINT =
  'Separate names with dots, as in address.city or items.0.price. Put a name with punctuation in double quotes. ' +
  'A single dot is the whole value';
const QUOTE_HINT = 'Put text in double quotes, such as name="Ada"';

type Fault = readonly [reason: string, hint: string];

const BAD_TIME: Fault = [
  'its value is neither a day nor a time with a zone',
  'Write 2026-01-31 or 2026-01-31T12:00:00Z, or put text in double quotes',
];
const BAD_NUMBER: Fault = [
  'its value could be a number or text',
  'Write a number as in JSON, such as 0.5 or 1000, or put text in double quotes',
];

/**
 * Refuses the typed bound of an index range if it resembles a time or a number without being one, as a condition does.
 * Compared as text, such a bound would silently select the wrong rows. @throws NokvError NOKV_INVALID
 */
export function checkBound(typed: string): void {
  const value = typed.trim();
  if (value === '' || JSON_SCALAR.test(value) || NOT_FINITE.test(value)) return;
  if (LIKE_A_TIME.test(value) && timeOf(value) === undefined) throw invalid(typed, ...BAD_TIME, 'bound');
  if (isLikeANumber(value)) throw invalid(typed, ...BAD_NUMBER, 'bound');
}

const isLikeANumber = (value: string): boolean => !Number.isNaN(Number(value)) || GROUPED_NUMBER.test(value);

/** Returns the date for a day or a time with a zone, and otherwise undefined. */
export function timeOf(value: string): unknown {
  try {
    return parseTaggedJson(JSON.stringify({ $date: value.replace(' ', 'T') }));
  } catch {
    return undefined;
  }
}

/** @throws NokvError NOKV_INVALID */
export function parseCondition(source: string): Condition {
  const [path, rest] = parsePath(source);
  const comparison = COMPARISON.exec(rest)?.[0] as Comparison | undefined;
  if (comparison === undefined) {
    if (/^["'[\]]/.test(rest)) throw invalid(source, `its field contains ${rest[0]}`, NAME_HINT);
    throw invalid(source, 'it has no comparison', FORM_HINT);
  }
  const value = rest.slice(comparison.length).trim();
  checkValue(source, value);
  if (comparison === '~') {
    const text = value.startsWith('"') ? (parseValue(source, value) as string) : value;
    return { path, comparison, operand: { text } };
  }
  const operand = parseOperand(source, value);
  if (comparison !== '=' && comparison !== '!=') checkOrdered(source, value, operand);
  return { path, comparison, operand };
}

/** Returns the path at the start of a condition, and the text after it. */
function parsePath(source: string): [path: string[], rest: string] {
  let rest = source.trim();
  if (/^\.\s*[=!<>~]/.test(rest)) return [[], rest.slice(1).trimStart()];
  const path: string[] = [];
  for (;;) {
    const quoted = QUOTED_NAME.exec(rest)?.[0];
    const name = quoted ?? BARE_NAME.exec(rest)?.[0] ?? '';
    if (name === '') throw invalid(source, 'the name of a field is missing', NAME_HINT);
    path.push(quoted === undefined ? name.trim() : (parseValue(source, quoted) as string));
    rest = rest.slice(name.length).trimStart();
    if (!rest.startsWith('.')) return [path, rest];
    rest = rest.slice(1).trimStart();
  }
}

/**
 * Refuses the syntax of query languages, such as `a==1` or `a=1 or b=2`, which would otherwise be read as text and
 * match nothing.
 */
function checkValue(source: string, value: string): void {
  if (value === '') throw invalid(source, 'it has no value', 'Write "" for empty text');
  if (value.startsWith("'")) throw invalid(source, 'its value is in single quotes', QUOTE_HINT);
  if (/^["{[]/.test(value) || !/[=<>~]/.test(value)) return;
  throw invalid(
    source,
    'it has more than one comparison',
    'Use one of = != < <= > >= ~, and give each condition separately. Put text that contains these signs in double quotes',
  );
}

function parseOperand(source: string, value: string): Operand {
  if (/^-?[1-9]\d*$/.test(value) && !Number.isSafeInteger(Number(value))) {
    // A large double is printed with rounded digits, and those digits must find it.
    const [double, bigint] = [Number(value), BigInt(value)];
    return { number: String(double) === value ? double : bigint, bigint };
  }
  if (/^["{[]/.test(value) || JSON_SCALAR.test(value)) return operandOf(source, parseValue(source, value));
  // The data browser shows a bigint, NaN and the infinities as JavaScript writes them. Each of these also finds that
  // text.
  if (/^-?\d+n$/.test(value)) return { ...operandOf(source, value), bigint: BigInt(value.slice(0, -1)) };
  if (NOT_FINITE.test(value)) return { ...operandOf(source, value), number: Number(value) };
  const isLikeATime = LIKE_A_TIME.test(value);
  if (!isLikeATime && !EXPANDED_YEAR.test(value)) return operandOf(source, value);
  const time = timeOf(value);
  if (time !== undefined) {
    return { ...operandOf(source, value), ...operandOf(source, time), isDay: !value.includes(':') };
  }
  if (isLikeATime) throw invalid(source, ...BAD_TIME);
  return operandOf(source, value);
}

function operandOf(source: string, value: unknown): Operand {
  if (typeof value === 'string') return { text: value, bytes: Buffer.from(value) };
  if (typeof value === 'number' || typeof value === 'bigint') return { number: value, bigint: value };
  if (typeof value === 'boolean') return { constant: value };
  if (value === null || value === undefined) return { constant: null };
  if (value instanceof Uint8Array) return { bytes: value };
  // eslint-disable-next-line no-restricted-globals -- the type of a value, not the current time
  if (value instanceof Date) return { timeMs: value.getTime() };
  throw invalid(
    source,
    'its value is an array or an object',
    'Compare an element or a field inside it, such as tags=red or address.city=Paris',
  );
}

function checkOrdered(source: string, value: string, { constant, text }: Operand): void {
  if (constant !== undefined) throw invalid(source, `${value} has no order`, 'Use = or !=');
  if (text === value && isLikeANumber(value)) throw invalid(source, ...BAD_NUMBER);
}

function parseValue(source: string, json: string): unknown {
  try {
    return parseTaggedJson(json);
  } catch (error) {
    throw invalid(source, (error as Error).message, `${QUOTE_HINT}, and give each condition separately`);
  }
}

function invalid(source: string, reason: string, hint: string, noun = 'condition'): NokvError {
  const shown = source.length > SHOWN_LENGTH ? `${source.slice(0, SHOWN_LENGTH)}...` : source;
  return new NokvError('NOKV_INVALID', `Cannot read the ${noun} '${shown}': ${reason}`, { hint });
}

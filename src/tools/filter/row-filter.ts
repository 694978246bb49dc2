/**
 * The row filters of `scan`, `count`, the shell and `nokv ui`. A filter is a list of conditions (condition.ts) and a
 * text to find (text-search.ts), all of which must match. It is compiled into closures once, and is never evaluated as
 * code.
 */

import { NokvError } from '../../base/errors.js';
import { parseIsoTime } from '../../base/text/time-text.js';
import { type Comparison, type Condition, type Operand, parseCondition } from './condition.js';
import { FieldTypes } from './field-types.js';
import { isContainer, textSearch } from './text-search.js';

export interface RowFilter {
  /** `key` is the key as the user sees it, and `value` is the decoded row. */
  (key: Uint8Array | string, value: unknown): boolean;
  /**
   * Returns a condition whose field has never had the type of its value in the rows so far. A search refuses that
   * condition once it has read all its rows.
   */
  readonly mismatch?: () => FieldTypes | undefined;
  /**
   * Returns true if these rows prove that no condition has a mismatch, so that a search may skip rows. Otherwise, the
   * filter forgets them.
   */
  readonly settleTypes?: <R>(rows: readonly R[], valueOf: (row: R) => unknown) => boolean;
  readonly conditions?: readonly Condition[];
  /** The path of the defined collection whose key and indexes may serve the conditions. `viewFilter` sets it. */
  readonly collection?: readonly string[];
}

export interface FilterRules {
  /**
   * If true, a number in a condition is compared with text that spells a number. Redis stores all numbers as such text.
   */
  readonly hasNumbersAsText?: boolean;
}

type Test = (value: unknown) => boolean;
type Compare = (field: unknown, operand: Operand) => number;

export const CONDITIONS_MAX = 100;
/** The maximum number of characters of a condition, and of the text to find. */
export const FILTER_LENGTH_MAX = 4096;

const POSITION = /^(?:0|[1-9]\d*)$/;
/**
 * An ISO time with a zone, as JSON and SQL databases write it. It captures the digits beyond milliseconds apart from
 * the others.
 */
const ZONED_TIME =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,3})?)?)((?<=\.\d{3})\d+)?(?:Z|([+-]\d\d)(?::?(\d\d))?)$/;
/** A number as JSON writes it. Text with a leading zero, such as 007, is a code and not a number. */
const NUMBER = /^-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?$/;
/** Longer text is not read as a number, so that a large value costs no conversion. */
const NUMBER_LENGTH_MAX = 400;

/** Each function takes the result of a `Compare`. */
const ACCEPTS: Readonly<Record<Exclude<Comparison, '~' | '!='>, (order: number) => boolean>> = {
  '=': (order) => order === 0,
  '<': (order) => order < 0,
  '<=': (order) => order <= 0,
  '>': (order) => order > 0,
  '>=': (order) => order >= 0,
};

/** Returns undefined if there is nothing to filter by. @throws NokvError NOKV_INVALID for a bad condition */
export function rowFilter(
  where: readonly string[],
  text = '',
  { hasNumbersAsText = false }: FilterRules = {},
): RowFilter | undefined {
  if (where.length === 0 && text === '') return undefined;
  if (where.length > CONDITIONS_MAX || [...where, text].some(isTooLong)) {
    throw new NokvError('NOKV_INVALID', 'Cannot use the filter: it is too large', {
      hint: `Give at most ${CONDITIONS_MAX} conditions, and at most ${FILTER_LENGTH_MAX} characters in each and in the text`,
    });
  }
  const compare = hasNumbersAsText ? compareNumericText : compareByType;
  const conditions = where.map((source) => {
    const condition = parseCondition(source);
    const types = new FieldTypes(source, condition, hasNumbersAsText);
    return { source, condition, test: testOf(condition, compare), types, watch: someField(condition.path, types.see) };
  });
  const hasText = text === '' ? undefined : textSearch(text);
  const matches: RowFilter = (key, value) => {
    // Every condition sees the row, also if an earlier one rejects it.
    for (const { types, watch } of conditions) if (!types.isSettled) watch(value);
    for (const { test } of conditions) if (!test(value)) return false;
    return hasText === undefined || hasText(value) || hasText(key);
  };
  const settleTypes: RowFilter['settleTypes'] = (rows, valueOf) => {
    const isSettled = conditions.every(({ source, condition, types }) => {
      const isOfType = someField(condition.path, new FieldTypes(source, condition, hasNumbersAsText).see);
      return types.isSettled || rows.some((row) => isOfType(valueOf(row)));
    });
    if (isSettled) for (const { types } of conditions) types.isSettled = true;
    return isSettled;
  };
  return Object.assign(matches, {
    mismatch: () => conditions.find(({ types }) => types.isMismatched)?.types,
    settleTypes,
    conditions: conditions.map(({ condition }) => condition),
  });
}

function isTooLong(text: string): boolean {
  return text.length > FILTER_LENGTH_MAX;
}

function testOf({ path, comparison, operand }: Condition, compare: Compare): Test {
  if (comparison === '!=') {
    const isEqual = testOf({ path, comparison: '=', operand }, compare);
    return (row) => !isEqual(row);
  }
  if (comparison === '~') return someField(path, textSearch(operand.text ?? ''));
  const accepts = ACCEPTS[comparison];
  return someField(path, (field) => accepts(compare(field, operand)));
}

/** Returns a test of whether any value at `path` passes `test`. An absent field is passed as undefined. */
function someField(path: readonly string[], test: Test): Test {
  return (row) => {
    let value = row;
    let depth = 0;
    for (; depth < path.length && !isList(value); depth++) value = fieldOf(value, path[depth] as string);
    return isList(value) ? valuesAt(value, path.slice(depth)).some(test) : test(value);
  };
}

/**
 * Follows a path through lists. A name that is a number selects an element, and any other name applies to every
 * element.
 */
function valuesAt(list: unknown, path: readonly string[]): unknown[] {
  let values = [list];
  for (const name of path) {
    const parents = POSITION.test(name) ? values : flattened(values);
    values = parents.map((parent) => (isList(parent) ? [...parent][Number(name)] : fieldOf(parent, name)));
  }
  return flattened(values);
}

/** Replaces lists by their elements, at any depth. Each list is expanded once, so a cycle ends. */
function flattened(values: readonly unknown[]): unknown[] {
  const elements: unknown[] = [];
  const lists = new Set<Iterable<unknown>>([values]);
  for (const list of lists) {
    for (const value of list) {
      if (isList(value)) lists.add(value);
      else elements.push(value);
    }
  }
  return elements;
}

function isList(value: unknown): value is readonly unknown[] | ReadonlySet<unknown> {
  return Array.isArray(value) || value instanceof Set;
}

function fieldOf(parent: unknown, name: string): unknown {
  if (!isContainer(parent)) return undefined;
  if (parent instanceof Map) return parent.get(name);
  return Object.hasOwn(parent, name) ? (parent as Record<string, unknown>)[name] : undefined;
}

/**
 * Returns a negative number if the field is less than the operand, 0 if they are equal, and NaN if they cannot be
 * compared.
 */
function compareByType(field: unknown, operand: Operand): number {
  if (typeof field === 'string') return compareAsTime(field, operand) ?? orderOf(field, operand.text);
  if (typeof field === 'number') return Object.is(field, operand.number) ? 0 : orderOf(field, operand.number);
  if (typeof field === 'bigint') return orderOf(field, operand.bigint);
  // eslint-disable-next-line no-restricted-globals -- the type of a value, not the current time
  if (field instanceof Date) return orderOf(field.getTime(), operand.timeMs);
  if (field instanceof Uint8Array) return operand.bytes === undefined ? NaN : Buffer.compare(field, operand.bytes);
  return (field ?? null) === operand.constant ? 0 : NaN;
}

/** Returns undefined unless both sides are times with a zone. */
function compareAsTime(field: string, { timeMs, isDay }: Operand): number | undefined {
  const found = timeMs === undefined || isDay === true ? null : ZONED_TIME.exec(field);
  if (found === null) return undefined;
  const [, day, time, finer = '0', hours = '+00', minutes = '00'] = found;
  const ms = parseIsoTime(`${day}T${time}${hours}:${minutes}`);
  if (Number.isNaN(ms)) return undefined;
  return ms === timeMs ? Number(finer) : orderOf(ms, timeMs);
}

/** Like `compareByType`, but it compares a number with the number that a string or a byte array spells. */
function compareNumericText(field: unknown, operand: Operand): number {
  const isText = typeof field === 'string' || field instanceof Uint8Array;
  // An operand such as NaN is also text, and is compared with text as text.
  const isNumber = operand.number !== undefined && operand.text === undefined;
  if (!isNumber || !isText || field.length > NUMBER_LENGTH_MAX) return compareByType(field, operand);
  const [text, fraction, exponent] =
    NUMBER.exec(typeof field === 'string' ? field : Buffer.from(field).toString()) ?? [];
  if (text === undefined) return NaN;
  // A counter has 64 bits, which a double would round.
  return compareByType((fraction ?? exponent) === undefined ? BigInt(text) : Number(text), operand);
}

/** JavaScript compares a number with a bigint exactly. */
function orderOf<T extends string | number | bigint>(field: T, operand: T | undefined): number {
  if (operand === undefined) return NaN;
  if (field < operand) return -1;
  if (field > operand) return 1;
  return field >= operand ? 0 : NaN;
}

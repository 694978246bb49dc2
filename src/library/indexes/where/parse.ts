/**
 * Validates `where` and `orderBy`. Their values often come from a request, so no plain data can mean anything but an
 * equality. Whether a query is valid does not depend on the indexes. Errors name fields, but never show values.
 */

import { isDate } from 'node:util/types';
import { NokvError } from '../../../base/errors.js';
import { isBytes } from '../../../base/realms.js';
import { isUtf8Text } from '../../../base/text/utf8.js';
import { CONDITION } from '../../queries/conditions.js';
import type { CollectionLayout } from '../collection-keys.js';
import { copied } from '../copied-argument.js';
import { type Bound, type Interval, type Scalar, typeOf } from './values.js';

/** A validated condition. Its values are those that a row would hold, and share no memory with the caller's. */
export type Condition =
  | { readonly kind: 'equal'; readonly field: string; readonly value: Scalar }
  | { readonly kind: 'null'; readonly field: string; readonly value: null }
  /** A range whose ends are both open has no interval. It matches any value that a range can, but never null. */
  | { readonly kind: 'range'; readonly field: string; readonly interval: Interval | undefined };

type Collection = Pick<CollectionLayout, 'name' | 'encodings'>;
type Fault = readonly [reason: string, hint: string];

const PATH = /^[^.]+(?:\.[^.]+)*$/;
/** The number of characters of a field that an error shows. */
const SHOWN_LENGTH = 100;
const VALUE_HINT = 'Pass a string, a number, a bigint, a boolean, a date or bytes';
/** It must not advise to drop the condition, because the missing value may be the tenant. */
const UNDEFINED_HINT = 'Pass the value that the field must equal. Check that the request or the session supplies it';
const RANGE_HINT = 'Give range at most one of gt and gte, and at most one of lt and lte, with values of one type';

export function refusal(
  { name }: Collection,
  option: 'where' | 'orderBy' | 'maxRead',
  [reason, hint]: Fault,
  field?: string,
): NokvError {
  const details = { collection: name, option, ...(field !== undefined && { field }) };
  return new NokvError('NOKV_INVALID', `Cannot query collection "${name}": ${reason}`, { details, hint });
}

/** Returns the name of a field for a message, with its control characters escaped. */
export const shownField = (field: string): string => JSON.stringify(field.slice(0, SHOWN_LENGTH)).slice(1, -1);

export function badField(collection: Collection, field: string, [reason, hint]: Fault): NokvError {
  return refusal(collection, 'where', [`the condition on "${shownField(field)}" ${reason}`, hint], field);
}

/** Returns the conditions of `where`. @throws NokvError NOKV_INVALID */
export function conditionsOf(collection: Collection, where: unknown): Condition[] {
  if (!isRecord(where)) {
    throw refusal(collection, 'where', ['where must be a plain object', 'Leave it out to read all rows']);
  }
  const conditions: Condition[] = [];
  let ranged: string | undefined;
  for (const field in where) {
    if (!isPath(field)) {
      throw badField(collection, field, ['has no valid path', 'Name a field such as "email" or "address.city"']);
    }
    const given = where[field];
    const bounds = typeof given === 'object' && given !== null ? boundsIn(given) : undefined;
    if (bounds === undefined) {
      conditions.push({ kind: 'equal', field, value: scalarOf(collection, field, given, false) });
    } else if (bounds === null) {
      conditions.push({ kind: 'null', field, value: null });
    } else {
      if (ranged !== undefined) {
        const reason = `is a second range, after that on "${shownField(ranged)}"`;
        throw badField(collection, field, [reason, 'Keep one range, and move the others to filter']);
      }
      ranged = field;
      conditions.push({ kind: 'range', field, interval: intervalOf(collection, field, bounds) });
    }
  }
  return conditions;
}

/** True if no part of a dotted path is empty. Most fields have no dot, and skip the slower regular expression. */
const isPath = (field: string): boolean => (field.includes('.') ? PATH.test(field) : field !== '');

/** Returns the bounds of a range, null for `isNull`, and undefined for any other object. */
function boundsIn(value: object): Readonly<Record<string, unknown>> | null | undefined {
  return (value as { readonly [CONDITION]?: Record<string, unknown> | null })[CONDITION];
}

/**
 * True for an object literal of any realm. A Map or an instance of a class would seem to have no conditions, and so
 * match every row.
 */
function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || boundsIn(value) !== undefined) return false;
  const prototype = Object.getPrototypeOf(value) as object | null;
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

function intervalOf(
  collection: Collection,
  field: string,
  bounds: Readonly<Record<string, unknown>>,
): Interval | undefined {
  const names = Object.keys(bounds);
  if (names.length === 0) throw badField(collection, field, ['is a range without bounds', RANGE_HINT]);
  let lower: Bound | undefined;
  let upper: Bound | undefined;
  for (const name of names) {
    const isLower = name === 'gt' || name === 'gte';
    if (!isLower && name !== 'lt' && name !== 'lte') {
      throw badField(collection, field, [`has the unknown bound "${shownField(name)}"`, RANGE_HINT]);
    }
    if (bounds[name] === undefined) continue;
    if ((isLower ? lower : upper) !== undefined) {
      throw badField(collection, field, ['has two bounds for one end', RANGE_HINT]);
    }
    const value = scalarOf(collection, field, bounds[name], true);
    const bound = { value, isInclusive: name === 'gte' || name === 'lte' };
    if (isLower) lower = bound;
    else upper = bound;
  }
  const type = typeOf((lower ?? upper)?.value);
  if (type === undefined) return undefined;
  if (upper !== undefined && typeOf(upper.value) !== type) {
    throw badField(collection, field, ['has bounds of two types', RANGE_HINT]);
  }
  return { type, lower, upper };
}

function scalarOf(collection: Collection, field: string, given: unknown, isBound: boolean): Scalar {
  const isJson = collection.encodings.valueEncoding === 'json';
  const fault = faultOf(given, isBound) ?? (isJson ? faultInJson(given, isBound) : undefined);
  if (fault !== undefined) {
    throw badField(collection, field, [`${isBound ? 'has a bound that ' : ''}${fault[0]}`, fault[1]]);
  }
  if (typeof given !== 'object') return given as Scalar;
  return isJson ? (given as Date).toISOString() : copied(given as Scalar);
}

function faultOf(value: unknown, isBound: boolean): Fault | undefined {
  if (typeof value === 'string') return isUtf8Text(value) ? undefined : ['has half of a surrogate pair', VALUE_HINT];
  if (typeOf(value) !== undefined) return undefined;
  if (value === undefined) return ['is undefined', UNDEFINED_HINT];
  if (value === null) {
    return ['is null', isBound ? 'Pass undefined for an open end' : 'Pass the export isNull to match a missing field'];
  }
  if (typeof value === 'number') return ['is NaN', VALUE_HINT];
  if (isDate(value)) return ['is an invalid date', VALUE_HINT];
  if (typeof value !== 'object') return [`is a ${typeof value}`, VALUE_HINT];
  const hint = `${VALUE_HINT}. For bounds, pass the result of the export range. For a nested field, name a path such as "address.city"`;
  return [`is ${Array.isArray(value) ? 'an array' : 'an object'}`, hint];
}

/** A `json` row holds a date as ISO text, which sorts by time only while the year has four digits. */
function faultInJson(value: unknown, isBound: boolean): Fault | undefined {
  if (typeof value === 'bigint' || isBytes(value)) {
    return ['has a type that JSON does not store', 'Pass a string, a number, a boolean or a date'];
  }
  if (!isBound || typeof value !== 'object' || /^\d/.test((value as Date).toISOString())) return undefined;
  return ['is a date outside the years 0 to 9999, whose text in JSON is out of order', 'Leave that end open'];
}

/** Returns the fields of `orderBy`. @throws NokvError NOKV_INVALID */
export function orderOf(collection: Collection, orderBy: unknown): readonly string[] {
  if (orderBy === undefined) return [];
  const fields: readonly unknown[] = Array.isArray(orderBy) ? [...new Set(orderBy)] : [orderBy];
  if (fields.every((field): field is string => typeof field === 'string' && isPath(field))) return fields;
  const hint = "Pass a path such as 'start' or ['room', 'start']. The option reverse gives the direction";
  throw refusal(collection, 'orderBy', ['orderBy must be a field or a list of fields', hint]);
}

/**
 * Keys from fields. If a definition has a `key`, each row must be stored under the key that its own fields give.
 * Otherwise the key and an index could disagree about a row, for example about its tenant.
 */

import { isDate } from 'node:util/types';
import { NokvError, rangeError, typeError } from '../../../base/errors.js';
import { INDEX_FIELDS_MAX } from '../../../base/limits.js';
import type { RowForm } from './definition.js';
import { fieldAt, isIndexable, UNREADABLE } from './row-fields.js';
import { keyDetail, type RowLayout } from './row-layout.js';

/** The path of the field that is the key of a row, or the paths of the fields of a tuple key. */
export type KeyFields = NonNullable<RowForm['key']>;

/** A `key`, prepared for deriving and checking the keys of rows. */
export class RowKey {
  readonly #layout: RowLayout;
  readonly #key: KeyFields;
  readonly #fields: readonly string[];
  readonly #paths: readonly (readonly string[])[];

  constructor(layout: RowLayout, key: KeyFields) {
    this.#layout = layout;
    this.#key = key;
    this.#fields = [key].flat();
    this.#paths = this.#fields.map((field) => field.split('.'));
  }

  /** Returns the key that the fields of a row give. @throws NokvError NOKV_INVALID, which names an unusable field */
  of(row: unknown): unknown {
    const values = this.#valuesOf(row);
    const at = values.findIndex((value) => this.#faultOf(value) !== undefined);
    if (at >= 0) throw this.#unusable(at, values[at], undefined);
    return this.#keyOf(values);
  }

  /** Returns the error for a decoded row that does not belong under the stored key, or undefined if it does. */
  refusalOf(stored: Uint8Array, row: unknown): NokvError | undefined {
    const values = this.#valuesOf(row);
    if (values.every(isKeyValue) && this.#encodesAs(this.#keyOf(values), stored)) return undefined;
    if (row === UNREADABLE) {
      const reason = `cannot be read, because the value is not ${this.#layout.encodings.valueEncoding}`;
      return this.#refusal(0, stored, reason, 'Write a value with the encoding of the collection');
    }
    const at = values.findIndex((value) => this.#faultOf(value) !== undefined);
    return at >= 0 ? this.#unusable(at, values[at], stored) : this.#contradiction(values, stored);
  }

  #valuesOf(row: unknown): unknown[] {
    return this.#paths.map((path) => fieldAt(row, path));
  }

  #keyOf(values: readonly unknown[]): unknown {
    return typeof this.#key === 'string' ? values[0] : values;
  }

  #encodesAs(key: unknown, stored: Uint8Array): boolean {
    try {
      return this.#layout.format.pooledKeyOf(key).equals(stored);
    } catch {
      return false;
    }
  }

  /** Returns why a value cannot be part of a key, and a hint. */
  #faultOf(value: unknown): [reason: string, hint: string] | undefined {
    const { keyEncoding, valueEncoding } = this.#layout.encodings;
    const hint = 'Store a string, a number, a bigint, a boolean, a date or bytes in that field';
    if (value === null) return ['is missing or null', 'Give it a value, or a default in the schema'];
    if (!isKeyValue(value)) return [`holds ${Array.isArray(value) ? 'an array' : 'an object'}`, hint];
    if (Number.isNaN(isDate(value) ? value.getTime() : value)) return ['holds NaN or an invalid date', hint];
    if (keyEncoding === 'utf8' && typeof value !== 'string') {
      return ['is not a string, which the keyEncoding utf8 requires', 'Store a string in that field'];
    }
    return valueEncoding === 'json' && isDate(value) ? DATE_AS_TEXT : undefined;
  }

  #unusable(at: number, value: unknown, stored: Uint8Array | undefined): NokvError {
    return this.#refusal(at, stored, ...(this.#faultOf(value) as [string, string]));
  }

  /** Names the first field that differs from its part of the stored key. */
  #contradiction(values: readonly unknown[], stored: Uint8Array): NokvError {
    const { format, encodings } = this.#layout;
    const given = format.nameOf(stored) === undefined ? undefined : format.keyFrom(stored);
    const parts: unknown = typeof this.#key === 'string' ? [given] : given;
    if (!Array.isArray(parts) || parts.length !== values.length) {
      const hint = `A key of this collection is an array with the values of ${shownKeyFields(this.#key)}`;
      return this.#refusal(0, stored, 'does not match the key', hint);
    }
    const at = values.findIndex((value, i) => !this.#encodesAs(this.#keyOf(parts.with(i, value)), stored));
    if (encodings.valueEncoding === 'json' && isDate(parts[at])) return this.#refusal(at, stored, ...DATE_AS_TEXT);
    const hint = 'To change the key of a row, delete the row and insert it again in one transaction';
    return this.#refusal(Math.max(at, 0), stored, 'does not match the key', hint);
  }

  #refusal(at: number, stored: Uint8Array | undefined, reason: string, hint: string): NokvError {
    const layout = this.#layout;
    const field = this.#fields[at] as string;
    const what = stored === undefined ? 'a row' : `key ${layout.shownKey(stored)}`;
    const message = `Cannot store ${what} in collection "${layout.name}": the key field "${field}" ${reason}`;
    const details = { collection: layout.name, field, ...(stored && { key: keyDetail(layout, stored) }) };
    return new NokvError('NOKV_INVALID', message, { details, hint });
  }
}

const DATE_AS_TEXT: [reason: string, hint: string] = [
  'is a date, which the valueEncoding json stores as text',
  'Use a string or a number in that field and in the key',
];

const isKeyValue = (value: unknown): boolean => value !== null && isIndexable(value);

/**
 * Checks a decoded row against the key of `layout.form`, if it has one. `stored` is the stored key of the row.
 * `IndexedRowWriter` checks its rows itself, so only code that writes rows without it needs this function.
 * @throws NokvError NOKV_INVALID, whose `details.field` names the field that is unusable or contradicts the key
 */
export function mustMatchKey(layout: RowLayout, stored: Uint8Array, row: unknown): void {
  const { key } = layout.form;
  const refusal = key === undefined ? undefined : new RowKey(layout, key).refusalOf(stored, row);
  if (refusal !== undefined) throw refusal;
}

/** Validates the option `key` of `define`, and returns a copy. @throws TypeError, RangeError */
export function checkedKey(key: unknown): KeyFields | undefined {
  if (key === undefined) return undefined;
  const fields: unknown[] = Array.isArray(key) ? Array.from(key) : [key];
  if (!fields.every((field): field is string => typeof field === 'string' && !field.split('.').includes(''))) {
    throw typeError("Cannot define: key must be a field or a list of fields, such as 'id' or ['tenant', 'id']");
  }
  if (fields.length === 0 || fields.length > INDEX_FIELDS_MAX || new Set(fields).size < fields.length) {
    throw rangeError(`Cannot define: key must have 1 to ${INDEX_FIELDS_MAX} different fields`);
  }
  return typeof key === 'string' ? key : fields;
}

/**
 * Queries rely on the order of keys, and a key must be read back with the type of its field. Only `ordered` gives both,
 * and `utf8` for a single string.
 * @throws NokvError NOKV_INVALID if the key encoding cannot hold the key
 */
export function mustHoldKey(collection: string, { keyEncoding, key }: RowForm): void {
  if (key === undefined || keyEncoding === 'ordered' || (keyEncoding === 'utf8' && typeof key === 'string')) return;
  const reason = `the keyEncoding ${keyEncoding} cannot hold the key ${shownKeyFields(key)}`;
  throw new NokvError('NOKV_INVALID', `Cannot define collection "${collection}": ${reason}`, {
    details: { collection, keyEncoding },
    hint: 'Use the keyEncoding "ordered". An existing collection keeps its encodings, so copy its rows to a new one',
  });
}

/** Ends the hints about a change of the option `key`. */
export const MOVING_ROWS =
  'An upgrade never moves a row to another key. For that, copy the rows to a new collection (docs/guides/versions.md)';

/** Returns the error for a handle whose key is not the stored one. */
export function otherKey(collection: string, stored: RowForm['key']): NokvError {
  const reason = `it is defined ${stored === undefined ? 'without a key' : `with the key ${shownKeyFields(stored)}`}`;
  return new NokvError('NOKV_INVALID', `Cannot use collection "${collection}": ${reason}`, {
    details: { collection, option: 'key' },
    hint: `Call define with the stored key, or without the option key. To rename a field of the key, raise the version. ${MOVING_ROWS}`,
  });
}

export const isSameKey = (a: RowForm['key'], b: RowForm['key']): boolean => JSON.stringify(a) === JSON.stringify(b);

export const shownKeyFields = (key: KeyFields): string => JSON.stringify(key).replaceAll('","', '", "');

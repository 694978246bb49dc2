/**
 * Refuses a key or a bound whose shape contradicts the option `key`. No row can have such a key, so a read or a delete
 * would silently do nothing, and a bound would select all rows or none. A put has its own check (format/row-key.ts).
 *
 * The commands pass stored keys, so they still reach a misplaced row.
 */

import { rejectedWith } from '../../base/arguments/checks.js';
import { NokvError } from '../../base/errors.js';
import { isPrefixEnd, prefixIn } from '../../base/prefix-end.js';
import type { Bounds, EncodingOptions } from '../encoding/row-format.js';
import type { CollectionKeys, CollectionLayout } from './collection-keys.js';
import { isIndexable } from './format/row-fields.js';
import { shownKeyFields } from './format/row-key.js';

type Layout = Pick<CollectionLayout, 'name' | 'form'>;
type Check = (layout: Layout, argument: unknown, options?: unknown) => void;

/** The key encoding refuses all other values that no field of a key can hold. */
const isPart = (value: unknown): boolean => value !== null && !Array.isArray(value);

/** A call with its own key encoding passes keys in another form. */
const hasOwnEncoding = (options: unknown): boolean =>
  (options as EncodingOptions | null | undefined)?.keyEncoding !== undefined;

/** @throws NokvError NOKV_INVALID */
export function checkKey(layout: Layout, key: unknown, options?: unknown): void {
  const fields = layout.form.key;
  if (fields === undefined) return;
  const fits =
    typeof fields === 'string' ? isPart(key) : Array.isArray(key) && key.length === fields.length && key.every(isPart);
  if (fits || hasOwnEncoding(options)) return;
  const shape = typeof fields === 'string' ? 'the value of the field' : 'an array with one value for each of';
  throw refusal(layout, 'key', `${shape} ${shownKeyFields(fields)}`);
}

/** @throws NokvError NOKV_INVALID */
export function checkEachKey(layout: Layout, keys: unknown, options?: unknown): void {
  if (layout.form.key !== undefined && Array.isArray(keys)) for (const key of keys) checkKey(layout, key, options);
}

/** Checks the prefix and the bounds of a range. @throws NokvError NOKV_INVALID */
export function checkRange(layout: Layout, range: unknown): void {
  const fields = layout.form.key;
  if (fields === undefined || typeof range !== 'object' || range === null || hasOwnEncoding(range)) return;
  for (const name of ['prefix', 'gte', 'gt', 'lte', 'lt'] as const) {
    const given = (range as Bounds<unknown>)[name];
    if (given === undefined) continue;
    const values = isPrefixEnd(given) ? prefixIn(given) : given;
    const what = name === 'prefix' ? name : 'bound';
    if (typeof fields === 'string') {
      if (Array.isArray(values)) throw refusal(layout, what, `a value of the field ${shownKeyFields(fields)}`);
      continue;
    }
    // A bound may lie between two keys, so only a prefix must consist of values that a key can have.
    const fits =
      Array.isArray(values) && (name !== 'prefix' || (values.length <= fields.length && values.every(isPart)));
    if (!fits) throw refusal(layout, what, `an array with the leading values of ${shownKeyFields(fields)}`);
  }
}

/**
 * Applies a check to the arguments of a read that returns a promise only on a cluster. It throws in an embedded
 * database, and returns the rejection on a cluster. It returns undefined if the arguments pass.
 */
export function refusedRead(
  keys: CollectionKeys,
  check: Check,
  argument: unknown,
  options?: unknown,
): Promise<never> | undefined {
  try {
    check(keys, argument, options);
    return undefined;
  } catch (error) {
    if (keys.host.isEmbedded) throw error;
    return rejectedWith(error);
  }
}

/** Refuses a put whose only argument is a row. @throws NokvError NOKV_INVALID */
export function checkPut({ name: collection, form }: Layout, key: unknown, value: unknown): void {
  if (value !== undefined || form.key === undefined || isIndexable(key) || Array.isArray(key)) return;
  const reason = 'put takes a key and a row; to take the key from the fields of the row, use insert(row)';
  throw new NokvError('NOKV_INVALID', `Cannot put into collection "${collection}": ${reason}`, {
    details: { collection },
    hint: 'Call insert(row) to add a row, or put(key, row) to add or replace one',
  });
}

function refusal({ name: collection }: Layout, what: string, shape: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use this ${what} in collection "${collection}": it must be ${shape}`, {
    details: { collection },
    hint: 'Pass the fields of the option key in their order. To select rows by other fields, use find with where',
  });
}

/** Encodes the rows that a handle writes. A handle with a schema reports lost content like an issue of that schema. */

import { LostContentError } from '../../encoding/lost-content.js';
import type { CollectionKeys } from '../collection-keys.js';
import { invalidRow } from './validate.js';

/**
 * `row` has passed the schema, if the handle has one. The caller owns the result.
 * @throws TypeError, RangeError from the encoding; SchemaError, which names the field that the encoding would lose
 */
export function encodedRow(keys: CollectionKeys, key: unknown, row: unknown): Buffer {
  const hasSchema = keys.schema !== undefined;
  try {
    return Buffer.from(keys.format.valueOf(row, key, hasSchema));
  } catch (error) {
    const { cause } = error as Error;
    if (!hasSchema || !(cause instanceof LostContentError)) throw error;
    const message = `the encoding ${keys.encodings.valueEncoding} cannot store ${cause.what}`;
    const path = cause.path.map((step) => ({ key: step as PropertyKey }));
    throw invalidRow(keys, key, [{ message, path }], cause.hint);
  }
}

/**
 * Encodes the rows that a handle writes. A handle with a schema refuses a row if it can prove that the encoding loses
 * content.
 */

import { lostContent } from '../../encoding/lost-content.js';
import type { CollectionKeys } from '../collection-keys.js';
import { invalidRow } from './validate.js';

/**
 * `row` has passed the schema, if the handle has one. The caller owns the result.
 * @throws TypeError, RangeError from the encoding; NokvError NOKV_INVALID, which names the field that the encoding
 * would lose
 */
export function encodedRow(keys: CollectionKeys, key: unknown, row: unknown): Buffer {
  const bytes = Buffer.from(keys.format.valueOf(row, key));
  if (keys.schema === undefined) return bytes;
  const { valueEncoding } = keys.encodings;
  const lost = lostContent(row, valueEncoding === 'json');
  if (lost === undefined) return bytes;
  const message = `the encoding ${valueEncoding} cannot store ${lost.what}`;
  const path = lost.path.map((step) => ({ key: step as PropertyKey }));
  throw invalidRow(keys, key, [{ message, path }], lost.hint);
}

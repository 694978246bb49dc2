/** Limits the data in one JSON document, which must fit into one JavaScript string. */

import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';

/**
 * Above this size the document may exceed V8's string limit: it holds the bytes as base64, and as text whose escapes
 * can double it.
 */
const JSON_BYTES_MAX = 128 * MIB;

/**
 * `bytes` is the total size of the keys and values in the document. @throws NokvError NOKV_INVALID if it exceeds the
 * limit
 */
export function checkJsonBytes(bytes: number, hint: string): void {
  if (bytes <= JSON_BYTES_MAX) return;
  throw new NokvError('NOKV_INVALID', 'Cannot print value as JSON: it is too large', {
    hint,
    details: { bytes, limit: JSON_BYTES_MAX },
  });
}

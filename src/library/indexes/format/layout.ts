/**
 * The stored keys of a defined collection (docs/internals/indexes.md). They belong to nested collections whose names
 * begin with NUL:
 *
 *   \0i<id>   the entries of one index
 *   \0r       the rows
 *   \0z       the definition under the key `def`, and the position of each unfinished backfill under `at<id>`
 *
 * The definition sorts last, so an import writes it last. Every database loads this file, so it holds only what plain
 * collections need.
 */

import { NokvError, typeError } from '../../../base/errors.js';
import { isInternalName } from '../../../base/rows/collection-key.js';
import { definitionKeyOf, META_NAME } from '../../../base/rows/definition-key.js';
import { isLayered } from '../../../base/rows/transaction-layer.js';

export { definitionKeyOf, isInternalName, META_NAME };

export const ENTRIES_NAME = '\0i';
export const ROWS_NAME = '\0r';

/**
 * Returns the sorted names of the collections in the collection with this prefix, without the parts of a defined
 * collection.
 */
export function listedNames(prefix: Uint8Array, names: string[]): string[] {
  return (prefix.length === 0 ? names : names.filter((name) => !isInternalName(name))).sort();
}

/** Refuses a plain handle of a defined collection, which would look empty. @throws NokvError NOKV_INVALID */
export function mustBePlain(rows: { has(key: Uint8Array): boolean }, prefix: Uint8Array, name: string): void {
  try {
    if (!rows.has(definitionKeyOf(prefix))) return;
  } catch {
    // A program may take a handle of a closed or corrupt database. The calls of that handle report the failure.
    return;
  }
  throw notPlain(name);
}

/** Returns the error for a plain handle of a defined collection. */
export function notPlain(name: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use collection "${name}": it is a defined collection`, {
    details: { collection: name },
    hint: 'Open it with define instead of collection',
  });
}

/** Returns the error for a value that a transaction or batch cannot use as a collection. */
export function notACollection(place: unknown): TypeError {
  return typeError(
    isLayered(place)
      ? 'Cannot write to an index: write to its collection, which maintains the index'
      : 'Cannot use collection: the value is not a collection',
  );
}

/**
 * Returns the common prefix of the entries, the rows and the definition. `prefix` is that of the plain collection with
 * the same name.
 */
export function internalPrefixOf(prefix: Uint8Array): Uint8Array {
  return definitionKeyOf(prefix).subarray(0, prefix.length + 1);
}

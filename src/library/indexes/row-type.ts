/** Lets a program without a schema name the type of its rows. `import 'nokv'` loads this file. */

import type { StandardSchema } from './standard-schema.js';

/** The vendor of the result of `rowType`, also in another copy of the library. `define` ignores such a schema. */
export const TYPE_ONLY = 'nokv';

/**
 * Returns a stand-in for the option `schema` of `define`, which names the type of the rows and checks nothing. Unlike
 * with type arguments, TypeScript then infers the types of the key and of the declared indexes.
 * @example
 * ```ts
 * import { rowType } from 'nokv';
 *
 * const notes = await db.define('notes', { schema: rowType(), key: 'id' }); // In TypeScript: rowType<Note>()
 * console.log((await notes.insert({ id: 7, text: 'Call Ada' })).id); // 7
 * ```
 */
export function rowType<V>(): StandardSchema<V> {
  return { '~standard': { version: 1, vendor: TYPE_ONLY, validate: (value) => ({ value: value as V }) } };
}

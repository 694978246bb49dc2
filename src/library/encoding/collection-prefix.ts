/**
 * Collections are named parts of a database: all keys of one begin with a prefix made of its name. Stored keys have
 * this layout:
 * docs/internals/formats/collections.md.
 *
 *   MARK | name | INNER | name | ... | OWN | key
 *
 * Names are UTF-8, which has neither INNER nor OWN. So the rows of a collection, and those of the collections in it,
 * have a range each, and no name and no key leads into that of another one.
 */

import { isUtf8 } from 'node:buffer';
import { rangeError, typeError } from '../../base/errors.js';
import { COLLECTION_NAME_BYTES_MAX } from '../../base/limits.js';
import { COLLECTIONS_MARK, INNER, OWN } from '../../base/rows/collection-key.js';
import { isUtf8Text } from '../../base/text/utf8.js';

export { COLLECTIONS_MARK };

/** Returns the common prefix of all collections nested in the database or collection whose own rows have `prefix`. */
export function innerPrefix(prefix: Uint8Array): Uint8Array {
  if (prefix.length === 0) return COLLECTIONS_MARK;
  const inner = new Uint8Array(prefix);
  inner[inner.length - 1] = INNER;
  return inner;
}

/** Returns the key prefix of the named collection. @throws TypeError, RangeError for a bad name */
export function collectionPrefix(parent: Uint8Array, name: string): Uint8Array {
  if (typeof name !== 'string' || !isUtf8Text(name)) {
    throw typeError('Cannot use collection: its name must be a string that has UTF-8');
  }
  const bytes = Buffer.from(name);
  if (bytes.length === 0 || bytes.length > COLLECTION_NAME_BYTES_MAX) {
    throw rangeError(`Cannot use collection: its name must have 1 to ${COLLECTION_NAME_BYTES_MAX} bytes`);
  }
  const inner = innerPrefix(parent);
  const prefix = new Uint8Array(inner.length + bytes.length + 1);
  prefix.set(inner);
  prefix.set(bytes, inner.length);
  prefix[prefix.length - 1] = OWN;
  return prefix;
}

/** The name that begins at `at` in a key; undefined when there is none. */
export function nameAt(key: Uint8Array, at: number): string | undefined {
  const rest = key.subarray(at, at + COLLECTION_NAME_BYTES_MAX + 1);
  const name = rest.subarray(
    0,
    rest.findIndex((byte) => byte >= INNER),
  );
  return name.length === 0 || !isUtf8(name) ? undefined : Buffer.from(name).toString();
}

/** Returns a key that sorts after a collection and its nested collections, and not after the next collection. */
export function behindName(inner: Uint8Array, name: string): Uint8Array {
  const key = Uint8Array.from([...inner, ...Buffer.from(name)]);
  key[key.length - 1] = (key[key.length - 1] as number) + 1;
  return key;
}

export function isCollectionKey(key: Uint8Array | string): boolean {
  if (typeof key === 'string') return false;
  return key[0] === COLLECTIONS_MARK[0] && key[1] === COLLECTIONS_MARK[1];
}

/**
 * The stored key of a defined collection's definition. indexes/format/layout.ts describes the other keys of such a
 * collection.
 */

import { COLLECTIONS_MARK, INNER, OWN } from './collection-key.js';

export const META_NAME = '\0z';

const DEFINITION_SUFFIX = Uint8Array.of(INNER, ...Buffer.from(META_NAME), OWN, ...Buffer.from('def'));

/** Returns the key of the definition. `prefix` is that of the plain collection with the same name. */
export function definitionKeyOf(prefix: Uint8Array): Uint8Array {
  const key = Buffer.allocUnsafe(prefix.length - 1 + DEFINITION_SUFFIX.length);
  key.set(prefix);
  key.set(DEFINITION_SUFFIX, prefix.length - 1);
  return key;
}

/**
 * True if a stored key looks like that of a definition. A byte key of a row can look alike, so the result is only a
 * hint.
 */
export function looksLikeDefinitionKey(key: Uint8Array): boolean {
  const at = key.length - DEFINITION_SUFFIX.length;
  return key[0] === COLLECTIONS_MARK[0] && at > 0 && DEFINITION_SUFFIX.every((byte, i) => key[at + i] === byte);
}

/**
 * Reads the definitions of collections for the commands that work on stored keys. `place` is the database or client
 * itself.
 */

import { hasCode } from '../../../base/errors.js';
import { CollectionKeys } from '../collection-keys.js';
import { NO_ENCODINGS } from '../format/definition.js';
import { definitionKeyOf } from '../format/layout.js';
import { hostOf, prefixOf } from './tools.js';

type Path = readonly string[];

/** Returns the keys of the collection at `path`, whether or not it is defined. */
export function keysAt(place: object, path: Path, encodings = NO_ENCODINGS): CollectionKeys {
  const host = hostOf(place);
  const prefix = prefixOf(host.prefix, path.slice(0, -1));
  return new CollectionKeys({ ...host, prefix }, path.at(-1) ?? '', encodings);
}

/**
 * Returns the stored definitions of the collections, in one read. A role of plain collections has no grant on their
 * definitions, and needs none, so a denied read finds no definition.
 */
export async function storedDefinitions(place: object, paths: readonly Path[]): Promise<(Uint8Array | undefined)[]> {
  if (paths.length === 0) return [];
  const { store, prefix } = hostOf(place);
  try {
    return await store.getMany(paths.map((path) => definitionKeyOf(prefixOf(prefix, path))));
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return [];
    throw error;
  }
}

/**
 * Keeps `put`, `del` and the shell from changing a defined collection through its stored keys, which would bypass its
 * indexes.
 */

import { NokvError } from '../../base/errors.js';
import { splitCollectionKey } from '../../base/rows/collection-key.js';
import { definitionKeyOf, internalPrefixOf } from '../../library/indexes/format/layout.js';
import type { ViewFlags } from './app-view.js';
import { type CollectionPath, collectionPathOf, formatPath } from './collections.js';
import { type DefinitionSource, readDefinition } from './definitions.js';

/**
 * The collection of a stored key. The key is internal if it can be a row, an index entry or the definition of a defined
 * collection.
 */
export interface KeyCollection {
  readonly path: CollectionPath;
  readonly isInternal: boolean;
  readonly definitionKey: Uint8Array;
  /** The length of the prefix that all internal keys of the collection share. */
  readonly internalBytes: number;
}

/**
 * Returns undefined for a key outside all collections, and if the flags do not address the stored keys of the default
 * family.
 */
export function collectionOfRawKey(flags: ViewFlags, key: Uint8Array): KeyCollection | undefined {
  if (flags.collection !== undefined || (flags['column-family'] ?? 'default') !== 'default') return undefined;
  const split = splitCollectionKey(key);
  if (split === undefined) return undefined;
  const path = collectionPathOf(split.names);
  const isInternal = path.length < split.names.length;
  const partBytes = isInternal ? Buffer.byteLength(split.names.at(-1) as string) + 1 : 0;
  // For an internal key, the last byte differs from that of the plain prefix. Both functions below replace it.
  const prefix = key.subarray(0, key.length - split.key.length - partBytes);
  const internalBytes = internalPrefixOf(prefix).length;
  return { path, isInternal, definitionKey: definitionKeyOf(prefix), internalBytes };
}

/**
 * Refuses the stored keys of a defined collection. It also refuses a put under the plain prefix of such a collection,
 * which would make the next `define` fail. A delete under that prefix passes, because it removes a stray row.
 * @throws (rejects) NokvError NOKV_INVALID
 */
export async function refuseRawWrites(
  source: DefinitionSource,
  flags: ViewFlags,
  verb: 'put' | 'delete',
  keys: readonly Uint8Array[],
): Promise<void> {
  for (const key of keys) {
    const found = collectionOfRawKey(flags, key);
    if (found === undefined || (verb === 'delete' && !found.isInternal)) continue;
    const definition = await readDefinition(source, found.definitionKey);
    if (definition === undefined || definition === 'denied') continue;
    const collection = formatPath(found.path);
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot ${verb} a stored key of the defined collection ${collection}: that would bypass its indexes`,
      { hint: 'Give --collection and the key of the row', details: { collection } },
    );
  }
}

/**
 * Keeps a search by conditions from reading rows of two versions. An upgrade may rename a field or change its unit, so
 * a condition would miss the rows of the other version.
 */

import { NokvError } from '../../base/errors.js';
import { decodeDefinition } from '../../library/indexes/format/definition.js';
import { definitionKeyOf } from '../../library/indexes/format/layout.js';
import { unfinishedUpgrade, versionOf } from '../../library/indexes/format/row-version.js';
import { formatPath, prefixOfPath } from '../decoded-rows/collections.js';
import { type DefinitionSource, readDefinition } from '../decoded-rows/definitions.js';

/**
 * Checks the stored definition, because that of a shell's flags may be old. Returns a check to run after each read of
 * rows, since another process may start an upgrade at any time.
 * @throws (rejects) NokvError NOKV_INVALID during an upgrade. The returned check also throws NOKV_CHANGED after one.
 */
export async function versionCheckOf(source: DefinitionSource, path: readonly string[]): Promise<() => Promise<void>> {
  const [collection, key] = [formatPath(path), definitionKeyOf(prefixOfPath(path))];
  const readVersion = async (): Promise<number | undefined> => {
    const bytes = await readDefinition(source, key);
    if (bytes === undefined || bytes === 'denied') return undefined;
    const definition = decodeDefinition(bytes, collection);
    if (definition.upgrading !== undefined) throw unfinishedUpgrade(collection, definition);
    return versionOf(definition);
  };
  const first = await readVersion();
  return async () => {
    const version = await readVersion();
    if (first === undefined || version === undefined || version === first) return;
    throw new NokvError('NOKV_CHANGED', `Cannot search collection "${collection}": it was upgraded during the search`, {
      details: { collection, version },
      hint: `Search again, with the fields of version ${version}`,
    });
  };
}

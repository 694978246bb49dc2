/**
 * Keeps an ingest from mixing the versions of a defined collection. Only a definition in the tables proves the version
 * of their rows. Without one, they count as version 1.
 */

import type { Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import { type Definition, definitionIfReadable } from '../../indexes/format/definition.js';
import { isSameKey } from '../../indexes/format/row-key.js';
import { isSameVersion, versionOf } from '../../indexes/format/row-version.js';
import { storedDefinitions } from '../../indexes/tools/stored-definitions.js';
import { classifyKey } from '../../indexes/tools/tools.js';
import { collectionStartsIn, keyOfRow } from './table-collections.js';

interface Ingested {
  readonly path: readonly string[];
  readonly definitions: Definition[];
}

/**
 * `place` is the target of the ingest.
 * @throws (rejects) NokvError NOKV_INVALID if it defines a collection of the tables with another version or key
 */
export async function mustKeepVersions(place: object, fs: Fs, files: readonly string[]): Promise<void> {
  const ingested = collectionsIn(fs, files);
  const stored = await storedDefinitions(
    place,
    ingested.map(({ path }) => path),
  );
  for (const [i, { path, definitions }] of ingested.entries()) {
    const collection = path.join(' > ');
    const target = definitionIfReadable(stored[i], collection);
    if (target === undefined) continue;
    const other = definitions.find((one) => !isSameVersion(one, target));
    // The definition of the tables replaces that of the target, and the rows of neither side are checked against it.
    if (other === undefined && definitions.some(({ key }) => !isSameKey(key, target.key))) {
      throw new NokvError(
        'NOKV_INVALID',
        `Cannot ingest: the tables define the collection "${collection}" with another key`,
        {
          details: { collection },
          hint: 'Use "nokv import", which checks each row against the key. To replace the collection, drop it first',
        },
      );
    }
    if (other === undefined && (definitions.length > 0 || target.version === undefined)) continue;
    const tables = other === undefined ? 'the tables lack its definition' : `that of the tables ${stateOf(other)}`;
    const message = `Cannot ingest: the collection "${collection}" ${stateOf(target)}, and ${tables}`;
    throw new NokvError('NOKV_INVALID', message, {
      details: { collection, version: versionOf(target) },
      hint: 'Bring both sides to one version, and ingest tables that include the definition. To replace the collection, drop it first',
    });
  }
}

const stateOf = (definition: Definition): string =>
  `${definition.upgrading === undefined ? 'has' : 'is being upgraded to'} version ${versionOf(definition)}`;

function collectionsIn(fs: Fs, files: readonly string[]): Ingested[] {
  const found = new Map<string, Ingested>();
  for (const file of files) {
    const reader = TableReader.openAlone(fs, file);
    try {
      for (const row of collectionStartsIn(reader)) {
        const { kind, path = [] } = classifyKey(keyOfRow(row)) ?? {};
        if (kind !== 'row' && kind !== 'definition') continue;
        const { definitions } = found.getOrInsert(JSON.stringify(path), { path, definitions: [] });
        if (kind === 'row' || row.kind !== KIND_PUT) continue;
        const value = row.valueBytes.subarray(row.valueStart, row.valueStart + row.valueLength);
        const definition = definitionIfReadable(value, path.at(-1) as string);
        if (definition !== undefined) definitions.push(definition);
      }
    } finally {
      reader.close();
    }
  }
  return [...found.values()];
}

/**
 * Keeps an ingest from mixing the versions of a defined collection. Only a definition in the tables proves the version
 * of their rows. Without one, they count as version 1. On either side, the rows of an unfinished import have a record
 * of their version instead (copied-version.ts).
 */

import type { Fs } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import { type Definition, definitionIfReadable, isSameEncodings } from '../../indexes/format/definition.js';
import { isSameKey } from '../../indexes/format/row-key.js';
import { isSameVersion, versionOf } from '../../indexes/format/row-version.js';
import {
  copiedVersionKeyOf,
  decodeCopiedVersion,
  isCopiedVersion,
  isSameState,
  type RowsVersion,
  shownVersion,
} from '../../indexes/tools/copied-version.js';
import { keysAt, storedDefinitions } from '../../indexes/tools/stored-definitions.js';
import { classifyKey } from '../../indexes/tools/tools.js';
import { collectionStartsIn, keyOfRow } from './table-collections.js';

type Path = readonly string[];

interface Ingested {
  readonly path: Path;
  /** The tables that have rows of the collection. */
  readonly files: string[];
  readonly definitions: Definition[];
  /** The recorded version of rows that have no definition. */
  copied?: RowsVersion | undefined;
}

export interface CheckedCollection extends Pick<Ingested, 'path' | 'files'> {
  /** The definition that the collection will have after the ingest, if either side has one. */
  readonly definition: Definition | undefined;
  /** The version that its rows will have. */
  readonly version: number;
  /** True if the target has no definition. */
  readonly isNew: boolean;
  /** True if either side has a record of the version. */
  readonly isRecorded: boolean;
}

/**
 * `place` is the target of the ingest.
 * @throws (rejects) NokvError NOKV_INVALID if it defines a collection of the tables with another version, key or
 * encoding
 */
export async function mustKeepVersions(place: object, ingested: readonly Ingested[]): Promise<CheckedCollection[]> {
  const checked: CheckedCollection[] = [];
  const stored = await storedDefinitions(
    place,
    ingested.map(({ path }) => path),
  );
  for (const [i, { path, files, definitions, copied }] of ingested.entries()) {
    const collection = path.join(' > ');
    const target = definitionIfReadable(stored[i], collection);
    const waiting = target === undefined ? await copiedVersionAt(place, path) : undefined;
    const definition = definitions.at(-1) ?? target;
    const [version, isRecorded] = [versionOf(definition ?? copied ?? {}), (waiting ?? copied) !== undefined];
    checked.push({ path, files, definition, version, isNew: target === undefined, isRecorded });
    const versions = definitions.length > 0 ? definitions : [copied ?? {}];
    if (waiting !== undefined) mustFitWaitingRows(collection, waiting, versions);
    if (target === undefined) continue;
    // The definition of the tables replaces that of the target, and the target's rows are not checked against it.
    if (definitions.some((one) => !isSameEncodings(one, target))) {
      throw definedOtherwise(collection, 'other encodings', 'Copy the rows with a program, which encodes them again');
    }
    const other = definitions.find((one) => !isSameVersion(one, target));
    if (other === undefined && definitions.some(({ key }) => !isSameKey(key, target.key))) {
      throw definedOtherwise(collection, 'another key', 'Use "nokv import", which checks each row against the key');
    }
    const fitsRows = target.upgrading === undefined && isSameState(copied ?? {}, target);
    if (other === undefined && (definitions.length > 0 || fitsRows)) continue;
    const found = other ?? copied;
    const tables = found === undefined ? 'the tables lack its definition' : `that of the tables ${stateOf(found)}`;
    const message = `Cannot ingest: the collection "${collection}" ${stateOf(target)}, and ${tables}`;
    throw new NokvError('NOKV_INVALID', message, {
      details: { collection, version: versionOf(target) },
      hint: 'Bring both sides to one version, and ingest tables that include the definition. To replace the collection, drop it first',
    });
  }
  return checked;
}

function definedOtherwise(collection: string, difference: string, fix: string): NokvError {
  const message = `Cannot ingest: the tables define the collection "${collection}" with ${difference}`;
  return new NokvError('NOKV_INVALID', message, {
    details: { collection },
    hint: `${fix}. To replace the collection, drop it first`,
  });
}

/**
 * Call it after the ingest. It finds the changes that the lease does not prevent: a new definition, and an upgrade
 * after the lease has expired. It cannot find a change that a definition in the tables has overwritten.
 * @throws (rejects) NokvError NOKV_UNHEALTHY if a collection has got another version or key since its check
 */
export async function mustHaveKeptVersions(place: object, checked: readonly CheckedCollection[]): Promise<void> {
  const stored = await storedDefinitions(
    place,
    checked.map(({ path }) => path),
  );
  for (const [i, { path, definition, version }] of checked.entries()) {
    const collection = path.join(' > ');
    const now = definitionIfReadable(stored[i], collection);
    if (now === undefined || (versionOf(now) === version && isSameKey(now.key, definition?.key))) continue;
    const isOtherKey = versionOf(now) === version;
    const change = isOtherKey ? 'another key' : `version ${versionOf(now)}`;
    const problem = `another program has given the collection "${collection}" ${change} meanwhile`;
    const risk = isOtherKey ? 'contradict that key' : `still have version ${version}`;
    throw new NokvError('NOKV_UNHEALTHY', `The tables are ingested, but ${problem}, so their rows may ${risk}`, {
      details: { collection, version: versionOf(now) },
      hint: isOtherKey
        ? 'Run "nokv index rebuild" and "nokv index check" for the collection, and delete the misplaced rows'
        : 'Stop the programs that use the collection. Restore a backup, or ingest the same rows in the new version',
    });
  }
}

/** Deletes the records of versions that a definition has replaced. Call it after the ingest. */
export async function dropCopiedVersions(place: object, paths: readonly Path[]): Promise<void> {
  for (const path of paths) {
    const keys = keysAt(place, path);
    await keys.transaction(async (transaction) => {
      if ((await keys.readableDefinition(transaction)) === undefined) return;
      transaction.del(copiedVersionKeyOf(keys.plainPrefix));
    });
  }
}

/** Like `storedDefinitions`, it finds nothing if the role may not read the key. */
async function copiedVersionAt(place: object, path: Path): Promise<RowsVersion | undefined> {
  const { host, plainPrefix } = keysAt(place, path);
  try {
    return decodeCopiedVersion(await host.store.get(copiedVersionKeyOf(plainPrefix)));
  } catch (error) {
    if (hasCode(error, 'NOKV_DENIED')) return undefined;
    throw error;
  }
}

function mustFitWaitingRows(collection: string, waiting: RowsVersion, ingested: readonly RowsVersion[]): void {
  const other = ingested.find((one) => !isSameState(one, waiting));
  if (other === undefined) return;
  const problem = `an unfinished import of the collection "${collection}" has ${shownVersion(waiting)}`;
  throw new NokvError('NOKV_INVALID', `Cannot ingest: ${problem}, and the tables have ${shownVersion(other)}`, {
    details: { collection, version: versionOf(waiting) },
    hint: 'First finish that import, or ingest into an empty database',
  });
}

const stateOf = (definition: RowsVersion): string =>
  `${definition.upgrading === undefined ? 'has' : 'is being upgraded to'} version ${versionOf(definition)}`;

/** Returns the defined collections that have rows, a definition or a record of their version in the tables. */
export function collectionsIn(fs: Fs, files: readonly string[]): Ingested[] {
  const found = new Map<string, Ingested>();
  for (const file of files) {
    const reader = TableReader.openAlone(fs, file);
    try {
      for (const row of collectionStartsIn(reader)) {
        const part = classifyKey(keyOfRow(row));
        if (part === undefined) continue;
        const { kind, path } = part;
        const isRecord = isCopiedVersion(part);
        if (kind !== 'row' && kind !== 'definition' && !isRecord) continue;
        const ingested = found.getOrInsert(JSON.stringify(path), { path, files: [], definitions: [] });
        if (kind === 'row') ingested.files.push(file);
        if (kind === 'row' || row.kind !== KIND_PUT) continue;
        const value = row.valueBytes.subarray(row.valueStart, row.valueStart + row.valueLength);
        if (isRecord) ingested.copied = decodeCopiedVersion(value);
        const definition = isRecord ? undefined : definitionIfReadable(value, path.at(-1) as string);
        if (definition !== undefined) ingested.definitions.push(definition);
      }
    } finally {
      reader.close();
    }
  }
  return [...found.values()];
}

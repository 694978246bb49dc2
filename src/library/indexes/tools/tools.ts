/**
 * What commands need beyond the public API. A `place` is a database, a client or a plain collection, as `open`,
 * `connect` and `collection` return them. `bytePlaceOf` returns the place of an engine's database or of a byte-level
 * `ClusterClient`.
 */

import { intersectRanges, overlaps, type UserRange } from '../../../base/key-range.js';
import { COLLECTIONS_MARK, splitCollectionKey } from '../../../base/rows/collection-key.js';
import { collectionPrefix } from '../../encoding/collection-prefix.js';
import { CollectionKeys, idOf } from '../collection-keys.js';
import { DefinedRows } from '../defined-rows.js';
import { decodeDefinition, definitionIfReadable, withStaleIndexes } from '../format/definition.js';
import { definitionKeyOf, isInternalName, META_NAME, ROWS_NAME } from '../format/layout.js';
import type { IndexHost } from '../host.js';
import { missingIndex } from '../index-errors.js';
import { isCausedByRow, rebuild } from '../maintenance/backfill.js';
import { alterWithStoredIds, firstKeys, internalRangeOf } from '../maintenance/stored-ids.js';
import { IndexReader } from '../read/index-reader.js';

/** The part of a defined collection that a stored key belongs to. */
export interface DefinedKey {
  /** A `position` is the progress of a backfill. */
  readonly kind: 'row' | 'entry' | 'definition' | 'position';
  /** The names of the defined collection and of the collections around it, outermost first. */
  readonly path: readonly string[];
  /** The key within that part. For a row, it is the encoded key of the application. It is a view of the stored key. */
  readonly key: Uint8Array;
}

/**
 * Classifies a stored key of the default column family by its bytes alone. Returns undefined for any key of plain rows.
 */
export function classifyKey(stored: Uint8Array): DefinedKey | undefined {
  const split = splitCollectionKey(stored);
  const part = split?.names.at(-1);
  if (split === undefined || part === undefined || split.names.length < 2 || !isInternalName(part)) return undefined;
  const { names, key } = split;
  const path = names.slice(0, -1);
  if (part === META_NAME) return { kind: idOf(key) === 'def' ? 'definition' : 'position', path, key };
  return { kind: part === ROWS_NAME ? 'row' : 'entry', path, key };
}

export const hostOf = (place: object): IndexHost => (place as { readonly indexHost: IndexHost }).indexHost;

export const prefixOf = (parent: Uint8Array, path: readonly string[]): Uint8Array =>
  path.reduce(collectionPrefix, parent);

async function keysOf(host: IndexHost, path: readonly string[]): Promise<CollectionKeys | undefined> {
  const name = path.at(-1) ?? '';
  const prefix = prefixOf(host.prefix, path.slice(0, -1));
  const bytes = await host.store.get(definitionKeyOf(collectionPrefix(prefix, name)));
  return bytes && new CollectionKeys({ ...host, prefix }, name, decodeDefinition(bytes, name));
}

/**
 * Opens the defined collection at `path` inside `place` with its stored encodings, or returns undefined if it is not
 * defined. It writes nothing, and unlike `define` it accepts stray plain rows. `indexes()` of the result lists the
 * states and the progress of the indexes.
 * @throws NokvError NOKV_INVALID during an adoption, NOKV_FORMAT or NOKV_CORRUPTION if the definition cannot be read
 */
export async function openDefined(place: object, path: readonly string[]): Promise<DefinedRows | undefined> {
  const keys = await keysOf(hostOf(place), path);
  keys?.indexesOf(await keys.host.store.get(keys.definitionKey));
  return keys && new DefinedRows(keys);
}

/** Returns a stored index for reading. Unlike `index`, it never writes. @throws NokvError NOKV_NOT_FOUND */
export async function openIndex({ keys }: DefinedRows, name: string): Promise<IndexReader> {
  const indexes = keys.indexesOf(await keys.host.store.get(keys.definitionKey));
  const index = indexes.find((one) => one.name === name);
  if (index === undefined) throw missingIndex(keys, name);
  return new IndexReader(keys, index);
}

/** No name begins with 0xff, so the keys from there on, such as those of Redis, belong to no collection. */
const ALL_COLLECTIONS = { start: COLLECTIONS_MARK, end: Uint8Array.of(...COLLECTIONS_MARK, 0xff) };

/**
 * Returns the paths of all defined collections, at every depth, or of those with a definition `within` a range of
 * stored keys.
 */
export async function definedPaths(place: object, within?: UserRange): Promise<(readonly string[])[]> {
  const paths: (readonly string[])[] = [];
  for await (const key of firstKeys(hostOf(place), intersectRanges(ALL_COLLECTIONS, within))) {
    const found = classifyKey(key);
    if (found?.kind === 'definition') paths.push(found.path);
  }
  return paths;
}

export interface MarkedIndexes {
  readonly path: readonly string[];
  readonly indexes: readonly string[];
  /** True if the collection has rows or entries but no readable definition. It then has no indexes to mark. */
  readonly lacksDefinition?: boolean;
}

/**
 * Gives the state `stale` to the indexes of every defined collection whose rows, entries or definition overlap one of
 * the ranges of stored keys. Reads of such an index fail with NOKV_UNHEALTHY until `rebuild`. The marks are on disk
 * when the promise resolves, and the result lists them. `place` is the database or client itself. `searched` limits the
 * search for definitions to these ranges.
 */
export async function markForRebuild(
  place: object,
  ranges: readonly UserRange[],
  searched: readonly UserRange[] = [ALL_COLLECTIONS],
): Promise<MarkedIndexes[]> {
  const marked: MarkedIndexes[] = [];
  for (const within of searched) {
    for (const path of await definedPaths(place, within)) {
      const own = internalRangeOf(prefixOf(hostOf(place).prefix, path));
      if (!ranges.some((range) => overlaps(range, own))) continue;
      const indexes = (await markCollection(place, path)) ?? [];
      if (indexes.length > 0) marked.push({ path, indexes });
    }
  }
  return marked;
}

/**
 * Like `markForRebuild`, for a command that has finished its changes. It also lists the collections that are left
 * without a definition.
 */
export async function markAfterChanges(place: object, ranges: readonly UserRange[]): Promise<MarkedIndexes[]> {
  const host = hostOf(place);
  const paths = new Map<string, readonly string[]>();
  for await (const key of firstKeys(host, ALL_COLLECTIONS)) {
    const path = classifyKey(key)?.path;
    if (path !== undefined) paths.set(JSON.stringify(path), path);
  }
  const marked: MarkedIndexes[] = [];
  for (const path of paths.values()) {
    const own = internalRangeOf(prefixOf(host.prefix, path));
    if (!ranges.some((range) => overlaps(range, own))) continue;
    const indexes = await markCollection(place, path);
    if (indexes === undefined) marked.push({ path, indexes: [], lacksDefinition: true });
    else if (indexes.length > 0) marked.push({ path, indexes });
  }
  return marked;
}

/**
 * Rebuilds the indexes of a collection that a command has marked, once that command has made its last write. Returns
 * the names of those that a row has stopped. They are marked again, because an unfinished rebuild would make `index`
 * fail at the next start of a program.
 */
export async function rebuildMarked(
  place: object,
  path: readonly string[],
  signal: AbortSignal | undefined,
): Promise<string[]> {
  const keys = await keysOf(hostOf(place), path);
  if (keys === undefined) return [];
  try {
    await rebuild(keys, undefined, signal ? { signal } : {});
    return [];
  } catch (error) {
    if (!isCausedByRow(error)) throw error;
    const { indexes } = await keys.alter((now) => withStaleIndexes(now, ({ state }) => state === 'rebuilding'));
    return indexes.filter(({ state }) => state === 'stale').map(({ name }) => name);
  }
}

/**
 * Marks the indexes of one collection, and returns their names. Returns undefined if the definition is absent or
 * malformed.
 */
export async function markCollection(place: object, path: readonly string[]): Promise<string[] | undefined> {
  const host = hostOf(place);
  const [name, plainPrefix] = [path.at(-1) ?? '', prefixOf(host.prefix, path)];
  // A malformed definition makes all reads of its indexes fail already.
  const found = definitionIfReadable(await host.store.get(definitionKeyOf(plainPrefix)), name);
  if (found === undefined) return undefined;
  const prefix = prefixOf(host.prefix, path.slice(0, -1));
  const keys = new CollectionKeys({ ...host, prefix }, name, found);
  return (await alterWithStoredIds(keys, withStaleIndexes)).indexes.map((index) => index.name);
}

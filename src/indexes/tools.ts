/**
 * What commands need beyond the public API. A `place` is a database, a client or a plain collection, as `open`, `connect` and
 * `collection` return them. For a byte-level `ClusterClient`, pass `new ClientView(client, BYTE_ROWS)`.
 */
import { overlaps, prefixEnd, type UserRange } from '../base/key-range.js';
import { COLLECTIONS_MARK, splitCollectionKey } from '../base/rows/collection-key.js';
import { collectionPrefix } from '../encoding/collection-prefix.js';
import { CollectionKeys, idOf } from './collection-keys.js';
import { DefinedRows } from './defined-rows.js';
import { decodeDefinition, type StoredIndex } from './definition.js';
import type { IndexHost } from './host.js';
import { missingIndex } from './index-errors.js';
import { IndexReader } from './index-reader.js';
import {
  definitionKeyOf,
  internalPrefixOf,
  isInternalName,
  META_NAME,
  ROWS_NAME,
} from './layout.js';

/** The part of a defined collection that a stored key belongs to. */
export interface DefinedKey {
  /** A `position` is the progress of a backfill. */
  readonly kind: 'row' | 'entry' | 'definition' | 'position';
  /** The names of the defined collection and of the collections around it, outermost first. */
  readonly path: readonly string[];
  /** The key within that part. For a row, it is the encoded key of the application. It is a view of the stored key. */
  readonly key: Uint8Array;
}

/** Classifies a stored key of the default column family by its bytes alone. Returns undefined for any key of plain rows. */
export function classifyKey(stored: Uint8Array): DefinedKey | undefined {
  const split = splitCollectionKey(stored);
  const part = split?.names.at(-1);
  if (split === undefined || part === undefined || split.names.length < 2 || !isInternalName(part))
    return undefined;
  const { names, key } = split;
  const path = names.slice(0, -1);
  if (part === META_NAME)
    return { kind: idOf(key) === 'def' ? 'definition' : 'position', path, key };
  return { kind: part === ROWS_NAME ? 'row' : 'entry', path, key };
}

const hostOf = (place: object): IndexHost => (place as { readonly indexHost: IndexHost }).indexHost;

const prefixOf = (parent: Uint8Array, path: readonly string[]): Uint8Array =>
  path.reduce(collectionPrefix, parent);

async function keysOf(
  host: IndexHost,
  path: readonly string[],
): Promise<CollectionKeys | undefined> {
  const name = path.at(-1) ?? '';
  const prefix = prefixOf(host.prefix, path.slice(0, -1));
  const bytes = await host.store.get(definitionKeyOf(collectionPrefix(prefix, name)));
  return bytes && new CollectionKeys({ ...host, prefix }, name, decodeDefinition(bytes, name));
}

/**
 * Opens the defined collection at `path` inside `place` with its stored encodings, or returns undefined if it is not defined. It writes
 * nothing, and unlike `define` it accepts stray plain rows. `indexes()` of the result lists the states and the progress of the indexes.
 * @throws NokvError NOKV_INVALID during an adoption, NOKV_FORMAT or NOKV_CORRUPTION if the definition cannot be read
 */
export async function openDefined(
  place: object,
  path: readonly string[],
): Promise<DefinedRows | undefined> {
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

/** Returns the paths of all defined collections of the database, at every depth. It reads about one key of each collection. */
export async function definedPaths(place: object): Promise<(readonly string[])[]> {
  const paths: (readonly string[])[] = [];
  const scan = hostOf(place).store.scan({ prefix: COLLECTIONS_MARK, keysOnly: true });
  for await (const { key } of scan) {
    const found = classifyKey(key);
    if (found?.kind === 'definition') paths.push(found.path);
    if (found?.kind === 'position') continue;
    const own = splitCollectionKey(key)?.key;
    const end = own && prefixEnd(key.subarray(0, key.length - own.length));
    if (end !== undefined) scan.seek(end);
  }
  return paths;
}

export interface MarkedIndexes {
  readonly path: readonly string[];
  readonly indexes: readonly string[];
}

/**
 * Gives the state `stale` to the indexes of every defined collection whose rows, entries or definition overlap one of the ranges of
 * stored keys. Reads of such an index fail with NOKV_UNHEALTHY until `rebuild`. The marks are on disk when the promise resolves, and the
 * result lists them. `place` is the database or client itself.
 */
export async function markForRebuild(
  place: object,
  ranges: readonly UserRange[],
): Promise<MarkedIndexes[]> {
  const host = hostOf(place);
  const marked: MarkedIndexes[] = [];
  for (const path of await definedPaths(place)) {
    const start = internalPrefixOf(prefixOf(host.prefix, path));
    const own = { start, end: prefixEnd(start) };
    const keys = ranges.some((range) => overlaps(range, own))
      ? await keysOf(host, path)
      : undefined;
    const after = await keys?.alter((definition) => ({
      ...definition,
      indexes: definition.indexes.map((index): StoredIndex => ({ ...index, state: 'stale' })),
    }));
    if (after !== undefined && after.indexes.length > 0)
      marked.push({ path, indexes: after.indexes.map(({ name }) => name) });
  }
  return marked;
}

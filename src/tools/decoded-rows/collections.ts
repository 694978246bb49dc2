/**
 * Finds the collections of a database or a cluster. A collection is only a key prefix, so it exists while it has rows.
 */

import { COLLECTION_NAME_BYTES_MAX } from '../../base/limits.js';
import { OWN, splitCollectionKey } from '../../base/rows/collection-key.js';
import { METADATA_NAME } from '../../base/rows/metadata-key.js';
import { readableKey } from '../../base/text/escaped-text.js';
import type { FamilyName } from '../../engine/options.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import { createNodeEnv } from '../../env/node-env.js';
import {
  behindName,
  collectionPrefix,
  innerPrefix,
  isCollectionKey,
} from '../../library/encoding/collection-prefix.js';
import { isInternalName, META_NAME, ROWS_NAME } from '../../library/indexes/format/layout.js';
import type { EncodingFlags, RowSource, ShownRange } from './app-view.js';

/** The names of a collection and its ancestors, outermost first. The empty path is the database itself. */
export type CollectionPath = readonly string[];
export type ScanSource = Pick<RowSource, 'scan'>;

/** The number of rows to read at once among keys that belong to no collection. */
const STRAY_PAGE_ROWS = 1024;

/** Returns the key prefix of the collection's own rows. @throws TypeError, RangeError for a bad name */
export function prefixOfPath(path: CollectionPath): Uint8Array {
  return path.reduce<Uint8Array>(collectionPrefix, new Uint8Array(0));
}

/** Returns the key prefix of the rows that the flags select. @throws as `prefixOfPath` */
export function prefixOfRows({ collection = [], isDefined }: EncodingFlags): Uint8Array {
  return prefixOfPath(isDefined === true ? [...collection, ROWS_NAME] : collection);
}

/**
 * A defined collection is stored as nested collections. For the path of such a part, this returns that of the defined
 * collection. The metadata rows of a key space belong to it in the same way.
 */
export function collectionPathOf(path: CollectionPath): CollectionPath {
  if (path.at(-1) === METADATA_NAME) return path.slice(0, -1);
  return path.length > 1 && isInternalName(path.at(-1) as string) ? path.slice(0, -1) : path;
}

export function formatPath(path: CollectionPath): string {
  return path.map((name) => readableKey(Buffer.from(name))).join(' > ');
}

/**
 * True if a range at the top level runs on into the collections, which are at the end of the key space, without asking
 * for them.
 */
export function isOpenEnded({ prefix, gte, lt }: ShownRange): boolean {
  return (prefix?.length ?? 0) === 0 && lt === undefined && !isCollectionKey(gte ?? '');
}

/** Reads the first rows of a range, without their values. */
export async function firstRows(source: ScanSource, range: RowRange): Promise<readonly StoredRow[]> {
  for await (const page of source.scan({ ...range, keysOnly: true })) return page;
  return [];
}

/**
 * Yields the collections that lie within `parent` at any depth and have rows of their own, in key order. It reads one
 * row of each. It yields undefined for other keys in their range, which a program that uses byte keys may have written.
 */
export async function* collectionsIn(
  source: ScanSource,
  parent: CollectionPath,
  columnFamily: FamilyName,
): AsyncGenerator<CollectionPath | undefined, void, void> {
  const prefix = innerPrefix(prefixOfPath(parent));
  let next: RowRange = { limit: 1 };
  for (;;) {
    const rows = await firstRows(source, { prefix, columnFamily, ...next });
    if (rows.length === 0) return;
    for (const { key } of rows) {
      const path = pathOf(key);
      yield path;
      // No name begins with this byte, so no collection follows. The elements of Redis lie there, and may be many.
      if (key[prefix.length] === OWN) return;
      if (path === undefined) {
        next = { gt: key, limit: STRAY_PAGE_ROWS };
      } else {
        // This skips no other collection, because nested collections and longer names sort before a collection's own
        // rows.
        const name = path.at(-1) as string;
        next = { gte: behindName(innerPrefix(prefixOfPath(path.slice(0, -1))), name), limit: 1 };
        break;
      }
    }
  }
}

/** Returns undefined unless the library could have written the key to a collection. */
function pathOf(key: Uint8Array): CollectionPath | undefined {
  const path = splitCollectionKey(key)?.names;
  const isValid = path?.every((name) => Buffer.byteLength(name) <= COLLECTION_NAME_BYTES_MAX);
  return isValid === true ? path : undefined;
}

export interface ListedCollection {
  readonly path: CollectionPath;
  readonly isDefined: boolean;
}

/**
 * Returns all collections that are defined or have rows of their own, sorted by their names, and each before those
 * nested in it.
 */
export async function listCollections(
  source: ScanSource,
  columnFamily: FamilyName,
  signal: AbortSignal,
): Promise<ListedCollection[]> {
  const { clock } = createNodeEnv();
  const listed = new Map<string, ListedCollection>();
  for await (const stored of collectionsIn(source, [], columnFamily)) {
    if (stored !== undefined && stored.at(-1) !== METADATA_NAME) {
      const path = collectionPathOf(stored);
      const id = JSON.stringify(path);
      const isDefined = stored[path.length] === META_NAME;
      if (isDefined || !listed.has(id)) listed.set(id, { path, isDefined });
    }
    // An embedded database answers without I/O, so Ctrl-C could not arrive otherwise.
    await clock.nextTurn();
    signal.throwIfAborted();
  }
  return [...listed.values()].sort((a, b) => comparePaths(a.path, b.path));
}

export function comparePaths(a: CollectionPath, b: CollectionPath): number {
  const at = a.findIndex((name, i) => name !== b[i]);
  if (at < 0 || at === b.length) return a.length - b.length;
  return (a[at] as string) < (b[at] as string) ? -1 : 1;
}

/** Lists the places of a database or a cluster for the sidebar, and estimates their sizes for the overview. */

import { nameOfFamily } from '../../../base/arguments/families.js';
import type { Clock } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { UserRange } from '../../../base/key-range.js';
import type { RangeEstimate } from '../../../engine/estimate/range-estimate.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import { FAMILY_ELEMENTS } from '../../../engine/key.js';
import { internalPrefixOf } from '../../../library/indexes/format/layout.js';
import { isHead } from '../../../redis/rows/head.js';
import { DATABASES, ELEMENT_ROWS, LOCAL_PARENT_ROWS, RESERVED_ROWS } from '../../../redis/rows/row-keys.js';
import {
  firstRows,
  type ListedCollection,
  listCollections,
  prefixOfPath,
  prefixOfRows,
} from '../../../tools/decoded-rows/collections.js';
import { openCollection } from '../../../tools/decoded-rows/index-rows.js';
import { scanRows } from '../../../tools/row-store/export-rows.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import { COLLECTIONS_MAX } from '../shared/limits.js';
import type { Catalog, CatalogCollection, Place, PlaceSize } from '../shared/messages.js';
import { exactRowsMax, type FamilyRange, indexSummaries, LOOSE_ROWS, measureRange, redisKeyRange } from './measures.js';
import { problemOf } from './problem.js';

/**
 * The overview reads at most as many keys as this many of the largest counts, and only estimates the remaining places.
 */
const COUNTS_MAX = 5;

/** A user who may not read all collections gets a catalog with a `denial`, and can still open a place by its name. */
export async function readCatalog(store: RowStore, signal: AbortSignal): Promise<Catalog> {
  try {
    const all = await listCollections(store, 'default', signal);
    const collections: CatalogCollection[] = [];
    for (const listed of all.slice(0, COLLECTIONS_MAX)) {
      signal.throwIfAborted();
      collections.push({ ...listed, indexes: await indexesOf(store, listed) });
    }
    return {
      collections,
      omitted: all.length - collections.length,
      hasLooseRows: await hasRows(store, LOOSE_ROWS),
      redisDatabases: await redisDatabases(store),
    };
  } catch (error) {
    if (!hasCode(error, 'NOKV_DENIED')) throw error;
    const denial = problemOf(error);
    return { collections: [], omitted: 0, hasLooseRows: true, redisDatabases: [], denial };
  }
}

/** One collection whose definition cannot be read must not hide the others. Its own page shows the error. */
async function indexesOf(
  store: RowStore,
  { path, isDefined }: ListedCollection,
): Promise<CatalogCollection['indexes']> {
  try {
    return isDefined ? await indexSummaries(await openCollection(store, path)) : [];
  } catch (error) {
    if (error instanceof NokvError) return [];
    throw error;
  }
}

async function hasRows(store: RowStore, range: UserRange): Promise<boolean> {
  return (await firstRows(store, { ...boundsOf(range), limit: 1 })).length > 0;
}

async function redisDatabases(store: RowStore): Promise<number[]> {
  const found: number[] = [];
  const hasReservedRows = await hasRows(store, RESERVED_ROWS);
  if ((hasReservedRows || (await hasRedisTypes(store))) && (await hasRows(store, LOOSE_ROWS))) found.push(0);
  for (let database = 1; hasReservedRows && database < DATABASES; database++) {
    if (await hasRows(store, redisKeyRange(database))) found.push(database);
  }
  return found;
}

/** A Redis string of database 0 is an ordinary row, so only the other types show that a gateway has been at work. */
async function hasRedisTypes(store: RowStore): Promise<boolean> {
  for await (const _ of scanRows(store, LOCAL_PARENT_ROWS, { keysOnly: true })) return true;
  for (const reverse of [false, true]) {
    for await (const page of store.scan({ ...boundsOf(LOOSE_ROWS), reverse })) {
      if (page.some(({ value }) => isHead(value))) return true;
      break;
    }
  }
  return false;
}

/**
 * Measures the places of the catalog, and returns the largest first. Database 0 of Redis counts as the rows outside
 * collections. The elements of large Redis values have one size for all databases, because their keys may name none.
 */
export async function readSizes(store: RowStore, clock: Clock, signal: AbortSignal): Promise<PlaceSize[]> {
  const { collections, hasLooseRows, redisDatabases: databases, denial } = await readCatalog(store, signal);
  if (denial !== undefined) throw new NokvError('NOKV_DENIED', denial.message, denial);
  const sizes: PlaceSize[] = [];
  let uncounted = COUNTS_MAX * exactRowsMax(store);
  const measure = async (range: FamilyRange): Promise<RangeEstimate> => {
    await clock.nextTurn();
    signal.throwIfAborted();
    const countedMax = Math.min(uncounted, exactRowsMax(store));
    const size = await measureRange(store, range, countedMax, signal);
    if (size.rows <= countedMax) uncounted -= size.rows;
    return size;
  };
  const add = async (place: Place, range: UserRange, entries?: UserRange): Promise<void> => {
    const { rows, bytes } = await measure(range);
    sizes.push({
      place,
      rows,
      rowBytes: bytes,
      indexBytes: entries ? (await measure(entries)).bytes : 0,
    });
  };
  for (const { path, isDefined, indexes } of collections) {
    const range = keyRangeOf({ prefix: prefixOfRows({ collection: path, isDefined }) });
    // The entries of all indexes precede the rows (indexes/format/layout.ts).
    const entries = { start: internalPrefixOf(prefixOfPath(path)), end: range.start };
    await add({ path }, range, indexes.length > 0 ? entries : undefined);
  }
  if (hasLooseRows) await add({ path: [] }, LOOSE_ROWS);
  for (const redis of databases) if (redis > 0) await add({ path: [], redis }, redisKeyRange(redis));
  if (databases.length > 0) {
    const local = { start: undefined, end: undefined, columnFamily: nameOfFamily(FAMILY_ELEMENTS) };
    const rowBytes = (await measure(ELEMENT_ROWS)).bytes + (await measure(local)).bytes;
    if (rowBytes > 0) sizes.push({ place: undefined, rows: 0, rowBytes, indexBytes: 0 });
  }
  return sizes.sort((a, b) => b.rowBytes + b.indexBytes - a.rowBytes - a.indexBytes);
}

/** Counts and estimates the rows of the browser's places. */

import { intersectRanges, isEmptyRange, type UserRange } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { COLLECTIONS_MARK } from '../../../base/rows/collection-key.js';
import type { RangeEstimate } from '../../../engine/estimate/range-estimate.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import type { RowRange } from '../../../engine/requests.js';
import type { DefinedRows } from '../../../library/indexes/defined-rows.js';
import { rowKeyOf } from '../../../redis/rows/row-keys.js';
import { DbRows } from '../../../tools/row-store/db-rows.js';
import { placeOf, type RowStore } from '../../../tools/row-store/row-store.js';
import type { IndexSummary, RowCount } from '../shared/messages.js';

/**
 * Above this estimate, the page shows the estimate instead of a count. A count on a cluster is slower, and loads its
 * stores.
 */
export function exactRowsMax(store: RowStore): number {
  return store instanceof DbRows ? 2_000_000 : 200_000;
}

/** A cluster sends the values with the keys, so only this many bytes of a range are read. */
const READ_BYTES_MAX = 16 * MIB;

export const LOOSE_ROWS: UserRange = { start: undefined, end: COLLECTIONS_MARK };

/** A range in the default column family, unless it names another. */
export type FamilyRange = UserRange & Pick<RowRange, 'columnFamily'>;

const optionsOf = ({ columnFamily, ...range }: FamilyRange): RowRange => ({
  ...boundsOf(range),
  ...(columnFamily !== undefined && { columnFamily }),
});

interface Measured {
  estimate(range: object): RangeEstimate | Promise<RangeEstimate>;
  count(range: object, options: { readonly signal: AbortSignal }): Promise<number>;
}

export async function estimateRange(store: RowStore, range: FamilyRange): Promise<RangeEstimate> {
  if (isEmptyRange(range)) return { rows: 0, bytes: 0 };
  return ((await placeOf(store)) as Measured).estimate(optionsOf(range));
}

export async function countRange(store: RowStore, range: FamilyRange, signal: AbortSignal): Promise<RowCount> {
  if (isEmptyRange(range)) return { rows: 0, isExact: true };
  const { rows } = await estimateRange(store, range);
  if (rows > exactRowsMax(store)) return { rows, isExact: false };
  const place = (await placeOf(store)) as Measured;
  return { rows: await place.count(optionsOf(range), { signal }), isExact: true };
}

/**
 * Returns the rows of a range and the size of their keys and values. An estimate from table metadata is too coarse for
 * a small range, so this function counts the rows if the estimate is at most `countedMax`. The bytes are then exact
 * too, except for those of a cluster beyond READ_BYTES_MAX. The first rows say nothing about the size of the others, so
 * those bytes come from the metadata.
 */
export async function measureRange(
  store: RowStore,
  range: FamilyRange,
  countedMax: number,
  signal: AbortSignal,
): Promise<RangeEstimate> {
  const estimate = await estimateRange(store, range);
  if (estimate.rows > countedMax) return estimate;
  if (store instanceof DbRows && !isEmptyRange(range)) return store.measure(optionsOf(range), signal);
  let [rows, bytes] = [0, 0];
  for await (const page of store.scan(optionsOf(range))) {
    rows += page.length;
    bytes += page.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    signal.throwIfAborted();
    const last = page.at(-1);
    if (bytes < READ_BYTES_MAX || last === undefined) continue;
    const rest = await estimateRange(store, { ...range, ...intersectRanges(range, keyRangeOf({ gt: last.key })) });
    return { rows: (await countRange(store, range, signal)).rows, bytes: bytes + rest.bytes };
  }
  return { rows, bytes };
}

/** Returns the stored keys of a Redis database. Those of database 0 are the rows outside collections. */
export function redisKeyRange(database: number, prefix: Uint8Array = new Uint8Array(0)): UserRange {
  const stored = rowKeyOf(database, prefix);
  const range = keyRangeOf(stored.length === 0 ? {} : { prefix: stored });
  return database === 0 ? intersectRanges(range, LOOSE_ROWS) : range;
}

export async function indexSummaries(rows: DefinedRows): Promise<IndexSummary[]> {
  const indexes = await rows.indexes();
  return indexes.map(({ name, fields, unique, state }) => ({ name, fields, unique, state }));
}

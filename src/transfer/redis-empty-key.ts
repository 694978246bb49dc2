/**
 * Adds the empty key of Redis database 0 to an export. Scans do not return that key, because it is stored in a hidden
 * column family (docs/internals/redis.md). It is distinct from the plain empty key, and a database may have both.
 */

import { isEmptyRange } from '../base/key-range.js';
import { REDIS_EMPTY_KEY } from '../engine/digest/empty-key.js';
import { keyRangeOf } from '../engine/key-range.js';
import { REPLICATED_SYSTEM_FAMILY } from '../requests/families.js';
import type { RowRange, RowSnapshot, StoredRow } from './rows/row-store.js';

/** True if an ascending scan of this range starts at the empty key of the default column family. */
export function coversEmptyKey(range: RowRange): boolean {
  const { columnFamily = 'default', limit } = range;
  const keys = keyRangeOf(range);
  return columnFamily === 'default' && limit !== 0 && !keys.start?.length && !isEmptyRange(keys);
}

/** The stored row as an export shows it. */
export function asRedisRow<R extends StoredRow>(row: R): R & { readonly isRedis: true } {
  return { ...row, key: new Uint8Array(0), isRedis: true };
}

/** Yields the rows of a range in ascending order, preceded by the empty Redis key if the range covers it. */
export async function* exportedPages(
  store: RowSnapshot,
  range: RowRange,
): AsyncGenerator<readonly StoredRow[], void, void> {
  const row = coversEmptyKey(range) ? await readRedisRow(store) : undefined;
  if (row === undefined) {
    yield* store.scan(range);
    return;
  }
  yield [asRedisRow(row)];
  yield* store.scan({ ...range, limit: (range.limit ?? Infinity) - 1 });
}

/** Reads the stored row of the empty key. */
export async function readRedisRow(store: Pick<RowSnapshot, 'get' | 'notes'>): Promise<StoredRow | undefined> {
  if (store.notes === undefined) return undefined;
  // The workdir of a cluster node keeps the key in REPLICATED_SYSTEM_FAMILY, as the cluster does.
  for (const columnFamily of new Set([store.notes.columnFamily, REPLICATED_SYSTEM_FAMILY])) {
    const row = await store.get(REDIS_EMPTY_KEY, { columnFamily });
    if (row !== undefined) return row;
  }
  return undefined;
}

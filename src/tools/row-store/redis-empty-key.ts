/**
 * Adds the empty key of Redis database 0 to an export. Scans do not return that key, because it is stored in a hidden
 * column family (docs/internals/redis.md). It is distinct from the plain empty key, and a database may have both.
 */

import { REPLICATED_SYSTEM_FAMILY } from '../../base/arguments/families.js';
import { asRedisRow, coversEmptyKey, REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { RowRange } from '../../engine/requests.js';
import type { RowSnapshot } from './row-store.js';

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

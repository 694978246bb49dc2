/**
 * The empty key of Redis database 0 in an export. No scan shows it: it lies among the notes of a store (docs/internals/redis-storage.md).
 * It is not the plain empty key, and a database may have both.
 */
import { REDIS_EMPTY_KEY } from '../engine/digest/empty-key.js';
import { isEmptyRange, keyRangeOf } from '../engine/key-range.js';
import { NOTES_FAMILY } from '../engine/requests.js';
import type { RowRange, RowStore, StoredRow } from './row-store.js';

/** Does an ascending scan of this range begin at the empty key of the default family? */
export function coversEmptyKey(range: RowRange): boolean {
  const { columnFamily = 'default', limit } = range;
  const keys = keyRangeOf(range);
  return columnFamily === 'default' && limit !== 0 && !keys.start?.length && !isEmptyRange(keys);
}

/** The stored row as an export shows it. */
export function asRedisRow<R extends StoredRow>(row: R): R & { readonly isRedis: true } {
  return { ...row, key: new Uint8Array(0), isRedis: true };
}

/** The rows of a range in ascending order, after the empty key of Redis. */
export async function* exportedPages(
  store: RowStore,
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

async function readRedisRow(store: RowStore): Promise<StoredRow | undefined> {
  if (store.notes === undefined) return undefined;
  // The workdir of a node has it where the cluster has.
  for (const columnFamily of new Set([store.notes.columnFamily, NOTES_FAMILY])) {
    if ((await store.get(REDIS_EMPTY_KEY, { columnFamily })) === undefined) continue;
    // It may be the head of a collection, which must match the rows that the scan finds.
    store.holdMoment?.();
    return store.get(REDIS_EMPTY_KEY, { columnFamily });
  }
  return undefined;
}

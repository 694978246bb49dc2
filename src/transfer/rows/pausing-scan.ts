/**
 * A scan of a workdir that gives the event loop turns between two rows. Gigabytes of deleted or expired entries may lie there, and a
 * command must receive its signals while it skips them.
 */
import type { Db } from '../../engine/db.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { type RowMaker, userKey, type ValueCopier } from '../../engine/read/row.js';
import { ValueMemory } from '../../engine/read/value-memory.js';
import { PAGE_BYTES, PAGE_ROWS } from './db-rows.js';
import type { RowRange, StoredRow } from './row-store.js';

/** Yields the same pages as `DbRows.scan`. */
export async function* scanWithPauses(
  db: Db,
  range: RowRange,
): AsyncGenerator<readonly StoredRow[], void, void> {
  const { limit = Infinity, ...unlimited } = range;
  const scan = db.scan(limit === Infinity ? unlimited : range);
  scan.decodeCopiesWith(storedRowMaker, false);
  let page: StoredRow[] = [];
  try {
    for (let bytes = 0; ;) {
      const next = scan.nextAsync();
      const row = (next instanceof Promise ? await next : next) as StoredRow | undefined;
      if (row === undefined) break;
      page.push(row);
      bytes += row.key.length + row.value.length;
      if (page.length < PAGE_ROWS && bytes < PAGE_BYTES) continue;
      const full = page;
      [page, bytes] = [[], 0];
      yield full;
    }
  } catch (error) {
    if (page.length > 0) yield page;
    throw error;
  } finally {
    scan.close();
  }
  if (page.length > 0) yield page;
}

function storedRowMaker(values: ValueCopier): RowMaker<StoredRow> {
  const keys = new ValueMemory();
  return {
    rowOf: (bytes, value) => {
      const { keyBytes, keyStart, keyLength, expiresAt } = bytes as EntryCursor;
      const key = userKey(keyBytes, keyStart, keyLength, keys);
      return { key, value: value ?? values.copyValue(bytes), expiresAt };
    },
  };
}

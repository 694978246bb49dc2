/**
 * A scan of a workdir that gives the event loop turns between two rows. Gigabytes of deleted or expired entries may lie
 * there, and a command must receive its signals while it skips them.
 */

import type { Db } from '../../engine/db.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { ValueMemory } from '../../engine/iterators/value-memory.js';
import { SCAN_PAUSED } from '../../engine/read/async-steps.js';
import { type RowMaker, type StoredRow, userKey, type ValueCopier } from '../../engine/read/row.js';
import type { Scan } from '../../engine/read/scan.js';
import type { RowRange } from '../../engine/requests.js';
import { PAGE_BYTES, PAGE_ROWS } from './db-rows.js';

/** Yields the same pages as `DbRows.scan`. @throws (rejects) the reason of `signal`, after a pause; as `Db.scan` */
export async function* scanWithPauses(
  db: Db,
  range: RowRange,
  signal?: AbortSignal,
): AsyncGenerator<readonly StoredRow[], void, void> {
  const { limit = Infinity, ...unlimited } = range;
  const scan = db.scan(limit === Infinity ? unlimited : range);
  scan.decodeCopiesWith(storedRowMaker, false);
  scan.pauseAtDeadEntries();
  let page: StoredRow[] = [];
  try {
    for (let end = fillPage(scan, page); end !== 'finished'; end = fillPage(scan, page)) {
      if (end === 'paused') {
        await db.parts.env.clock.nextTurn();
        signal?.throwIfAborted();
        continue;
      }
      const full = page;
      page = [];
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

/**
 * Appends rows to `page`, and says why it has stopped. It reads synchronously, because `nextAsync` costs a quarter more
 * CPU time.
 */
function fillPage(scan: Scan, page: StoredRow[]): 'full' | 'paused' | 'finished' {
  let bytes = page.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  try {
    while (page.length < PAGE_ROWS && bytes < PAGE_BYTES) {
      const row = scan.next() as StoredRow | undefined;
      if (row === undefined) return 'finished';
      page.push(row);
      bytes += row.key.length + row.value.length;
    }
    return 'full';
  } catch (error) {
    if (error === SCAN_PAUSED) return 'paused';
    throw error;
  }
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

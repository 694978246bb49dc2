/** Presents the reads of a transaction, of a database or of a cluster, like those of a RowStore. */

import type { StoredRow } from '../../engine/read/row.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';
import type { RowSnapshot } from './row-store.js';

/** The number of rows per page of a scan. */
const PAGE_ROWS = 256;

export interface ReadingTransaction {
  get(
    key: Uint8Array,
    options: Pick<ReadOptions, 'columnFamily'>,
  ): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  scan(options: RowRange): AsyncIterable<Omit<StoredRow, 'expiresAt'>>;
}

/**
 * The rows have no expiry time, because a transaction does not report it. `notes` are those of the transaction's store.
 */
export function readsOf(transaction: ReadingTransaction, notes: RowSnapshot['notes']): Omit<RowSnapshot, 'close'> {
  return {
    ...(notes === undefined ? {} : { notes }),
    async get(key, options = {}) {
      const value = await transaction.get(key, options);
      return value === undefined ? undefined : { key, value, expiresAt: 0 };
    },
    async *scan(range) {
      let page: StoredRow[] = [];
      for await (const { key, value } of transaction.scan(range)) {
        if (page.push({ key, value, expiresAt: 0 }) < PAGE_ROWS) continue;
        yield page;
        page = [];
      }
      if (page.length > 0) yield page;
    },
  };
}

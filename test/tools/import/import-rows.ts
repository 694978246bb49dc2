/** Imports JSON lines with the checks that `nokv import` applies to Redis collections. */

import { Readable } from 'node:stream';
import { checkRedisRows } from '../../../src/tools/import/check-redis-rows.js';
import { type ImportOptions, importLines } from '../../../src/tools/import/import.js';
import type { RowStore } from '../../../src/tools/row-store/row-store.js';

export function importChecked(store: RowStore, chunks: readonly string[], options: Partial<ImportOptions> = {}) {
  return importLines(store, Readable.from(chunks.map((chunk) => Buffer.from(chunk))), {
    source: 'rows.jsonl',
    columnFamily: 'default',
    isRestart: false,
    isSkippingBad: false,
    isHoldingHeads: true,
    nowMs: () => 0,
    checkBatch: (operations) => checkRedisRows(store, operations),
    ...options,
  });
}

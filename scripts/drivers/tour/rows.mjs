/** The rows that the tour writes. Each value follows from its number, so any process can check it. */

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';

export const ENCODINGS = { keyEncoding: 'utf8', valueEncoding: 'json' };

/** With these sizes, a few hundred rows cause flushes, compactions, and new files of the value log and the manifest. */
export const OPTIONS = {
  ...ENCODINGS,
  memtableBytes: 128 * 1024,
  valueLogFileBytes: 128 * 1024,
  manifestRewriteBytes: 4096,
  l0CompactionTrigger: 2,
};

export const ROWS = 400;

export const keyOf = (n) => `row:${n}`;

/** Every tenth value is large enough for the value log. */
export const valueOf = (n) =>
  createHash('shake128', { outputLength: n % 10 === 0 ? 2000 : 300 })
    .update(keyOf(n))
    .digest('hex');

export async function fill(db) {
  for (let n = 0; n < ROWS; n++) await db.put(keyOf(n), valueOf(n), { durability: 'os' });
}

export function checkRows(db, count = ROWS) {
  for (let n = 0; n < count; n++) assert(db.get(keyOf(n)) === valueOf(n), `${keyOf(n)} is missing or wrong`);
}

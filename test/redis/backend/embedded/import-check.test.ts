import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import type { Db } from '../../../../src/engine/db.js';
import { refuseKnownCollections } from '../../../../src/redis/backend/embedded/import-check.js';
import { DbRows } from '../../../../src/tools/transfer/db-rows.js';
import { importLines } from '../../../../src/tools/transfer/import.js';
import { encodeRow } from '../../../../src/tools/transfer/row-line.js';
import { run } from '../../keyspace/keyspace-fixture.js';
import { serve, serveAgain } from './backend-fixture.js';

function importInto(db: Db, lines: readonly string[]): Promise<unknown> {
  const store = new DbRows(db);
  return importLines(store, Readable.from([Buffer.from(lines.join('\n'))]), {
    source: 'rows.jsonl',
    columnFamily: 'default',
    isRestart: false,
    isSkippingBad: false,
    nowMs: () => 0,
    batchBytes: 1000,
    checkBatch: (operations) => refuseKnownCollections(store, operations),
  });
}

it('an export goes into another database, and not over the collections that it came from', async () => {
  const [first, second] = [await serve(), await serve()];
  await run(first.backend, 0, 'SADD', 's', ...Array.from({ length: 200 }, (_, i) => `m${i}`));
  const lines = Array.from(first.db.scan(), encodeRow);
  await run(first.backend, 0, 'SADD', 's', 'later');
  await expect(importInto(first.db, lines)).rejects.toMatchObject({ code: 'NOKV_CONFLICT' });
  expect(await run(first.backend, 0, 'SCARD', 's')).toBe('201');
  await importInto(second.db, lines);
  const { backend } = await serveAgain(second);
  expect(await run(backend, 0, 'SMISMEMBER', 's', 'm199', 'later')).toBe('array 1 0');
});

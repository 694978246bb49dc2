import { expect, it } from 'vitest';
import { checkValuesBehind } from '../../../src/engine/copy/value-check.js';
import { openDb } from '../../../src/engine/db.js';
import { createDbEnv } from '../db-fixture.js';

const ROWS = 64;

it.each([
  ['keys', 32 * 1024, 600],
  ['values', 10, 32 * 1024],
])('checkValuesBehind yields among a few rows with large %s', async (_, keyBytes, valueBytes) => {
  await using db = await openDb(createDbEnv(), '/db', { valueThreshold: 500, compression: 'none' });
  for (let i = 0; i < ROWS; i++) await db.put(`${i}`.padEnd(keyBytes), 'v'.repeat(valueBytes));
  await db.flush();
  const tables = db.parts.tree.current.tables();
  const { fileNumber } = tables[0]!.meta.valueLog[0]!;
  const steps = [...checkValuesBehind(tables, db.parts.valueLog, fileNumber, 0)];
  expect(steps.length).toBeGreaterThanOrEqual(ROWS / 10);
  expect(steps.length).toBeLessThanOrEqual(ROWS / 4);
});

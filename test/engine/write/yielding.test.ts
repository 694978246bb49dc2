/** A loop of awaited writes yields to the event loop by the work that it has done, even if its calls write nothing. */

import { expect, it } from 'vitest';
import type { Db } from '../../../src/engine/db.js';
import { openSim } from '../db-fixture.js';

const calls: Record<string, (db: Db) => Promise<unknown>> = {
  'a refused conditional put': (db) => db.put('k', '', { ifAbsent: true }),
  'a refused conditional delete': (db) => db.del('k', { ifValue: 'other' }),
  'an addition to text': (db) => db.add('k', 1),
  'a put that the hot-key limit refuses': (db) => db.put('k', ''),
  'an empty batch': (db) => db.batch([]),
  'a transaction that writes nothing': (db) => db.transaction((txn) => txn.has('k')),
  'a transaction that throws': (db) => db.transaction(() => Promise.reject(new Error('taken'))),
};

it.each(Object.entries(calls))('lets other tasks run between repeats of %s', async (name, call) => {
  const { db } = await openSim(name.includes('hot-key') ? { hotKeyWriteLimit: 1 } : {});
  await db.put('k', 'text');
  const { entries_total: written } = db.stats().write;
  let [hasRun, repeats] = [false, 0];
  setImmediate(() => (hasRun = true));
  const loop = async (): Promise<void> => {
    for (; !hasRun && repeats < 1000; repeats++) await call(db).catch(() => undefined);
  };
  await Promise.all([loop(), loop(), loop()]);
  expect(repeats).toBeLessThan(40);
  expect(db.stats().write.entries_total).toBe(written);
});

const batchOf = (rows: number, bytes: number) => {
  const value = new Uint8Array(bytes);
  return Array.from({ length: rows }, (_, i) => ({ type: 'put' as const, key: `k${i}`, value }));
};

it.each([
  ['one small row', batchOf(1, 10), 33],
  ['many rows', batchOf(1500, 10), 3],
  ['a value for the value log', batchOf(1, 2 ** 20), 4],
  ['more than a group may hold', batchOf(9000, 500), 1],
])('lets other tasks run between batches of %s', async (_, batch, expected) => {
  const { db } = await openSim({ memtableBytes: 2 ** 25 });
  let [hasRun, repeats] = [false, 0];
  setImmediate(() => (hasRun = true));
  for (; !hasRun && repeats < 40; repeats++) await db.batch(batch);
  expect(repeats).toBe(expected);
});

it('resolves later calls after the large write that made the queue yield', async () => {
  const { db } = await openSim({ memtableBytes: 2 ** 25 });
  const order: string[] = [];
  await Promise.all([
    db.batch(batchOf(9000, 500)).then(() => order.push('large')),
    db.put('k', '').then(() => order.push('small')),
    db.settle().then(() => order.push('settle')),
  ]);
  expect(order).toEqual(['large', 'small', 'settle']);
});

it('lets the writes of separate callbacks share a group while it yields', async () => {
  const { db } = await openSim();
  const putLater = (key: string) => new Promise((resolve) => setImmediate(() => resolve(db.put(key, ''))));
  await Promise.all(Array.from({ length: 200 }, (_, i) => putLater(`k${i}`)));
  expect(db.stats().write).toMatchObject({ entries_total: 200, batches_total: 33 });
});

it('acknowledges a group that is committed during a yield before the group that stays open', async () => {
  const { db } = await openSim({ memtableBytes: 2 ** 25 });
  for (let i = 0; i < 32; i++) await db.put('k', '');
  const order: string[] = [];
  await Promise.all([
    db.batch(batchOf(9000, 500)).then(() => order.push('large')),
    db.put('k', '').then(() => order.push('small')),
  ]);
  expect(order).toEqual(['large', 'small']);
});

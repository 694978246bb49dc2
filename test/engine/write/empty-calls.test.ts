/** A loop of calls that write nothing yields to the event loop, as a loop of successful writes does. */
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

/**
 * Scans skip cleared ranges and pass invisible keys cheaply. The dead keys that they cannot skip cause a flush and a
 * compaction.
 */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Db } from '../../../src/engine/db.js';
import { MemtableCursor } from '../../../src/engine/memtable/memtable-cursor.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { DeadRanges } from '../../../src/engine/read-state/dead-ranges.js';
import { DeadKeys } from '../../../src/engine/read/dead-keys.js';
import { TableCursor } from '../../../src/engine/sst/table-cursor.js';
import { openSim, rowsOf } from '../db-fixture.js';

const KEYS = Array.from({ length: 2100 }, (_, i) => `k${String(i).padStart(4, '0')}`);
/**
 * Each scan is charged 64 seeks. They are reported in units of 1,024, and a small job costs a little more than one
 * unit.
 */
const SCANS_TO_PAY = 32;

async function openFilled(options?: OpenOptions) {
  const { db, env } = await openSim({ memtableBytes: 1 << 20, ...options });
  const passed = vi.spyOn(DeadKeys.prototype, 'pass');
  // Each scan shall meet the dead keys as if it were the first.
  const learned = vi.spyOn(DeadRanges.prototype, 'add').mockReturnValue();
  onTestFinished(() => {
    learned.mockRestore();
    passed.mockRestore();
    return db.close();
  });
  await db.batch(['a', ...KEYS, 'z'].map((key) => ({ type: 'put', key, value: '1' })));
  /** Returns the rows in ascending order, and the number of dead keys that the scan has passed. */
  const scan = (reverse = false, options = {}) => {
    passed.mockClear();
    const rows = rowsOf(db.scan({ reverse, ...options }));
    return { rows: reverse ? rows.reverse() : rows, steps: passed.mock.calls.length };
  };
  /** Scans, and waits for the jobs that this has started. No simulated time passes. */
  const scanAndWait = async (scans: number, reverse = false) => {
    for (let i = 0; i < scans; i++) scan(reverse);
    await env.clock.run(0);
    const background = db.parts.background();
    while (background.isFlushing || background.isCompacting) await env.clock.nextTurn();
  };
  return { db, scan, scanAndWait };
}

const deleteEach = (db: Db): Promise<void> => db.batch(KEYS.map((key) => ({ type: 'del', key })));

describe.each([false, true])('a scan (reverse: %s)', (reverse) => {
  it.each([false, true])('skips a cleared range (flushed before: %s)', async (isFlushed) => {
    const { db, scan } = await openFilled();
    if (isFlushed) await db.flush();
    using snapshot = db.snapshot();
    await db.deleteRange('k', 'k2099');
    expect(scan(reverse)).toEqual({ rows: ['a=1', 'k2099=1', 'z=1'], steps: 2 });
    expect(scan(reverse, { gte: 'k1', lt: 'k2' })).toEqual({ rows: [], steps: 2 });
    expect(scan(reverse, { snapshot }).rows).toHaveLength(KEYS.length + 2);
  });

  it.each([false, true])('finds rows that are newer than the clear (flushed before: %s)', async (isFlushed) => {
    const { db, scan } = await openFilled();
    if (isFlushed) await db.flush();
    await db.deleteRange('k', 'l');
    await db.put('k1500', '2');
    expect(scan(reverse)).toEqual({
      rows: ['a=1', 'k1500=2', 'z=1'],
      steps: isFlushed ? 2 : KEYS.length - 1,
    });
  });

  it('finds an earlier row whose version is above that of the clear', async () => {
    const { db, scan } = await openFilled();
    await db.put('k1500', '2', { version: 1_000_000 });
    await db.deleteRange('k', 'l', { version: 500_000 });
    expect(scan(reverse).rows).toEqual(['a=1', 'k1500=2', 'z=1']);
    await db.flush();
    expect(scan(reverse).rows).toEqual(['a=1', 'k1500=2', 'z=1']);
  });

  it('has deleted keys removed once it has paid for that', async () => {
    const { db, scan, scanAndWait } = await openFilled();
    await db.flush();
    await deleteEach(db);
    await scanAndWait(SCANS_TO_PAY / 2, reverse);
    expect(db.parts.background().counters.flushes).toBe(1);
    await scanAndWait(SCANS_TO_PAY / 2, reverse);
    expect(db.parts.background().counters.flushes).toBe(2);
    await scanAndWait(SCANS_TO_PAY / 2, reverse);
    expect(scan(reverse)).toEqual({ rows: ['a=1', 'z=1'], steps: 0 });
  });
});

it.each([{ autoCompaction: false }, { compactionPolicy: 'tiered' }] as const)(
  'dead keys cause no flush with %j',
  async (options) => {
    const { db, scanAndWait } = await openFilled(options);
    await deleteEach(db);
    await scanAndWait(SCANS_TO_PAY);
    expect(db.parts.background().counters.flushes).toBe(0);
  },
);

describe.each([false, true])('a reverse scan of a snapshot (flushed: %s)', (isFlushed) => {
  it.each([1, 3])('passes newer keys with %i versions without a seek for each', async (versions) => {
    const { db, scan } = await openFilled();
    using snapshot = db.snapshot();
    for (let i = 0; i < versions; i++) {
      await db.batch(KEYS.map((key) => ({ type: 'put', key: `m${key}`, value: '2' })));
      // A snapshot keeps the flush from dropping the version.
      const keeper = db.snapshot();
      onTestFinished(() => keeper[Symbol.dispose]());
    }
    await db.put('z', '2');
    if (isFlushed) await db.flush();
    const seeks = vi.spyOn((isFlushed ? TableCursor : MemtableCursor).prototype, 'seekBefore');
    onTestFinished(() => seeks.mockRestore());
    expect(scan(true, { snapshot, gte: 'k2099' }).rows).toEqual(['k2099=1', 'z=1']);
    expect(seeks).toHaveBeenCalledTimes(1);
  });
});

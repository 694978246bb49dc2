import { describe, expect, it, onTestFinished } from 'vitest';
import { type Db, openDb } from '../../../src/engine/db.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { attachWith } from '../../../src/engine/threads/reader.js';
import { createDbEnv, rowsOf, TINY, WORKDIR } from '../db-fixture.js';
import { ThreadHub, WRITER } from '../threads/thread-hub.js';

const RUNS = 5;
/** Each scan makes RUNS - 1 seeks too many. The job costs a little more than 1,024 of them. */
const SCANS_TO_PAY = 300;

async function addRuns(db: Db): Promise<void> {
  for (let run = 0; run < RUNS; run++) {
    await db.batch(['a', `m${run}`, 'z'].map((key) => ({ type: 'put', key, value: `${run}` })));
    await db.flush();
  }
}

async function openRuns(options: OpenOptions = {}) {
  const env = createDbEnv();
  const hub = new ThreadHub();
  const threads = hub.thread(WRITER);
  const db = await openDb({ ...env, threads }, WORKDIR, { ...TINY, ...options });
  onTestFinished(() => db.close());
  await addRuns(db);
  /**
   * Scans, and returns the number of runs that remain after any compaction that this has started. No simulated time
   * passes.
   */
  const runsAfter = async (scans: number, rows: Pick<Db, 'scan'> = db, reverse = false) => {
    for (let i = 0; i < scans; i++) rows.scan({ limit: 1, reverse }).next();
    await env.clock.run(0);
    while (db.parts.background().isCompacting) await env.clock.nextTurn();
    return db.parts.tree.current.l0.length;
  };
  return { db, env, hub, runsAfter };
}

describe('scans', () => {
  it.each([false, true])('start a compaction of L0 once they have paid (reverse: %s)', async (reverse) => {
    const { db, runsAfter } = await openRuns();
    const rows = rowsOf(db.scan());
    expect(await runsAfter(SCANS_TO_PAY - 50, db, reverse)).toBe(RUNS);
    expect(await runsAfter(50, db, reverse)).toBe(0);
    expect(db.stats().compaction.by_reason).toEqual({ 'l0-seeks': 1 });
    expect(rowsOf(db.scan())).toEqual(rows);
    // The next compaction has to be paid for again.
    await addRuns(db);
    expect(await runsAfter(10)).toBe(RUNS);
  });

  it('pay from other threads too', async () => {
    const { db, env, hub, runsAfter } = await openRuns();
    const reader = attachWith({ ...env, threads: hub.thread(2) }, db.handle, { cacheBytes: 0 });
    expect(await runsAfter(2 * SCANS_TO_PAY, reader)).toBe(0);
    expect(rowsOf(reader.scan())).toEqual(rowsOf(db.scan()));
    reader.close();
  });

  it('report the cost of dead keys from other threads', async () => {
    const { db, env, hub, runsAfter } = await openRuns({
      compactionPolicy: 'tiered',
      memtableBytes: 8 << 20,
    });
    await db.batch(Array.from({ length: 33_000 }, (_, i) => ({ type: 'del', key: `${i}` })));
    const reader = attachWith({ ...env, threads: hub.thread(2) }, db.handle, { cacheBytes: 0 });
    await runsAfter(1, reader);
    expect(db.parts.tree.current.deadKeyCosts.seeks.size).toBe(1);
    reader.close();
  });

  it('start no compaction without autoCompaction', async () => {
    const { runsAfter } = await openRuns({ autoCompaction: false });
    expect(await runsAfter(SCANS_TO_PAY)).toBe(RUNS);
  });

  it('do not pay for runs that they skip, or for the only run of their range', async () => {
    const { db } = await openRuns();
    await db.put('zz', '1');
    await db.flush();
    expect(rowsOf(db.scan({ gte: 'zz' }))).toEqual(['zz=1']);
    expect(db.parts.tree.current.l0Seeks.total).toBe(0);
  });
});

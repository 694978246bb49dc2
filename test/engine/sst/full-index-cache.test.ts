/** Reads in a database whose indexes and filters exceed `indexCacheBytes`. */

import { describe, expect, it } from 'vitest';
import { KIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import { diagnoseProcess } from '../../../src/tools/diagnose/checks/process-checks.js';
import { type OpenedDb, text } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';

const ROWS = 40_000;
const keyOf = (i: number): string => `row:${String(i).padStart(6, '0')}`;

/** The filters take 50 KB, and the indexes 5 KB, in about ten tables. */
async function openLoaded(indexCacheBytes: number): Promise<OpenedDb> {
  const opened = await openForTest({ indexCacheBytes, cacheBytes: 0, tableBytes: 64 * KIB });
  const { db } = opened;
  for (const half of [0, 1]) {
    await db.batch(
      Array.from({ length: ROWS / 2 }, (_, i) => ({
        type: 'put',
        key: keyOf(2 * i + half),
        value: `${2 * i + half}`,
      })),
    );
    await db.flush();
  }
  await db.compact();
  expect(db.stats().cache.index.tables).toBeGreaterThan(5);
  return opened;
}

function getRows({ db }: OpenedDb, count: number): void {
  const random = new Prng(count);
  for (let i = 0; i < count; i++) {
    const row = random.u32() % ROWS;
    expect(text(db.get(keyOf(row)))).toBe(`${row}`);
  }
}

const indexOf = ({ db }: OpenedDb) => db.stats().cache.index;
const warningsOf = ({ env }: OpenedDb) => env.log.lines.filter(({ event }) => event.includes('indexCacheBytes'));
const findingsOf = ({ db, env }: OpenedDb) =>
  diagnoseProcess({ address: 'a', stats: { ...db.stats() }, healthProblem: '', nowMs: env.clock.nowMs() }, alarmTexts)
    .findings;

describe('a full index cache', () => {
  it('gives up filters, and keeps the indexes', async () => {
    const opened = await openLoaded(24 * KIB);
    getRows(opened, 5000);
    const { indexLoads, tables, indexBytes, unfilteredLookups } = indexOf(opened);
    expect(indexLoads).toBeLessThan(tables + 100);
    expect(indexBytes).toBeLessThanOrEqual(24 * KIB);
    expect(unfilteredLookups).toBeGreaterThan(1000);
  });

  it('brings back the filter of a table in which lookups find nothing', async () => {
    const opened = await openLoaded(24 * KIB);
    getRows(opened, 200);
    for (let row = 100; row < ROWS; row += 4000) {
      const before = indexOf(opened).unfilteredLookups ?? 0;
      for (let i = 0; i < 500; i++) expect(opened.db.get(`${keyOf(row)}+${i}`)).toBeUndefined();
      expect(indexOf(opened).unfilteredLookups).toBeLessThan(before + 20);
    }
  });

  it('finds every row even if no index fits', async () => {
    const opened = await openLoaded(0);
    getRows(opened, 500);
    expect(await opened.db.getAsync(keyOf(5))).toBeDefined();
    expect([...opened.db.scan()]).toHaveLength(ROWS);
    expect(indexOf(opened).indexReloads).toBeGreaterThan(300);
  });

  it('is named once in the log, and by the doctor while the shortage lasts', async () => {
    const opened = await openLoaded(24 * KIB);
    getRows(opened, 5000);
    expect(warningsOf(opened)).toMatchObject([{ level: 'warn', fields: { indexCacheBytes: 24 * KIB } }]);
    const [finding] = findingsOf(opened);
    expect(finding?.id).toBe('index-cache-small');
    expect(finding?.advice).toContain('indexCacheBytes');
    opened.env.clock.advance(600_000);
    expect(findingsOf(opened)).toEqual([]);
  });

  it('is cured by the size that the stats name', async () => {
    const opened = await openLoaded(indexOf(await openLoaded(0)).neededBytes ?? 0);
    getRows(opened, 5000);
    expect(indexOf(opened)).toMatchObject({ indexReloads: 0, unfilteredLookups: 0 });
    expect([...warningsOf(opened), ...findingsOf(opened)]).toEqual([]);
  });
});

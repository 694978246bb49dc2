/** The doctor notes a small cache only if a larger one would serve the gets. */

import { describe, expect, it } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import { diagnoseProcess } from '../../../src/tools/diagnose/checks/process-checks.js';
import type { OpenedDb } from '../db-fixture.js';
import { openForTest } from '../open-for-test.js';

const ROWS = 4000;
const GETS = 80_000;
const keyOf = (i: number): string => `row:${String(i).padStart(6, '0')}`;

/** The default rows take about 2 MiB, in two tables that overlap. */
async function openLoaded(cacheBytes: number, rows = ROWS): Promise<OpenedDb> {
  const opened = await openForTest({ cacheBytes });
  const value = 'x'.repeat(500);
  for (const half of [0, 1]) {
    await opened.db.batch(
      Array.from({ length: rows / 2 }, (_, i) => ({
        type: 'put',
        key: keyOf(2 * i + half),
        value,
      })),
    );
    await opened.db.flush();
  }
  return opened;
}

function getRandomRows({ db }: OpenedDb, count: number, rows = ROWS): void {
  const random = new Prng(1);
  for (let i = 0; i < count; i++) db.get(keyOf(random.u32() % rows));
}

function diagnose({ db, env }: OpenedDb, more: object = {}) {
  const stats = { ...db.stats(), ...more };
  return diagnoseProcess({ address: 'a', stats, healthProblem: '', nowMs: env.clock.nowMs() }, alarmTexts);
}

const repeatedMissesOf = ({ db }: OpenedDb) => db.stats().cache.block.repeatedMisses;

describe('the note cache-small', () => {
  it('appears for gets of twice the cache, unless they are rare', async () => {
    const opened = await openLoaded(MIB);
    getRandomRows(opened, 2000);
    expect(diagnose(opened).findings).toEqual([]);
    getRandomRows(opened, GETS);
    expect(diagnose(opened)).toMatchObject({
      is_healthy: true,
      findings: [
        {
          id: 'cache-small',
          evidence: [expect.stringMatching(/cache of 1.*a larger one would have served/)],
        },
      ],
    });
    expect(diagnose(opened, { uptime_ms: 86_400_000 }).findings).toEqual([]);
  });

  it('appears if the data is many times as large as the cache', async () => {
    const opened = await openLoaded(MIB, 10 * ROWS);
    getRandomRows(opened, GETS, 10 * ROWS);
    expect(diagnose(opened).findings).toMatchObject([{ id: 'cache-small' }]);
  });

  it('does not count the misses of a cache that is still filling', async () => {
    const opened = await openLoaded(8 * MIB);
    getRandomRows(opened, GETS);
    expect(opened.db.stats().cache.rows.misses).toBeGreaterThan(ROWS / 2);
    expect(repeatedMissesOf(opened)).toBe(0);
  });

  it('does not count scans, or gets in key order', async () => {
    const opened = await openLoaded(512 * KIB);
    for (let i = 0; i < 3; i++) expect([...opened.db.scan()]).toHaveLength(ROWS);
    for (let i = 0; i < ROWS; i++) opened.db.get(keyOf(i));
    expect(opened.db.stats().cache.rows.evictions).toBeGreaterThan(0);
    expect(repeatedMissesOf(opened)).toBe(0);
  });

  it('does not appear if the rows in use fit', async () => {
    const opened = await openLoaded(MIB);
    getRandomRows(opened, ROWS);
    getRandomRows(opened, GETS, ROWS / 10);
    expect(diagnose(opened).findings).toEqual([]);
  });
});

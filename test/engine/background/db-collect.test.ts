import { describe, expect, it } from 'vitest';
import { openSim, reopen, TINY, WORKDIR } from '../db-fixture.js';

describe('Db.collectValueLog', () => {
  it('keeps a segment that a compaction has just written, while the edit that names it waits', async () => {
    const { db, env } = await openSim({ ...TINY, valueThreshold: 0, autoCompaction: false });
    const value = (i: number): Buffer => Buffer.alloc(10_000, `${i} `);
    for (let i = 0; i < 20; i++) await db.put(`key${i}`, value(i));
    await db.flush();
    for (let i = 0; i < 20; i += 2) await db.put(`key${i}`, value(i));
    await db.compact();

    env.fs.syncMode = 'manual';
    const first = db.collectValueLog({ ratio: 0.05 });
    const isWaiting = (): boolean => env.fs.pendingSyncs.some(({ path }) => path.includes('MANIFEST'));
    while (!isWaiting()) await env.clock.nextTurn();
    expect(db.stats().value_log.gc.gc_active).toBe(1);
    const second = db.collectValueLog({ ratio: 0.05 });
    for (let turn = 0; turn < 4; turn++) await env.clock.nextTurn();
    env.fs.syncMode = 'microtask';
    env.fs.completeSyncs();
    await Promise.all([first, second]);

    expect(db.stats().value_log.gc.segments_removed).toBeGreaterThan(0);
    expect(db.stats()).toMatchObject({
      value_log: { gc: { gc_active: 0 } },
      compaction: { active: 0 },
      flush: { active: 0 },
    });
    for (let i = 0; i < 20; i++) {
      expect(Buffer.from(db.get(`key${i}`) ?? '').equals(value(i))).toBe(true);
    }
    await db.close();
  });

  it('also gives back the space of the segment that is being written', async () => {
    const { db, env } = await openSim({ valueThreshold: 1000 });
    const value = (i: number): Buffer => Buffer.alloc(20_000, `${i} `);
    const logged = (): number =>
      env.fs
        .list(`${WORKDIR}/vlog/bucket-000`)
        .reduce((sum, name) => sum + env.fs.readFile(`${WORKDIR}/vlog/bucket-000/${name}`).length, 0);
    for (let i = 0; i < 100; i++) await db.put(`key${i}`, value(i));
    for (let i = 1; i < 100; i++) await db.del(`key${i}`);
    expect(logged()).toBeGreaterThan(2_000_000);
    await db.compact();
    const writing = db.put('meanwhile', value(7));
    await db.collectValueLog();
    await writing;
    await db.settle();
    expect(logged()).toBeLessThan(100_000);
    await db.put('later', value(8));
    await using after = await reopen({ db, env: (await db.close(), env) });
    for (const [key, i] of [
      ['key0', 0],
      ['meanwhile', 7],
      ['later', 8],
    ] as const) {
      expect(Buffer.from(after.db.get(key) ?? '').equals(value(i))).toBe(true);
    }
  });
});

/** Garbage leaves the disk without a call, at a cost that is in proportion to the garbage and not to the other data. */
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { ForecastBuilder } from '../../../src/engine/background/garbage-forecast.js';
import type { Db } from '../../../src/engine/db.js';
import { filesOf, type OpenedDb, openSim, reopen, rowsOf, text, TINY } from '../db-fixture.js';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;
const keyOf = (prefix: string, i: number) => `${prefix}${String(i).padStart(6, '0')}`;
const written = (db: Db) => db.stats().compaction.bytes_written;
const sizeOf = (opened: OpenedDb) =>
  filesOf(opened, '').reduce((sum, path) => sum + opened.env.fs.stat(path)!.bytes, 0);

function fill(
  db: Db,
  prefix: string,
  length: number,
  bytes: number,
  ttlOf?: (i: number) => number,
) {
  const value = new Uint8Array(bytes);
  return db.batch(
    Array.from({ length }, (_, i) => ({
      type: 'put',
      key: keyOf(prefix, i),
      value,
      ...(ttlOf && { ttlMs: ttlOf(i) }),
    })),
  );
}

/** Lets time pass, and waits for the jobs that timers have started. Unlike `settle`, it starts none. */
async function pass({ db, env }: OpenedDb, ms: number) {
  const background = db.parts.background();
  for (let step = 0; step < 4; step++) {
    await env.clock.run(ms / 4);
    while (background.isFlushing || background.isCompacting) await env.clock.nextTurn();
  }
  await db.parts.tree.remover.drained();
}

describe.each([{ bytes: 1500 }, { bytes: 30_000 }])(
  'a quiet database with values of $bytes bytes',
  ({ bytes }) => {
    const rows = 1_500_000 / bytes;

    it.each(['memtable', 'L0', 'L6', 'reopened', 'no forecast'])(
      'frees expired rows: %s',
      async (place) => {
        await using first = await openSim();
        const forecast = vi.spyOn(ForecastBuilder.prototype, 'finish');
        if (place === 'no forecast') forecast.mockReturnValue(undefined);
        await fill(first.db, 'k', rows, bytes, (i) => (i === 0 ? 3000 * DAY : 30 * DAY));
        if (place !== 'memtable') await (place === 'L0' ? first.db.flush() : first.db.compact());
        forecast.mockRestore();
        if (place === 'reopened') await first.db.close();
        await using opened = place === 'reopened' ? await reopen(first) : first;
        await pass(opened, 30 * DAY - MINUTE);
        expect(sizeOf(opened)).toBeGreaterThan(rows * bytes);
        await pass(opened, place === 'no forecast' ? 2 * HOUR : 2 * MINUTE);
        expect(sizeOf(opened)).toBeLessThan(100 * KIB);
        expect(rowsOf(opened.db.scan())).toHaveLength(1);
        await opened.db.close();
        expect(opened.env.clock.pendingTimers).toBe(0);
      },
    );

    it('waits for a snapshot, and has no timer afterwards', async () => {
      await using opened = await openSim();
      await fill(opened.db, 'k', rows, bytes, () => MINUTE);
      const snapshot = opened.db.snapshot();
      await pass(opened, HOUR);
      expect(rowsOf(opened.db.scan({ snapshot }))).toHaveLength(rows);
      snapshot.close();
      await pass(opened, 10 * MINUTE);
      expect(sizeOf(opened)).toBeLessThan(100 * KIB);
      expect(opened.env.clock.pendingTimers).toBe(0);
    });
  },
);

describe('expiry', () => {
  async function openExpiring(ttlOf: (i: number) => number) {
    const opened = await openSim();
    onTestFinished(() => opened.db.close());
    await fill(opened.db, 'k', 300, 500, ttlOf);
    await opened.db.compact();
    return opened;
  }

  it('rewrites a table only when a quarter has expired, also after a reopen', async () => {
    const first = await openExpiring((i) => (i + 1) * HOUR);
    await first.db.close();
    await using opened = await reopen(first);
    await pass(opened, 70 * HOUR);
    await opened.db.settle();
    expect(written(opened.db)).toBe(0);
    await pass(opened, 15 * HOUR);
    expect(opened.db.stats().compaction.by_reason).toEqual({ expired: 1 });
  });

  it('drops no row while the clock is briefly ahead', async () => {
    const opened = await openExpiring(() => 30 * MINUTE);
    opened.env.clock.jumpWall(HOUR);
    await pass(opened, 10 * MINUTE);
    await opened.db.settle();
    opened.env.clock.jumpWall(-HOUR);
    expect(rowsOf(opened.db.scan())).toHaveLength(300);
  });

  it('notices that the machine has slept', async () => {
    const opened = await openExpiring(() => DAY);
    opened.env.clock.jumpWall(2 * DAY);
    await pass(opened, 10_000);
    expect(filesOf(opened, '.sst')).toEqual([]);
  });

  it('runs out of timers even if a snapshot is never closed', async () => {
    const { db, env } = await openExpiring(() => DAY);
    db.snapshot();
    const timers = vi.spyOn(env.clock, 'setTimer');
    env.clock.advance(10_000 * DAY);
    expect(env.clock.pendingTimers).toBe(0);
    expect(timers.mock.calls.length).toBeLessThan(1000);
  });

  it('does not uncover the older row beneath an expired one, or rewrite its table', async () => {
    await using opened = await openSim();
    const { db } = opened;
    await fill(db, 'k', 500, 500);
    await db.compact();
    const before = written(db);
    await fill(db, 'k', 10, 500, () => MINUTE);
    await db.flush();
    await pass(opened, HOUR);
    expect(db.stats().compaction.by_reason).toMatchObject({ expired: 1 });
    expect(written(db) - before).toBeLessThan(2 * KIB);
    expect(rowsOf(db.scan())).toHaveLength(490);
  });
});

it('frees a drained backlog, but does not flush for a few deletes or for short-lived rows', async () => {
  await using opened = await openSim();
  const { db } = opened;
  await fill(db, 'k', 40, 256 * KIB);
  await db.flush();
  await pass(opened, MINUTE);
  const passing = `${keyOf('k', 1)}-`;
  await fill(db, passing, 40, 1);
  for (let i = 0; i < 40; i++) await db.del(keyOf(passing, i));
  await db.del(keyOf('k', 0));
  await pass(opened, MINUTE);
  expect(db.parts.background().counters.flushes).toBe(1);
  for (let i = 1; i < 40; i++) await db.del(keyOf('k', i));
  await pass(opened, MINUTE);
  expect(sizeOf(opened)).toBeLessThan(100 * KIB);
  expect(opened.env.clock.pendingTimers).toBe(0);
});

describe('large values beside many small rows', () => {
  /** The average row of the one table is a thousandth of a job. */
  async function openMixed() {
    const opened = await openSim();
    onTestFinished(() => opened.db.close());
    await fill(opened.db, 'a', 10_000, 20);
    await fill(opened.db, 'job', 40, 256 * KIB);
    await fill(opened.db, 'z', 10_000, 20);
    await opened.db.compact();
    return opened;
  }
  const drain = (db: Db, prefix: string, length: number) =>
    db.batch(Array.from({ length }, (_, i) => ({ type: 'del', key: keyOf(prefix, i) })));

  it.each([
    { place: 'memtable', small: 0 },
    { place: 'memtable', small: 80 },
    { place: 'L0', small: 0 },
    { place: 'L0', small: 80 },
  ])('are freed by deletes in $place, among $small deletes of small rows', async (given) => {
    const opened = await openMixed();
    await drain(opened.db, 'a', given.small);
    await drain(opened.db, 'job', 40);
    if (given.place === 'L0') await opened.db.flush();
    await pass(opened, MINUTE);
    expect(sizeOf(opened)).toBeLessThan(MIB);
    expect(rowsOf(opened.db.scan())).toHaveLength(20_000 - given.small);
    expect(opened.env.clock.pendingTimers).toBe(0);
  });

  it('are freed if the backlog drains with pauses', async () => {
    const opened = await openMixed();
    for (let i = 0; i < 40; i++) {
      await opened.db.del(keyOf('job', i));
      await pass(opened, 4000);
    }
    expect(sizeOf(opened)).toBeLessThan(3 * MIB);
  });

  it('are freed after a snapshot that was open during the drain', async () => {
    const opened = await openMixed();
    const before = written(opened.db);
    const snapshot = opened.db.snapshot();
    await drain(opened.db, 'job', 40);
    await pass(opened, MINUTE);
    expect(rowsOf(opened.db.scan({ snapshot }))).toHaveLength(20_040);
    expect.soft(written(opened.db)).toBe(before);
    snapshot.close();
    await pass(opened, MINUTE);
    expect(sizeOf(opened)).toBeLessThan(MIB);
    expect(opened.env.clock.pendingTimers).toBe(0);
  });

  it.each(['memtable', 'L0'])('cause no work for deletes of small rows in %s', async (place) => {
    const opened = await openMixed();
    const { counters } = opened.db.parts.background();
    await drain(opened.db, 'a', 40);
    if (place === 'L0') await opened.db.flush();
    const { flushes, compactions } = counters;
    await pass(opened, MINUTE);
    expect(counters).toMatchObject({ flushes, compactions });
  });
});

it('a cache of large values levels off under load', async () => {
  await using opened = await openSim();
  for (let round = 0; round < 50; round++) {
    await fill(opened.db, 'k', 4, 256 * KIB);
    await pass(opened, 0);
    expect(sizeOf(opened)).toBeLessThan(26 * MIB);
  }
});

it.each([true, false])(
  'the change history and its values go when the retention ends (still watched: %s)',
  async (isWatched) => {
    await using opened = await openSim();
    const { history } = opened.db.parts.core;
    history.watchBegan();
    await fill(opened.db, 'k', 50, 30_000, () => MINUTE);
    await opened.db.flush();
    if (!isWatched) history.watchEnded();
    await pass(opened, 59 * MINUTE);
    expect(sizeOf(opened)).toBeGreaterThan(MIB);
    await pass(opened, 2 * MINUTE);
    expect(sizeOf(opened)).toBeLessThan(100 * KIB);
  },
);

it('removes unused value-log segments while compactions fail for lack of space', async () => {
  await using opened = await openSim({ l0CompactionTrigger: 2 });
  const { db } = opened;
  db.parts.core.history.watchBegan();
  await fill(db, 'k', 50, 30_000, () => MINUTE);
  await db.flush();
  await pass(opened, HOUR - 4000);
  const run = vi.spyOn(db.parts.background().compactionRunner, 'run');
  run.mockRejectedValue(new NokvError('NOKV_NO_SPACE', 'The disk is full'));
  for (let i = 0; i < 2; i++) {
    await db.put('a', '');
    await db.flush();
  }
  expect(sizeOf(opened)).toBeGreaterThan(MIB);
  await pass(opened, 12_000);
  expect(run).toHaveBeenCalled();
  expect(sizeOf(opened)).toBeLessThan(100 * KIB);
});

describe('cold data', () => {
  it.each([
    ['a', 'z'],
    ['m000700-', 'z'],
  ])('is not rewritten for keys at %s and %s', async (...prefixes) => {
    await using opened = await openSim({
      tableBytes: MIB,
      blockBytes: 1024,
      l0CompactionTrigger: 1,
    });
    const { db } = opened;
    const round = async () => {
      for (const prefix of prefixes) await fill(db, prefix, 10, 10);
      await db.flush();
      await db.settle();
    };
    await fill(db, 'm', 1500, 500);
    await round();
    await round();
    const before = written(db);
    for (let i = 0; i < 4; i++) await round();
    expect(written(db) - before).toBeLessThan(150 * KIB);
    expect(rowsOf(db.scan())).toHaveLength(1520);
  });

  it.each([1, 2, 3])(
    'stays intact among clustered writes, range deletes and snapshots (seed %i)',
    async (seed) => {
      await using opened = await openSim({
        ...TINY,
        tableBytes: seed * 32 * KIB,
        l0CompactionTrigger: seed,
      });
      const { db, env } = opened;
      const below = (end: number) => env.random.u32() % end;
      await fill(db, 'k', 800, 250);
      const model = new Map(Array.from(db.scan(), ({ key, value }) => [text(key)!, text(value)!]));
      const rows = () =>
        [...model]
          .map(([key, value]) => `${key}=${value}`)
          .sort()
          .join();
      for (let round = 0; round < 25; round++) {
        using snapshot = below(2) === 0 ? db.snapshot() : undefined;
        const before = rows();
        for (let i = 0; i < 3; i++) {
          const at = below(900);
          const end = at + below(2) * below(20);
          await (end === at
            ? db.put(keyOf('k', at), `${round}`)
            : db.deleteRange(keyOf('k', at), keyOf('k', end)));
          model.set(keyOf('k', at), `${round}`);
          for (let gone = at; gone < end; gone++) model.delete(keyOf('k', gone));
        }
        await db.flush();
        await db.settle();
        expect(rowsOf(db.scan()).join()).toBe(rows());
        if (snapshot !== undefined) expect(rowsOf(db.scan({ snapshot })).join()).toBe(before);
      }
    },
  );
});

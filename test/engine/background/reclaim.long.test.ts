/** Garbage leaves the disk without a call, at a cost that is in proportion to the garbage and not to the other data. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { KIB, MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { Db } from '../../../src/engine/db.js';
import { ForecastBuilder } from '../../../src/engine/sst/garbage-forecast.js';
import { seeds } from '../../support/depth.js';
import { killAndReopen, type OpenedDb, openSim, reopen, rowsOf, text, TINY } from '../db-fixture.js';
import { DAY, fill, HOUR, keyOf, MINUTE, pass, sizeOf, written } from './reclaim-fixture.js';

describe.each([{ bytes: 1500 }, { bytes: 30_000 }])('a quiet database with values of $bytes bytes', ({ bytes }) => {
  const rows = 1_500_000 / bytes;

  it.each(['memtable', 'L0', 'L6', 'reopened', 'no forecast'])('frees expired rows: %s', async (place) => {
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
  });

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
});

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

  it('are freed by a range delete', async () => {
    const opened = await openMixed();
    await opened.db.deleteRange('job', 'joc');
    await pass(opened, MINUTE);
    expect(sizeOf(opened)).toBeLessThan(MIB);
    expect(rowsOf(opened.db.scan())).toHaveLength(20_000);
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

  it.each([0, 5000])('are freed under a trickle of writes, after %i other writes', async (others) => {
    const opened = await openMixed();
    await fill(opened.db, 'a', others, 20);
    await drain(opened.db, 'job', 40);
    for (let i = 0; i < 25; i++) {
      await opened.db.put('heartbeat', `${i}`);
      await pass(opened, 400);
    }
    expect(sizeOf(opened)).toBeLessThan(2 * MIB);
  });

  it.each([
    { place: 'L0', restarts: false },
    { place: 'L6', restarts: false },
    { place: 'L0', restarts: true },
    { place: 'L6', restarts: true },
  ])(
    'are freed after a job has kept them in $place for a snapshot (restart: $restarts)',
    async ({ place, restarts }) => {
      const first = await openSim();
      await fill(first.db, 'a', 10_000, 20);
      await fill(first.db, 'job', 40, 256 * KIB);
      const snapshot = first.db.snapshot();
      await fill(first.db, 'job', 40, 1);
      await (place === 'L0' ? first.db.flush() : first.db.compact());
      await pass(first, MINUTE);
      expect(first.db.get(keyOf('job', 0), { snapshot })).toHaveLength(256 * KIB);
      if (restarts) await first.db.close();
      else snapshot.close();
      const opened = restarts ? await reopen(first) : first;
      await pass(opened, MINUTE);
      expect(sizeOf(opened)).toBeLessThan(MIB);
      expect(opened.env.clock.pendingTimers).toBe(0);
      await opened.db.close();
    },
  );

  it('are not copied while a paced purge is about to delete them', async () => {
    await using opened = await openSim();
    await fill(opened.db, 'job', 400, 100 * KIB);
    await opened.db.compact();
    for (let i = 0; i < 400; i++) await opened.db.del(keyOf('job', i)).then(() => pass(opened, 100));
    await pass(opened, MINUTE);
    expect(sizeOf(opened)).toBeLessThan(MIB);
    expect(opened.db.parts.background().compactionRunner.counters.valueLogBytesWritten).toBe(0);
  });

  it('are freed under a trickle of deletes that never ends', async () => {
    const opened = await openMixed();
    await fill(opened.db, 'job', 400, 100 * KIB);
    await opened.db.compact();
    await drain(opened.db, 'job', 400);
    for (let i = 0; i < 1000; i++) await opened.db.del(keyOf('a', i)).then(() => pass(opened, 400));
    expect(sizeOf(opened)).toBeLessThan(2 * MIB);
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

describe('a busy database', () => {
  const OPTIONS = {
    memtableBytes: MIB,
    valueLogFileBytes: 2 * MIB,
    valueThreshold: 64 * KIB,
    l0CompactionTrigger: 4,
  };
  const [USERS, FILES, FILE_BYTES] = [42_000, 120, 256 * KIB];
  const fileOf = (i: number) => `${keyOf('user', (i * USERS) / FILES)}-file`;

  /** The users are so many that L0 is merged into itself, and that an average row says nothing about the files. */
  async function openBusy(options = {}) {
    const opened = await openSim({ ...OPTIONS, ...options });
    for (let i = 0; i < FILES; i++) await opened.db.put(fileOf(i), new Uint8Array(FILE_BYTES));
    await fill(opened.db, 'user', USERS, 250);
    await opened.db.compact();
    return opened;
  }

  /** Overwrites one row with this many MiB. No time passes, so the database is never idle. */
  async function overwrite(opened: OpenedDb, mebibytes: number) {
    const value = new Uint8Array(16 * KIB);
    for (let i = 0; i < mebibytes; i++) {
      for (let put = 0; put < 64; put++) await opened.db.put('status', value);
      await pass(opened, 0);
    }
  }

  it('takes the deletes of large values down as soon as L0 is full', async () => {
    await using opened = await openBusy();
    for (let i = 0; i < FILES; i++) await opened.db.del(fileOf(i));
    await overwrite(opened, 6);
    expect(sizeOf(opened)).toBeLessThan(16 * MIB);
  });

  it('does not rewrite its tables for deletes of small rows beside large values', async () => {
    await using opened = await openBusy();
    const before = written(opened.db);
    for (let round = 0; round < 8; round++) {
      for (let i = 0; i < 20; i++) await opened.db.del(keyOf('user', 2000 * i + round));
      await overwrite(opened, 1);
    }
    expect(written(opened.db) - before).toBeLessThan(MIB);
  });

  // In the last two histories, an idle database has to notice that its clock was corrected.
  it.each([...seeds(4, 16), 56_773, 56_783])(
    'ends within twice its live data, and loses no row to a wrong clock (seed %i)',
    async (seed) => {
      const random = new Prng(seed);
      const options = {
        ...OPTIONS,
        ...(seed % 4 === 0 && { baseLevelBytes: 4 * MIB, tableBytes: 2 * MIB }),
      };
      let opened: OpenedDb = await openBusy(options);
      onTestFinished(() => opened.db.close());
      const { clock } = opened.env;
      await fill(opened.db, 'session', 1000, 100, () => DAY);
      /** The sizes of the files that should exist. */
      const model = new Map(Array.from({ length: FILES }, (_, i) => [fileOf(i), FILE_BYTES]));
      const doomed = [...model.keys()].filter(() => random.chance(9, 10));
      let snapshot: ReturnType<Db['snapshot']> | undefined;

      const remove = async (count: number) => {
        for (const key of doomed.splice(0, count)) {
          // No estimate sees a large value that a small one has replaced.
          await (seed % 2 === 0 ? opened.db.put(key, 'x') : opened.db.del(key));
          if (seed % 2 === 0) model.set(key, 1);
          else model.delete(key);
        }
      };
      const restart = async () => {
        const isKilled = random.chance(1, 2);
        if (!isKilled) await opened.db.close();
        opened = await (isKilled ? killAndReopen : reopen)(opened, options);
      };
      const withFastClock = async (begin: () => Promise<unknown>, ms: number) => {
        clock.jumpWall(2 * DAY);
        await begin();
        await overwrite(opened, random.below(3));
        await pass(opened, random.below(ms));
        clock.jumpWall(-2 * DAY);
        await pass(opened, 5 * MINUTE);
      };
      const steps = [
        () => remove(30),
        () => overwrite(opened, 1 + random.below(4)),
        () => pass(opened, random.below(10_000)),
        () => opened.db.flush(),
        restart,
        () => withFastClock(restart, 4 * MINUTE),
        () => withFastClock(() => opened.db.flush(), 10 * MINUTE),
        async () => {
          snapshot?.close();
          snapshot = random.chance(2, 3) ? opened.db.snapshot() : undefined;
          await remove(15);
        },
        async () => {
          for (let i = 0; i < 10; i++) await opened.db.put('heartbeat', `${i}`).then(() => pass(opened, 400));
        },
      ];
      for (let step = 0; step < 20; step++) await steps[random.below(steps.length)]!();
      await remove(FILES);
      snapshot?.close();

      const liveBytes = USERS * 260 + [...model.values()].reduce((sum, bytes) => sum + bytes, 0);
      const bound = 2 * liveBytes + 2 * OPTIONS.memtableBytes + OPTIONS.valueLogFileBytes;
      // A pass over the 11 MiB of tables is due within 32 times as many written bytes. The restarts must not start that
      // count again.
      const passes = seed % 4 === 0 ? 3 : 1;
      for (let mebibytes = 0; mebibytes < passes * 368 && sizeOf(opened) > bound; mebibytes += 16) {
        await overwrite(opened, 16);
        if (random.chance(1, 4)) await restart();
      }
      expect(sizeOf(opened)).toBeLessThanOrEqual(bound);
      expect(rowsOf(opened.db.scan({ prefix: 'session' }))).toHaveLength(1000);
      for (let i = 0; i < FILES; i++) expect(opened.db.get(fileOf(i))?.length).toBe(model.get(fileOf(i)));
    },
  );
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

  it.each([1, 2, 3])('stays intact among clustered writes, range deletes and snapshots (seed %i)', async (seed) => {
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
        await (end === at ? db.put(keyOf('k', at), `${round}`) : db.deleteRange(keyOf('k', at), keyOf('k', end)));
        model.set(keyOf('k', at), `${round}`);
        for (let gone = at; gone < end; gone++) model.delete(keyOf('k', gone));
      }
      await db.flush();
      await db.settle();
      expect(rowsOf(db.scan()).join()).toBe(rows());
      if (snapshot !== undefined) expect(rowsOf(db.scan({ snapshot })).join()).toBe(before);
    }
  });
});

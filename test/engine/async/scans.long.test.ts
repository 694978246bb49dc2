import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ClosedError, CorruptionError } from '../../../src/base/errors.js';
import type { Db } from '../../../src/engine/db.js';
import type { Scan } from '../../../src/engine/read/scan.js';
import { filesOf, openSim, rowsOf, text } from '../db-fixture.js';
import { KEYS, keyOf, openCold, ROWS, valueOf } from './fixture.js';
import { HeldReads, nextTurn } from './held-reads.js';

const ALL = KEYS.map((key, i) => `${key}=${valueOf(i)}`);

/** Appends `key=value` of every row to `rows`. */
async function collect(
  scan: AsyncIterable<{ key: Uint8Array; value: Uint8Array }>,
  rows: string[] = [],
): Promise<string[]> {
  for await (const { key, value } of scan) rows.push(`${text(key)}=${text(value)}`);
  return rows;
}

/** The invariant check of a skipped dead range makes blocking reads, which would hide those of the scan itself. */
function omitSkipChecks(db: Db): void {
  Object.assign(db.parts.state()!.deadRanges.settings, { checkGate: undefined });
}

describe('an asynchronous scan', () => {
  it.each([{}, { cacheBytes: 0, indexCacheBytes: 0 }, { compression: 'lz4' }] as const)(
    'returns the rows of a synchronous one without a blocking read, with options %j',
    async (options) => {
      const { db, env } = await openCold(options);
      const ranges = [{}, { reverse: true }, { gt: keyOf(7), limit: 50, reuse: true }, { keysOnly: true }];
      const found: string[][] = [];
      for (const range of ranges) found.push(await collect(db.scan(range)));
      expect(env.fs.blockingReads).toBe(0);
      expect(found).toEqual(ranges.map((range) => rowsOf(db.scan(range))));
      expect(found[0]).toEqual(ALL);
    },
  );

  it('fetches several values of the value log at a time', async () => {
    const { db, env } = await openCold({ cacheBytes: 0, valueThreshold: 32 }, 1);
    const held = new HeldReads(env.fs);
    const rows = collect(db.scan({ reverse: true }));
    expect(await held.finish()).toBeLessThan(ROWS / 8);
    expect(await rows).toEqual([...ALL].reverse());
  });

  it('keeps its snapshot across a compaction, and follows a seek that is made while it waits', async () => {
    const { db, env } = await openCold({ cacheBytes: 0 });
    const [held, scan] = [new HeldReads(env.fs), db.scan()];
    const rows = collect(scan);
    await db.deleteRange('a', 'z');
    await db.compact();
    await db.collectValueLog({ ratio: 0.1 });
    scan.seek(keyOf(100));
    await held.release();
    expect(await rows).toEqual(ALL.slice(100));
  });

  it('hands out each row once to two loops', async () => {
    const { db } = await openCold({ cacheBytes: 0 });
    const [scan, rows] = [db.scan(), [] as string[]];
    await Promise.all([collect(scan, rows), collect(scan, rows)]);
    expect(rows.sort()).toEqual(ALL);
  });

  it('returns the rows before a corrupt value, and then throws', async () => {
    const opened = await openCold({}, 1);
    const path = filesOf(opened, '.vlog')[0] as string;
    opened.env.fs.rot(path, Buffer.from(opened.env.fs.readFile(path)).indexOf(valueOf(30)), 1);
    const rows: string[] = [];
    await expect(collect(opened.db.scan(), rows)).rejects.toThrow(CorruptionError);
    expect(rows).toEqual(ALL.slice(0, 30));
    await opened.db.close();
  });

  it('fails if the database is closed while it waits, and leaves no file open', async () => {
    const { db, env } = await openCold();
    const held = new HeldReads(env.fs);
    const failure = collect(db.scan()).catch((error: unknown) => error);
    await nextTurn();
    await db.close();
    await held.release();
    expect(await failure).toBeInstanceOf(ClosedError);
    expect(env.fs.openFiles).toBe(0);
  });
});

it.each([false, true])('reads a page again from the cache (reverse: %s)', async (reverse) => {
  const { db, env } = await openCold({ cacheBytes: 8 << 20 });
  const page = { gte: keyOf(10), lt: keyOf(30), reverse };
  const rows = await collect(db.scan(page));
  const held = new HeldReads(env.fs);
  const again = collect(db.scan(page));
  expect(await held.finish()).toBe(0);
  expect([await again, rows.length, env.fs.blockingReads]).toEqual([rows, 20, 0]);
  await held.release();
  await db.put(keyOf(12), 'new'.repeat(100));
  expect(await collect(db.scan(page))).toEqual(rowsOf(db.scan(page)));
});

it('answers overlapping calls of its iterator in order', async () => {
  const { db } = await openCold({ cacheBytes: 0 });
  const iterator = db.scan()[Symbol.asyncIterator]();
  const calls = [...KEYS.slice(0, 50).map(() => iterator.next()), iterator.return!(), iterator.next()];
  const keys = (await Promise.all(calls)).map(({ value }) => value && text(value.key));
  expect(keys).toEqual([...KEYS.slice(0, 50), undefined, undefined]);
});

it('yields to the event loop in a loop over short cached pages', async () => {
  const { db, env } = await openCold({ cacheBytes: 8 << 20 });
  await collect(db.scan({ limit: 20 }));
  const turns = vi.spyOn(env.clock, 'nextTurn');
  for (let page = 0; page < 200; page++) await collect(db.scan({ limit: 20 }));
  expect(turns).toHaveBeenCalledTimes(2);
});

describe.each([false, true])('a scan over dead keys (reverse: %s)', (reverse) => {
  const DEAD = 10_000;
  const nameOf = (i: number) => String(i).padStart(5, '0');

  async function openEmpty() {
    const sizes = {
      memtableBytes: 32 << 20,
      tableBytes: 32 << 20,
      l0SlowdownTrigger: 99,
      l0StopTrigger: 100,
    };
    const { db, env } = await openSim({
      ...sizes,
      cacheBytes: 0,
      compression: 'none',
      autoCompaction: false,
    });
    onTestFinished(() => db.close());
    omitSkipChecks(db);
    return { db, env, turns: vi.spyOn(env.clock, 'nextTurn') };
  }

  /** Only the rows that `isLive` accepts survive. Half of the others are deleted, and half have expired. */
  async function openWithDeadKeys(isLive: (i: number) => boolean, isFlushed = false) {
    const { db, env, turns } = await openEmpty();
    const rows = Array.from({ length: DEAD }, (_, i) => ({ key: nameOf(i), isLive: isLive(i), i }));
    await db.batch(
      rows.map(({ key, isLive }) => ({
        type: 'put',
        key,
        value: 'v',
        ...(isLive ? {} : { ttlMs: 1000 }),
      })),
    );
    if (isFlushed) await db.flush();
    await db.batch(rows.filter(({ isLive, i }) => !isLive && i % 2 === 0).map(({ key }) => ({ type: 'del', key })));
    if (isFlushed) await db.flush();
    env.clock.advance(1000);
    env.fs.blockingReads = 0;
    turns.mockClear();
    return { db, env, turns };
  }

  it.each([0, 1, 15, 16, 17, 65, 700, 1025])('yields, and returns each row if every %sth is live', async (gap) => {
    for (const isFlushed of [false, true]) {
      const { db, env, turns } = await openWithDeadKeys((i) => i % gap === 0, isFlushed);
      const rows = await collect(db.scan({ reverse }));
      expect(turns.mock.calls.length).toBeGreaterThanOrEqual(9);
      // The second scan skips what the first has found dead.
      expect(await collect(db.scan({ reverse }))).toEqual(rows);
      expect(env.fs.blockingReads).toBe(0);
      expect(rows).toEqual(rowsOf(db.scan({ reverse })));
    }
  });

  it.each([
    [1, 0],
    [DEAD, 9],
  ])('passes the newer versions of %s keys without a blocking read', async (keys, turnsMin) => {
    const { db, env, turns } = await openEmpty();
    for (const key of ['0', '05000', '2']) await db.put(key, 'old', { version: 1 });
    for (let i = 0; i < DEAD; i++) void db.put(nameOf(5000 + (i % keys)), 'new'.repeat(200), { version: 2 + i });
    await db.flush();
    turns.mockClear();
    env.fs.blockingReads = 0;
    const rows = await collect(db.scan({ reverse, version: 1 }));
    expect(reverse ? rows.reverse() : rows).toEqual(['0=old', '05000=old', '2=old']);
    expect(turns.mock.calls.length).toBeGreaterThanOrEqual(turnsMin);
    expect(env.fs.blockingReads).toBe(0);
  });

  it('fetches only the ends of a cleared range that lies in many runs', async () => {
    const { db, env } = await openEmpty();
    const runs = 70;
    for (let run = 0; run < runs; run++) {
      const keys = Array.from({ length: 300 }, (_, i) => nameOf(i * runs + run));
      await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v'.repeat(100) })));
      await db.flush();
    }
    await db.deleteRange('0', '3');
    const held = new HeldReads(env.fs);
    const rows = collect(db.scan({ reverse }));
    let isDone = false;
    void rows.finally(() => (isDone = true));
    while (!isDone) await held.step();
    expect(await rows).toEqual([]);
    expect(held.sizes.length).toBeLessThan(4 * runs);
  });

  // The scan passes the keys after the value once while it looks for further values to fetch, and once more after the
  // fetch.
  it.each([
    [1010, 1022],
    [1015, 1017],
    [1020, 1012],
  ])('fetches a large value between %s and %s expired keys at most twice', async (before, after) => {
    const { db, env } = await openEmpty();
    const [at, length] = [reverse ? after : before, before + 1 + after];
    const keys = Array.from({ length }, (_, i) => nameOf(i));
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v', ttlMs: 1000 })));
    await db.put(nameOf(at), new Uint8Array(3 << 20));
    env.clock.advance(1000);
    const [held, scan] = [new HeldReads(env.fs), db.scan({ reverse })];
    const rows = collect(scan);
    const fetchesOfValue = () => held.sizes.filter((bytes) => bytes > 2 << 20).length;
    let isDone = false;
    void rows.finally(() => (isDone = true));
    while (!isDone && fetchesOfValue() <= 2) await held.step();
    scan.close();
    await held.release();
    expect((await rows).map((row) => row.slice(0, 5))).toEqual([nameOf(at)]);
  });

  it('yields in a loop over short pages', async () => {
    const { db, turns } = await openWithDeadKeys(() => false);
    for (let page = 0; page < 20; page++) {
      await collect(db.scan({ gte: nameOf(500 * page), lt: nameOf(500 * (page + 1)), reverse }));
    }
    expect(turns.mock.calls.length).toBeGreaterThanOrEqual(3);
  });

  it('follows a seek, a synchronous step and a close that are made while it yields', async () => {
    const [first, second] = reverse ? ['06000', '04000'] : ['04000', '06000'];
    const interrupted = async (interrupt: (scan: Scan) => unknown) => {
      // Only the first scan of a database passes enough keys to yield.
      const { db } = await openWithDeadKeys((i) => i === 4000 || i === 6000);
      const scan = db.scan({ reverse });
      const rows = collect(scan);
      interrupt(scan);
      return rows;
    };
    expect(await interrupted((scan) => scan.seek('05000'))).toEqual([`${second}=v`]);
    expect(await interrupted((scan) => expect(text(scan.next()!.key)).toBe(first))).toEqual([`${second}=v`]);
    expect(await interrupted((scan) => scan.close())).toEqual([]);
  });
});

it.each([
  [false, 42],
  [true, 42],
  [false, 56],
  [true, 56],
])(
  'passes more cleared ranges than it has rounds without a blocking read (reverse: %s, %s rows each)',
  async (reverse, rowsPerRange) => {
    const ranges = 280;
    const sizes = {
      memtableBytes: 32 << 20,
      tableBytes: 32 << 20,
      blockBytes: 4096,
      valueThreshold: 8192,
    };
    const { db, env } = await openSim({ ...sizes, compression: 'none', autoCompaction: false });
    omitSkipChecks(db);
    // The scan steps over the 16 small rows at either end of a range, and then seeks past the blocks of the large ones.
    const valueAt = (row: number) => new Uint8Array(row >= 16 && row < rowsPerRange - 16 ? 4096 : 0);
    const nameOf = (i: number) => String(i).padStart(5, '0');
    const keys = Array.from({ length: ranges * rowsPerRange }, (_, i) => nameOf(i));
    await db.batch(keys.map((key, i) => ({ type: 'put', key, value: valueAt(i % rowsPerRange) })));
    await db.flush();
    for (let i = 0; i < keys.length; i += rowsPerRange) await db.deleteRange(nameOf(i), nameOf(i + rowsPerRange));
    env.fs.blockingReads = 0;
    expect(await collect(db.scan({ reverse }))).toEqual([]);
    expect(env.fs.blockingReads).toBe(0);
    await db.close();
  },
);

it.each([false, true])('resumes after keys of any length (reverse: %s)', async (reverse) => {
  await using opened = await openSim({ cacheBytes: 0, valueThreshold: 0, autoCompaction: false });
  const { db } = opened;
  const lengths = [1, 2, 3, 4, 61, 62, 63, 64, 65, 130, 131, 9000, 9001, 9002];
  for (const length of lengths) await db.put('k'.repeat(length), String(length).padEnd(70_000));
  await db.flush();
  const found: number[] = [];
  for await (const { key } of db.scan({ reverse })) found.push(key.length);
  expect(found).toEqual(reverse ? lengths.reverse() : lengths);
});

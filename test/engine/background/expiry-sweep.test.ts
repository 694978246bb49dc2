/** A full disk waives the five minutes for which the clock is doubted after an open. */

import { describe, expect, it, vi } from 'vitest';
import { KIB, MIB } from '../../../src/base/limits.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { openDb as openApi } from '../../../src/library/embedded/open.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { randomSteps } from '../../../src/tools/sim/env/sim-executor.js';
import { LocalMachine } from '../../library/multi-process/local-machine.js';
import { KEY } from '../../support/encryption.js';
import { createDbEnv, type OpenedDb, openSim, reopen, UNCOMPRESSED, WORKDIR } from '../db-fixture.js';
import { DAY, fill, HOUR, keyOf, MINUTE } from './reclaim-fixture.js';

const NO_SPACE = { code: 'NOKV_NO_SPACE', outcome: 'none' };
const ROW_BYTES = 10 * KIB;
const INLINE = { valueThreshold: MIB };
const SEPARATED = { valueThreshold: KIB };

const storedRows = ({ db }: OpenedDb, prefix: string) =>
  [...db.storedEntries()].filter(({ key, expiresAt }) => expiresAt !== 0 && Buffer.from(key).includes(prefix)).length;
const sweepsOf = ({ env }: Pick<OpenedDb, 'env'>) =>
  env.log.lines.filter(({ event }) => event.startsWith('disk is full'));

/** Shrinks the disk, so that `bytes` are free. */
function leaveFree(fs: MemFs, bytes: number): void {
  fs.setCapacity(1024 * MIB);
  fs.setCapacity(1024 * MIB - fs.freeBytes('/')! + bytes);
}

async function cacheRows(db: Pick<Db, 'put'>, prefix: string, count: number): Promise<void> {
  for (let i = 0; i < count; i++) await db.put(keyOf(prefix, i), new Uint8Array(ROW_BYTES), { ttlMs: HOUR });
}

/**
 * Opens a database with 1 MB each of rows that expired two days ago, a day ago, and that have half an hour left. The
 * disk is full.
 */
async function openFull(options: OpenOptions, aheadMs = 0) {
  const first = await openSim(options);
  for (const [prefix, ttlMs] of [
    ['oldest', HOUR],
    ['older', DAY],
    ['live', 2 * DAY + 30 * MINUTE],
  ] as const) {
    await fill(first.db, prefix, 100, ROW_BYTES, () => ttlMs);
    await first.db.collectValueLog();
    await first.db.parts.writeQueueOrThrow('test').leaveValueLogSegment();
  }
  await first.db.close();
  first.env.clock.advance(2 * DAY);
  first.env.clock.jumpWall(aheadMs);
  const opened = await reopen(first, options);
  await opened.db.settle();
  leaveFree(opened.env.fs, 300 * KIB);
  return opened;
}

const countsOf = (opened: OpenedDb) => ['oldest', 'older', 'live'].map((prefix) => storedRows(opened, prefix));

describe.each([
  ['in tables', INLINE],
  ['in the value log', SEPARATED],
  ['in an encrypted value log', { ...SEPARATED, ...KEY }],
])('with values %s', (_, options: OpenOptions) => {
  it('a daily job replaces the rows of the day before', async () => {
    let opened: OpenedDb = await openSim(options);
    opened.env.fs.setCapacity(4 * MIB);
    for (let day = 0; day < 4; day++) {
      await cacheRows(opened.db, `day${day}`, 250);
      expect([...opened.db.scan({ keysOnly: true })]).toHaveLength(250);
      await opened.db.close();
      opened.env.clock.advance(DAY);
      opened = await reopen(opened, options);
    }
    await opened.db.close();
  });

  it('the rows that expired longest ago go first, so a fast clock spares the live ones', async () => {
    await using opened = await openFull(options, 8 * HOUR);
    await cacheRows(opened.db, 'first', 10);
    expect(countsOf(opened)).toEqual([0, 100, 100]);
    expect(sweepsOf(opened)).toMatchObject([{ level: 'warn' }]);
    await cacheRows(opened.db, 'second', 110);
    expect(countsOf(opened)).toEqual([0, 0, 100]);
  });

  it('a leap after the open does not count', async () => {
    await using opened = await openFull(options);
    opened.env.clock.jumpWall(8 * HOUR);
    await expect(cacheRows(opened.db, 'new', 400)).rejects.toMatchObject(NO_SPACE);
    expect(countsOf(opened)).toEqual([0, 0, 100]);
  });
});

it('spares the live rows if the expired ones suffice, however far the clock is ahead', async () => {
  const first = await openSim(INLINE);
  await fill(first.db, 'oldest', 100, ROW_BYTES, () => HOUR);
  await fill(first.db, 'live', 20, ROW_BYTES, () => 30 * DAY);
  await first.db.flush();
  await first.db.close();
  first.env.clock.advance(DAY);
  first.env.clock.jumpWall(365 * DAY);
  await using opened = await reopen(first, INLINE);
  leaveFree(opened.env.fs, 300 * KIB);
  await opened.db.put('large', new Uint8Array(450 * KIB));
  expect(countsOf(opened)).toEqual([0, 0, 20]);
});

it.each([
  ['beside the writes', {}],
  [
    'for which the writes stall',
    { memtableBytes: 64 * KIB, l0CompactionTrigger: 4, l0SlowdownTrigger: 5, l0StopTrigger: 6 },
  ],
])('refuses no write of a daily job because of a compaction %s', async (_, given) => {
  const options = { ...UNCOMPRESSED, ...INLINE, ...given };
  const fs = new MemFs({ seed: 1, capacity: 6 * MIB });
  const machine = new LocalMachine(fs);
  for (let day = 0; day < 5; day++) {
    const env = createDbEnv(day + 1, fs, { clock: machine.clock, policy: randomSteps(day) });
    const db = await openDb(env, WORKDIR, options);
    // Scattered keys make the runs of L0 overlap.
    for (let i = 0; i < 200; i++) {
      await machine.settled(db.put(`${(i * 37) % 200}:${day}`, new Uint8Array(ROW_BYTES), { ttlMs: HOUR }));
    }
    expect([...db.scan({ keysOnly: true })]).toHaveLength(200);
    await machine.settled(db.close());
    machine.clock.advance(DAY);
  }
});

it('stores a write for which room appears between its check and the start of a sweep', async () => {
  await using opened = await openFull(INLINE);
  const { sweep } = opened.db.parts.background();
  vi.spyOn(sweep, 'isPossible').mockImplementationOnce(() => {
    leaveFree(opened.env.fs, 100 * MIB);
    return true;
  });
  await opened.db.put('large', new Uint8Array(200 * KIB));
  expect([opened.db.has('large'), countsOf(opened)]).toEqual([true, [100, 100, 100]]);
});

describe.each(['before the write', 'while the write waits'])('a flush that lacks room %s', (when) => {
  async function putBesideFlush(opened: OpenedDb, times: number): Promise<void> {
    const { db, env } = opened;
    leaveFree(env.fs, 1536 * KIB);
    await db.put('unflushed', 'v');
    env.fs.injectFault({ op: 'write', path: '.sst', errno: 'ENOSPC', times });
    await db.parts.writeQueueOrThrow('test').rotateLater();
    if (when === 'before the write') await expect(db.parts.background().flushed()).rejects.toMatchObject(FULL);
    leaveFree(env.fs, 300 * KIB);
    await db.put('large', new Uint8Array(200 * KIB), { ttlMs: HOUR });
  }
  const FULL = { code: 'NOKV_NO_SPACE' };

  it('is repeated, and expired rows then make room', async () => {
    await using opened = await openFull(INLINE);
    await putBesideFlush(opened, 1);
    expect([opened.db.has('large'), countsOf(opened)]).toEqual([true, [0, 100, 100]]);
  });

  it('fails the write if it lacks room again', async () => {
    await using opened = await openFull(INLINE);
    await expect(putBesideFlush(opened, 2)).rejects.toMatchObject(FULL);
    expect(countsOf(opened)).toEqual([100, 100, 100]);
  });
});

it('uses the corrected time if the clock was ahead at the open', async () => {
  await using opened = await openFull(SEPARATED, 8 * HOUR);
  opened.env.clock.jumpWall(-8 * HOUR);
  await expect(cacheRows(opened.db, 'new', 400)).rejects.toMatchObject(NO_SPACE);
  expect(countsOf(opened)).toEqual([0, 0, 100]);
});

it('removes no row for a write that could not fit anyway, and still serves a smaller one', async () => {
  await using opened = await openFull(SEPARATED);
  await expect(opened.db.put('huge', new Uint8Array(5 * MIB))).rejects.toMatchObject(NO_SPACE);
  expect([countsOf(opened), sweepsOf(opened)]).toEqual([[100, 100, 100], []]);
  await cacheRows(opened.db, 'new', 10);
});

it('removes no row while a scan keeps the files', async () => {
  await using opened = await openFull(SEPARATED);
  await opened.db.put('a', 'b').catch(() => undefined);
  const scan = opened.db.scan();
  scan.next();
  const refused = expect(opened.db.put('large', new Uint8Array(1200 * KIB))).rejects.toMatchObject(NO_SPACE);
  const counts = countsOf(opened);
  for (let i = 0; i < 10; i++) await opened.env.clock.run(500);
  await refused;
  expect(countsOf(opened)).toEqual(counts);
  scan.close();
});

it('removes no row without automatic compaction, or under a safe point', async () => {
  await using manual = await openFull({ ...SEPARATED, autoCompaction: false });
  await using store = await openFull(SEPARATED);
  store.db.parts.snapshots.history = { version: 0, wallMs: 0 };
  for (const opened of [manual, store]) {
    await expect(cacheRows(opened.db, 'new', 10)).rejects.toMatchObject(NO_SPACE);
    expect(countsOf(opened)).toEqual([100, 100, 100]);
  }
});

it('ends before a close does, and the write is stored', async () => {
  const opened = await openFull(SEPARATED);
  await Promise.all([opened.db.put('large', new Uint8Array(200 * KIB)), opened.db.close()]);
  await using again = await reopen(opened, SEPARATED);
  expect([again.db.has('large'), countsOf(again)]).toEqual([true, [0, 100, 100]]);
});

it('serves the only member of a shared database', async () => {
  const machine = new LocalMachine(new MemFs({ seed: 1, capacity: 4 * MIB }));
  for (let day = 0; day < 3; day++) {
    const { db } = await machine.open({ ...UNCOMPRESSED, ...SEPARATED });
    await machine.settled(cacheRows(db, `day${day}`, 250));
    await machine.settled(db.close());
    machine.clock.advance(DAY);
  }
  expect(machine.owners.flatMap((env) => sweepsOf({ env })).length).toBeGreaterThan(1);
});

describe('rows and their index entries under a clock that is ahead', () => {
  /**
   * The sessions expire a minute apart. Their entries lie in another table, beside which the sweep has nothing to gain.
   */
  async function openSessions(freeBytes: number, tokenLength = 0) {
    const options = { ...UNCOMPRESSED, ...INLINE };
    const define = async (env: OpenedDb['env']) => {
      const db = await openApi(env, WORKDIR, options);
      return {
        env,
        db,
        sessions: await db.define('sessions', { keyEncoding: 'ordered', valueEncoding: 'json' }),
      };
    };
    const index = { fields: ['token'], unique: true } as const;
    const first = await define(createDbEnv());
    for (let i = 0; i < 100; i++) {
      await first.sessions.put(
        i,
        { token: `t${i}`.padEnd(tokenLength), data: 'x'.repeat(ROW_BYTES) },
        { ttlMs: HOUR + i * MINUTE },
      );
    }
    await first.db.compact();
    await first.sessions.index('token', index);
    await first.db.close();
    const { fs, clock } = first.env;
    clock.jumpWall(8 * HOUR);
    const opened = await define(createDbEnv(2, fs, { clock }));
    const byToken = await opened.sessions.index('token', index);
    leaveFree(fs, freeBytes);
    const left = async () => {
      const found = { rows: [] as number[], entries: [] as number[] };
      for (let i = 0; i < 100; i++) {
        if ((await opened.sessions.get(i)) !== undefined) found.rows.push(i);
        if (byToken.get([`t${i}`.padEnd(tokenLength)]) !== undefined) found.entries.push(i);
      }
      const stored = [...opened.db.storedEntries()].filter(({ expiresAt }) => expiresAt !== 0).length;
      expect(found.entries).toEqual(found.rows);
      expect(stored).toBe(2 * found.rows.length);
      return found.rows;
    };
    return { ...opened, left, [Symbol.asyncDispose]: () => opened.db.close() };
  }

  it.each([
    ['during the sweep', 'during', false],
    ['during the sweep, and a snapshot is taken then', 'during', true],
    ['after the sweep', 'after', false],
  ])('go together if the clock is corrected %s', async (_, when, takesSnapshot) => {
    await using opened = await openSessions(600 * KIB);
    const { db, env } = opened;
    const correct = vi.fn(() => {
      env.clock.jumpWall(-8 * HOUR);
      if (takesSnapshot) db.snapshot();
    });
    const apply = db.parts.tree.apply.bind(db.parts.tree);
    vi.spyOn(db.parts.tree, 'apply').mockImplementation((edit) => {
      if (when === 'during' && edit.reason === 'compaction expired' && correct.mock.calls.length === 0) correct();
      return apply(edit);
    });
    const result = Promise.allSettled([db.put('large', new Uint8Array(200 * KIB))]);
    for (let i = 0; i < 20; i++) await env.clock.run(500);
    if (when === 'after') {
      await env.clock.run(3 * MINUTE);
      await db.settle();
      correct();
    }
    const rows = await opened.left();
    expect(await result).toMatchObject([{ status: 'fulfilled' }]);
    expect(correct).toHaveBeenCalledOnce();
    expect(rows.length).toBeGreaterThan(30);
    expect(rows[0]).toBeGreaterThan(0);
    expect(rows.at(-1)).toBe(99);
  });

  it('go together if a scan of ten seconds begins during the sweep', async () => {
    await using opened = await openSessions(600 * KIB, 3000);
    const { db, env } = opened;
    const scans: { close(): void }[] = [];
    const apply = db.parts.tree.apply.bind(db.parts.tree);
    vi.spyOn(db.parts.tree, 'apply').mockImplementation((edit) => {
      if (edit.reason === 'compaction expired' && scans.length === 0) scans.push(db.scan());
      return apply(edit);
    });
    const result = Promise.allSettled([db.put('large', new Uint8Array(200 * KIB))]);
    for (let i = 0; i < 40; i++) {
      await env.clock.run(500);
      if (i === 20) scans[0]!.close();
    }
    env.clock.jumpWall(-8 * HOUR);
    expect((await opened.left()).length).toBeLessThan(100);
    expect(await result).toMatchObject([{ status: 'fulfilled' }]);
  });

  it('both stay if one of their tables cannot be rewritten', async () => {
    await using opened = await openSessions(12 * KIB);
    await expect(opened.db.put('a', 'b')).rejects.toMatchObject(NO_SPACE);
    opened.env.clock.jumpWall(-8 * HOUR);
    expect(await opened.left()).toHaveLength(100);
  });
});

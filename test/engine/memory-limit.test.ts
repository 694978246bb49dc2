/** The default sizes, the memtable budget and the index cache of databases that share a thread with a memory limit. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GIB, KIB, MIB } from '../../src/base/limits.js';
import { ThreadMemory } from '../../src/base/thread-memory.js';
import { RELEASE_IDLE_MS } from '../../src/engine/background/memtable-account.js';
import { type Db, openDb } from '../../src/engine/db.js';
import { type OpenOptions, resolveOptions } from '../../src/engine/options.js';
import { openDb as openApi } from '../../src/library/embedded/open.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { SimClock } from '../../src/tools/sim/env/sim-clock.js';
import type { SimEnvOptions } from '../../src/tools/sim/env/sim-env.js';
import { LocalMachine } from '../library/multi-process/local-machine.js';
import { createDbEnv, FLUSH_MANUALLY, type OpenedDb, text, WORKDIR } from './db-fixture.js';

/** A thread whose databases each have a disk of their own. */
class Thread {
  readonly clock = new SimClock();
  readonly memory: ThreadMemory;
  abandonedBytes = 0;

  constructor(limitBytes: number) {
    this.memory = new ThreadMemory(limitBytes, (_, bytes) => (this.abandonedBytes += bytes));
  }

  env(fs?: MemFs, options: SimEnvOptions = {}): OpenedDb['env'] {
    const env = createDbEnv(fs === undefined ? 1 : 2, fs, { ...options, clock: this.clock });
    return Object.assign(env, { threadMemory: this.memory });
  }

  async open(options: OpenOptions = {}, env = this.env()): Promise<OpenedDb> {
    const db = await openDb(env, WORKDIR, options);
    onTestFinished(() => db.close());
    return { db, env };
  }

  /** Lets time pass, and the jobs that it starts finish. */
  async pass(ms = 1): Promise<void> {
    this.clock.advance(ms);
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Overwrites 100 rows of 1 KB, `times` times. */
  async update({ db }: OpenedDb, times: number, letter = 'x'): Promise<void> {
    for (let i = 0; i < times; i++) {
      await db.batch(puts(100, 1000, letter));
      await this.pass();
    }
  }
}

const puts = (length: number, bytes: number, letter = 'x') =>
  Array.from({ length }, (_, i) => ({
    type: 'put' as const,
    key: `row:${i}`,
    value: letter.repeat(bytes),
  }));

const flushesOf = ({ db }: OpenedDb): number => db.stats().flush.completed;
const freeArenasOf = ({ db }: OpenedDb): number => db.parts.core.pool.inspect().free;

describe('the default sizes', () => {
  const sizesAt = (limitBytes: number, given: OpenOptions = {}): number[] => {
    const options = resolveOptions(given, { threadMemory: new ThreadMemory(limitBytes) });
    return [options.memtableBytes, options.cacheBytes, options.indexCacheBytes].map((n) => n / MIB);
  };

  it.each([
    [32 * MIB, [4, 4, 4]],
    [256 * MIB, [8, 16, 32]],
    [512 * MIB, [16, 32, 64]],
    [GIB, [64, 64, 64]],
    [16 * GIB, [64, 64, 1024]],
  ])('follow a limit of %i bytes', (limitBytes, sizes) => {
    expect(sizesAt(limitBytes)).toEqual(sizes);
  });

  it('yield to explicit options, and never raise the memtable of a member', () => {
    const given = { memtableBytes: 64 * MIB, cacheBytes: 0, indexCacheBytes: 100 * MIB };
    expect(sizesAt(256 * MIB, given)).toEqual([64, 0, 100]);
    expect(sizesAt(256 * MIB, { multiProcess: true })[0]).toBe(8);
    expect(sizesAt(900 * MIB, { multiProcess: true })[0]).toBe(16);
  });

  it('replay the WAL of a larger machine', async () => {
    const env = new Thread(16 * GIB).env();
    const db = await openDb(env, WORKDIR);
    await db.batch(puts(60_000, 100));
    expect(db.stats().wal.active_size).toBeGreaterThan(6 * MIB);
    const disk = env.fs.killClone();
    env.fs.halt();
    const small = new Thread(128 * MIB);
    const reopened = (await small.open({}, small.env(disk))).db;
    expect(reopened.options.memtableBytes).toBe(4 * MIB);
    expect([...reopened.scan({ keysOnly: true })]).toHaveLength(60_000);
  });

  it('accept a batch and a transaction that exceed the memtable', async () => {
    const { db } = await new Thread(128 * MIB).open();
    await db.batch(puts(6000, 1000, 'a'));
    expect(text(db.get('row:5999'))).toBe('a'.repeat(1000));
    const transaction = db.begin();
    for (const { key, value } of puts(6000, 1000, 'b')) transaction.put(key, value);
    await transaction.commit();
    expect(text(db.get('row:5999'))).toBe('b'.repeat(1000));
  });

  it('agree with the nominal and the effective defaults in a shared database', async () => {
    const env = new Thread(256 * MIB).env();
    await using first = await openApi(env, WORKDIR, { shared: true });
    await using nominal = await openApi(env, WORKDIR, { shared: true, cacheBytes: 64 * MIB });
    await using effective = await openApi(env, WORKDIR, { ...first.options });
    expect([nominal.options.cacheBytes, effective.options.cacheBytes]).toEqual([16 * MIB, 16 * MIB]);
    await expect(openApi(env, WORKDIR, { shared: true, cacheBytes: MIB })).rejects.toThrow('another "cacheBytes"');
  });

  it.each([
    [16 * GIB, 128 * MIB],
    [128 * MIB, 16 * GIB],
  ])('let members with limits of %i and %i bytes share a database', async (...limits) => {
    const machine = new LocalMachine();
    const owner = await machine.open({}, WORKDIR, limits[0]);
    const other = await machine.open({}, WORKDIR, limits[1]);
    expect(other.db.options.memtableBytes).toBe(owner.db.options.memtableBytes);
    expect(other.db.options.cacheBytes).not.toBe(owner.db.options.cacheBytes);
    for (let i = 0; i < 2; i++) await machine.settled(other.db.batch(puts(3000, 1000, 'a')));
    expect(text(owner.db.get('row:2999'))).toBe('a'.repeat(1000));
    await machine.settled(owner.db.close());
    for (let i = 0; i < 2; i++) await machine.settled(other.db.batch(puts(3000, 1000, 'b')));
    expect(text(other.db.get('row:2999'))).toBe('b'.repeat(1000));
    expect([...other.env.log.lines].filter(({ level }) => level === 'warn')).toEqual([]);
    await machine.settled(other.db.close());
  });
});

/** This limit gives memtables of 4 MiB, and a budget of 4 MiB. */
const SMALL = 32 * MIB;

describe('the memtable budget', () => {
  it('bounds the sum of the memtables, frees their arenas, and loses no row', async () => {
    const thread = new Thread(SMALL);
    const tenants: OpenedDb[] = [];
    for (let i = 0; i < 8; i++) tenants.push(await thread.open());
    for (const letter of 'abcdefghijklmnopqrst') {
      for (const tenant of tenants) await thread.update(tenant, 1, letter);
      const bytes = tenants.reduce((sum, { db }) => sum + db.stats().memtable.bytes, 0);
      expect(bytes).toBeLessThanOrEqual(4 * MIB + 128 * KIB);
    }
    expect(tenants.map(freeArenasOf)).toEqual(tenants.map(() => 0));
    expect(thread.abandonedBytes).toBeGreaterThan(10 * MIB);
    for (const { db } of tenants) expect(text(db.get('row:99'))).toBe('t'.repeat(1000));
  });

  it('flushes the largest memtable, even if its database is not writing', async () => {
    const thread = new Thread(SMALL);
    const [quiet, busy] = [await thread.open(), await thread.open()];
    await thread.update(quiet, 30);
    await thread.update(busy, 15);
    expect([flushesOf(quiet), flushesOf(busy)]).toEqual([1, 0]);
  });

  it('counts neither a database with an explicit size nor a closed one, and leaves a single one alone', async () => {
    const thread = new Thread(SMALL);
    const explicit = await thread.open({ memtableBytes: 8 * MIB });
    const [closed, single] = [await thread.open(), await thread.open()];
    await thread.update(explicit, 50);
    await thread.update(closed, 30);
    await closed.db.close();
    await thread.update(single, 100);
    expect([flushesOf(explicit), flushesOf(single), freeArenasOf(single)]).toEqual([0, 2, 1]);
  });

  it('lets only the database that last filled a memtable keep its spare arena', async () => {
    // This limit gives memtables of 64 MiB and a budget of 128 MiB, which an active and a spare arena exceed.
    const thread = new Thread(GIB);
    const [first, second] = [await thread.open(), await thread.open()];
    await thread.update(second, 1);
    await thread.update(first, 1400);
    expect([flushesOf(first), freeArenasOf(first), thread.abandonedBytes]).toEqual([2, 1, 0]);
    await thread.update(second, 700);
    expect([first, second].map(freeArenasOf)).toEqual([0, 1]);
  });

  it('makes no tenant wait while the flushes of another one hang', async () => {
    const thread = new Thread(SMALL);
    const env = thread.env(undefined, { policy: FLUSH_MANUALLY });
    const stuck = { db: await openDb(env, WORKDIR), env };
    const other = await thread.open();
    await thread.update(other, 10);
    await thread.update(stuck, 70);
    await thread.update(other, 100);
    expect(stuck.db.stats().flush).toMatchObject({ completed: 0, pending: 1 });
    expect([stuck, other].map(({ db }) => db.stats().write.stall_count)).toEqual([0, 0]);
  });

  it('never flushes a database into a slowdown', async () => {
    const thread = new Thread(SMALL);
    const tight = await thread.open({ l0CompactionTrigger: 2, l0SlowdownTrigger: 2 });
    const other = await thread.open();
    await thread.update(tight, 1);
    await tight.db.flush();
    await thread.update(tight, 30);
    await thread.update(other, 15);
    expect(flushesOf(tight)).toBe(1);
  });

  it('skips a flush whose arena cannot be allocated, and tries again later', async () => {
    const thread = new Thread(SMALL);
    const [large, other] = [await thread.open(), await thread.open()];
    await thread.update(large, 30);
    const { pool } = large.db.parts.core;
    const acquire = vi.spyOn(pool, 'acquire').mockImplementation(() => {
      throw new RangeError('Array buffer allocation failed');
    });
    await thread.update(other, 15);
    await thread.update(large, 1, 'y');
    expect(large.env.log.lines.filter(({ level }) => level === 'warn')).toHaveLength(1);
    expect(pool.isRetired(large.db.parts.state()!.active.memtable.arena)).toBe(false);
    acquire.mockRestore();
    await thread.pass(RELEASE_IDLE_MS);
    await thread.update(other, 2);
    expect([flushesOf(large), text(large.db.get('row:99'))]).toEqual([1, 'y'.repeat(1000)]);
  });

  it('gives the event loop turns while it is tight, so that flushes advance', async () => {
    const thread = new Thread(SMALL);
    const [first, second] = [await thread.open(), await thread.open()];
    await thread.update(first, 25);
    const turns = vi.spyOn(thread.clock, 'nextTurn');
    for (let i = 0; i < 5; i++) await second.db.batch(puts(100, 1000));
    expect(turns.mock.calls.length).toBeGreaterThanOrEqual(4);
  });
});

describe('an idle database', () => {
  const passIdleTime = async (thread: Thread): Promise<void> => {
    for (const ms of [RELEASE_IDLE_MS, RELEASE_IDLE_MS, 1]) await thread.pass(ms);
  };

  it('gives back the memtables of its last burst', async () => {
    const thread = new Thread(256 * MIB);
    const opened = await thread.open();
    await thread.update(opened, 110);
    expect(freeArenasOf(opened)).toBe(1);
    await passIdleTime(thread);
    expect([freeArenasOf(opened), opened.db.stats().memtable.bytes]).toEqual([0, 0]);
    expect(thread.abandonedBytes).toBeGreaterThan(10 * MIB);
    expect(text(opened.db.get('row:99'))).toBe('x'.repeat(1000));
  });

  it.each([
    ['a small memtable', {}, 5],
    ['an explicit size', { memtableBytes: 8 * MIB }, 30],
    ['no automatic compaction', { autoCompaction: false }, 30],
  ])('does not flush with %s', async (_, options, times) => {
    const thread = new Thread(256 * MIB);
    const opened = await thread.open(options);
    await thread.update(opened, times);
    await passIdleTime(thread);
    expect(flushesOf(opened)).toBe(0);
  });

  it('is not one that keeps writing', async () => {
    const thread = new Thread(256 * MIB);
    const opened = await thread.open();
    await thread.update(opened, 30);
    for (let i = 0; i < 6; i++) {
      await thread.pass(RELEASE_IDLE_MS / 2);
      await thread.update(opened, 1);
    }
    expect(flushesOf(opened)).toBe(0);
  });
});

describe('the default index cache', () => {
  it('is one for all databases of a thread, unless they set its size', async () => {
    const thread = new Thread(SMALL);
    // Long keys and small blocks make an index of about 1.5 MiB.
    const keyOf = (i: number): string => `${i >> 1}`.padStart(5, '0').padEnd(1000, 'k') + String(i & 1);
    const load = async (options: OpenOptions): Promise<Db> => {
      const { db } = await thread.open({ blockBytes: 256, ...options });
      await db.batch(Array.from({ length: 3000 }, (_, i) => ({ type: 'put', key: keyOf(i), value: 'v' })));
      await db.flush();
      expect(text(db.get(keyOf(7)))).toBe('v');
      return db;
    };
    const bytesOf = (db: Db): number => db.stats().cache.index.indexBytes;
    const own = await load({ indexCacheBytes: 4 * MIB });
    const sharing: Db[] = [];
    for (let i = 0; i < 4; i++) sharing.push(await load({}));
    expect(bytesOf(own)).toBeGreaterThan(MIB);
    expect(sharing.reduce((sum, db) => sum + bytesOf(db), 0)).toBeLessThanOrEqual(4 * MIB);
    for (const db of sharing) {
      expect(text(db.get(keyOf(2999)))).toBe('v');
      await db.close();
    }
  });

  it('warns once for all of its databases, and names their joint need', async () => {
    const thread = new Thread(SMALL);
    const all: OpenedDb[] = [];
    const keyOf = (i: number): string => `${i >> 1}`.padStart(5, '0').padEnd(1000, 'k') + String(i & 1);
    for (let i = 0; i < 4; i++) {
      const opened = await thread.open({ blockBytes: 256, cacheBytes: 0 });
      await opened.db.batch(puts(3000, 1).map((put, row) => ({ ...put, key: keyOf(row) })));
      await opened.db.flush();
      all.push(opened);
    }
    for (let i = 0; i < 60; i++) for (const { db } of all) db.get(keyOf(i));
    const lines = all.flatMap(({ env }) => env.log.lines.filter(({ level }) => level === 'warn'));
    const indexOf = () => (all[0] as OpenedDb).db.stats().cache.index;
    const { neededBytes } = indexOf();
    expect(neededBytes).toBeGreaterThan(4 * MIB);
    expect(lines).toMatchObject([{ fields: { indexCacheBytes: 4 * MIB, neededBytes } }]);
    expect(indexOf().isTooSmall).toBe(true);
    for (const { db } of all.slice(1)) await db.close();
    expect(indexOf()).toMatchObject({ neededBytes: (neededBytes ?? 0) / 4, isTooSmall: false });
  });
});

describe('a tiny database', () => {
  it('has small tables for its cache and its hot keys', async () => {
    const { db, env } = await new Thread(16 * GIB).open();
    await db.batch(puts(100, 100));
    await db.flush();
    for (let i = 0; i < 300; i++) db.get(`row:${i % 100}`);
    const { cache, hot } = db.stats();
    expect(cache.rows).toMatchObject({ rows: 100, indexBytes: 16 * KIB });
    expect(hot.read_ring?.bytes).toBeLessThan(80 * KIB);
    await env.clock.nextTurn();
    expect(env.memory.prepared).toBe(0);
  });

  it('keeps its cached rows when it grows', async () => {
    const { db } = await new Thread(16 * GIB).open();
    await db.batch(puts(2000, 100));
    await db.flush();
    for (let i = 0; i < 4000; i++) db.get(`row:${i % 2000}`);
    expect(db.stats().cache.rows.indexBytes).toBeGreaterThan(MIB);
    expect(db.stats().cache.rows.hits).toBeGreaterThan(1995);
  });
});

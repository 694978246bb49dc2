import { runInNewContext } from 'node:vm';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BusyError, ClosedError, IoError, ReadOnlyError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { CLOSED, READERS_MAX, SNAPSHOTS_MAX, VERSION } from '../../../src/engine/shared/words.js';
import { attachWith, type Reader } from '../../../src/engine/threads/reader.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { IS_FULL, repetitions } from '../../support/depth.js';
import { unlessHidden } from '../../support/outcomes.js';
import { createDbEnv, rowsOf, text, TINY, WORKDIR } from '../db-fixture.js';
import { ThreadHub, WRITER } from './thread-hub.js';

interface Opened {
  readonly db: Db;
  readonly env: SimEnv;
  readonly hub: ThreadHub;
}

async function openShared(options: OpenOptions = TINY, openFilesMax?: number): Promise<Opened> {
  const sim = createDbEnv();
  const env = { ...sim, host: { ...sim.host, openFilesMax } };
  const hub = new ThreadHub();
  const db = await openDb({ ...env, threads: hub.thread(WRITER) }, WORKDIR, options);
  onTestFinished(() => db.close());
  return { db, env, hub };
}

function attachTo({ db, env, hub }: Opened, thread = 2, cacheBytes = 256 * 1024): Reader {
  return attachWith({ ...env, threads: hub.thread(thread) }, db.handle, { cacheBytes });
}

const tables = (env: SimEnv): number => env.fs.list(WORKDIR).filter((name) => name.endsWith('.sst')).length;

/** Performs a random kind of write on one of 60 keys. */
async function writeAny(db: Db, prng: Prng): Promise<void> {
  const key = `key${prng.below(60) + 10}`;
  const value = `${prng.u32()}`.padEnd(prng.below(20) === 0 ? 3000 : prng.below(200), '.');
  const kind = prng.below(100);
  if (kind < 60) {
    await db.put(key, value);
  } else if (kind < 75) {
    await db.del(key);
  } else if (kind < 78) {
    await db.deleteRange(key, `${key}~`);
  } else if (kind < 80) {
    await db.deleteRange('key3', 'key5');
  } else if (kind < 85) {
    await db.put(key, value, { version: prng.below(1000) + 1 });
  } else if (kind < 90) {
    await db.put(key, value, { ttlMs: 1 + prng.below(50) });
  } else if (kind < 95) {
    await db.batch([
      { type: 'put', key, value },
      { type: 'del', key: 'key20' },
    ]);
  } else if (kind < 98) {
    await db.flush();
  } else {
    await db.compact();
  }
}

function expectSame(reader: Reader, db: Db, prng: Prng): void {
  const keys = Array.from({ length: 5 }, () => `key${prng.below(60) + 10}`);
  expect(reader.getMany(keys).map(text)).toEqual(db.getMany(keys).map(text));
  for (const key of keys) {
    expect(text(reader.get(key))).toBe(text(db.get(key)));
    expect(text(reader.get(key, { reuse: true }))).toBe(text(db.get(key)));
    expect(reader.has(key)).toBe(db.has(key));
    expect(text(reader.get(key, { version: 500 }))).toBe(text(db.get(key, { version: 500 })));
  }
  const [gte = '', lt = ''] = [...keys].sort();
  for (const range of [{}, { gte, lt }, { reverse: true }, { limit: 3, gte }, { prefix: 'key2' }]) {
    expect(rowsOf(reader.scan(range))).toEqual(rowsOf(db.scan(range)));
  }
}

describe('a reader in another thread', () => {
  it.each(['art', 'skiplist'] as const)('reads what the database reads (%s)', async (memtable) => {
    const opened = await openShared({ ...TINY, memtable });
    const { db, env, hub } = opened;
    const prng = new Prng(7);
    for (let i = 0; i < 200; i++) await writeAny(db, prng).catch(unlessHidden);
    const reader = attachTo(opened);
    for (let i = 0; i < repetitions(300, 600); i++) {
      await writeAny(db, prng).catch(unlessHidden);
      if (prng.below(10) === 0) env.clock.advance(prng.below(20));
      if (prng.below(20) === 0) hub.turn();
      if (prng.below(3) === 0) expectSame(reader, db, prng);
    }
    expect(db.stats().flush.completed).toBeGreaterThan(IS_FULL ? 10 : 6);
    reader.close();
  });

  it('has snapshots, which compaction leaves alone until they are closed', async () => {
    const opened = await openShared();
    const { db } = opened;
    await db.put('key', 'old');
    const reader = attachTo(opened);
    const snapshot = reader.snapshot();
    for (let i = 0; i < 50; i++) {
      await db.put('key', `new ${i}`);
      if (i % 10 === 0) await db.compact();
    }
    await db.compact();
    expect(text(reader.get('key', { snapshot }))).toBe('old');
    expect(rowsOf(reader.scan({ snapshot }))).toEqual(['key=old']);
    expect(db.stats().readers.snapshots).toBe(1);
    snapshot.close();
    expect(db.stats().readers.snapshots).toBe(0);
    expect(() => reader.get('key', { snapshot })).toThrow(ClosedError);
    expect(text(reader.get('key'))).toBe('new 49');
    await db.close();
  });

  it('retains the files and memory of its scans until they end', async () => {
    const opened = await openShared();
    const { db, env } = opened;
    const rows = Array.from({ length: 90 }, (_, i) => `key${i + 10}=${'old'.padEnd(600, '.')}`);
    for (const row of rows) await db.put(row.slice(0, 5), row.slice(6));
    const reader = attachTo(opened);
    const scan = reader.scan();
    const first = scan.take(1);
    for (let round = 0; round < 10; round++) {
      for (let i = 10; i < 100; i++) await db.put(`key${i}`, `${round}`.padEnd(700, 'x'));
    }
    await db.compact();
    await db.settle();
    const held = tables(env);
    expect(rowsOf([...first, ...scan])).toEqual(rows);
    env.clock.advance(1000);
    await db.settle();
    expect(tables(env)).toBeLessThan(held);
    expect(rowsOf(reader.scan())).toEqual(rowsOf(db.scan()));
  });

  it('retains nothing after its thread has died', async () => {
    const opened = await openShared();
    const { db, env, hub } = opened;
    await db.put('key', 'value');
    const reader = attachTo(opened);
    reader.snapshot();
    expect(text(reader.scan().next()?.value)).toBe('value');
    await db.compact();
    expect(db.stats().readers.snapshots).toBe(1);
    hub.dead.add(2);
    env.clock.advance(1000);
    expect(db.stats().readers.snapshots).toBe(0);
  });

  it('sees what was ingested, also of keys that it has read before', async () => {
    const opened = await openShared();
    const { db, env } = opened;
    for (let i = 10; i < 40; i++) await db.put(`key${i}`, 'old');
    const reader = attachTo(opened);
    expect(text(reader.get('key20'))).toBe('old');
    const writer = new TableWriter(env, '/in');
    writer.put('key20', 'ingested');
    const paths = (await writer.finish()).map(({ file }) => file);
    await db.ingest(paths);
    expect(text(reader.get('key20'))).toBe('ingested');
  });

  it('throws ClosedError if its files are gone because the database was closed', async () => {
    const opened = await openShared({ ...TINY, cacheBytes: 0 });
    const { db, env, hub } = opened;
    for (let i = 10; i < 90; i++) await db.put(`key${i}`, 'in the value log'.padEnd(3000, '.'));
    await db.compact();
    let close = (): void => undefined;
    const fs = new Proxy(env.fs, {
      get(target, name) {
        const value: unknown = Reflect.get(target, name);
        if (name !== 'open') return typeof value === 'function' ? (value.bind(target) as unknown) : value;
        return (...args: Parameters<typeof target.open>) => {
          close();
          return target.open(...args);
        };
      },
    });
    const reader = attachWith({ ...env, fs, threads: hub.thread(2) }, db.handle, { cacheBytes: 0 });
    const scan = reader.scan();
    close = () => {
      // The database's thread may close it at any time.
      Atomics.store(new Int32Array(db.handle.control), CLOSED, 1);
      throw new IoError({ op: 'open', path: '/db/000001.sst', errno: 'ENOENT' });
    };
    await db.put('key', 'value');
    expect(() => rowsOf(scan)).toThrow(ClosedError);
    expect(() => reader.get('key10')).toThrow(ClosedError);
    await db.close();
  });

  it('finds the database closed when its thread has ended without closing it', async () => {
    const opened = await openShared();
    const { db, env, hub } = opened;
    await db.put('key', 'value');
    const [reader, other] = [attachTo(opened), attachTo(opened, 3)];
    const scan = reader.scan();
    hub.dead.add(WRITER);
    env.clock.advance(1000);
    const readOften = (): void => {
      for (let i = 0; i < 8; i++) reader.get('key');
    };
    expect(readOften).toThrow(ClosedError);
    expect(() => scan.next()).toThrow(ClosedError);
    expect(() => other.get('key')).toThrow(ClosedError);
    expect(() => attachTo(opened, 4)).toThrow(ClosedError);
  });

  it('does not wait for a change that a dead writer never completes', async () => {
    const opened = await openShared();
    const { db, hub } = opened;
    await db.put('key', 'value');
    const reader = attachTo(opened);
    // The writer is terminated in the middle of an insert.
    Atomics.add(new Int32Array(db.handle.control), VERSION, 1);
    hub.dead.add(WRITER);
    expect(() => reader.get('key')).toThrow(ClosedError);
  });

  it('explains why it refuses an attach or a call', async () => {
    const opened = await openShared();
    const { db, env, hub } = opened;
    await db.put('key', 'value');
    expect(() => attachTo(opened, WRITER)).toThrow('this thread has the database open');
    expect(() => attachWith(env, db.handle)).toThrow('no threads');
    expect(() => attachWith(env, {} as never)).toThrow(TypeError);
    const inThread = { ...env, threads: hub.thread(2) };
    expect(() => attachWith(inThread, db.handle, { cacheSize: 1 } as never)).toThrow('"cacheSize"');
    expect(() => attachWith(inThread, db.handle, { cacheBytes: -1 })).toThrow('must be an integer');
    const other = { ...db.handle, nokv: 99 };
    expect(() => attachWith(inThread, other)).toThrow('another version');
    const reader = attachTo(opened);
    expect(() => reader.get('k'.repeat(65_536))).toThrow(RangeError);
    expect(() => reader.scan({ start: 'a' } as never)).toThrow('unknown name "start"');
    expect(() => reader.get('key', { snapshot: db.snapshot() })).toThrow('another database');
    const scan = reader.scan();
    for (let i = 1; i < READERS_MAX; i++) attachTo(opened, i + 2, 0);
    expect(() => attachTo(opened, 1000)).toThrow(BusyError);
    for (let i = 0; i < SNAPSHOTS_MAX; i++) reader.snapshot();
    expect(() => reader.snapshot()).toThrow(BusyError);
    const { handle } = db;
    await db.close();
    expect(() => reader.get('key')).toThrow('the database is closed');
    expect(() => scan.next()).toThrow(ClosedError);
    expect(() => attachWith({ ...env, threads: hub.thread(3) }, handle)).toThrow(ClosedError);
    expect(() => db.handle).toThrow(ClosedError);
    reader.close();
    reader.close();
    expect(() => reader.get('key')).toThrow('the reader is closed');
  });

  it('sees a batch expire atomically, as the database does', async () => {
    const opened = await openShared();
    const { db, env } = opened;
    // Every reading of the clock advances it by a millisecond.
    const nowMs = env.clock.nowMs.bind(env.clock);
    env.clock.nowMs = () => {
      env.clock.advance(1);
      return nowMs();
    };
    const reader = attachTo(opened);
    const keys = Array.from({ length: 10 }, (_, i) => `key${i}`);
    const expiresAt = nowMs() + 100;
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 'value', expiresAt })));
    const seen = new Set<number>();
    while (nowMs() < expiresAt + 10) {
      for (const { length } of [reader, db].map((from) => from.getMany(keys).filter(Boolean))) {
        seen.add(length);
      }
    }
    expect([...seen]).toEqual([10, 0]);
  });

  it('accepts a handle whose buffer comes from another realm, as under Jest', async () => {
    const { db, env, hub } = await openShared();
    await db.put('key', 'value');
    // The clone shares the memory of the handle's buffer.
    const control = structuredClone(db.handle.control);
    Object.setPrototypeOf(control, runInNewContext('SharedArrayBuffer.prototype') as object);
    expect(control).not.toBeInstanceOf(SharedArrayBuffer);
    const reader = attachWith({ ...env, threads: hub.thread(2) }, { ...db.handle, control });
    expect(text(reader.get('key'))).toBe('value');
    reader.close();
  });

  it('is not available for a read-only database', async () => {
    const { db, env } = await openShared();
    await db.close();
    const readOnly = await openDb(env, WORKDIR, { readOnly: true });
    expect(() => readOnly.handle).toThrow(ReadOnlyError);
    await readOnly.close();
  });
});

describe('readers in a process with few file descriptors', () => {
  /** Each key is in a table of its own. */
  async function openWithTables(count: number, openFilesMax: number) {
    const opened = await openShared({ ...TINY, autoCompaction: false }, openFilesMax);
    const keys = Array.from({ length: count }, (_, i) => `key${i}`);
    for (const key of keys) {
      await opened.db.put(key, key);
      await opened.db.flush();
    }
    const readAll = (source: Reader | Db): void => {
      expect(source.getMany(keys).map(text)).toEqual(keys);
      expect(rowsOf(source.scan())).toHaveLength(count);
    };
    return { ...opened, readAll };
  }

  it.each([26, 100])('all read %i tables, and the database compacts them', async (count) => {
    const opened = await openWithTables(count, 160);
    const { db, env, readAll } = opened;
    // Node takes 30 for itself, and 4 for each thread.
    env.fs.setOpenFilesMax(160 - 30 - 12 * 4);
    const readers = Array.from({ length: 12 }, (_, i) => attachTo(opened, 2 + i, 0));
    [db, ...readers].forEach(readAll);
    await db.compact();
    readers.forEach(readAll);
  });

  it('share the free descriptors, and take over the share of those that close', async () => {
    const opened = await openWithTables(30, 200);
    const { env, readAll } = opened;
    const ofDatabase = env.fs.openFiles;
    const readForLong = (reader: Reader): void => {
      env.clock.advance(1000);
      for (let i = 0; i < 4; i++) readAll(reader);
    };
    const first = attachTo(opened, 2, 0);
    expect(env.fs.openFiles - ofDatabase).toBe(30);
    const second = attachTo(opened, 3, 0);
    [first, second].forEach(readForLong);
    expect(env.fs.openFiles - ofDatabase).toBe(30);
    first.close();
    expect(env.fs.openFiles - ofDatabase).toBe(15);
    readForLong(second);
    expect(env.fs.openFiles - ofDatabase).toBe(30);
  });
});

it('refuses a writer that shares no journal, as that of 0.7.0', async () => {
  const opened = await openShared();
  const { memtable } = opened.db.parts.writeQueueOrThrow('test').active;
  const descriptor = { ...memtable.descriptor(), journal: undefined as never };
  vi.spyOn(memtable, 'descriptor').mockReturnValue(descriptor);
  expect(() => attachTo(opened)).toThrow('opened by another version of nokv');
});

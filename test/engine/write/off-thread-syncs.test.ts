/**
 * Writes, flushes and opens wait for their syncs without blocking the thread, and stay correct while other calls arrive
 * meanwhile.
 */

import { describe, expect, it } from 'vitest';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { type Db, openDb } from '../../../src/engine/db.js';
import { manifestInit, ManifestLog } from '../../../src/engine/manifest/manifest-log.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { KEEP_UNSYNCED, LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { abandon, namedFiles, openOn, SMALL, WORKDIR } from '../../crash/simulation.js';
import { rejectionOf } from '../../support/outcomes.js';
import { createDbEnv, filesBelow, text } from '../db-fixture.js';

const large = (fill: string, bytes = 1000): Buffer => Buffer.alloc(bytes, fill);
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** Opens a database whose syncs end only when the test says so. `exit` calls its exit hook. */
async function openSlow(options: OpenOptions = {}, fs = new MemFs()) {
  const blocking: string[] = [];
  fs.onHostSync = (path) => blocking.push(path);
  const hooks = new Set<() => void>();
  const onExit = (hook: () => void) => (hooks.add(hook), () => void hooks.delete(hook));
  const env = createDbEnv(1, fs);
  Object.assign(env.executor, { onExit });
  const db = await openDb(env, WORKDIR, { ...SMALL, ...options });
  fs.syncMode = 'manual';
  const finish = (): void => {
    fs.syncMode = 'microtask';
    fs.completeSyncs();
  };
  return { db, fs, blocking, hooks, finish, exit: () => hooks.forEach((hook) => hook()) };
}

async function rowsIn(fs: MemFs): Promise<Record<string, string | undefined>> {
  fs.syncMode = 'microtask';
  const opened = await openOn(fs, SMALL);
  const rows = Array.from(opened.db.scan(), ({ key, value }) => [text(key), text(value)?.[0]]);
  abandon(opened);
  return Object.fromEntries(rows) as Record<string, string>;
}

function diskOfFormat(formatVersion: number): MemFs {
  const fs = new MemFs();
  fs.makeDirectory(WORKDIR);
  const init = { ...manifestInit(createDbEnv(9, fs), 1), formatVersion };
  runBlocking(ManifestLog.createSteps(fs, WORKDIR, init, 1)).close();
  fs.syncAll();
  return fs;
}

/** Three of these values fill a segment, and with it a memtable. */
const putMany = (db: Db, count: number): Promise<void>[] =>
  Array.from({ length: count }, (_, i) => db.put(`k${i}`, large('v', 30_000)));
const manyRows = (count: number) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, 'v']));

describe('a write that begins a value-log segment', () => {
  it('is neither visible nor in the WAL before the manifest durably names the segment', async () => {
    const { db, fs, blocking, finish } = await openSlow();
    const write = db.put('a', large('a'));
    for (const file of ['.vlog', 'MANIFEST']) {
      await turn();
      expect(fs.pendingSyncs.map(({ path }) => path)).toEqual([expect.stringContaining(file)]);
      expect([db.get('a'), db.parts.writeQueueOrThrow('test').active.wal?.bytes]).toEqual([undefined, 128]);
      fs.completeSyncs();
    }
    await write;
    expect(await rowsIn(fs.killClone())).toEqual({ a: 'a' });
    finish();
    await db.close();
    expect(blocking).toEqual([]);
    expect(filesBelow(fs, WORKDIR).sort()).toEqual(namedFiles(fs));
  });

  it('is seen by the conditions of later writes', async () => {
    const { db, blocking, finish } = await openSlow();
    const writes = [
      db.put('a', large('a')),
      db.put('a', large('b'), { ifValue: large('a') }),
      rejectionOf(db.put('a', large('c'), { ifValue: large('a') })),
    ];
    finish();
    expect((await Promise.all(writes))[2]).toMatchObject({ code: 'NOKV_CONFLICT' });
    expect(db.get('a')).toEqual(new Uint8Array(large('b')));
    expect(blocking).toEqual([]);
  });

  it.each([
    { op: 'sync', path: '.vlog', errno: 'EIO' },
    { op: 'syncdir', errno: 'EIO' },
    { op: 'write', path: 'MANIFEST', errno: 'ENOSPC' },
    { op: 'write', path: 'MANIFEST', errno: 'ENOSPC', applied: true },
  ] as const)('fails with its group after a failed $op, and later writes succeed', async (rule) => {
    const { db, fs, blocking, finish } = await openSlow();
    finish();
    fs.injectFault(rule);
    const earlier = db.put('small', 's');
    const writes = [db.put('a', large('a')), db.add('count', 1)];
    for (const write of writes) await expect(write).rejects.toMatchObject({ outcome: 'none' });
    await earlier;
    await db.put('z', large('z'), { durability: 'disk' });
    await db.settle();
    expect(await rowsIn(fs.crashClone(LOSE_UNSYNCED))).toEqual({ small: 's', z: 'z' });
    await db.close();
    expect(filesBelow(fs, WORKDIR).sort()).toEqual(namedFiles(fs));
    expect(blocking).toEqual([]);
  });
});

describe('writes that wait for segments', () => {
  it.each(['sync', 'flush', 'close'] as const)('are covered by a later %s', async (call) => {
    const { db, fs, blocking, finish } = await openSlow({ memtableCount: 8 });
    const writes = putMany(db, 10);
    const covering = db[call]();
    await turn();
    finish();
    await covering;
    expect(await rowsIn(fs.crashClone(LOSE_UNSYNCED))).toEqual(manyRows(10));
    await Promise.all(writes);
    expect(blocking).toEqual([]);
  });

  it('do not pile up in a loop that never yields, which blocks for the syncs instead', async () => {
    const { db, blocking, finish } = await openSlow({
      valueLogFileBytes: 32 << 20,
      memtableCount: 8,
    });
    const value = large('v', 1 << 20);
    let waitingMax = 0;
    const writes = Array.from({ length: 120 }, (_, i) => {
      waitingMax = Math.max(waitingMax, db.parts.writeQueueOrThrow('test').waiting);
      return db.put(`k${i}`, value);
    });
    expect([waitingMax < 33, blocking.length > 0]).toEqual([true, true]);
    finish();
    await Promise.all(writes);
    expect(db.has('k119')).toBe(true);
  });

  it('count as no stall', async () => {
    const { db, finish } = await openSlow({ memtableCount: 8 });
    const writes = putMany(db, 10);
    finish();
    await Promise.all(writes);
    expect(db.stats().write.stall_count).toBe(0);
  });

  it('do not starve a flush or a sync while more of them keep arriving', async () => {
    const { db, finish } = await openSlow({ memtableCount: 8 });
    finish();
    let isOver = false;
    const writers = Array.from({ length: 16 }, async (_, i) => {
      while (!isOver) await db.put(`k${i}`, large('v', 30_000));
    });
    await Promise.all([db.sync(), db.flush(), db.collectValueLog()]);
    isOver = true;
    await Promise.all(writers);
    expect(db.has('k15')).toBe(true);
  });

  it('keep their values through collections, and lose none that is acknowledged in a crash before any operation', async () => {
    const { db, fs, blocking, finish } = await openSlow({ durability: 'disk' });
    finish();
    const acknowledged: Record<string, string> = {};
    const crashes: { disk: MemFs; rows: Record<string, string> }[] = [];
    fs.onOperation = (_, when) => {
      if (when === 'after') return;
      const disks = [fs.killClone(), fs.crashClone(LOSE_UNSYNCED), fs.crashClone(KEEP_UNSYNCED)];
      for (const disk of disks) crashes.push({ disk, rows: { ...acknowledged } });
    };
    const writes = putMany(db, 7).map((write, i) => write.then(() => (acknowledged[`k${i}`] = 'v')));
    await Promise.all([...writes, db.collectValueLog({ ratio: 0.01 })]);
    fs.onOperation = undefined;
    for (const { disk, rows } of crashes) expect(await rowsIn(disk)).toMatchObject(rows);
    expect(await rowsIn(fs.killClone())).toEqual(manyRows(7));
    expect(blocking).toEqual([]);
  });
});

it('an unawaited flush succeeds although the database is closed at once', async () => {
  const { db, finish } = await openSlow();
  const calls = [db.put('a', large('a')), db.flush(), db.close()];
  finish();
  await expect(Promise.all(calls)).resolves.toHaveLength(3);
});

describe('when the thread exits', () => {
  it('the waiting writes are stored, although no sync completes off the thread', async () => {
    const { db, fs, exit } = await openSlow({ memtableCount: 8 });
    for (const write of [...putMany(db, 10), db.put('', 'e')]) void write;
    await turn();
    exit();
    expect(await rowsIn(fs.killClone())).toEqual({ ...manyRows(10), '': 'e' });
  });

  it('the writes of later exit handlers resolve through microtasks alone', async () => {
    const { db, fs, exit } = await openSlow({ memtableCount: 8 });
    exit();
    for (let i = 0; i < 10; i++) await db.put(`k${i}`, large('v', 30_000));
    expect(await rowsIn(fs.killClone())).toEqual(manyRows(10));
  });

  it('a write of a later exit handler is stored without even a microtask', async () => {
    const { db, fs, exit } = await openSlow();
    exit();
    void db.put('a', large('a'));
    void db.batch([{ type: 'put', key: 'b', value: 'b' }]);
    expect(await rowsIn(fs.killClone())).toEqual({ a: 'a', b: 'b' });
  });

  it('a closed database has left no hook', async () => {
    const { db, hooks, finish } = await openSlow();
    expect(hooks.size).toBe(1);
    finish();
    await db.close();
    expect(hooks.size).toBe(0);
  });
});

describe('open', () => {
  it('makes no blocking sync after a kill or a power loss, or to raise the format', async () => {
    const { db, fs, finish } = await openSlow();
    finish();
    await Promise.all(putMany(db, 4));
    for (const disk of [fs.killClone(), fs.crashClone(KEEP_UNSYNCED), fs.imageClone({ seed: 1 }), diskOfFormat(3)]) {
      const again = await openSlow({}, disk);
      again.finish();
      await again.db.close();
      expect(again.blocking).toEqual([]);
    }
  });

  it.each([false, true])('gives the event loop turns while it replays: readOnly %s', async (readOnly) => {
    const options = { memtableBytes: 16 << 20 };
    const { db, env } = await openOn(new MemFs(), options);
    const rows = 50_000;
    await Promise.all(Array.from({ length: rows }, (_, i) => db.put(`row${i}`, 'x'.repeat(100))));
    const next = createDbEnv(2, env.fs.killClone());
    const nextTurn = next.clock.nextTurn.bind(next.clock);
    let turns = 0;
    next.clock.nextTurn = () => (turns++, nextTurn());
    const again = await openDb(next, WORKDIR, { ...options, readOnly });
    expect(turns).toBeGreaterThan(rows / 4096);
    expect(again.has(`row${rows - 1}`)).toBe(true);
    await again.close();
  });
});

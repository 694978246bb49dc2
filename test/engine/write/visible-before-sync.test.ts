/**
 * With default options, a write is visible once it is in the WAL. Whatever else reports the write, or depends on it,
 * waits for its sync.
 */

import { describe, expect, it, vi } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { IoError } from '../../../src/base/errors.js';
import { Prng } from '../../../src/base/prng.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import type { OpenOptions } from '../../../src/engine/options.js';
import { rangeOf } from '../../../src/engine/requests.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { StoredChanges } from '../../../src/library/embedded/stored-changes.js';
import type { Db } from '../../../src/library/types/embedded.js';
import { LOSE_UNSYNCED } from '../../../src/tools/sim/env/mem-crash.js';
import { MemFs } from '../../../src/tools/sim/env/mem-fs.js';
import { seeds } from '../../support/depth.js';
import { createDbEnv, WORKDIR } from '../db-fixture.js';

type Rows = Db<string, number>;

const OPTIONS = { keyEncoding: 'utf8', valueEncoding: 'json', memtableBytes: 65_536, cacheBytes: 262_144 } as const;
const CALLERS = 64;
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
const isLog = ({ path }: { path: string }): boolean => path.startsWith(`${WORKDIR}/`) && path.endsWith('.wal');

async function start(options: OpenOptions = {}) {
  const fs = new MemFs();
  const env = createDbEnv(1, fs);
  const hooks = new Set<() => void>();
  Object.assign(env.executor, { onExit: (hook: () => void) => (hooks.add(hook), () => void hooks.delete(hook)) });
  const db: Rows = await openDb<string, number>(env, WORKDIR, { ...OPTIONS, ...options });
  /** Lets everything but the syncs of the WAL run for some turns. */
  const pass = async (): Promise<void> => {
    for (let i = 0; i < 30; i++) {
      await turn();
      for (const sync of fs.pendingSyncs.filter((one) => !isLog(one))) sync.complete();
    }
  };
  const hold = (): void => void (fs.syncMode = 'manual');
  const release = (): void => {
    fs.syncMode = 'microtask';
    fs.completeSyncs();
  };
  /** Each sync takes a turn of the event loop from now on. */
  const slowDown = (): void => {
    hold();
    fs.onPendingSync = (sync) => void setImmediate(() => sync.complete());
  };
  return { db, env, fs, pass, hold, release, slowDown, exit: () => hooks.forEach((hook) => hook()) };
}

async function rowsIn(disk: MemFs, workdir = WORKDIR): Promise<Record<string, number>> {
  disk.syncMode = 'microtask';
  await using db = await openDb<string, number>(createDbEnv(2, disk), workdir, OPTIONS);
  return Object.fromEntries(Array.from(db.scan({ lte: 'z' }), ({ key, value }) => [key, value]));
}

const rowsAfterPowerCut = (fs: MemFs) => rowsIn(fs.crashClone(LOSE_UNSYNCED));

async function restoredRows(fs: MemFs, at?: 'latest'): Promise<Record<string, number>> {
  const disk = fs.killClone();
  disk.syncMode = 'microtask';
  await restoreWith(createDbEnv(3, disk), '/backups', '/restored', { at });
  return rowsIn(disk, '/restored');
}

/** Records how a promise ends: with its value, or with the code or message of its error. */
function track(promise: Promise<unknown>) {
  const ends: unknown[] = [];
  const done = promise.then(
    (value) => ends.push(value),
    (error: unknown) => ends.push((error as { code?: string }).code ?? (error as Error).message),
  );
  return { ends, done };
}

function refuse(): never {
  throw new Error('refused');
}

/** The calls run after a put of 1 to the key `k`. Each has its result beside it. */
const DEPENDENT: Record<string, [(db: Rows) => Promise<unknown>, unknown]> = {
  "an 'os' write": [(db) => db.put('other', 2, { durability: 'os' }), undefined],
  'a refused ifAbsent': [(db) => db.put('k', 2, { ifAbsent: true }), 'NOKV_CONFLICT'],
  'a refused ifValue': [(db) => db.put('k', 2, { ifValue: 0, durability: 'os' }), 'NOKV_CONFLICT'],
  'a transaction that only reads': [(db) => db.transaction((txn) => txn.get('k')), 1],
  'a transaction that rolls back': [(db) => db.transaction((txn) => [txn.get('k'), txn.rollback()][0]), 1],
  'a transaction that throws': [(db) => db.transaction((txn) => txn.has('k') && refuse()), 'refused'],
  'a modify that throws': [(db) => db.modify('k', refuse), 'refused'],
  'the commit of a reader': [(db) => db.begin({ readOnly: true }).commit(), undefined],
  'the first page of a live list': [async (db) => (await db.live({ limit: 5 }).next()).value?.rows.length, 1],
};

describe('while a write waits for its sync', () => {
  async function startUnsynced() {
    const started = await start();
    started.hold();
    const put = track(started.db.put('k', 1));
    await started.pass();
    return { ...started, put };
  }

  it('plain reads see it, but it is not acknowledged', async () => {
    const { db, fs, put, release } = await startUnsynced();
    expect([db.get('k'), db.view((view) => view.get('k')), put.ends]).toEqual([1, 1, []]);
    expect(await rowsAfterPowerCut(fs)).toEqual({});
    release();
    await put.done;
    expect(await rowsAfterPowerCut(fs)).toEqual({ k: 1 });
  });

  it.each(Object.entries(DEPENDENT))('%s waits too', async (_, [call, result]) => {
    const { db, pass, release } = await startUnsynced();
    const { ends, done } = track(call(db));
    await pass();
    expect(ends).toEqual([]);
    release();
    await done;
    expect([ends, db.stats().write.sync_count]).toEqual([[result], 1]);
  });

  it.each(Object.entries(DEPENDENT))('%s fails if that sync does', async (_, [call]) => {
    const { db, fs, pass } = await startUnsynced();
    const { ends } = track(call(db));
    await pass();
    fs.pendingSyncs.find(isLog)!.fail('EIO');
    await pass();
    expect(ends).toEqual(['NOKV_READ_ONLY']);
  });

  it('the conflicts and the unique violations that it causes wait too', async () => {
    const { db, hold, pass, release } = await start();
    const users = await db.define<string, { email: string }>('users');
    await users.index('email', { fields: ['email'], unique: true });
    const manual = db.begin();
    manual.put('k', 2);
    let resume!: () => void;
    const resumed = new Promise<void>((resolve) => (resume = resolve));
    const managed = track(db.update((txn) => (txn.put('k', 3), resumed)));
    hold();
    const writes = [db.put('k', 1), users.put('a', { email: 'x' })];
    await pass();
    resume();
    const refused = [managed, track(manual.commit()), track(users.put('b', { email: 'x' }, { durability: 'os' }))];
    await pass();
    expect(refused.flatMap(({ ends }) => ends)).toEqual([]);
    release();
    await Promise.all([...writes, ...refused.map(({ done }) => done)]);
    expect(refused.flatMap(({ ends }) => ends)).toEqual(['NOKV_CONFLICT', 'NOKV_CONFLICT', 'NOKV_DUPLICATE']);
  });

  it('a modify of a defined collection builds on it', async () => {
    const { db, hold, pass, release } = await start();
    const counts = await db.define<string, number>('counts');
    hold();
    const writes = [counts.put('k', 1), counts.modify('k', (n) => n + 1)];
    await pass();
    expect(counts.get('k')).toBe(2);
    release();
    await Promise.all(writes);
  });

  it('a watch neither delivers it nor moves its token', async () => {
    const { db, fs, hold, pass, release } = await start();
    const watch = db.watch();
    const token = watch.token!;
    hold();
    const put = db.put('k', 1);
    const first = track(watch.next().then(({ value }) => value?.type));
    await pass();
    expect([first.ends, watch.token, db.watch({ prefix: 'other' }).token]).toEqual([[], token, token]);
    const disk = fs.crashClone(LOSE_UNSYNCED);
    release();
    await Promise.all([put, first.done]);
    expect(first.ends).toEqual(['put']);
    disk.syncMode = 'microtask';
    await using again = await openDb<string, number>(createDbEnv(2, disk), WORKDIR, OPTIONS);
    await again.put('later', 2);
    expect((await again.watch({ after: token }).next()).value).toMatchObject({ key: 'later' });
  });

  it('a backup lacks it if the sync fails', async () => {
    const { db, fs } = await start();
    await db.put('synced', 1);
    const fault = fs.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
    await expect(db.put('k', 1)).rejects.toMatchObject({ outcome: 'unknown' });
    fault.cancel();
    await db.backup('/backups');
    expect(await restoredRows(fs)).toEqual({ synced: 1 });
  });

  it('a backup by another process makes it durable', async () => {
    const { fs } = await startUnsynced();
    fs.syncMode = 'microtask';
    await using reader = await openDb(createDbEnv(2, fs), WORKDIR, { readOnly: true });
    await reader.backup('/backups');
    expect([await restoredRows(fs), await rowsAfterPowerCut(fs)]).toEqual([{ k: 1 }, { k: 1 }]);
  });

  it.each(['Linux', 'Windows'])('a backup by another process on %s fails if its sync does', async (system) => {
    const { fs } = await startUnsynced();
    fs.syncMode = 'microtask';
    await using reader = await openDb(createDbEnv(2, fs), WORKDIR, { readOnly: true });
    // Linux also syncs a file that is open for reading. It reports a failure only once, so a retry would prove nothing.
    const open = fs.open.bind(fs);
    if (system === 'Linux') {
      vi.spyOn(fs, 'open').mockImplementation((path, mode) => open(path, isLog({ path }) ? 'update' : mode));
    }
    fs.injectFault({ op: 'sync', path: '.wal', errno: 'EIO' });
    const error: unknown = await reader.backup('/backups').catch((cause: unknown) => cause);
    expect(error).toMatchObject({ code: 'NOKV_IO', errno: 'EIO' });
    expect(error).toHaveProperty('hint', expect.stringContaining('copy the workdir'));
  });

  it.each(['EPERM', 'EROFS'])('a backup on Windows names the write access that it lacks (%s)', async (errno) => {
    const { fs } = await startUnsynced();
    fs.syncMode = 'microtask';
    await using reader = await openDb(createDbEnv(2, fs), WORKDIR, { readOnly: true });
    const open = fs.open.bind(fs);
    vi.spyOn(fs, 'open').mockImplementation((path, mode) => {
      if (mode === 'update' && path.startsWith(WORKDIR)) throw new IoError({ op: 'open', path, errno });
      return open(path, mode);
    });
    const error: unknown = await reader.backup('/backups').catch((cause: unknown) => cause);
    expect(error).toMatchObject({ code: 'NOKV_IO', errno });
    expect(error).toHaveProperty('hint', expect.stringContaining('write access'));
  });

  it('a backup by another process works on a file system that cannot sync', async () => {
    const { fs } = await startUnsynced();
    fs.syncMode = 'microtask';
    await using reader = await openDb(createDbEnv(2, fs), WORKDIR, { readOnly: true });
    fs.injectFault({ op: 'sync', path: `${WORKDIR}/`, errno: 'EINVAL', times: Infinity });
    await reader.backup('/backups');
    expect(await restoredRows(fs)).toEqual({ k: 1 });
  });

  it('a watch of the files of a killed writer makes it durable', async () => {
    const { db, fs, hold, pass } = await start();
    const token = db.watch().token!;
    await db.put('synced', 1);
    hold();
    void db.put('k', 1);
    await pass();
    const disk = fs.killClone();
    disk.syncMode = 'microtask';
    const stored = await StoredChanges.open(createDbEnv(2, disk), WORKDIR);
    const types: string[] = [];
    const watch = stored.watch(rangeOf(FAMILY_DEFAULT, { lte: 'z' }), token, new AbortController().signal);
    for await (const { type } of watch) types.push(type);
    await stored.close();
    expect([types, await rowsAfterPowerCut(disk)]).toEqual([['put', 'put'], { synced: 1, k: 1 }]);
  });

  it('settle does not poll for it', async () => {
    const { db, env, pass, release } = await startUnsynced();
    const nextTurn = vi.spyOn(env.clock, 'nextTurn');
    const settled = db.settle();
    await pass();
    expect(nextTurn).not.toHaveBeenCalled();
    release();
    await settled;
  });

  it('the change log lacks it, and a checkpoint waits for it', async () => {
    const { db, env, fs, hold, pass, release } = await start();
    const run = async (): Promise<void> => {
      for (let i = 0; i < 5; i++) await pass().then(() => env.clock.advance(1000));
    };
    const follower = await db.followBackup('/backups');
    await Promise.all([db.put('synced', 1).then(() => follower.checkpoint()), run()]);
    hold();
    const put = db.put('k', 1);
    await pass();
    const checkpoint = track(follower.checkpoint());
    await run();
    expect([checkpoint.ends, await restoredRows(fs, 'latest')]).toEqual([[], { synced: 1 }]);
    release();
    await Promise.all([put, checkpoint.done, run()]);
    expect(await restoredRows(fs, 'latest')).toEqual({ synced: 1, k: 1 });
  });

  it.each(['settle', 'flush', 'close'] as const)('%s waits too', async (call) => {
    const { db, fs, pass, put, release } = await startUnsynced();
    const { ends, done } = track(db[call]());
    await pass();
    expect(ends).toEqual([]);
    release();
    await done;
    expect([ends, put.ends, await rowsAfterPowerCut(fs)]).toEqual([[undefined], [undefined], { k: 1 }]);
  });

  it('an exit syncs it, and the awaited writes of an exit handler too', async () => {
    const { db, fs, put, exit } = await startUnsynced();
    exit();
    await put.done;
    await db.put('a', 2);
    await db.modify('a', (n) => n + 1);
    expect(await rowsAfterPowerCut(fs)).toEqual({ k: 1, a: 3 });
  });
});

describe.each(['disk', 'os'] as const)('close with durability %s', (durability) => {
  it.each(['plain', 'defined'])('lets a watch deliver the unawaited writes of a %s collection', async (kind) => {
    const { db, env, pass } = await start({ durability });
    const rows = kind === 'plain' ? db : ((await db.define('rows')) as unknown as Rows);
    await rows.put('first', 0);
    const keys: string[] = [];
    const watching = (async () => {
      for await (const change of rows.watch()) {
        if (change.type === 'put') keys.push(change.key);
        await pass();
      }
    })();
    await pass();
    const writes = ['a', 'b', 'c'].map((key) => rows.put(key, 1));
    const closed = track(db.close());
    while (closed.ends.length === 0) await pass().then(() => env.clock.advance(10));
    await Promise.all([...writes, watching]);
    expect([keys, closed.ends]).toEqual([['a', 'b', 'c'], [undefined]]);
  });
});

it('lets one of many handlers win that check a key and then put it', async () => {
  const { db, hold, release } = await start();
  hold();
  const wins: Promise<void>[] = [];
  for (let i = 0; i < 50; i++, await turn()) if (!db.has('k')) wins.push(db.put('k', i));
  release();
  expect(await Promise.all(wins)).toHaveLength(1);
});

describe.each(['plain', 'defined'])('the callers of a hot key in a %s collection share their syncs', (kind) => {
  it.each(['modify', 'transaction'])('with %s', async (call) => {
    const { db, slowDown } = await start({ memtableBytes: 1 << 20 });
    const rows = kind === 'plain' ? db : ((await db.define('rows')) as unknown as Rows);
    await rows.put('k', 0);
    slowDown();
    const [before, rounds] = [db.stats().write.sync_count, 10];
    const add = (): Promise<unknown> =>
      call === 'modify' ? rows.modify('k', (n) => n + 1) : rows.transaction((txn) => txn.put('k', txn.get('k')! + 1));
    const caller = async (): Promise<void> => {
      for (let i = 0; i < rounds; i++) await add();
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
    expect(rows.get('k')).toBe(CALLERS * rounds);
    expect((db.stats().write.sync_count - before) / (CALLERS * rounds)).toBeLessThanOrEqual(0.05);
  });
});

it.each(seeds(3, 100))('keeps whatever it has reported through a power cut at any sync (seed %i)', async (seed) => {
  const { db, fs, hold } = await start({ valueThreshold: 100 });
  const random = new Prng(seed);
  const keys = ['a', 'b', 'c'];
  const filler = db.collection('filler', { keyEncoding: 'utf8', valueEncoding: 'utf8' });
  for (const key of keys) await db.put(key, 0);
  // The counters only grow, so a power cut must leave at least the highest value that anything has reported.
  const reported: Record<string, number> = {};
  const report = (key: string, value = 0): void => void (reported[key] = Math.max(reported[key] ?? 0, value));
  const calls: ((key: string) => Promise<unknown>)[] = [
    async (key) => report(key, await db.add(key, 1)),
    async (key) => report(key, await db.modify(key, (n) => n + 1, { retries: 0 }).catch(() => 0)),
    async (key) => report(key, await db.transaction((txn) => txn.get(key))),
    (key) => filler.put(key, 'x'.repeat(random.below(30_000))),
    (key) => filler.put(key, 'x', { durability: 'os' }),
    () => (random.chance(1, 4) ? db.flush() : db.sync()),
  ];
  const watch = db.watch({ gte: 'a', lte: 'c' });
  const watching = (async () => {
    for await (const change of watch) if (change.type === 'put') report(change.key, change.value);
  })();
  hold();
  const running: Promise<unknown>[] = [];
  for (let step = 0; step < 60; step++) {
    for (let i = random.below(4); i > 0; i--) running.push(calls[random.below(calls.length)]!(keys[random.below(3)]!));
    await turn();
    const [promised, found] = [{ ...reported }, await rowsAfterPowerCut(fs)];
    for (const key of keys) expect(found[key]).toBeGreaterThanOrEqual(promised[key] ?? 0);
    if (random.chance(2, 3)) fs.completeSyncs();
  }
  expect(Math.max(...Object.values(reported))).toBeGreaterThan(0);
  fs.syncMode = 'microtask';
  fs.completeSyncs();
  await Promise.all(running);
  await watch.return();
  await Promise.all([watching, db.close()]);
});

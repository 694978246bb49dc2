/** Backups on the simulated disk, through directory threads that the test can stall. */

import { describe, expect, it, vi } from 'vitest';
import { pruneWith } from '../../src/backup/prune-backups.js';
import { openTarget } from '../../src/backup/target/target.js';
import type { DirectoryCall, Env, Fs } from '../../src/base/env.js';
import { DirectoryCalls } from '../../src/engine/copy/directory-calls.js';
import { openDb } from '../../src/library/embedded/open.js';
import { openDatabaseStore } from '../../src/server/redis/redis-store.js';
import { SMALL } from '../crash/simulation.js';
import { BACKUPS, envOn, restoredRows, rowsOf } from './backup-fixture.js';
import { drive, pass } from './log/log-fixture.js';

/** Returns a machine on which any access to BACKUPS outside the directory threads throws. */
function machine() {
  const sim = envOn();
  const calls = new DirectoryCalls(sim.fs);
  let stall: { readonly matches: (call: DirectoryCall) => boolean; readonly end: Promise<void> };
  stall = { matches: () => false, end: Promise.resolve() };
  let last: Promise<unknown> = Promise.resolve();
  const run = (call: DirectoryCall): Promise<unknown> => {
    const start = async (): Promise<unknown> => {
      if (stall.matches(call)) await stall.end;
      return calls.run(call);
    };
    if (call.isBulk) return start();
    return (last = last.then(start, start));
  };
  const mustAvoidTarget = (args: unknown): void => {
    if (JSON.stringify(args).includes(BACKUPS)) throw new Error('the target was used directly');
  };
  const fs = new Proxy<Fs>(sim.fs, {
    get: (disk, name: keyof Fs) => {
      if (name === 'openThreads') return (path: string) => ({ path, run, close: () => undefined });
      const member: unknown = Reflect.get(disk, name);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]): unknown => {
        if (name !== 'join') mustAvoidTarget(args);
        return member.apply(disk, args);
      };
    },
  });
  const executor: Env['executor'] = {
    run: (lane, job) => (mustAvoidTarget(job), sim.executor.run(lane, job)),
    close: () => sim.executor.close(),
  };
  /** Resolves `reached` when a call waits. */
  const stallAt = (name?: string) => {
    let [resume, onReached] = [(): void => undefined, (): void => undefined];
    const reached = new Promise<void>((resolve) => (onReached = resolve));
    const matches = (call: DirectoryCall): boolean => (name ?? call.name) === call.name && (onReached(), true);
    stall = { matches, end: new Promise((resolve) => (resume = resolve)) };
    return { reached, resume };
  };
  return { sim, clock: sim.clock, env: { ...sim, fs, executor }, stallAt };
}

async function filled(env: Env) {
  const db = await openDb(env, '/db', SMALL);
  for (let i = 0; i < 60; i++) await db.put(`k${i}`, String(i).repeat(i % 3 === 0 ? 450 : 9));
  return db;
}

describe('a backup directory', () => {
  it('is used only through its threads by a follower, a backup and a prune', async () => {
    const { sim, clock, env } = machine();
    const db = await filled(env);
    const follower = await db.followBackup(BACKUPS);
    await drive(clock, follower.checkpoint());
    await db.put('later', 'x'.repeat(900));
    await db.backup(BACKUPS, { link: false });
    await drive(clock, follower.checkpoint());
    expect(await pruneWith(env, BACKUPS, 1)).toMatchObject({ kept: [2] });
    expect(await restoredRows(sim.fs)).toEqual(rowsOf(db));
    await drive(clock, db.close());
  });

  it('takes the memtables of a reader, and the files that its writer has deleted', async () => {
    const { sim, env, stallAt } = machine();
    const db = await filled(env);
    await db.flush();
    await db.put('recent', 'x'.repeat(900));
    const rows = rowsOf(db);
    const reader = await openDb(env, '/db', { ...SMALL, readOnly: true });
    const { reached, resume } = stallAt('backUpFile');
    const backup = reader.backup(BACKUPS);
    await reached;
    const before = sim.fs.list('/db').filter((name) => name.endsWith('.sst'));
    await db.put('k1', 'changed');
    await db.compact();
    await db.settle();
    expect(before.filter((name) => sim.fs.stat(`/db/${name}`) === undefined)).not.toEqual([]);
    resume();
    await backup;
    expect(await restoredRows(sim.fs)).toEqual(rows);
    for (const one of [reader, db]) await one.close();
  });
});

describe('a stalled backup directory', () => {
  it('makes the follower lag until it works again', async () => {
    const { clock, env, stallAt } = machine();
    const db = await filled(env);
    const follower = await db.followBackup(BACKUPS);
    await drive(clock, follower.checkpoint());
    const { resume } = stallAt();
    await db.put('meanwhile', 'x');
    await pass(clock, 70_000);
    expect(follower.stats().lagMs).toBeGreaterThan(60_000);
    resume();
    await drive(clock, follower.checkpoint());
    expect(follower.stats()).toMatchObject({ gaps: 0, fullBackups: 1 });
    await drive(clock, db.close());
  });

  it.each([
    ['running', 'NOKV_TIMEOUT'],
    ['starting', undefined],
  ])('lets a database close while its follower is %s', async (state, code) => {
    const { sim, clock, env, stallAt } = machine();
    const db = await filled(env);
    if (state === 'running') await drive(clock, (await db.followBackup(BACKUPS)).checkpoint());
    stallAt();
    const starting = state === 'starting' && db.followBackup(BACKUPS).catch((error: unknown) => error);
    const failure = await drive(clock, db.close()).catch((error: unknown) => error);
    expect((failure as { code: string } | undefined)?.code).toBe(code);
    if (starting !== false) expect(await starting).toMatchObject({ code: 'NOKV_CLOSED' });
    await (await openDb(envOn(sim.fs, 2), '/db', SMALL)).close();
  });

  it('ends the start of a gateway for which it is new', async () => {
    const { clock, env, stallAt } = machine();
    stallAt();
    const starting = openDatabaseStore(env, '/db', SMALL, { target: BACKUPS }).catch((error: unknown) => error);
    await pass(clock, 90_000);
    expect(await Promise.race([starting, Promise.resolve('waiting')])).toMatchObject({ code: 'NOKV_TIMEOUT' });
  });

  it('lets a gateway start that has followed it through a symbolic link', async () => {
    const { clock, env, stallAt } = machine();
    const realPath = vi.spyOn(DirectoryCalls.prototype, 'realPath').mockReturnValue(BACKUPS);
    const start = () => drive(clock, openDatabaseStore(env, '/db', SMALL, { target: '/link' }));
    await drive(clock, (await start()).close());
    realPath.mockRestore();
    stallAt();
    expect(await (await start()).keyCount()).toBe(0);
  });

  it('fails the cleanup after an abandoned put instead of keeping it waiting', async () => {
    const { clock, env, stallAt } = machine();
    const store = await openTarget(env, BACKUPS);
    const abort = new AbortController();
    const { reached, resume } = stallAt('publish');
    const put = store.put('tables/1', Uint8Array.of(1), abort.signal);
    await reached;
    abort.abort(new Error('given up'));
    await expect(drive(clock, put)).rejects.toThrow('given up');
    await expect(store.list('tables/')).rejects.toMatchObject({ errno: 'ETIMEDOUT' });
    resume();
    await clock.run(1);
    expect(await store.list('tables/')).toHaveLength(1);
  });

  it.each(['lock', 'backUpFile', 'publish'])(
    'lets a backup be aborted in the call %s, which leaves no lock when it ends',
    async (name) => {
      const { sim, clock, env, stallAt } = machine();
      const db = await filled(env);
      const abort = new AbortController();
      const { reached, resume } = stallAt(name);
      const backup = db.backup(BACKUPS, { signal: abort.signal });
      await reached;
      abort.abort(new Error('given up'));
      await expect(drive(clock, backup)).rejects.toThrow('given up');
      resume();
      await clock.run(1);
      await db.backup(BACKUPS);
      expect(await restoredRows(sim.fs)).toEqual(rowsOf(db));
      await db.close();
    },
  );
});

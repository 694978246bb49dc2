/** Pruning by age, dry runs, the lag that `verify` checks, and targets whose log cannot be read. */

import { describe, expect, it } from 'vitest';
import { neededObjects, readCatalog } from '../../src/backup/catalog.js';
import { recordName } from '../../src/backup/format.js';
import { chainIds } from '../../src/backup/log/chain.js';
import { chainName, chunkFolder } from '../../src/backup/log/layout.js';
import { type PruneOptions, pruneWith } from '../../src/backup/prune-backups.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { ForwardingStore } from '../../src/backup/target/forwarding-store.js';
import { openTarget, type TargetOptions } from '../../src/backup/target/target.js';
import { verifyStore, verifyWith } from '../../src/backup/verify-backups.js';
import type { ObjectStore } from '../../src/base/object-store.js';
import { openDb } from '../../src/library/embedded/open.js';
import type { Db } from '../../src/library/types/embedded.js';
import { SimClock } from '../../src/tools/sim/env/sim-clock.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { createDbEnv, TINY } from '../engine/db-fixture.js';
import { BACKUPS, TARGET_KINDS } from './backup-fixture.js';
import { drive, pass } from './log/log-fixture.js';

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
const START_MS = new SimClock().nowMs();
const JUNK = new Uint8Array(1);

/** A machine on which each step is a new process, whose clock starts at a given day. */
class Host {
  readonly fs = createDbEnv(1).fs;
  readonly #keys: TargetOptions;
  #processes = 1;

  constructor(keys: TargetOptions = {}) {
    this.#keys = keys;
  }

  on(day: number, fs = this.fs): SimEnv {
    return createDbEnv(++this.#processes, fs, { clock: new SimClock(START_MS + day * DAY_MS) });
  }

  async run<T>(day: number, work: (db: Db, env: SimEnv) => Promise<T>, workdir = '/db'): Promise<T> {
    const env = this.on(day);
    const db = await openDb(env, workdir, { ...TINY, changeHistoryMs: 20 * DAY_MS });
    const result = await work(db, env);
    await drive(env.clock, db.close());
    return result;
  }

  /** Takes a full backup without a follower on each day. */
  async backUp(days: readonly number[], workdir?: string): Promise<void> {
    for (const day of days) {
      await this.run(day, (db) => db.put('day', `${day}`).then(() => db.backup(BACKUPS, this.#keys)), workdir);
    }
  }

  /** Logs one write, and returns a time that has it. */
  follow(day: number, { backsUp = false, workdir = '/db' } = {}): Promise<number> {
    const work = async (db: Db, { clock }: SimEnv): Promise<number> => {
      const follower = await db.followBackup(BACKUPS, this.#keys);
      await drive(clock, follower.checkpoint());
      if (backsUp) await db.backup(BACKUPS, this.#keys);
      await db.put('day', `logged ${day}`);
      return drive(clock, follower.checkpoint());
    };
    return this.run(day, work, workdir);
  }

  /** Replaces the workdir with a restore of the first backup, so that the next follower begins a new log. */
  async replaceWorkdir(day: number): Promise<void> {
    for (const path of this.fs.paths()) if (path.startsWith('/db/')) this.fs.remove(path);
    this.fs.removeDirectory('/db/changes');
    await restoreWith(this.on(day), BACKUPS, '/db', { id: 1, ...this.#keys }, TINY);
  }

  prune(day: number, days: number | undefined, keep = 1, options: PruneOptions = {}) {
    const keepWithinMs = days === undefined ? undefined : days * DAY_MS;
    return pruneWith(this.on(day), BACKUPS, keep, { keepWithinMs, ...this.#keys, ...options });
  }

  async restored(at: number | 'latest'): Promise<{ day: string; warning: string | undefined }> {
    const env = this.on(1000, this.fs.killClone());
    const { warning } = await restoreWith(env, BACKUPS, '/new', { at, ...this.#keys }, TINY);
    await using db = await openDb(env, '/new', TINY);
    return { day: Buffer.from(db.get('day') ?? []).toString(), warning };
  }

  store(): Promise<ObjectStore> {
    return openTarget(this.on(0), BACKUPS, this.#keys);
  }

  /** Overwrites an object, or deletes it. Returns a function that puts it back. */
  async damage(name: string, bytes: Uint8Array | undefined): Promise<() => Promise<void>> {
    const store = await this.store();
    const intact = (await store.get(name)) as Uint8Array;
    await (bytes === undefined ? store.remove(name) : store.put(name, bytes));
    return () => store.put(name, intact);
  }

  files(): string[] {
    return this.fs.paths().map((path) => `${path} ${this.fs.peek(path)?.length}`);
  }
}

describe('a prune by age', () => {
  it('keeps the period and the last backup before it, however many backups a restart loop takes', async () => {
    const host = new Host();
    await host.backUp([0, 5, 20, 40, 40.1, 40.2, 40.3]);
    expect(await host.prune(40.3, 30)).toMatchObject({ removed: [1], kept: [2, 3, 4, 5, 6, 7] });
  });

  it.each([
    ['the newest backup if the clock is later', 9000, [1, 2]],
    ['the clock if the newest backup is later', 25, [1]],
  ])('counts back from %s', async (_, day, removed) => {
    const host = new Host();
    await host.backUp([0, 10, 20, 30, 35]);
    expect((await host.prune(day, 12)).removed).toEqual(removed);
  });

  it('keeps whatever either rule keeps', async () => {
    const host = new Host();
    await host.backUp([0, 1, 2, 3, 50, 51]);
    expect((await host.prune(51, 0.5, 5)).removed).toEqual([1]);
    expect((await host.prune(51, 10, 2)).removed).toEqual([2, 3]);
  });

  it('keeps the last backup although a wrong clock has dated it before the period', async () => {
    const host = new Host();
    await host.backUp([10, 20, 50, 0]);
    expect((await host.prune(50, 5)).kept).toEqual([2, 3, 4]);
  });

  it('gives each database its own period, unless they count together', async () => {
    const host = new Host();
    await host.backUp([0, 10, 20]);
    await host.backUp([100, 110, 120], '/other');
    expect((await host.prune(120, 5)).kept).toEqual([2, 3, 5, 6]);
    expect((await host.prune(120, 5, 1, { acrossDatabases: true })).kept).toEqual([5, 6]);
  });

  it('keeps a corrupt record until a later backup precedes the period', async () => {
    const host = new Host();
    await host.backUp([0, 10, 20, 30]);
    await host.damage(recordName(2), JUNK);
    expect((await host.prune(30, 15)).kept).toEqual([1, 2, 3, 4]);
    expect((await host.prune(30, 5)).kept).toEqual([3, 4]);
  });

  it('keeps the base of the period if the last backup before it is no base', async () => {
    const host = new Host();
    // The same database at an earlier path has a period of its own, which begins before the log.
    await host.backUp([0], '/old');
    await restoreWith(host.on(1), BACKUPS, '/db', {}, TINY);
    await host.follow(1);
    await host.follow(2, { backsUp: true });
    await host.run(3, (db) => db.backup(BACKUPS));
    const timeMs = await host.follow(20);
    await host.follow(30, { backsUp: true });
    expect(await host.prune(30, 15)).toMatchObject({ removed: [2], keptForLog: [3] });
    expect((await host.restored(timeMs)).day).toBe('logged 20');
  });

  it.each(TARGET_KINDS)('says in a dry run what it then does in a target that is %s', async (_, keys) => {
    const host = new Host(keys);
    for (const day of [0, 10, 20, 30]) await host.follow(day, { backsUp: true });
    await (await host.store()).put('1-1-00000000.pin', new Uint8Array(0));
    const before = host.files();
    const lock = await (await host.store()).lock('');
    const planned = await host.prune(30, 5, 1, { dryRun: true });
    await lock.release();
    expect(host.files()).toEqual(before);
    expect(planned).toMatchObject({ removed: [1, 2, 3], removedChunks: expect.any(Number) });
    expect(await host.prune(30, 5)).toEqual(planned);
  });

  it.each([{ keepWithinMs: 0 }, { keepWithinMs: NaN }, { keepWithinMs: '30d' }, { dryRun: 'no' }])(
    'refuses %o',
    async (options) => {
      const pruning = new Host().prune(0, undefined, 1, options as PruneOptions);
      await expect(pruning).rejects.toMatchObject({ code: 'NOKV_INVALID' });
    },
  );
});

describe('a prune', () => {
  it.each([false, true])('keeps an older backup if the newest one is corrupt (dry run: %s)', async (dryRun) => {
    const host = new Host();
    await host.backUp([0, 1, 2]);
    const store = await host.store();
    const [, second, third] = (await readCatalog(store, undefined)).map((entry) => neededObjects(entry));
    const own = third?.find(({ name }) => second?.every((one) => one.name !== name));
    if (own === undefined) throw new Error('the newest backup has no file of its own');
    await store.put(own.name, new Uint8Array(own.bytes));
    expect(await host.prune(2, undefined, 1, { dryRun })).toMatchObject({ kept: [2, 3], removed: [1], damaged: [3] });
  });
});

describe('a damaged log', () => {
  /** The log starts from backup 1, and backup 2 is no base. */
  async function logged() {
    const host = new Host();
    const timeMs = await host.follow(0);
    await host.backUp([1]);
    const [chain = ''] = await chainIds(await host.store());
    return { host, timeMs, chain };
  }

  it('stops a prune while it cannot be read', async () => {
    const { host, timeMs, chain } = await logged();
    const repair = await host.damage(chainName(chain), JUNK);
    await expect(host.prune(1, undefined)).rejects.toMatchObject({
      code: 'NOKV_CORRUPTION',
      hint: expect.stringMatching(/^Nothing was pruned.*move it out/),
    });
    await repair();
    expect((await host.restored(timeMs)).day).toBe('logged 0');
  });

  it.each(['record', 'chunk'])('keeps its only base while the first %s is damaged', async (what) => {
    const { host, timeMs, chain } = await logged();
    const [chunk] = await (await host.store()).list(chunkFolder(chain, 0));
    const repair = await (what === 'record' ? host.damage(recordName(1), JUNK) : host.damage(chunk!.name, undefined));
    expect(await host.prune(1, undefined)).toMatchObject({ removed: [], keptForLog: [1] });
    await repair();
    expect((await host.restored(timeMs)).day).toBe('logged 0');
  });

  it('blocks "latest" only if it may be newer, and the hint says what to do', async () => {
    const host = new Host();
    await host.follow(0);
    await host.replaceWorkdir(1);
    await host.follow(1);
    const [older = '', newer = ''] = (await chainIds(await host.store())).map(chainName);
    const repair = await host.damage(newer, JUNK);
    await expect(host.restored('latest')).rejects.toMatchObject({
      code: 'NOKV_CORRUPTION',
      message: expect.stringContaining(newer),
      hint: expect.stringMatching(/intact copy.*move it out/),
    });
    await repair();
    await host.damage(older, JUNK);
    expect(await host.restored('latest')).toEqual({
      day: 'logged 1',
      warning: undefined,
    });
  });

  it('blocks "latest" if it may be that of the real database', async () => {
    const host = new Host();
    await host.follow(0);
    await host.follow(1, { workdir: '/empty-volume' });
    const [older = ''] = await chainIds(await host.store());
    await host.damage(chainName(older), JUNK);
    await expect(host.restored('latest')).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
  });
});

describe('the lag that verify checks', () => {
  const maxLagMs = MINUTE_MS;
  const verify = (host: Host, day: number) => verifyWith(host.on(day), BACKUPS, { maxLagMs });

  it('is small for an idle database with a live follower, however slow the verification is', async () => {
    await new Host().run(0, async (db, env) => {
      await drive(env.clock, (await db.followBackup(BACKUPS)).checkpoint());
      await pass(env.clock, 15_000);
      class SlowStore extends ForwardingStore {
        override async get(name: string): Promise<Uint8Array | undefined> {
          if (name.endsWith('.chunk')) await pass(env.clock, 15_000);
          return super.get(name);
        }
      }
      const store = new SlowStore(await openTarget(env, BACKUPS));
      const report = await verifyStore(env, store, { maxLagMs: 10_000 });
      expect(report).toMatchObject({ isSound: true, lag: { isRecent: true } });
    });
  });

  it('is that of the log, even if full backups go on', async () => {
    const host = new Host();
    await host.follow(0);
    await host.backUp([1]);
    const { isSound, lag } = await verify(host, 1);
    expect([isSound, lag?.isRecent]).toEqual([false, false]);
    expect(lag?.lagMs).toBeGreaterThan(DAY_MS - MINUTE_MS);
    expect(await verifyWith(host.on(1), BACKUPS)).toMatchObject({ isSound: false, lag: { isRecent: false } });
    expect((await verifyWith(host.on(1), BACKUPS, { maxLagMs: Infinity })).isSound).toBe(true);
  });

  it('is that of the newest backup without a log, and must not be far below zero', async () => {
    const host = new Host();
    await host.backUp([0, 5]);
    const reports = [await verify(host, 5), await verify(host, 6), await verify(host, 4)];
    expect(reports.map(({ isSound }) => isSound)).toEqual([true, false, false]);
    expect(reports.map(({ lag }) => lag?.lagMs)).toEqual([0, DAY_MS, -DAY_MS]);
  });

  it.each([{ maxLagMs: 0 }, { maxLagMs: 1, id: 1 }])('cannot be checked with %o', async (options) => {
    await expect(verifyWith(new Host().on(0), BACKUPS, options)).rejects.toMatchObject({
      code: 'NOKV_INVALID',
    });
  });
});

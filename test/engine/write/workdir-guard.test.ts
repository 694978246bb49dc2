/**
 * A database on the real disk whose files are deleted or replaced while it is open. The tests move its clock instead of
 * waiting.
 */

import { copyFileSync, cpSync, linkSync, readdirSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Clock, Fs } from '../../../src/base/env.js';
import { encodeCurrent } from '../../../src/engine/manifest/current.js';
import { CHECK_MS } from '../../../src/engine/write/workdir-guard.js';
import { LostFiles } from '../../../src/env/lost-files.js';
import { NodeClock } from '../../../src/env/node-clock.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { open, restoreBackup } from '../../../src/index.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasPosix } from '../../support/requires.js';

/** Its monotonic time stands still, and its timers fire only in `fire`. */
class StillClock extends NodeClock {
  ms = 0;
  readonly timers = new Set<() => void>();

  override monotonicMs(): number {
    return this.ms;
  }

  override setTimer(_delayMs: number, callback: () => void): ReturnType<Clock['setTimer']> {
    this.timers.add(callback);
    return { cancel: () => void this.timers.delete(callback) };
  }

  fire(): void {
    for (const callback of [...this.timers]) if (this.timers.delete(callback)) callback();
  }
}

const LARGE = 'x'.repeat(10_000);

async function start(isShared = false, first = LARGE) {
  const workdir = join(temporaryDirectory(), 'data');
  const [clock, errors] = [new StillClock(), [] as string[]];
  const base = createNodeEnv({
    log: {
      write: (level, event, fields) => {
        if (level === 'error') errors.push(`${event}: ${fields?.['message']}`);
      },
    },
  });
  const db = await openDb({ ...base, clock, fs: new NodeFs({ lock: { isShared } }) }, workdir);
  onTestFinished(() => db.close().catch(() => undefined));
  await Promise.all([db.put('first', first), db.put('small', 'x')]);
  clock.fire();
  const file = (pattern: RegExp): string => {
    const names = readdirSync(workdir, { recursive: true, encoding: 'utf8' });
    return join(workdir, names.find((name) => pattern.test(name)) ?? 'no such file');
  };
  return { db, workdir, clock, errors, file };
}

type Started = Awaited<ReturnType<typeof start>>;

/** Replaces a file as Git does, with a new inode. */
function replace(path: string): void {
  copyFileSync(path, `${path}.new`);
  renameSync(`${path}.new`, path);
}

const keepLink = (path: string, workdir: string): void => linkSync(path, join(dirname(workdir), 'link'));

const LOSSES: Record<string, (started: Started) => void> = {
  'the workdir is deleted': ({ workdir }) => rmSync(workdir, { recursive: true }),
  'the workdir is replaced by its copy': ({ workdir }) => {
    cpSync(workdir, `${workdir}-copy`, { recursive: true, filter: (path) => !/LOCK/.test(path) });
    rmSync(workdir, { recursive: true });
    renameSync(`${workdir}-copy`, workdir);
  },
  'the workdir is renamed and then deleted': ({ workdir }) => {
    renameSync(workdir, `${workdir}-away`);
    rmSync(`${workdir}-away`, { recursive: true });
  },
  'the WAL is deleted': ({ file }) => rmSync(file(/wal$/)),
  'the WAL is replaced': ({ file }) => replace(file(/wal$/)),
  'the WAL is moved out': ({ file, workdir }) => renameSync(file(/wal$/), `${workdir}.wal`),
  'the value log is deleted': ({ file }) => rmSync(file(/\.vlog$/)),
  'the manifest is replaced': ({ file }) => replace(file(/MANIFEST/)),
  'CURRENT is deleted': ({ file }) => rmSync(file(/CURRENT/)),
  'CURRENT is reverted': ({ db, file }) => {
    void db.parts.tree.rewriteManifest();
    db.parts.tree.manifest.finishRewrite();
    writeFileSync(file(/CURRENT/), encodeCurrent(1));
  },
};

/** Only a local disk under Linux proves these. */
const LOCAL_LOSSES: typeof LOSSES = {
  'the WAL is cut in place': ({ file }) => truncateSync(file(/wal$/), 130),
  'a WAL with a second name is replaced': ({ file, workdir }) => {
    keepLink(file(/wal$/), workdir);
    replace(file(/wal$/));
  },
};

async function expectRefusal(started: Started): Promise<void> {
  const { db, clock, errors } = started;
  clock.ms += CHECK_MS;
  const cause = { code: 'NOKV_IO', errno: 'ESTALE' };
  for (const key of ['second', 'third']) {
    const message: unknown = expect.stringMatching(/^Cannot use .*deleted or replaced/);
    const hint: unknown = expect.stringContaining('db.backup');
    const refusal = { code: 'NOKV_READ_ONLY', outcome: 'none', cause, message, hint };
    await expect(db.put(key, 'lost')).rejects.toMatchObject(refusal);
    expect(db.get(key)).toBeUndefined();
  }
  expect(errors).toEqual([expect.stringMatching(/^writes stopped.*deleted or replaced/)]);
  expect(db.get('small')).toHaveLength(1);
  await db.close();
}

async function keysIn(workdir: string): Promise<string[]> {
  const db = await open(workdir, { keyEncoding: 'utf8' });
  try {
    return Array.from(db.scan(), ({ key }) => key);
  } finally {
    await db.close();
  }
}

describe.runIf(hasPosix('deleting open files'))('an open database', () => {
  for (const isShared of [false, true]) {
    const disk = isShared ? 'shared' : 'local';
    it.each(Object.keys(LOSSES))(`on a ${disk} disk refuses writes after %s`, async (name) => {
      const started = await start(isShared);
      LOSSES[name]?.(started);
      await expectRefusal(started);
    });
  }

  describe.runIf(hasLinux('the type of a disk'))('whose file differs but has a link', () => {
    it.each(Object.keys(LOCAL_LOSSES))('refuses writes on a local disk after %s', async (name) => {
      const started = await start();
      LOCAL_LOSSES[name]?.(started);
      await expectRefusal(started);
    });

    it.each(Object.keys(LOCAL_LOSSES))('has no proof on a shared disk that %s', async (name) => {
      const started = await start(true);
      LOCAL_LOSSES[name]?.(started);
      started.clock.ms += CHECK_MS;
      await started.db.put('second', 'x');
      expect(started.errors).toEqual([]);
    });
  });

  it.each(['its timer', 'flush', 'close'])('saves the rows of a deleted WAL at %s', async (when) => {
    const { db, workdir, clock, file } = await start();
    rmSync(file(/wal$/));
    if (when !== 'close') {
      await db.put('unnoticed', 'x');
      const unsynced = db.put('unsynced', 'x', { durability: 'disk' });
      db.parts.writeQueueOrThrow('test').pending.writeOpen();
      clock.fire();
      await expect(unsynced).rejects.toMatchObject({ outcome: 'unknown' });
      await (when === 'flush' ? db.flush() : db.settle());
      expect(db.parts.tree.current.l0).toHaveLength(1);
      await expect(db.put('late', 'x')).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });
    }
    await db.close();
    expect(await keysIn(workdir)).toEqual(['first', 'small', ...(when === 'close' ? [] : ['unnoticed', 'unsynced'])]);
  });

  it('saves its rows if the prepared next segment was deleted with the WAL', async () => {
    const { db, workdir } = await start();
    const { core } = db.parts;
    const sync = vi.spyOn(core.env.fs, 'syncDirectoryLater');
    core.prepareNextLog();
    await Promise.all([db.sync(), sync.mock.results[0]?.value]);
    await db.put('small', 'y', { durability: 'disk' });
    const logs = readdirSync(workdir).filter((name) => name.endsWith('.wal'));
    expect(logs).toHaveLength(2);
    for (const name of logs) rmSync(join(workdir, name));
    await db.close();
    expect(await keysIn(workdir)).toEqual(['first', 'small']);
  });

  it('names a table that was deleted with the WAL, instead of flushing in vain', async () => {
    const started = await start();
    const { db, file, errors } = started;
    await db.flush();
    await db.settle();
    await db.put('small', 'y');
    rmSync(file(/sst$/));
    rmSync(db.parts.writeQueueOrThrow('test').active.wal!.path);
    await expectRefusal(started);
    expect(errors[0]).toContain('.sst');
  });

  it('opens again after its empty WAL was deleted', async () => {
    const { db, workdir } = await start();
    await db.flush();
    await db.settle();
    rmSync(db.parts.writeQueueOrThrow('test').active.wal!.path);
    await db.close();
    expect(await keysIn(workdir)).toEqual(['first', 'small']);
  });

  it.each(['the manifest is replaced', 'CURRENT is reverted'])(
    'makes no edit and deletes no file after %s',
    async (name) => {
      const started = await start();
      const { db, workdir } = started;
      const overwrite = async (): Promise<void> => {
        await db.put('small', 'y');
        await db.flush();
      };
      await overwrite();
      const scan = db.scan();
      scan.next();
      await overwrite();
      await db.compact();
      await overwrite();
      await db.settle();
      LOSSES[name]?.(started);
      const state = (): unknown => [
        readdirSync(workdir).filter((file) => !file.startsWith('LOCK')),
        db.parts.tree.manifest.bytes,
      ];
      const before = state();
      // No check is due, and the scan holds the last reference to a replaced table.
      if (name.startsWith('CURRENT')) scan.close();
      await expect(db.compact()).rejects.toMatchObject({ cause: { errno: 'ESTALE' } });
      await db.close();
      expect(state()).toEqual(before);
    },
  );

  it.each(['the workdir is deleted', 'the WAL is deleted', 'the manifest is replaced', 'CURRENT is deleted'])(
    'saves its rows in a backup after %s',
    async (name) => {
      // A backup cannot read a deleted value log.
      const started = await start(false, name.includes('workdir') ? 'x' : LARGE);
      const { db, clock } = started;
      const [backups, restored] = [temporaryDirectory(), join(temporaryDirectory(), 'data')];
      await db.flush();
      await db.put('last', 'x');
      LOSSES[name]?.(started);
      clock.fire();
      await db.backup(backups);
      await restoreBackup(backups, restored);
      expect(await keysIn(restored)).toEqual(['first', 'last', 'small']);
    },
  );

  it('does not retry its jobs after its manifest is lost', async () => {
    const { db, clock, errors, file } = await start();
    await db.flush();
    await db.put('small', 'y');
    db.parts.writeQueueOrThrow('test').rotate();
    replace(file(/MANIFEST/));
    for (let i = 0; i < 3; i++) {
      await db.settle();
      clock.fire();
    }
    expect(errors.filter((line) => line.startsWith('flush failed'))).toHaveLength(1);
    expect(errors.filter((line) => line.startsWith('compaction failed')).length).toBeLessThan(2);
  });

  it('refuses a sync of deleted files', async () => {
    const { db, workdir, clock } = await start();
    rmSync(workdir, { recursive: true });
    clock.ms += CHECK_MS;
    await expect(db.sync()).rejects.toMatchObject({ code: 'NOKV_READ_ONLY' });
  });

  it.each(['its timer', 'close'])('logs the loss of its last write at %s', async (when) => {
    const { db, workdir, clock, errors } = await start();
    rmSync(workdir, { recursive: true });
    await db.put('second', 'lost');
    expect(errors).toEqual([]);
    if (when === 'close') await db.close();
    else clock.fire();
    expect(errors).toEqual([expect.stringContaining('deleted or replaced')]);
  });

  it('keeps taking writes while its workdir is renamed, even if a copy is in its place', async () => {
    const { db, workdir, clock, errors } = await start();
    const write = (key: string): Promise<unknown> => {
      clock.ms += CHECK_MS;
      return db.put(key, 'kept');
    };
    renameSync(workdir, `${workdir}-away`);
    await write('second');
    cpSync(`${workdir}-away`, workdir, { recursive: true, filter: (path) => !/LOCK/.test(path) });
    await write('third');
    rmSync(workdir, { recursive: true });
    renameSync(`${workdir}-away`, workdir);
    await write('fourth');
    await db.close();
    expect(errors).toEqual([]);
  });
});

it('does not mistake the changes of the database itself for a loss', async () => {
  const { db, clock, errors } = await start();
  const rewrite = (): unknown => db.parts.tree.rewriteManifest();
  for (const step of [() => db.flush(), () => db.compact(), () => db.collectValueLog(), rewrite]) {
    await step();
    clock.ms += CHECK_MS;
    await db.put('first', LARGE);
  }
  expect(errors).toEqual([]);
});

it("does not check the paths of a program's own file system", async () => {
  const [root, clock, real] = [temporaryDirectory(), new StillClock(), new NodeFs()];
  const place = (arg: unknown): unknown =>
    typeof arg === 'string' && arg.startsWith('/tenant') ? join(root, arg) : arg;
  const fs = new Proxy<Fs>(real, {
    get: (_, name: keyof Fs) => {
      if (name === 'realPath') return undefined;
      if (name === 'join') return posix.join;
      const method = Reflect.get(real, name) as ((...args: unknown[]) => unknown) | undefined;
      return method && ((...args: unknown[]) => method.apply(real, args.map(place)));
    },
  });
  const db = await openDb({ ...createNodeEnv(), clock, fs }, '/tenant');
  onTestFinished(() => db.close());
  clock.ms += CHECK_MS;
  await db.put('key', 'x');
  expect(db.get('key')).toHaveLength(1);
});

it('checks once a second, and not at all while the database is idle', async () => {
  const { db, clock } = await start();
  const hasLost = vi.spyOn(LostFiles.prototype, 'has');
  onTestFinished(() => hasLost.mockRestore());
  for (let i = 0; i < 100; i++) await db.put('key', 'x');
  expect(hasLost).not.toHaveBeenCalled();
  clock.fire();
  expect(hasLost).toHaveBeenCalled();
  hasLost.mockClear();
  clock.ms += CHECK_MS;
  clock.fire();
  expect(hasLost).not.toHaveBeenCalled();
});

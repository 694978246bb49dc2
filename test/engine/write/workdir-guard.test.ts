/** A database on the real disk whose files are deleted or replaced while it is open. The tests move its clock instead of waiting. */
import {
  copyFileSync,
  cpSync,
  linkSync,
  readdirSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import type { Clock } from '../../../src/base/env.js';
import { openDb } from '../../../src/engine/db.js';
import { encodeCurrent } from '../../../src/engine/manifest/current.js';
import { CHECK_MS } from '../../../src/engine/write/workdir-guard.js';
import { NodeClock } from '../../../src/env/node-clock.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { NodeFs } from '../../../src/env/node-fs.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasLinux, hasPosix } from '../../requires.js';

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

async function start(isShared = false) {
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
  await Promise.all([db.put('first', LARGE), db.put('small', 'x')]);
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

const keepLink = (path: string, workdir: string): void =>
  linkSync(path, join(dirname(workdir), 'link'));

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
  'CURRENT is reverted': ({ db, clock, file }) => {
    db.parts.tree.rewriteManifest();
    clock.ms += CHECK_MS;
    void db.sync().catch(() => undefined);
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
    const refusal = { code: 'NOKV_READ_ONLY', outcome: 'none', cause };
    await expect(db.put(key, 'lost')).rejects.toMatchObject(refusal);
    expect(db.get(key)).toBeUndefined();
  }
  expect(errors).toEqual([expect.stringMatching(/^writes stopped.*deleted or replaced/)]);
  expect(db.get('small')).toHaveLength(1);
  await db.close();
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

it('checks once a second, and not at all while the database is idle', async () => {
  const { db, clock } = await start();
  const hasLost = vi.spyOn(db.parts.core.lock!, 'hasLost');
  for (let i = 0; i < 100; i++) await db.put('key', 'x');
  expect(hasLost).not.toHaveBeenCalled();
  clock.fire();
  expect(hasLost).toHaveBeenCalled();
  hasLost.mockClear();
  clock.ms += CHECK_MS;
  clock.fire();
  expect(hasLost).not.toHaveBeenCalled();
});

/**
 * What root creates in the workdir of a service user. The tests change the effective ids of their process to act as
 * that user.
 */

import type * as Fs from 'node:fs';
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DRAFT_PREFIX } from '../../src/base/files/marker-names.js';
import { TableWriter } from '../../src/engine/external/table-writer.js';
import { handOverSocket } from '../../src/env/hand-over.js';
import { WorkdirSocket } from '../../src/env/lock/workdir-socket.js';
import { NodeFs } from '../../src/env/node-fs.js';
import { openDb } from '../../src/library/embedded/open.js';
import { hasLinux, hasOptional } from '../support/requires.js';
import { realDisk } from './real-disk.js';
import { temporaryDirectory } from './temp-directory.js';

/** Runs after each call that creates a name, which is where a kill or the service user may interfere. */
const hooks = vi.hoisted(() => ({
  afterCreation: undefined as ((path: string) => void) | undefined,
}));

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof Fs>();
  const hooked =
    (call: (...args: never[]) => unknown, pathAt: number) =>
    (...args: never[]): unknown => {
      const isNew = !fs.existsSync(String(args[pathAt]));
      const result = call(...args);
      const hook = hooks.afterCreation;
      hooks.afterCreation = undefined;
      try {
        if (isNew || pathAt === 1) hook?.(String(args[pathAt]));
      } finally {
        hooks.afterCreation = hook;
      }
      return result;
    };
  return {
    ...fs,
    openSync: hooked(fs.openSync, 0),
    mkdirSync: hooked(fs.mkdirSync, 0),
    linkSync: hooked(fs.linkSync, 1),
    renameSync: hooked(fs.renameSync, 1),
  };
});

const [SERVICE, OWN_GROUP, APP, ADMIN] = [1234, 2345, 3456, 4567];
const BIG = Buffer.alloc(10_000, 4);

/** Runs `work` as the service user, who is in the groups OWN_GROUP and APP. */
function asService<T>(work: () => T): T {
  const end = becomeService();
  try {
    return work();
  } finally {
    end();
  }
}

function becomeService(): () => void {
  const groups = process.getgroups?.() ?? [];
  process.setgroups?.([APP]);
  process.setegid?.(OWN_GROUP);
  process.seteuid?.(SERVICE);
  return () => {
    process.seteuid?.(0);
    process.setegid?.(0);
    process.setgroups?.(groups);
  };
}

/** Prepares an empty workdir, and sets the umask 077 for the test. */
function prepare(uid = SERVICE, gid = OWN_GROUP, mode = 0o700) {
  const root = temporaryDirectory();
  const at = (name: string): string => join(root, name);
  const umask = process.umask(0o077);
  onTestFinished(() => {
    process.umask(umask);
    hooks.afterCreation = undefined;
  });
  chmodSync(root, 0o755);
  mkdirSync(at('db'));
  chownSync(at('db'), uid, gid);
  chmodSync(at('db'), mode);
  return { at, workdir: at('db') };
}

function lockedFs(workdir: string): NodeFs {
  const fs = new NodeFs();
  const lock = fs.lockDirectory(workdir);
  onTestFinished(() => lock.release());
  return fs;
}

function accessAt(path: string): number[] {
  const { uid, gid, mode } = lstatSync(path);
  return [uid, gid, mode & 0o7777];
}

const treeOf = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name));

/** Writes every kind of file: logs, tables, value-log segments, the change history and an ingested table. */
async function useFully(workdir: string, input: string, key: string): Promise<void> {
  const env = realDisk();
  const db = await openDb(env, workdir);
  const watch = db.watch();
  await db.put(key, BIG);
  await db.flush();
  const writer = new TableWriter(env, input, {});
  writer.put(`${key}-ingested`, 'row');
  await db.ingest((await writer.finish()).map(({ file }) => file));
  await db.compact();
  await db.put(`${key}-last`, 'row');
  await watch.return();
  await db.close();
}

describe.runIf(hasOptional('root', process.getuid?.() === 0) && hasLinux())('root', () => {
  it.each([
    ['its own', SERVICE, OWN_GROUP, 0o700],
    ['root:app 0770', 0, APP, 0o770],
    ['root:app 2775', 0, APP, 0o2775],
    ['admin:app 2770', ADMIN, APP, 0o2770],
  ])('never locks the service out of a workdir: %s', async (_, uid, gid, mode) => {
    const { at, workdir } = prepare(uid, gid, mode);
    const [created, obstacles] = [new Set<string>(), new Set<string>()];
    hooks.afterCreation = (path) => {
      created.add(basename(path).replace(/\d+/, 'N'));
      const obstacle = firstUnusable(workdir);
      if (obstacle !== undefined) obstacles.add(obstacle);
    };
    await useFully(workdir, at('input'), 'first');
    hooks.afterCreation = undefined;
    expect([...obstacles]).toEqual([]);
    expect([...created]).toEqual(
      expect.arrayContaining(['LOCK', 'CURRENT', 'N.wal', 'N.sst', 'N.vlog', 'bucket-N', 'changes']),
    );
    expect(new Set(treeOf(workdir).map((path) => accessAt(path).slice(0, 2).join()))).toEqual(
      new Set([`${uid},${gid}`]),
    );
    expect(treeOf(at('input')).map(accessAt)).toEqual([[0, 0, 0o600]]);

    mkdirSync(at('second'));
    chownSync(at('second'), SERVICE, OWN_GROUP);
    const becomeRoot = becomeService();
    await useFully(workdir, at('second'), 'second').finally(becomeRoot);
  });

  it('keeps the files private in a group-writable workdir whose owner does so', () => {
    const { workdir } = prepare(SERVICE, APP, 0o775);
    asService(() => writeFileSync(join(workdir, 'CURRENT'), ''));
    new NodeFs().open(join(workdir, '00001.wal'), 'create').close();
    expect(accessAt(join(workdir, '00001.wal'))).toEqual([SERVICE, APP, 0o600]);
  });

  it('gives a file to the service in a folder that the service has made in a workdir of root', () => {
    const { workdir } = prepare(0, APP, 0o770);
    const fs = lockedFs(workdir);
    asService(() => mkdirSync(join(workdir, 'changes')));
    fs.open(join(workdir, 'changes/follower'), 'create').close();
    expect(accessAt(join(workdir, 'changes/follower'))).toEqual([SERVICE, OWN_GROUP, 0o600]);
  });

  it('replaces no file that exists', () => {
    const { workdir } = prepare();
    const [fs, path] = [lockedFs(workdir), join(workdir, '00001.wal')];
    writeFileSync(path, 'rows');
    expect(() => fs.open(path, 'create')).toThrow(expect.objectContaining({ errno: 'EEXIST' }));
    expect(readFileSync(path, 'utf8')).toBe('rows');
  });

  it('hands over the socket of the lock', () => {
    const { workdir } = prepare(0, APP, 0o770);
    const socket = WorkdirSocket.open(workdir) as WorkdirSocket;
    onTestFinished(() => socket.close());
    expect(accessAt(join(workdir, socket.name))).toEqual([0, APP, 0o760]);
  });

  it('leaves only drafts that the service can remove', () => {
    const { workdir } = prepare();
    const drafts = [join(workdir, `${DRAFT_PREFIX}a`), join(workdir, `${DRAFT_PREFIX}b`)] as const;
    writeFileSync(drafts[0], '');
    mkdirSync(drafts[1]);
    for (const draft of drafts) utimesSync(draft, 1, 1);
    asService(() => new NodeFs().lockDirectory(workdir).release());
    expect(readdirSync(workdir)).toEqual([]);
  });

  it('keeps its backup of a public workdir, also in a target of the service', async () => {
    const { at, workdir } = prepare(SERVICE, OWN_GROUP, 0o755);
    process.umask(0o022);
    mkdirSync(at('target'));
    chownSync(at('target'), SERVICE, OWN_GROUP);
    const db = await openDb(realDisk(), workdir);
    await db.put('key', BIG);
    await db.backup(at('target'), { link: false });
    await db.close();
    expect(new Set(treeOf(at('target')).map((path) => lstatSync(path).uid))).toEqual(new Set([0]));
  });

  it('gives nothing away behind a link that stands for a folder', () => {
    const { at, workdir } = prepare();
    const fs = lockedFs(workdir);
    mkdirSync(at('own'));
    symlinkSync(at('own'), join(workdir, 'changes'));
    fs.open(join(workdir, 'changes/follower'), 'create').close();
    expect(accessAt(at('own/follower'))).toEqual([0, 0, 0o600]);
  });

  it.each([symlinkSync, linkSync])('gives no file away that replaces a draft: %#', (link) => {
    const { at, workdir } = prepare();
    const fs = lockedFs(workdir);
    writeFileSync(at('own'), '');
    hooks.afterCreation = (path) => {
      if (!basename(path).startsWith(DRAFT_PREFIX)) return;
      rmSync(path, { recursive: true });
      link(at('own'), path);
    };
    fs.open(join(workdir, '00001.wal'), 'create').close();
    fs.makeDirectory(join(workdir, 'vlog'));
    handOverSocket(join(workdir, '00001.wal'));
    expect(accessAt(at('own'))).toEqual([0, 0, 0o600]);
  });

  it('gives no directory with content away that replaces a draft', () => {
    const { workdir } = prepare();
    const [fs, own] = [lockedFs(workdir), join(workdir, 'own')];
    mkdirSync(own);
    writeFileSync(join(own, 'secret'), '');
    hooks.afterCreation = (path) => {
      if (existsSync(own)) renameSync(own, path);
    };
    fs.makeDirectory(join(workdir, 'vlog'));
    expect(accessAt(join(workdir, 'vlog'))).toEqual([0, 0, 0o700]);
  });
});

/**
 * Returns the first entry that the service may not read and write, apart from the drafts that it only has to delete.
 */
function firstUnusable(workdir: string): string | undefined {
  return treeOf(workdir).find((path) => {
    if (basename(path).startsWith(DRAFT_PREFIX) || path.endsWith('.tmp')) return false;
    const found = lstatSync(path);
    const shift = found.uid === SERVICE ? 6 : found.gid === APP ? 3 : 0;
    const needed = found.isDirectory() ? 0o7 : 0o6;
    return ((found.mode >> shift) & needed) !== needed;
  });
}

/** The owners of the copies that root makes of another user's private workdir, and files that a backup may not read. */

import {
  chmodSync,
  chownSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { restoreIntoDirectory } from '../../src/backup/restore/restore-directory.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import type { Fs } from '../../src/base/env.js';
import { IoError } from '../../src/base/errors.js';
import { limitOfCopies } from '../../src/base/files/file-access.js';
import { replaceTextSteps } from '../../src/base/files/replace-file.js';
import { runBlocking } from '../../src/base/files/sync-steps.js';
import { commitExport } from '../../src/cli/io/export-checksum.js';
import { limitOfWorkdir } from '../../src/engine/files/workdir-access.js';
import { handOver } from '../../src/env/hand-over.js';
import { OutputFile } from '../../src/env/output-file.js';
import { openDb } from '../../src/library/embedded/open.js';
import { repairWorkdir } from '../../src/library/embedded/salvage.js';
import { realDisk } from '../env/real-disk.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasOptional, hasPosix } from '../support/requires.js';
import { BACKUPS, openOn, restoredRows, rowsOf } from './backup-fixture.js';
import { drive } from './log/log-fixture.js';

const SERVICE = { mode: 0o700, uid: 1234, gid: 2345 };

function treeOf(path: string): string[] {
  const names = lstatSync(path).isDirectory() ? readdirSync(path) : [];
  return [path, ...names.filter((name) => !name.startsWith('LOCK')).flatMap((name) => treeOf(join(path, name)))];
}

function isOfService(path: string): boolean {
  const { uid, gid } = lstatSync(path);
  return uid === SERVICE.uid && gid === SERVICE.gid;
}

async function serviceWorkdir() {
  const [env, root] = [realDisk(), temporaryDirectory()];
  const at = (name: string): string => join(root, name);
  const db = await openDb(env, at('db'));
  await db.put('card', Buffer.alloc(100_000, 4));
  await db.flush();
  for (const path of treeOf(at('db'))) chownSync(path, SERVICE.uid, SERVICE.gid);
  chmodSync(at('db'), SERVICE.mode);
  return { env, db, at };
}

it.runIf(hasPosix())('refuses an open destination that it may not restrict, before it writes any data', async () => {
  const [env, destination] = [realDisk(), temporaryDirectory()];
  chmodSync(destination, 0o777);
  vi.spyOn(env.fs as Required<Fs>, 'setAccess').mockImplementation((path) => {
    throw new IoError({ op: 'chmod', path, errno: 'EPERM' });
  });
  const fill = vi.fn(() => Promise.resolve());
  await expect(restoreIntoDirectory(env, destination, SERVICE, fill)).rejects.toMatchObject({ code: 'NOKV_REFUSED' });
  expect(fill).not.toHaveBeenCalled();
  expect(treeOf(destination)).toEqual([destination]);
  await restoreIntoDirectory(env, join(destination, 'data'), SERVICE, fill);
  expect(lstatSync(join(destination, 'data')).mode & 0o777).toBe(0o700);
});

describe.runIf(hasOptional('root', process.getuid?.() === 0))('root', () => {
  it('gives every kind of copy to the owner of a private workdir, in a directory of that owner', async () => {
    const { env, db, at } = await serviceWorkdir();
    chownSync(at('.'), SERVICE.uid, SERVICE.gid);
    mkdirSync(at('used/files'), { recursive: true });
    writeFileSync(at('used/NOKV-BACKUPS'), '{"format":"nokv-backups","version":1}');
    for (const name of ['used', 'used/NOKV-BACKUPS']) chownSync(at(name), SERVICE.uid, SERVICE.gid);
    await db.backup(at('used'), { link: false });
    await db.exportTables({}, at('tables'));
    await (await db.followBackup(at('log'))).checkpoint();
    await db.close();
    await restoreWith(env, at('used'), at('restored'));
    await restoreWith(realDisk(), at('log'), at('replayed'), { at: 'latest' });
    const { signal } = new AbortController();
    await repairWorkdir(at('db'), at('repaired'), {
      keepDoubtful: false,
      signal,
      onProgress: () => undefined,
    });
    const file = await OutputFile.create(at('rows'), limitOfWorkdir(env.fs, at('db')));
    await commitExport(file, at('rows'), 0).finally(() => file.dispose());
    const copies = ['used', 'tables', 'log', 'restored', 'replayed', 'repaired', 'rows', 'rows.checksum'];
    const paths = copies.flatMap((name) => treeOf(at(name)));
    expect(paths.filter((path) => !isOfService(path))).toEqual([]);
  });

  it("makes no reflink in a third user's folder", async () => {
    const { db, at } = await serviceWorkdir();
    await db.backup(at('backups'));
    chownSync(at('backups/files'), 4321, 4321);
    await db.put('pin', '1234');
    await db.flush();
    expect(await db.backup(at('backups'))).toMatchObject({ linkedBytes: 0 });
    await db.close();
  });

  it("makes no reflink in a third user's target, whose owner may get the folder later", async () => {
    const { db, at } = await serviceWorkdir();
    mkdirSync(at('backups'));
    chownSync(at('backups'), 4321, 4321);
    expect(await db.backup(at('backups'))).toMatchObject({ linkedBytes: 0 });
    await db.close();
  });

  it('changes no mode behind a link that stands for a folder of the target', async () => {
    const { db, at } = await serviceWorkdir();
    await db.backup(at('backups'));
    rmSync(at('backups/files'), { recursive: true });
    mkdirSync(at('public'));
    chmodSync(at('public'), 0o755);
    symlinkSync(at('public'), at('backups/files'));
    expect(await db.backup(at('backups'))).toMatchObject({ linkedBytes: 0 });
    await db.close();
    expect(lstatSync(at('public')).mode & 0o777).toBe(0o755);
  });

  it.each([symlinkSync, linkSync])('gives no file away that replaces a draft: %#', (link) => {
    const [{ fs }, root] = [realDisk(), temporaryDirectory()];
    const at = (name: string): string => join(root, name);
    for (const name of ['CURRENT', 'own']) writeFileSync(at(name), '');
    chownSync(at('CURRENT'), SERVICE.uid, SERVICE.gid);
    const open = fs.open.bind(fs);
    fs.open = (path, mode, limit) => {
      const file = open(path, mode, limit);
      rmSync(path);
      link(at('own'), path);
      return file;
    };
    expect(() => runBlocking(replaceTextSteps(fs, root, 'CURRENT', 'text'))).toThrow(IoError);
    expect(isOfService(at('own'))).toBe(false);
  });

  it('hands no destination over whose link is replaced during the restore', async () => {
    const root = temporaryDirectory();
    const [own, target] = [join(root, 'own'), join(root, 'target')];
    mkdirSync(own);
    symlinkSync(own, target);
    await restoreIntoDirectory(realDisk(), target, SERVICE, () => {
      rmSync(target);
      mkdirSync(target);
      chownSync(target, SERVICE.uid, SERVICE.gid);
      return Promise.resolve();
    });
    expect(isOfService(own)).toBe(false);
  });

  it('hands nothing over through a link', () => {
    const root = realDisk().fs.realPath?.(temporaryDirectory()) as string;
    const at = (name: string): string => join(root, name);
    mkdirSync(at('own'));
    for (const name of ['own/a', 'own/b', 'copy']) writeFileSync(at(name), '');
    symlinkSync(at('own'), at('soft'));
    linkSync(at('own/b'), at('hard'));
    for (const name of ['soft', 'soft/a', 'hard', 'copy']) handOver(at(name), SERVICE);
    expect(treeOf(root).filter(isOfService)).toEqual([at('copy')]);
  });
});

it.runIf(hasPosix())('a restore that starts over deletes nothing behind a link', async () => {
  const root = temporaryDirectory();
  const at = (name: string): string => join(root, name);
  for (const name of ['other', 'target']) mkdirSync(at(name));
  for (const name of ['other/00004.sst', 'target/RESTORING']) writeFileSync(at(name), '');
  symlinkSync(at('other'), at('target/vlog'));
  await restoreIntoDirectory(realDisk(), at('target'), undefined, () => Promise.resolve());
  expect(readdirSync(at('other'))).toEqual(['00004.sst']);
});

it.each([
  [0o700, 1, 0o644, 1, 1],
  [0o700, 1, 0o644, 0, 1],
  [0o755, 0, 0o600, 1, 1],
  [0o770, 0, 0o600, 1, 1],
  [0o700, 0, 0o644, 1, 0],
  [0o700, 2, 0o600, 1, -1],
])(
  'a directory %i of user %i and a file %i of user %i give copies to user %i',
  (directory, directoryUid, file, fileUid, uid) => {
    const limit = limitOfCopies({ mode: directory, uid: directoryUid, gid: 1 }, { mode: file, uid: fileUid, gid: 1 });
    expect(limit?.uid).toBe(uid);
  },
);

describe('a file of a target that this user may not read', () => {
  it('is stored again, but does not count as damaged', async () => {
    const { db, env } = await openOn();
    await db.put('k', 'v');
    await db.flush();
    await db.backup(BACKUPS, { link: false });
    const [name] = env.fs.list(`${BACKUPS}/files`);
    const open = env.fs.open.bind(env.fs);
    env.fs.open = (path, mode) => {
      if (path.endsWith(`/${name}`)) throw new IoError({ op: 'open', path, errno: 'EACCES' });
      return open(path, mode);
    };
    expect(await db.backup(BACKUPS)).toMatchObject({ newFiles: 1, replacedFiles: 0 });
    env.fs.open = open;
    const rows = rowsOf(db);
    await db.close();
    expect(await restoredRows(env.fs)).toEqual(rows);
  });

  it('fails a restore from the log with its own error', async () => {
    const { db, env } = await openOn();
    await db.put('k', 'v');
    const follower = await db.followBackup(BACKUPS);
    const atMs = await drive(env.clock, follower.checkpoint());
    await drive(env.clock, follower.stop());
    const readFile = env.fs.readFile.bind(env.fs);
    env.fs.readFile = (path) => {
      if (path.endsWith('.backup')) throw new IoError({ op: 'open', path, errno: 'EACCES' });
      return readFile(path);
    };
    for (const at of ['latest', atMs] as const) {
      await expect(restoreWith(env, BACKUPS, '/restored', { at })).rejects.toMatchObject({
        errno: 'EACCES',
      });
    }
    await db.close();
  });
});

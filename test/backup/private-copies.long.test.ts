/**
 * The modes of copies and of replaced files, on the real disk. The tests can fail only under a umask that lets others
 * read.
 */

import { chmodSync, chownSync, mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { changeKeyWith } from '../../src/backup/change-key.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { withStaging } from '../../src/backup/restore/staging-directory.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { limitedMode, limitOfCopies } from '../../src/base/files/file-access.js';
import { replaceTextSteps } from '../../src/base/files/replace-file.js';
import { runBlocking } from '../../src/base/files/sync-steps.js';
import { commitExport } from '../../src/cli/io/export-checksum.js';
import { BACKUPS_NAME } from '../../src/engine/files/file-names.js';
import { limitOfWorkdir } from '../../src/engine/files/workdir-access.js';
import { OutputFile } from '../../src/env/output-file.js';
import { replaceFiles } from '../../src/env/private-files.js';
import { open } from '../../src/index.js';
import { openDb } from '../../src/library/embedded/open.js';
import { repairWorkdir } from '../../src/library/embedded/salvage.js';
import { createExportFile } from '../../src/tools/export/export-file.js';
import { realDisk } from '../env/real-disk.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasOptional, hasPosix } from '../support/requires.js';

const modeOf = (path: string): number => statSync(path).mode & 0o777;

const namesIn = (path: string): string[] => readdirSync(path, { recursive: true }) as string[];

/**
 * Returns the files below a directory that other users can reach and read. The LOCK files and a target's marker hold no
 * data.
 */
function publicFiles(directory: string): string[] {
  if ((modeOf(directory) & 0o011) === 0) return [];
  return readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) return publicFiles(path);
    const isEmpty = entry.name.startsWith('LOCK') || entry.name === BACKUPS_NAME;
    return (modeOf(path) & 0o044) === 0 || isEmpty ? [] : [path];
  });
}

async function workdirWith(mode: number) {
  const [env, root] = [realDisk(), temporaryDirectory()];
  const at = (name: string): string => join(root, name);
  const db = await openDb(env, at('db'));
  chmodSync(at('db'), mode);
  await db.put('card', '4111');
  return { env, db, at };
}

describe.runIf(hasPosix())('a directory that NoKV creates', () => {
  it.each([0o700, 0o755, 0o2770])('is private, while an existing workdir keeps the mode %o', async (mode) => {
    const [env, root] = [realDisk(), temporaryDirectory()];
    const at = (name: string): string => join(root, name);
    await (await openDb(realDisk(), at('new'))).close();
    mkdirSync(at('db'));
    chmodSync(at('db'), mode);
    const db = await openDb(env, at('db'));
    await db.put('card', '4111');
    await db.backup(at('target'));
    await (await db.followBackup(at('log'))).checkpoint();
    await db.close();
    await restoreWith(realDisk(), at('target'), at('restored'));
    expect(['new', 'target', 'log', 'restored'].map((name) => modeOf(at(name)))).toEqual([0o700, 0o700, 0o700, 0o700]);
    expect(modeOf(at('db'))).toBe(mode & 0o777);
  });

  it('is private as the target of a database in memory, and so is the export of a cluster', async () => {
    const root = temporaryDirectory();
    await using db = await open(':memory:');
    await db.put('card', '4111');
    await db.backup(join(root, 'target'));
    expect(modeOf(join(root, 'target'))).toBe(0o700);
    const file = await createExportFile(join(root, 'rows.jsonl'), undefined);
    await file.commit();
    await file.dispose();
    expect(modeOf(join(root, 'rows.jsonl'))).toBe(0o600);
  });
});

describe.runIf(hasPosix())('the copies of a private workdir', () => {
  it.each([false, true])('are private (the directories exist: %s)', async (exist) => {
    const { env, db, at } = await workdirWith(0o700);
    const copies = ['linked', 'copied', 'log', 'tables', 'restored', 'replayed', 'repaired'];
    if (exist) for (const name of copies) mkdirSync(at(name));
    await db.backup(at('linked'));
    await db.backup(at('copied'), { link: false });
    await db.exportTables({}, at('tables'));
    await (await db.followBackup(at('log'))).checkpoint();
    await db.close();
    await restoreWith(env, at('linked'), at('restored'));
    await restoreWith(realDisk(), at('log'), at('replayed'), { at: 'latest' });
    const { signal } = new AbortController();
    await repairWorkdir(at('db'), at('repaired'), {
      keepDoubtful: false,
      signal,
      onProgress: () => undefined,
    });
    expect(copies.flatMap((name) => publicFiles(at(name)))).toEqual([]);
  });

  it('are private while the change log is replayed', async () => {
    const { db, at } = await workdirWith(0o700);
    await (await db.followBackup(at('log'))).checkpoint();
    await db.put('card', '5500');
    await db.backup(at('log'));
    await db.close();
    const tempDirectory = at('temp');
    mkdirSync(tempDirectory);
    const [all, readable] = [new Set<string>(), new Set<string>()];
    const onProgress = (): void => {
      for (const name of namesIn(tempDirectory)) all.add(name);
      for (const path of publicFiles(tempDirectory)) readable.add(path);
    };
    await verifyWith(realDisk(), at('log'), { replay: true, tempDirectory, onProgress });
    expect([...all].some((name) => name.endsWith('.sst'))).toBe(true);
    expect([...readable]).toEqual([]);
  });

  it('close the folder of files that an earlier backup has left open', async () => {
    const { db, at } = await workdirWith(0o755);
    await db.backup(at('backups'));
    mkdirSync(at('ordinary'));
    expect(modeOf(at('backups/files'))).toBe(modeOf(at('ordinary')));
    chmodSync(at('db'), 0o700);
    await db.backup(at('backups'));
    await db.close();
    expect(modeOf(at('backups/files'))).toBe(0o700);
  });

  it.each([false, true])('let a group go on writing to its target (it has backups: %s)', async (isUsed) => {
    const { db, at } = await workdirWith(isUsed ? 0o755 : 0o700);
    mkdirSync(at('shared'));
    chmodSync(at('shared'), 0o2775);
    const umask = process.umask(0o002);
    onTestFinished(() => void process.umask(umask));
    if (isUsed) await db.backup(at('shared'));
    chmodSync(at('db'), 0o700);
    const before = publicFiles(at('shared'));
    await db.put('pin', '1234');
    await db.flush();
    await db.backup(at('shared'));
    await db.close();
    expect(modeOf(at('shared/files'))).toBe(0o770);
    expect(modeOf(join(at('shared'), BACKUPS_NAME))).toBe(0o664);
    expect(publicFiles(at('shared'))).toEqual(before);
  });

  it('include an export, its partial file, its checksum and a staging directory', async () => {
    const { env, db, at } = await workdirWith(0o700);
    await db.close();
    const path = at('out/rows.jsonl');
    mkdirSync(at('out'));
    const file = await OutputFile.create(path, limitOfWorkdir(env.fs, at('db')));
    expect(publicFiles(at('out'))).toEqual([]);
    await commitExport(file, path, 0).finally(() => file.dispose());
    expect([path, `${path}.checksum`].map(modeOf)).toEqual([0o600, 0o600]);
    const staging = at('staging');
    expect(await withStaging(env, staging, () => Promise.resolve(modeOf(staging)))).toBe(0o700);
  });
});

it.runIf(hasOptional('root', process.getuid?.() === 0)).each([
  [4321, 4321],
  [0, 0],
])('root leaves its backup in a target of user %i to user %i', async (targetUid, uid) => {
  const { db, at } = await workdirWith(0o700);
  chownSync(at('db'), 4321, 4321);
  await db.backup(at('backups'));
  const earlier = namesIn(at('backups'));
  for (const name of ['backups', 'backups/files']) chownSync(at(name), targetUid, targetUid);
  await db.put('pin', '1234');
  await db.flush();
  await db.backup(at('backups'), { link: false });
  await db.close();
  const names = namesIn(at('backups'));
  const owners = names.filter((name) => !earlier.includes(name)).map((name) => statSync(join(at('backups'), name)).uid);
  expect(new Set(owners)).toEqual(new Set([uid]));
});

it.runIf(hasPosix()).each([0o600, 0o640])('a replaced file keeps its mode %i', async (mode) => {
  const directory = temporaryDirectory();
  const path = join(directory, 'file');
  writeFileSync(path, '');
  chmodSync(path, mode);
  const file = await OutputFile.create(path);
  await file.commit().finally(() => file.dispose());
  expect(modeOf(path)).toBe(mode);
  runBlocking(replaceTextSteps(realDisk().fs, directory, 'file', 'text'));
  expect(modeOf(path)).toBe(mode);
  replaceFiles([{ path, text: 'certificate', isPrivate: false }]);
  expect(modeOf(path)).toBe(mode);
});

it.each([
  [0o755, 0o644, 1, 0o666],
  [0o700, 0o644, 1, 0o600],
  [0o755, 0o600, 1, 0o600],
  [0o750, 0o644, 1, 0o660],
  [0o755, 0o640, 1, 0o660],
  [0o750, 0o640, 2, 0o600],
])('a directory %i and a file %i of group 1 allow a copy in group %i the mode %i', (directory, file, gid, mode) => {
  const limit = limitOfCopies({ mode: directory, uid: 1, gid: 1 }, { mode: file, uid: 1, gid: 1 });
  expect(limitedMode(0o666, gid, limit)).toBe(mode);
});

describe.runIf(hasPosix())('the key files of a target', () => {
  it('keep their owner and mode when they are changed or repaired', async () => {
    const { env, db, at } = await workdirWith(0o755);
    const [from, to] = ['a1'.repeat(32), 'b2'.repeat(32)];
    await db.backup(at('target'), { backupKey: from });
    const paths = [at('target/NOKV-KEY'), at(`target/${BACKUPS_NAME}`)] as const;
    for (const path of paths) {
      // No usual umask gives this mode.
      chmodSync(path, 0o646);
      if (process.geteuid?.() === 0) chownSync(path, 1234, 1234);
    }
    const accesses = (): unknown[] => paths.map((path) => env.fs.accessOf?.(path));
    const before = accesses();
    await changeKeyWith(env, at('target'), { from, to });
    expect(accesses()).toEqual(before);
    rmSync(paths[0]);
    await db.backup(at('target'), { backupKey: to });
    expect(accesses()).toEqual(before);
    await db.close();
  });
});

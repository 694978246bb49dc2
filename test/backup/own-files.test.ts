/** A backup shares no file with its database or with a restore, and leaves the database its reserve. */

import { linkSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { listWith } from '../../src/backup/list-backups.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { openDb } from '../../src/library/embedded/open.js';
import { LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import { MemFs, type MemFsOptions } from '../../src/tools/sim/env/mem-fs.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { BACKUPS, openOn, restoredRows, rowsOf, TARGET_KINDS } from './backup-fixture.js';

const FILES = `${BACKUPS}/files`;
const RESERVE_BYTES = 256 * 1024;

/** A database with tables, a sealed value-log segment and an open one. */
async function filled(disk: MemFsOptions = {}) {
  const { db, env } = await openOn(new MemFs(disk), 1, { memtableBytes: 1 << 20, valueLogFileBytes: 65_536 });
  for (let i = 0; i < 90; i++) await db.put(`k${i}`, `${i}.`.repeat(400));
  await db.compact();
  return { db, env, fs: env.fs, rows: rowsOf(db) };
}

/** Damages every table and segment below a directory in place. */
function rotAll(fs: MemFs, directory: string): void {
  const paths = fs.paths().filter((path) => path.startsWith(directory) && /\.(sst|vlog)$/.test(path));
  expect(paths.length).toBeGreaterThan(1);
  for (const path of paths) fs.rot(path, 100, 1);
}

/** Turns the whole files of the backup into hard links, as release 0.10.0 made them. Returns their total size. */
function linkToDatabase(fs: MemFs): number {
  let bytes = 0;
  for (const name of fs.list(FILES).filter((one) => !one.endsWith('.part'))) {
    const stored = Buffer.from(fs.readFile(`${FILES}/${name}`));
    const source = fs.paths().find((path) => path.startsWith('/db/') && stored.equals(fs.peek(path)!));
    fs.remove(`${FILES}/${name}`);
    fs.link(source!, `${FILES}/${name}`);
    bytes += stored.length;
  }
  return bytes;
}

it.each([false, true])('survives damage to the database and to a restore (reflinks: %s)', async (hasReflinks) => {
  const { db, env, fs, rows } = await filled({ hasReflinks });
  expect((await db.backup(BACKUPS)).linkedBytes > 0).toBe(hasReflinks);
  expect(await restoredRows(fs.crashClone(LOSE_UNSYNCED))).toEqual(rows);
  expect(await db.backup('/whole', { link: false })).toMatchObject({ linkedBytes: 0 });
  await restoreWith(env, BACKUPS, '/restored');
  for (const directory of ['/db/', '/restored/']) rotAll(fs, directory);
  expect(await verifyWith(env, BACKUPS)).toMatchObject({ isSound: true });
  expect(await restoredRows(fs)).toEqual(rows);
});

describe('a hard link of an earlier backup', () => {
  it.each([
    [{}, false],
    [{}, true],
    [{ isWindows: true }, false],
  ])('is replaced by a copy on the disk %o (quick: %s)', async (disk, quick) => {
    const { db, fs, rows } = await filled(disk);
    await db.backup(BACKUPS);
    const [names, copiedBytes] = [fs.list(FILES), linkToDatabase(fs)];
    expect(await db.backup(BACKUPS, { quick })).toMatchObject({ newFiles: 0, replacedFiles: 0, copiedBytes });
    expect(await db.backup(BACKUPS, { quick })).toMatchObject({ copiedBytes: 0 });
    expect(fs.list(FILES)).toEqual(names);
    rotAll(fs, '/db/');
    for (const id of [1, 2]) expect(await restoredRows(fs, id)).toEqual(rows);
  });

  it.each(['sst', 'vlog'])('names the database if the .%s file is corrupt', async (kind) => {
    const { db, env, fs } = await filled();
    await db.backup(BACKUPS);
    linkToDatabase(fs);
    const file = `${FILES}/${fs.list(FILES).find((name) => name.endsWith(kind))}`;
    fs.rot(file, 100, 1);
    const error = { code: 'NOKV_CORRUPTION', file: expect.stringMatching(/^\/db\//) as string };
    await expect(db.backup(BACKUPS)).rejects.toMatchObject(error);
    expect(listWith(env, BACKUPS)).toHaveLength(1);
    expect(fs.stat(file)).toBeDefined();
  });

  it('stays if it leads to a snapshot of the target, and not to the database', async () => {
    const { db, fs } = await filled();
    await db.backup(BACKUPS);
    for (const name of fs.list(FILES)) fs.link(`${FILES}/${name}`, `/${name}`);
    expect(await db.backup(BACKUPS)).toMatchObject({ copiedBytes: 0 });
  });

  it('is replaced on the real disk', async () => {
    const [root, env] = [temporaryDirectory(), createNodeEnv({ log: SILENT_LOG })];
    await using db = await openDb(env, join(root, 'db'), {});
    await db.put('a', '1');
    await db.backup(join(root, 'backups'));
    const tableIn = (folder: string): string =>
      join(root, folder, String(env.fs.list(join(root, folder)).find((name) => name.endsWith('.sst'))));
    const [table, stored] = [tableIn('db'), tableIn('backups/files')];
    expect(statSync(stored).nlink).toBe(1);
    rmSync(stored);
    linkSync(table, stored);
    await db.backup(join(root, 'backups'));
    expect([statSync(table).nlink, statSync(stored).nlink]).toEqual([1, 1]);
  });
});

describe('a disk with little more than the reserve', () => {
  const refusal = { code: 'NOKV_NO_SPACE', message: expect.stringContaining('reserve of the database') as string };

  it.each(TARGET_KINDS)('gets no file of a %s backup, and the database stays writable', async (_, key) => {
    const { db, fs } = await filled();
    fs.setCapacity(fs.usedBytes + RESERVE_BYTES + 45_000);
    await expect(db.backup(BACKUPS, key)).rejects.toMatchObject(refusal);
    expect(fs.operations().filter(({ op, path }) => op === 'write' && path.startsWith(FILES))).toEqual([]);
    await db.put('still', 'writable');
    fs.setCapacity(fs.usedBytes + RESERVE_BYTES + 150_000);
    expect(await db.backup(BACKUPS, key)).toMatchObject({ id: 1 });
  });

  it('keeps the hard links that it has no room to replace, and adds no backup', async () => {
    const { db, env, fs, rows } = await filled();
    await db.backup(BACKUPS);
    linkToDatabase(fs);
    fs.setCapacity(fs.usedBytes + RESERVE_BYTES + 45_000);
    await expect(db.backup(BACKUPS)).rejects.toMatchObject(refusal);
    fs.setCapacity(undefined);
    expect(listWith(env, BACKUPS)).toHaveLength(1);
    expect(await restoredRows(fs)).toEqual(rows);
  });

  it('is backed up to another disk that has room only for the copy', async () => {
    const { db, fs, rows } = await filled();
    const free = vi.spyOn(fs, 'freeBytes').mockImplementation((path) => (path === BACKUPS ? 200_000 : 10_000));
    await db.backup(BACKUPS);
    free.mockRestore();
    expect(await restoredRows(fs)).toEqual(rows);
  });

  it('is recognized as the disk of the target while another program fills it', async () => {
    const { db, fs } = await filled();
    let freeBytes = 0;
    vi.spyOn(fs, 'freeBytes').mockImplementation((path) => {
      if (path === BACKUPS) return (freeBytes = 10_000) + 120_000;
      return freeBytes || 250_000;
    });
    await expect(db.backup(BACKUPS)).rejects.toMatchObject(refusal);
  });

  it('takes reflinks', async () => {
    const { db, fs } = await filled({ hasReflinks: true });
    fs.setCapacity(fs.usedBytes + RESERVE_BYTES + 45_000);
    await expect(db.backup(BACKUPS, { link: false })).rejects.toMatchObject(refusal);
    expect((await db.backup(BACKUPS)).linkedBytes).toBeGreaterThan(45_000);
  });
});

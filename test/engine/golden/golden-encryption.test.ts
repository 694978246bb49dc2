/** The encrypted golden files open with this build, and with a program that knows only the documented format. */

import { describe, expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import type { Env } from '../../../src/base/env.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { createDbEnv, text } from '../db-fixture.js';
import { decryptTarget, decryptWorkdir, type Files } from './decrypt.js';
import { FULL_BACKUP_ROWS, GOLDEN_KEYS, goldenFilesOf, LOGGED_ROWS, WORKDIR_ROWS } from './encrypted-files.js';
import { diskOf, loadFiles } from './golden-disk.js';

const { encryptionKey, backupKey } = GOLDEN_KEYS;

async function rowsOf(env: Env, workdir: string, options = {}): Promise<object> {
  await using db = await openDb(env, workdir, options);
  const rows = Array.from(db.scan(), ({ key, value }) => [String(text(key)), text(value)] as const);
  return Object.fromEntries(rows);
}

async function expectBackups(env: Env, key: string | false): Promise<void> {
  expect((await verifyWith(env, '/backups', { backupKey: key })).damage).toEqual([]);
  const keys = { backupKey: key, encryptionKey: false } as const;
  await restoreWith(env, '/backups', '/full', { ...keys, id: 1 });
  await restoreWith(env, '/backups', '/latest', { ...keys, at: 'latest' });
  expect(await rowsOf(env, '/full')).toEqual(FULL_BACKUP_ROWS);
  expect(await rowsOf(env, '/latest')).toEqual(LOGGED_ROWS);
}

function diskWith(place: string, files: Files): Env {
  const env = createDbEnv();
  loadFiles(
    env.fs,
    Array.from(files, ([name, content]) => [`${place}/${name}`, content]),
  );
  return env;
}

describe('this build', () => {
  it('opens the workdir', async () => {
    expect(await rowsOf(diskOf('encrypted-1'), '/db', { encryptionKey })).toEqual(WORKDIR_ROWS);
  });

  it('restores the full backup and the log', () => expectBackups(diskOf('encrypted-1'), backupKey));
});

describe('a program that follows the format page', () => {
  it('turns the workdir into a plain one', async () => {
    const files = decryptWorkdir(goldenFilesOf('db'), Buffer.from(encryptionKey, 'hex'));
    const [, wal] = [...files].findLast(([name]) => name.endsWith('.wal')) ?? [];
    expect(wal?.subarray(-12, -8).toString()).toBe('SYNC');
    expect(await rowsOf(diskWith('/db', files), '/db')).toEqual(WORKDIR_ROWS);
  });

  it('turns the target into a plain one', async () => {
    const files = decryptTarget(goldenFilesOf('backups'), Buffer.from(backupKey, 'hex'));
    expect([...files.values()].some(({ length }) => length > 65_536)).toBe(true);
    files.set('NOKV-BACKUPS', Buffer.from('{"format":"nokv-backups","version":1}\n'));
    await expectBackups(diskWith('/backups', files), false);
  });
});

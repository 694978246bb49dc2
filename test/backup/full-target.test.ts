/** A prune of a directory in which no file can be created. */

import { describe, expect, it } from 'vitest';
import { recordName } from '../../src/backup/format.js';
import { pruneWith } from '../../src/backup/prune-backups.js';
import { checkTarget, locationOf, openTarget, type TargetOptions } from '../../src/backup/target/target.js';
import { verifyWith } from '../../src/backup/verify-backups.js';
import { IoError, LockedError } from '../../src/base/errors.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { createFile } from '../support/files.js';
import { BACKUPS, openOn, restoredRows, rowsOf, TARGET_KINDS } from './backup-fixture.js';
import { drive } from './log/log-fixture.js';

const inTarget = (fs: MemFs): string[] => fs.paths().filter((path) => path.startsWith(BACKUPS));

/** Refuses new files and locks in the target until `missing` of its files have been removed. */
function fill(fs: MemFs, missing: number): void {
  const countMax = inTarget(fs).length - missing;
  const mustHaveRoom = (op: string, path: string): void => {
    if (path.startsWith(BACKUPS) && inTarget(fs).length > countMax) throw new IoError({ op, path, errno: 'ENOSPC' });
  };
  const [open, lock] = [fs.open.bind(fs), fs.lockDirectory.bind(fs)];
  fs.open = (path, mode) => (mode === 'create' && mustHaveRoom('open', path), open(path, mode));
  fs.lockDirectory = (path) => (mustHaveRoom('lock', path), lock(path));
}

/** Returns a target with two backups that share no table, and a log of several chunks between them. */
async function twoBackups(keyed: TargetOptions) {
  const { db, env } = await openOn();
  await db.put('k', 'first');
  const follower = await db.followBackup(BACKUPS, keyed);
  for (let i = 0; i < 5; i++) {
    await drive(env.clock, follower.checkpoint());
    await db.put('k', String(i));
  }
  await db.compact();
  await db.backup(BACKUPS, keyed);
  await drive(env.clock, follower.stop());
  const rows = rowsOf(db);
  await db.close();
  return { env, fs: env.fs, rows };
}

describe.each(TARGET_KINDS)('a prune of a full directory that is %s', (_, keyed) => {
  it.each([1, 2, 4])('removes as much as any prune if the lock needs %i files to go', async (missing) => {
    const roomy = await twoBackups(keyed);
    const expected = await pruneWith(roomy.env, BACKUPS, 1, keyed);
    expect(expected.removedChunks).toBeGreaterThan(2);
    const { env, fs, rows } = await twoBackups(keyed);
    fill(fs, missing);
    expect(await pruneWith(env, BACKUPS, 1, keyed)).toEqual(expected);
    expect(inTarget(fs)).toEqual(inTarget(roomy.fs));
    expect(await verifyWith(env, BACKUPS, keyed)).toMatchObject({ isSound: true });
    expect(await restoredRows(fs, undefined, BACKUPS, keyed)).toEqual(rows);
  });

  it.each(['is running', 'has finished'])(
    'keeps a file that it was about to remove if a backup that may use it %s',
    async (state) => {
      const { env, fs } = await twoBackups(keyed);
      const files = fs.list(`${BACKUPS}/files`);
      const store = await openTarget(env, BACKUPS, keyed);
      await checkTarget(store);
      const record = fs.readFile(locationOf(store, recordName(1)));
      const open = fs.open.bind(fs);
      fill(fs, 4);
      fs.onOperation = ({ op, path }, when) => {
        if (op !== 'rename' || when !== 'after' || !path.includes('/files/')) return;
        fs.onOperation = undefined;
        fs.open = open;
        if (state === 'has finished') return createFile(fs, locationOf(store, recordName(3)), record);
        fs.lockDirectory = (workdir) => {
          throw new LockedError({ workdir, holder: 'a backup' });
        };
      };
      await expect(pruneWith(env, BACKUPS, 1, keyed)).rejects.toMatchObject({
        code: 'NOKV_LOCKED',
      });
      expect(fs.list(`${BACKUPS}/files`)).toEqual(files);
    },
  );
});

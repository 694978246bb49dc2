/** Tests the notes from which the doctor learns how far the backups of a workdir reach. */

import { chmodSync, mkdtempSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { backupWorkdir } from '../../src/backup/backups.js';
import { readTimeNote } from '../../src/backup/time-notes.js';
import { LAST_BACKUP_NAME, LAST_CHECKPOINT_NAME } from '../../src/engine/files/file-names.js';
import { open } from '../../src/index.js';
import type { Db } from '../../src/library/types/embedded.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { hasPosix } from '../support/requires.js';
import { BACKUPS, openOn } from './backup-fixture.js';
import { drive } from './log/log-fixture.js';

function notesOf(db: Db, { fs }: SimEnv, other = {}): (number | undefined)[] {
  const of = { workdir: '/db', database: db.parts.tree.manifest.identity, ...other };
  return [readTimeNote(fs, of, LAST_BACKUP_NAME), readTimeNote(fs, of, LAST_CHECKPOINT_NAME)];
}

it('notes a full backup, for this database alone, and keeps the note over an open', async () => {
  const { db, env } = await openOn();
  expect(notesOf(db, env)).toEqual([undefined, undefined]);
  const { createdMs } = await db.backup(BACKUPS);
  await db.close();
  const next = await openOn(env.fs, 2);
  expect(notesOf(next.db, env)).toEqual([createdMs, undefined]);
  expect(notesOf(next.db, env, { database: 'another' })).toEqual([undefined, undefined]);
});

it('writes nothing to the workdir of a read-only database', async () => {
  const { db, env } = await openOn();
  await db.close();
  const before = env.fs.list('/db');
  const reader = await openOn(env.fs, 2, { readOnly: true });
  expect(await reader.db.backup(BACKUPS)).toMatchObject({ id: 1 });
  expect(env.fs.list('/db')).toEqual(before);
});

it.runIf(hasPosix('file modes'))(
  'creates the directory of the notes as open as the workdir, whatever the umask of the backup job',
  async () => {
    const home = realpathSync(mkdtempSync(join(tmpdir(), 'nokv-notes-')));
    onTestFinished(() => rmSync(home, { recursive: true }));
    const workdir = join(home, 'db');
    await (await open(workdir)).close();
    chmodSync(workdir, 0o755);
    const umask = process.umask(0o077);
    await backupWorkdir(workdir, join(home, 'backups')).finally(() => process.umask(umask));
    expect(readdirSync(join(workdir, 'changes'))).toEqual([LAST_BACKUP_NAME]);
    expect(statSync(join(workdir, 'changes')).mode & 0o777).toBe(0o755);
  },
);

it.each(['open', 'sync', 'rename'] as const)('completes backups while %s fails for the notes', async (op) => {
  const { db, env } = await openOn();
  env.fs.injectFault({ op, path: 'changes/last-', errno: 'EIO', times: Infinity });
  expect(await db.backup(BACKUPS)).toMatchObject({ id: 1 });
  const follower = await db.followBackup(BACKUPS);
  await drive(env.clock, follower.stop());
  expect(follower.stats()).toMatchObject({ errors: 0, checkpointMs: expect.any(Number) });
  expect(notesOf(db, env)).toEqual([undefined, undefined]);
});

it('follows the checkpoints of a follower, up to its last one', async () => {
  const { db, env } = await openOn();
  const follower = await db.followBackup(BACKUPS);
  await drive(env.clock, follower.checkpoint());
  await drive(env.clock, env.clock.sleep(60_000));
  expect(env.clock.nowMs() - (notesOf(db, env)[1] ?? 0)).toBeLessThan(10_000);
  await db.put('a', 'b');
  await drive(env.clock, follower.stop());
  expect(notesOf(db, env)[1]).toBe(follower.stats().checkpointMs);
});

/** Backups and exports leave their syncs to other threads. */

import { expect, it } from 'vitest';
import { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { BACKUPS, openOn, restoredRows, rowsOf, TARGET_KINDS } from './backup-fixture.js';

it.each([
  ['a writer', false, true],
  ['a reader', true, true],
  ['a reader without hard links', true, false],
])('%s makes no blocking sync for a backup or an export', async (_name, readOnly, hasHardLinks) => {
  const writer = await openOn(new MemFs({ hasHardLinks }));
  await writer.db.put('flushed', 'v'.repeat(20_000));
  await writer.db.flush();
  await writer.db.put('logged', '1');
  const { db, env } = readOnly ? await openOn(writer.env.fs.killClone(), 2, { readOnly }) : writer;
  const blocked: string[] = [];
  // The syncs of the database's own files have their own tests.
  env.fs.onHostSync = (path) => {
    if (!path.startsWith('/db')) blocked.push(path);
  };
  for (const [kind, keyed] of TARGET_KINDS) await db.backup(`${BACKUPS}/${kind}`, keyed);
  expect(await db.exportTables({}, '/exported/tables')).toHaveLength(1);
  expect(blocked).toEqual([]);
  for (const [kind, keyed] of TARGET_KINDS) {
    expect(await restoredRows(env.fs, 1, `${BACKUPS}/${kind}`, keyed)).toEqual(rowsOf(db));
  }
  await db.close();
  await writer.db.close();
});

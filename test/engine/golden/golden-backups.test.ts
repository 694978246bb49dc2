/** Backups that older builds wrote are restored with all their data, and new backups can be added beside them. */

import { expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { verifyWith } from '../../../src/backup/verify-backups.js';
import { openDb } from '../../../src/library/embedded/open.js';
import { text } from '../db-fixture.js';
import { diskOf } from './golden-disk.js';

it('backups of format version 1 are restored, and a new one can be added', async () => {
  const env = diskOf('backups-1');
  expect((await verifyWith(env, '/backups')).damage).toEqual([]);
  await restoreWith(env, '/backups', '/first', { id: 1 });
  await using first = await openDb(env, '/first');
  expect([...first.scan({ prefix: 'key-' })]).toHaveLength(10);
  expect(text(first.get('key-00'))).toBe('first 0');
  expect(text(first.get('large'))).toBe('L'.repeat(100));
  expect(text(first.get('managed', { version: 15 }))).toBe('ten');
  await restoreWith(env, '/backups', '/second');
  await first.put('key-03', 'back');
  const { id } = await first.backup('/backups');
  expect(id).toBe(3);
});

it('the second of them has a segment in pieces', async () => {
  const env = diskOf('backups-1');
  expect(env.fs.list('/backups/files').filter((name) => name.endsWith('.part'))).not.toEqual([]);
  await restoreWith(env, '/backups', '/second', { id: 2 });
  await using second = await openDb(env, '/second');
  expect(text(second.get('key-00'))).toBe('second');
  expect(second.get('key-01')).toBeUndefined();
  expect(text(second.get('large too'))).toBe('M'.repeat(100));
});

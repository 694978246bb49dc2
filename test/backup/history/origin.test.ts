import { expect, it } from 'vitest';
import { OriginNote } from '../../../src/backup/history/origin.js';
import { removeDirectorySteps } from '../../../src/backup/restore/restore-directory.js';
import { runBlocking } from '../../../src/base/files/sync-steps.js';
import { createDbEnv } from '../../engine/db-fixture.js';

it('a follower that stops does not create its deleted workdir again', async () => {
  const { fs } = createDbEnv(1);
  const note = new OriginNote(fs, '/db', 'identity');
  await note.write({ ancestors: [] });
  await note.advance({ kind: 'stopped', chain: 'c', sequence: 1 });
  expect(note.read()?.forkPoint).toEqual({ kind: 'stopped', chain: 'c', sequence: 1 });
  runBlocking(removeDirectorySteps(fs, '/db'));
  await note.advance({ kind: 'stopped', chain: 'c', sequence: 2 });
  expect(fs.stat('/db')).toBeUndefined();
});

/**
 * A workdir may hold the user's files, also in subdirectories whose names NoKV uses itself. No clean-up deletes them.
 */

import { expect, it } from 'vitest';
import { RUN_NOTE_NAME } from '../../../src/backup/log/run-note.js';
import { openDb } from '../../../src/engine/db.js';
import { initWorkdir, rollBackWorkdir } from '../../../src/tools/migrate/migrate-workdir.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { during, envOn, MEMBER, serve, WORKDIR } from '../../tools/migrate/standalone-db.js';

function create({ fs }: SimEnv, directory: string, names: readonly string[]): void {
  fs.makeDirectory(`${WORKDIR}/${directory}`);
  for (const name of names) fs.open(`${WORKDIR}/${directory}/${name}`, 'create').close();
}

it('an open deletes only its own orphaned files from changes/', async () => {
  const env = envOn(1);
  const own = ['00007.wal', 'ingest-9.sst', 'index.json.tmp', RUN_NOTE_NAME];
  create(env, 'changes', ['42.bugfix.md', ...own]);
  await (await openDb(env, WORKDIR, {})).close();
  expect(env.fs.list(`${WORKDIR}/changes`)).toEqual(['42.bugfix.md']);
});

it.each([
  ['incoming', ['17-0.sst', 'system-000001.sst']],
  ['outgoing', ['rows-000001.sst']],
  ['corrupt', ['00007.sst', '00008.vlog']],
  ['raft', ['00009.rlog']],
])('a migration, a store and a rollback delete only their own files from %s/', async (directory, own) => {
  const env = envOn(1);
  const newEnv = (): SimEnv => envOn(2, env.fs, env.clock);
  await (await openDb(env, WORKDIR, {})).close();
  create(env, directory, ['orders.csv', ...own]);
  await during(env, initWorkdir(newEnv, WORKDIR, MEMBER));
  const store = await during(env, serve(newEnv()));
  await during(env, store.close());
  await during(env, rollBackWorkdir(newEnv, WORKDIR));
  expect(env.fs.list(`${WORKDIR}/${directory}`)).toEqual(['orders.csv']);
});

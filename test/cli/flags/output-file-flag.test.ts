/** No flag that names an output file can damage a database or a backup target. */

import { readdirSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { WORKDIR_KEY_NAMES } from '../../../src/base/files/marker-names.js';
import { RAFT_DIRECTORY } from '../../../src/base/record-log/raft-log-files.js';
import { ownerOfPath } from '../../../src/cli/io/stored-path.js';
import BenchYcsb from '../../../src/commands/bench/ycsb.js';
import Doctor from '../../../src/commands/doctor.js';
import Export from '../../../src/commands/export.js';
import KeyCreate from '../../../src/commands/key/create.js';
import RecoverPlan from '../../../src/commands/recover/plan.js';
import Shell from '../../../src/commands/shell.js';
import * as names from '../../../src/engine/files/file-names.js';
import { open } from '../../../src/index.js';
import { runInProcess as run } from '../../commands/support/in-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const REFUSED = { status: 2, stderr: expect.stringMatching(/belongs\s+to\s+the\s+(database|backups)/) as string };

async function stage() {
  const home = temporaryDirectory();
  const [workdir, backups] = [join(home, 'db'), join(home, 'backups')];
  const db = await open(workdir);
  await db.put('a', '1');
  await db.backup(backups).finally(() => db.close());
  return { home, workdir, backups };
}

it('refuses the names of a database and of a backup target, also through a link', async () => {
  const { home, workdir, backups } = await stage();
  symlinkSync(workdir, join(home, 'link'), 'junction');
  const paths = [
    ...readdirSync(workdir).map((name) => join(workdir, name)),
    ...['00099.wal', 'raft/x', 'vlog/bucket-000/00099.vlog', 'MODE.json'].map((name) => join(workdir, name)),
    ...['000001.backup', '000002.backup', 'files/x'].map((name) => join(backups, name)),
    join(home, 'link', 'CURRENT'),
  ];
  for (const path of paths) expect(await run(Export, ['-w', workdir, '-o', path]), path).toMatchObject(REFUSED);
  // A workdir may lie among the user's files.
  for (const path of [join(workdir, 'rows.jsonl'), join(home, 'CURRENT')]) {
    expect((await run(Export, ['-w', workdir, '-o', path])).status).toBe(0);
    expect(readFileSync(path, 'utf8')).toBe('{"key":"a","value":"1"}\n');
  }
});

it('guards the output files of the other commands', async () => {
  const { home, workdir } = await stage();
  const path = join(workdir, 'CURRENT');
  const bench = ['-w', join(home, 'bench'), '--records=1', '--operations=1', '--workloads=C'];
  expect(await run(Doctor, ['-w', workdir, '--bundle', path])).toMatchObject(REFUSED);
  expect(await run(KeyCreate, ['--out', join(workdir, '00099.wal')])).toMatchObject(REFUSED);
  expect(await run(RecoverPlan, ['--lost-stores=2', '--out', path])).toMatchObject(REFUSED);
  expect(await run(Shell, ['-w', workdir, '--exec', 'count', '--history', path])).toMatchObject(REFUSED);
  for (const flag of ['--csv', '--html']) expect(await run(BenchYcsb, [...bench, flag, path])).toMatchObject(REFUSED);
});

it('knows every name that the engine uses in a workdir', async () => {
  const { workdir } = await stage();
  const others: unknown[] = [names.BACKUPS_NAME, names.ORIGIN_NAME, names.LAST_BACKUP_NAME, names.LAST_CHECKPOINT_NAME];
  const fixed = Object.entries(names).flatMap(([id, name]) =>
    /_(NAME|DIRECTORY)$/.test(id) && !others.includes(name) ? [name as string] : [],
  );
  const numbered = [names.manifestName(7), names.walName(7), names.tableName(7)];
  const staged = `${names.stagedPrefix({ member: 'a'.repeat(16), stagedMs: 1 }, 1)}1.sst`;
  const all = [...fixed, ...numbered, ...WORKDIR_KEY_NAMES, RAFT_DIRECTORY, staged, `x${names.SET_ASIDE_SUFFIX}`];
  expect(all.filter((name) => ownerOfPath(join(workdir, name)) === undefined)).toEqual([]);
});

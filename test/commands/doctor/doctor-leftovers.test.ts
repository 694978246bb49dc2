/** What the doctor says about the remains of a rejoin, and about an index whose backfill has stopped. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text/shell-word.js';
import Doctor from '../../../src/commands/doctor.js';
import IndexRebuild from '../../../src/commands/index/rebuild.js';
import { open } from '../../../src/index.js';
import type { Diagnosis, Finding } from '../../../src/tools/diagnose/checks/diagnosis.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess } from '../support/in-process.js';

async function findingsOf(workdir: string): Promise<readonly Finding[]> {
  const { stdout } = await runInProcess(Doctor, ['--workdir', workdir, '--json']);
  return (JSON.parse(stdout) as { data: Diagnosis }).data.findings;
}

async function workdirWith(files: readonly string[]): Promise<string> {
  const workdir = temporaryDirectory();
  await (await open(workdir)).close();
  for (const file of files) {
    mkdirSync(join(workdir, file, '..'), { recursive: true });
    writeFileSync(join(workdir, file), '');
  }
  return workdir;
}

it('advises deleting the folder of a rejoin, but not a folder that only has such a name', async () => {
  const old = ['MODE.json', '00002.sst', '00003.sst.set-aside'].map((name) => `set-aside-1/${name}`);
  const workdir = await workdirWith([...old, 'set-aside-12/notes']);
  expect(await findingsOf(workdir)).toMatchObject([
    {
      id: 'set-aside-files',
      evidence: [expect.stringContaining('set-aside-1')],
      advice: expect.stringMatching(/delete.*key/i),
    },
    { id: 'foreign-files', evidence: [expect.stringContaining('set-aside-12/notes')] },
  ]);
});

it('advises finishing a rejoin that has moved only some files', async () => {
  const workdir = await workdirWith(['set-aside-partial/MODE.json']);
  expect(await findingsOf(workdir)).toMatchObject([{ id: 'rejoin-unfinished', severity: 'error' }]);
});

it.each(['building', 'rebuilding'])('finds an index that was left %s, and its command finishes it', async (state) => {
  const workdir = temporaryDirectory();
  {
    await using db = await open(workdir);
    const users = await db.define('users', {});
    await users.batch(Array.from({ length: 3000 }, (_, i) => ({ type: 'put', key: `u${i}`, value: { city: i } })));
    const controller = new AbortController();
    const options = { signal: controller.signal, onProgress: () => controller.abort(new Error('stopped')) };
    if (state === 'rebuilding') await users.index('city', { fields: ['city'] });
    const backfill =
      state === 'building' ? users.index('city', { fields: ['city'], ...options }) : users.rebuild(options);
    await expect(backfill).rejects.toThrow('stopped');
    // The process that has the workdir open may still be at work.
    expect(await findingsOf(workdir)).toMatchObject([{ id: 'index-unfinished', severity: 'note', commands: [] }]);
  }
  expect(await findingsOf(workdir)).toMatchObject([
    {
      id: 'index-unfinished',
      severity: 'warning',
      evidence: [expect.stringContaining(`city of users is ${state}`)],
      commands: [`nokv index rebuild city --collection users --workdir ${shellWord(workdir)}`],
    },
  ]);
  await runInProcess(IndexRebuild, ['city', '--collection', 'users', '--workdir', workdir]);
  expect(await findingsOf(workdir)).toEqual([]);
});

/** Runs the start script of the backup page as it is written, with a real application. */

import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import { ROOT, RUN_JS, runAsync } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasPosix } from '../support/requires.js';
import { blocksOf } from './markdown.js';

const APPLICATION = `
const [workdir, target] = process.argv.slice(1);
require(${JSON.stringify(join(ROOT, 'entry/index.cjs'))}).open(workdir).then(async (db) => {
  await db.followBackup(target, { fullBackupEveryMs: 24 * 3_600_000 });
  const rows = await db.count();
  await db.put('start ' + rows, '');
  await db.close();
  console.log(rows);
});`;

it.runIf(hasPosix())('begins empty only when told to, and only if there is no backup', async () => {
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  const script = blocksOf('docs/operations/backups.md').find(({ code }) => code.startsWith('#!'));
  writeFileSync(at('start.sh'), script?.code ?? 'exit 99');
  writeFileSync(at('nokv'), `#!/bin/sh\nexec "${process.execPath}" "${RUN_JS}" "$@"\n`, {
    mode: 0o755,
  });
  const workdir = at('my data');
  const start = async (target: string, FIRST_START?: string) => {
    const places = [workdir, at(target)];
    const { status, stdout, stderr } = await runAsync(
      'sh',
      [at('start.sh'), ...places, process.execPath, '-e', APPLICATION, ...places],
      { PATH: `${directory}${delimiter}${process.env['PATH']}`, FIRST_START },
    );
    expect(stderr).not.toContain('warning');
    return status === 0 ? `${stdout.trim().split('\n').at(-1)} rows` : `status ${status}`;
  };
  const loseWorkdir = (): void => rmSync(workdir, { recursive: true });

  mkdirSync(at('mount point'));
  expect([await start('mount point'), await start('backups')]).toEqual(['status 3', 'status 3']);
  expect(await start('backups', 'yes')).toBe('0 rows');
  expect(await start('backups')).toBe('1 rows');
  loseWorkdir();
  expect(await start('backups')).toBe('2 rows');
  loseWorkdir();
  expect(await start('backups', 'yes')).toBe('3 rows');
  loseWorkdir();
  for (const name of readdirSync(at('backups'))) {
    if (name.endsWith('.backup')) writeFileSync(join(at('backups'), name), 'junk');
  }
  expect(await start('backups', 'yes')).toBe('status 6');
  expect(existsSync(join(workdir, 'CURRENT'))).toBe(false);
});

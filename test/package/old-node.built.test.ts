/** What a user of an older Node sees. A preload changes the versions that the process reports. */

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { ROOT } from '../commands/support/spawn.js';

const MESSAGE = 'Error: Cannot load nokv: it needs Node 26 or later; this is v24.1.0\n';

function inNode24(args: readonly string[], versions: object = {}) {
  const preload = `Object.defineProperties(process, {
    version: { value: 'v24.1.0' },
    versions: { value: { ...process.versions, node: '24.1.0', ...${JSON.stringify(versions)} } },
  });`;
  const flags = ['--import', `data:text/javascript,${encodeURIComponent(preload)}`];
  return spawnSync(process.execPath, [...flags, ...args], { cwd: ROOT, encoding: 'utf8' });
}

it.each(['nokv', 'nokv/client', 'nokv/config', 'nokv/keyv', 'nokv/level'])('%s names the required version', (name) => {
  const { status, stderr } = inNode24(['--input-type=module', '-e', `import '${name}'`]);
  expect([status, stderr]).toEqual([1, expect.stringContaining(MESSAGE)]);
});

it('the library for bundlers names the required version', () => {
  expect(inNode24(['dist/index.js']).stderr).toContain(MESSAGE);
});

it('the command prints only the required version', () => {
  expect(inNode24(['bin/run.js', '--version'])).toMatchObject({ status: 1, stdout: '', stderr: MESSAGE });
});

it('scripts/setup.mjs names the required version', () => {
  const stderr = 'NoKV needs Node 26 or later, but this is v24.1.0.\n';
  expect(inNode24(['scripts/setup.mjs'])).toMatchObject({ status: 1, stderr });
});

it.each(['bun', 'deno', 'electron'])('the library loads in %s, whichever Node it reports', (name) => {
  expect(inNode24(['entry/index.cjs'], { [name]: '1.0.0' })).toMatchObject({ status: 0, stderr: '' });
});

it('refuses another runtime whose engine is too old', () => {
  const program = `delete Map.prototype.getOrInsertComputed; require('nokv')`;
  const { status, stderr } = inNode24(['-e', program], { electron: '30.0.0' });
  expect([status, stderr]).toEqual([1, expect.stringContaining('this runtime lacks')]);
});

/**
 * The command line for a user whose shell is unknown: a user id that the passwd file does not list, and any user of
 * Windows.
 */

import { expect, it } from 'vitest';
import { nokv } from '../commands/support/spawn.js';

const PRELOAD = `const os = process.getBuiltinModule('node:os');
delete process.env.HOME;
delete process.env.SHELL;
os.userInfo = os.homedir = () => { throw new Error('uv_os_get_passwd returned ENOENT'); };`;

it('runs without a home directory and without a shell', () => {
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PRELOAD)}` };
  expect(nokv(['get', '--help'], env)).toMatchObject({ status: 0, stderr: '' });
});

const AS_WINDOWS = `${PRELOAD}
os.platform = () => 'win32';
process.getBuiltinModule('node:child_process').execSync = (command) => console.error(command);`;

it('starts no PowerShell to find the shell on Windows', () => {
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(AS_WINDOWS)}` };
  expect(nokv(['--version'], env)).toMatchObject({ status: 0, stderr: '' });
});

/** The command line under a user id that the passwd file does not list, for which Node's lookups of the user throw. */
import { expect, it } from 'vitest';
import { nokv } from './spawn.js';

const PRELOAD = `const os = process.getBuiltinModule('node:os');
delete process.env.HOME;
delete process.env.SHELL;
os.userInfo = os.homedir = () => { throw new Error('uv_os_get_passwd returned ENOENT'); };`;

it('runs without a home directory and without a shell', () => {
  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(PRELOAD)}` };
  expect(nokv(['get', '--help'], env)).toMatchObject({ status: 0, stderr: '' });
});

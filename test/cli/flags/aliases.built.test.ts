/** The former name of a flag behaves like the current one, and the help shows only the current one. */

import { beforeAll, expect, it } from 'vitest';
import { nokv } from '../../commands/support/in-thread.js';
import type { Run } from '../../commands/support/spawn.js';
import { suiteDirectory } from '../../env/temp-directory.js';

const base = suiteDirectory();

function run(line: string, env: Record<string, string> = {}): Run {
  return nokv(
    line.split(' ').map((word) => word.replace(/^\.\//, `${base}/`)),
    env,
  );
}

beforeAll(() => {
  expect(run('put a 1 -w ./db --create').status).toBe(0);
  expect(run('backup create -w ./db --to ./backups').status).toBe(0);
  expect(run('config init --config ./topology.json').status).toBe(0);
});

it.each([
  ['backup list --from ./backups', '--from', '--backups'],
  ['largest -w ./db --limit 1', '--limit', '--top'],
  ['config explain --config ./topology.json --store=2', '--store', '--store-id'],
])('%s prints the same with %s and %s', (line, name, alias) => {
  const current = run(line);
  expect(current).toMatchObject({ status: 0, stderr: '' });
  expect(run(line.replace(name, alias))).toEqual(current);
});

it('an alias overrides the variable, and cannot be combined with the current name', () => {
  const explain = 'config explain --config ./topology.json';
  expect(run(`${explain} --store-id 2`, { NOKV_STORE_ID: '9' }).status).toBe(0);
  expect(run(`${explain} --store-id 2 --store 3`).status).toBe(2);
});

it('NOKV_STORE, which names the target of an admin command, does not say which store a node is', () => {
  const { stderr } = run('serve -w ./node', { NOKV_STORE: '1' });
  expect(stderr).toContain('Missing required flag store');
});

it('the help groups the commands by task and hides former names', () => {
  const titles = run('--help').stdout.match(/^[A-Z]+$/gm);
  expect(titles?.join(' ')).toBe('VERSION USAGE DATA SERVE CLUSTER DIAGNOSE FILES DEVELOP');
  expect(run('serve --help').stdout).not.toContain('--store-id');
  expect(run('migrate verify --help').stdout).not.toContain('--cluster');
});

/** A flag has one name, apart from the Go system's name for it, which the help does not show. */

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
])('%s takes %s, but not %s', (line, name, other) => {
  expect(run(line)).toMatchObject({ status: 0, stderr: '' });
  expect(run(line.replace(name, other)).status).toBe(2);
});

it("the Go system's name overrides the variable, and cannot be combined with the other name", () => {
  const status = 'migrate status -w ./db';
  expect(run(`${status} --timeout 2s`, { NOKV_TIMEOUT: 'never' }).status).toBe(0);
  expect(run(`${status} --timeout 2s --wait 3s`).status).toBe(2);
});

it('NOKV_STORE, which names the target of an admin command, does not say which store a node is', () => {
  const { stderr } = run('serve -w ./node', { NOKV_STORE: '1' });
  expect(stderr).toContain('Missing required flag store');
});

it('the help groups the commands by task and hides aliases', () => {
  const titles = run('--help').stdout.match(/^[A-Z]+$/gm);
  expect(titles?.join(' ')).toBe('VERSION USAGE DATA SERVE CLUSTER DIAGNOSE FILES DEVELOP');
  expect(run('serve --help').stdout).not.toContain('--store-id');
});

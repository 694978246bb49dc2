/** Tests the input that a command takes from environment variables and from the files that its flags name. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { readSecretFile } from '../../../src/cluster/config/secret-file.js';
import { shellHome } from '../../commands/support/in-shell.js';
import { RUN_JS, runNode } from '../../commands/support/spawn.js';

const { home, run } = shellHome();

beforeAll(async () => {
  const rows = '{"key":"a","value":"1"}\n{"key":"b","value":"2"}\n';
  writeFileSync(join(home, 'rows'), rows);
  expect((await run('nokv import rows -w db')).status).toBe(0);
});

describe('a boolean variable', () => {
  it('is read by its meaning', async () => {
    expect((await run('NOKV_KEYS_ONLY=On nokv scan -w db')).stdout).toBe('a\nb\n');
    expect((await run('NOKV_KEYS_ONLY=off nokv scan -w db')).stdout).toContain('1');
  });

  it('is refused if its value is unknown, unless the flag overrides it', async () => {
    const refused = await run('NOKV_REDIS_PROTECTED_MODE=enabled nokv redis --addr none');
    expect(refused.status).toBe(2);
    expect(refused.stderr).toContain('Cannot read NOKV_REDIS_PROTECTED_MODE');
    expect((await run('NOKV_KEYS_ONLY=maybe nokv scan -w db --keys-only')).stdout).toBe('a\nb\n');
  });

  it('does not conflict with an exclusive flag if it is off', async () => {
    const { stderr } = await run('NOKV_JOIN=off nokv pd --init');
    expect(stderr).toContain('there is no workdir');
  });
});

describe('an ambiguous variable', () => {
  it('is refused, with the name of the right one', async () => {
    const refused = await run('NOKV_TO=./restored nokv export -w db');
    expect(refused).toMatchObject({ status: 2, stdout: '' });
    expect(refused.stderr).toMatch(/Cannot apply NOKV_TO.*NOKV_TO_KEY/s);
  });

  it("gives way to the flag's own variable, and to the flag", async () => {
    const own = await run('NOKV_TO=a NOKV_TO_KEY=b nokv count -w db');
    expect(own.stdout).toBe('1\n');
    expect(own.stderr).toContain('NOKV_TO_KEY selects rows');
    const flag = await run('NOKV_TO=a NOKV_RESTORE_TO=a nokv count -w db --to c');
    expect(flag).toEqual({ status: 0, stdout: '2\n', stderr: '' });
  });
});

it('the variable of a repeatable flag is a list', async () => {
  const { stderr } = await run('NOKV_PD_PEERS=2=127.0.0.1:1,2=127.0.0.1:2 nokv pd -w pd');
  expect(stderr).toContain('two members have the same id');
});

describe('a pipe instead of a file', () => {
  it('can supply options', async () => {
    const line = 'nokv put k v -w db --options <(echo "no_such_option = 1")';
    expect((await run(line, 'bash')).stderr).toContain('unknown option "no_such_option"');
  });

  it('may be a socket on standard input', () => {
    const args = [RUN_JS, 'put', 'k', 'v', '-w', join(home, 'db'), '--options', '/dev/stdin'];
    expect(runNode(args, {}, { input: 'no_such_option = 1' }).stderr).toContain('unknown option');
  });

  it('can supply a topology', async () => {
    const line = 'nokv config init && cat raft_config.json | nokv config validate --config /dev/stdin';
    expect((await run(line)).status).toBe(0);
  });

  it('is refused if it never ends', async () => {
    const { stderr } = await run('yes | nokv put k v -w db --options /dev/stdin');
    expect(stderr).toContain('more than 1 MiB');
  });
});

describe('a secret file', () => {
  it.each([
    ['LF', Buffer.from('BZh-pass\n')],
    ['a byte order mark and CRLF', Buffer.from('\uFEFFBZh-pass\r\n')],
    ['UTF-16LE', Buffer.from('\uFEFFBZh-pass\r\n', 'utf16le')],
    ['UTF-16BE', Buffer.from('\uFEFFBZh-pass\r\n', 'utf16le').swap16()],
  ])('may be saved with %s', (_name, bytes) => {
    writeFileSync(join(home, 'saved'), bytes);
    expect(readSecretFile(join(home, 'saved'))).toBe('BZh-pass');
  });

  it('stops a migration to a local cluster before it changes the workdir', async () => {
    const { stderr } = await run('NOKV_SECRET_FILE=saved nokv migrate run -w db --dry-run');
    expect(stderr).toContain('Cannot use a secret for a cluster on this machine');
  });

  it.each(['serve --store-id 1', 'pd'])('stops "%s" if it gives no clear secret', async (node) => {
    // Without --init a node that got past the secret would fail with another error.
    const start = `nokv ${node} -w node`;
    const errorOf = async (line: string): Promise<string> => (await run(line)).stderr;
    expect(await errorOf(`echo | ${start} --secret-file /dev/stdin`)).toContain('is empty');
    expect(await errorOf(`NOKV_SECRET_FILE=absent ${start}`)).toContain('absent');
    const both = `echo one | NOKV_SECRET=two NOKV_SECRET_FILE=/dev/stdin ${start}`;
    expect(await errorOf(both)).toContain('--secret and --secret-file differ');
  });
});

/** The users of `nokv user` and `nokv role` in real Redis gateways. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { exchange, RedisProcess } from '../support/redis-process.js';

spawnOnce('user remove');

const PASSWORD = 'the-password';
const LOGIN = `AUTH app ${PASSWORD}`;
const ask = (port: number, ...lines: string[]): Promise<string> => exchange(port, `${lines.join('\r\n')}\r\n`);

/** Adds the user `app`, and closes the default user. Returns a function that runs further commands. */
function addUsers(home: string, env: Record<string, string>) {
  const run = (line: string) => nokv(line.split(' '), env);
  writeFileSync(join(home, 'password'), PASSWORD);
  const lines = [
    'role add app',
    'role grant app a: --access read-write',
    `user add app --role app --new-password-file ${join(home, 'password')}`,
    'user add default --no-password',
  ];
  for (const line of lines) expect(run(line), line).toMatchObject({ status: 0 });
  return run;
}

it('a workdir keeps its users, also through a repair and a migration', async () => {
  const home = temporaryDirectory();
  const [workdir, auditFile] = [join(home, 'data'), join(home, 'audit.log')];
  expect(nokv(['put', 'b', '1', '--create', '-w', workdir]).status).toBe(0);
  const run = addUsers(home, { NOKV_WORKDIR: workdir });
  const repaired = join(home, 'repaired');
  expect(run(`repair --out ${repaired}`).status).toBe(0);
  const { port } = await RedisProcess.start(workdir, ['--audit-log', auditFile]);
  expect(await ask(port, 'GET b', LOGIN, 'SET a:1 1', 'GET b')).toMatch(/^-NOAUTH.*\s+\+OK\s+\+OK\s+-NOPERM/);
  expect(run('user list').stdout).toMatch(/^app +1 +app/m);
  expect(run('user remove app')).toMatchObject({
    status: 5,
    stderr: expect.stringContaining('ACL DELUSER') as string,
  });
  expect(readFileSync(auditFile, 'utf8')).toContain('"event":"audit: denied","user":"app"');

  const local = run(`migrate run -w ${repaired} --home ${join(home, 'cluster')} --dry-run`);
  expect(local.stderr).toContain('it has Redis users');
  expect(run(`migrate init -w ${repaired}`).status).toBe(0);
  const [nodePort, redisPort] = (await freePorts(2)) as [number, number];
  const [cluster, secret] = [`127.0.0.1:${nodePort}`, { NOKV_SECRET: 'the secret of the cluster' }];
  const flags = ['--store', '1', '--addr', cluster, '--redis-addr', `127.0.0.1:${redisPort}`];
  await new NokvProcess(['serve', '-w', repaired, ...flags], secret).printed('serves at');
  expect(await ask(redisPort, 'GET b', LOGIN, 'SET a:1 1')).toMatch(/^-NOAUTH.*\s+\+OK\s+\+OK/);
  expect(nokv(['user', 'remove', 'app', '--cluster', cluster], secret).status).toBe(0);
  expect(await ask(redisPort, LOGIN)).toMatch(/^-WRONGPASS/);
});

it('the gateway of a store and a separate one enforce the users of the cluster, also in worker threads', async () => {
  const home = temporaryDirectory();
  const [nodePort, redisPort] = (await freePorts(2)) as [number, number];
  const [cluster, secret] = [`127.0.0.1:${nodePort}`, { NOKV_SECRET: 'the secret of the cluster' }];
  const flags = ['--store', '1', '--addr', cluster, '--redis-addr', `127.0.0.1:${redisPort}`];
  await new NokvProcess(['serve', '--init', '-w', join(home, 'data'), ...flags], secret).printed('serves at');
  const run = addUsers(home, { ...secret, NOKV_CLUSTER: cluster });
  const separate = await RedisProcess.start({ cluster }, [], secret);
  // The loop outlasts the time slices of the leader and of the gateway.
  const slow = `EVAL "for i = 1, 1e7 do end return {redis.acl_check_cmd('get', 'b'), redis.call('incr', KEYS[1])}" 1 a:n`;
  for (const port of [redisPort, separate.port]) {
    const replies = await ask(port, 'GET b', LOGIN, slow, slow, `EVAL "return redis.call('get', 'b')" 0`);
    expect(replies).toMatch(/^-NOAUTH.*\s+\+OK\s+(\*2\s+\$-1\s+:\d\s+){2}-ERR ACL failure in script/);
  }
  const own = { NOKV_USER: 'app', NOKV_PASSWORD_FILE: join(home, 'password') };
  expect(run('role grant app --all-keys --access read-write').status).toBe(0);
  const plain = await RedisProcess.start({ cluster }, ['--default-user-only'], {
    ...own,
    NOKV_REDIS_PASSWORD: 'shared',
  });
  expect(await ask(plain.port, 'GET a:n', 'AUTH shared', 'GET a:n', LOGIN)).toMatch(
    /^-NOAUTH.*\s+\+OK\s+\$1\s+4\s+-WRONGPASS/,
  );
  expect(run('user remove app').status).toBe(0);
  expect(await ask(redisPort, LOGIN)).toMatch(/^-WRONGPASS/);
  await expect.poll(() => ask(separate.port, LOGIN), { timeout: 60_000, interval: 300 }).toMatch(/^-WRONGPASS/);
});

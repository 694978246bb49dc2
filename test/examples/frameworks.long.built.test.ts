/**
 * Runs the Fastify and BullMQ examples as their READMEs describe. In the checkout, `import 'nokv'` resolves to the
 * build.
 */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { NokvProcess } from '../commands/support/nokv-process.js';
import { RedisProcess } from '../commands/support/redis-process.js';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

function startServer(workdir: string) {
  const program = [join(ROOT, 'examples/fastify/server.mjs')];
  return new NokvProcess([], { DATA_DIR: workdir, PORT: '0' }, { program });
}

const urlOf = async (server: NokvProcess) => (await server.line()).replace('Listening on ', '');

async function answerOf(url: string, body?: object): Promise<unknown[]> {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  };
  const response = await fetch(url, body === undefined ? {} : post);
  return [response.status, await response.json()];
}

it('runs the Fastify example through a restart that overlaps', async () => {
  const workdir = temporaryDirectory();
  const ada = { name: 'ada', email: 'ada@example.com' };
  const first = startServer(workdir);
  const users = `${await urlOf(first)}/users`;
  const second = startServer(workdir);
  await second.printed('waiting for the workdir lock');
  expect(await answerOf(users, ada)).toEqual([201, ada]);
  expect(await answerOf(users, { ...ada, name: 'grace' })).toEqual([
    409,
    { field: 'email', message: 'ada@example.com is taken' },
  ]);
  expect(await answerOf(users, ada)).toMatchObject([409, { field: 'name' }]);
  expect(await first.end('SIGTERM')).toBe(0);
  expect(await answerOf(`${await urlOf(second)}/users/ada`)).toEqual([200, ada]);
  expect(await answerOf(`${await urlOf(second)}/users/grace`)).toMatchObject([404, {}]);
});

it('runs the BullMQ example through a crash of the gateway', async () => {
  const workdir = temporaryDirectory();
  const linesOf = (command: string, { port }: RedisProcess): string[] => {
    const program = join(ROOT, 'examples/bullmq/jobs.mjs');
    const { status, stdout, stderr } = runNode([program, command], { REDIS_PORT: `${port}` });
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    return stdout.trimEnd().split('\n');
  };
  const gateway = await RedisProcess.start(workdir);
  expect(linesOf('add', gateway)).toEqual(['Queued 3 jobs']);
  gateway.signal('SIGKILL');
  await gateway.ended();
  // On a slow machine, the retry may overtake the last job.
  expect(linesOf('work', await RedisProcess.start(workdir)).sort()).toEqual([
    'Retrying grace: the mail server is busy',
    'Sent to ada',
    'Sent to edsger',
    'Sent to grace',
  ]);
});

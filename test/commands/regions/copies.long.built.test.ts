/** What the commands say about a slow copy of a region, at their time limit and after Ctrl-C. */

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';

async function run(...args: string[]): Promise<NokvProcess> {
  const command = new NokvProcess(args);
  await command.ended;
  return command;
}

it('migrate expand leaves a copy running, and regions shows it', async () => {
  const base = temporaryDirectory();
  const workdir = join(base, 'data');
  const [db, random] = [await open(workdir), new Prng(1)];
  const value = Uint8Array.from({ length: 2 ** 20 }, () => random.below(256));
  for (let i = 0; i < 60; i++) await db.put(`photo:${i}`, value);
  await db.close();
  const [first = '', second = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  await run('migrate', 'init', '--workdir', workdir);
  const serve = (...args: string[]) => new NokvProcess(['serve', ...args]).printed('serves at');
  const [, receiver] = await Promise.all([
    serve('--workdir', workdir, '--addr', first, '--snapshot-rate', '1MiB'),
    serve('--workdir', join(base, 'second'), '--store', '2', '--addr', second, '--join'),
  ]);
  const expand = ['migrate', 'expand', '--cluster', first, '--store', `2@${second}`];

  const limited = new NokvProcess(expand, { NOKV_WAIT: '1s' });
  expect(await limited.ended).toBe(7);
  expect(limited.stderr).toMatch(/store 2 has no complete copy yet[^]*without --wait/);
  const regions = await run('regions', '--cluster', first);
  expect(regions.stdout).toMatch(/^REGION +FROM +TO +COPY\n1 +1 +2 +.* of ~60\.\d MiB/m);
  expect(JSON.parse((await run('regions', '--cluster', first, '--json')).stdout)).toMatchObject({
    data: { snapshots: [{ region: 1, from: 1, to: 2, problem: '' }] },
  });

  await receiver.end('SIGKILL');
  const waiting = new NokvProcess([...expand, '--store', '3@127.0.0.1:1']);
  await waiting.printed('the copy to store 2 does not advance: store 2 does not answer');
  expect(await waiting.end('SIGINT')).toBe(130);
  expect(waiting.stderr).toContain(
    'The copy of region 1 to store 2 goes on in the cluster. The copy to store 3 has not begun.',
  );
});

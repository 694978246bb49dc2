/** Runs the nightly job of the manual as it is written, and the flags that it uses. */

import { rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { delimiter, join } from 'node:path';
import { expect, it } from 'vitest';
import type * as Nokv from '../../src/index.js';
import { ROOT, RUN_JS, runAsync } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { hasPosix } from '../support/requires.js';
import { blocksOf } from './markdown.js';

const { open, restoreBackup } = createRequire(import.meta.url)(join(ROOT, 'entry/index.cjs')) as typeof Nokv;
const backup = (...args: string[]) => runAsync(process.execPath, [RUN_JS, 'backup', ...args]);

it.runIf(hasPosix())('succeeds from the first night after a restore, but not without backups', async () => {
  const directory = temporaryDirectory();
  const at = (name: string): string => join(directory, name);
  const script = blocksOf('docs/operations/verify-backups.md').find(({ code }) => code.startsWith('#!'));
  writeFileSync(at('nightly.sh'), script?.code ?? 'exit 99');
  writeFileSync(at('nokv'), `#!/bin/sh\nexec "${process.execPath}" "${RUN_JS}" "$@"\n`, {
    mode: 0o755,
  });
  const nightly = () =>
    runAsync('sh', [at('nightly.sh'), at('backups')], {
      PATH: `${directory}${delimiter}${process.env['PATH']}`,
    });
  expect((await nightly()).status).toBe(3);

  const first = await open(at('data'));
  await (await first.followBackup(at('backups'))).checkpoint();
  await first.put('a', '1');
  await first.close();
  rmSync(at('data'), { recursive: true });
  await restoreBackup(at('backups'), at('data'), { at: 'latest' });
  await using db = await open(at('data'));
  const follower = await db.followBackup(at('backups'));
  await follower.checkpoint();
  expect(await nightly()).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('removed 0 backups'),
  });

  await db.put('b', '2');
  await db.backup(at('backups'));
  await follower.checkpoint();
  expect(await nightly()).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('equal, 2 rows'),
  });
});

it('reports a lag, and previews a prune', async () => {
  const directory = temporaryDirectory();
  const from = ['--from', join(directory, 'backups')];
  await using db = await open(join(directory, 'data'));
  for (const key of ['a', 'b']) await db.put(key, '').then(() => db.backup(join(directory, 'backups')));

  expect(await backup('verify', ...from, '--max-lag', '1ms')).toMatchObject({
    status: 4,
    stdout: expect.stringMatching(/^BEHIND/),
    stderr: expect.stringContaining('but --max-lag is 1ms'),
  });
  const { stdout } = await backup('verify', ...from, '--max-lag', '1h', '--json');
  expect(JSON.parse(stdout)).toMatchObject({ data: { is_sound: true, lag: { is_recent: true } } });
  expect((await backup('prune', ...from)).status).toBe(2);
  expect((await backup('prune', ...from, '--keep', '1', '--dry-run')).stdout).toMatch(
    /^would remove 1 backup, .*; 1 would be left\nids: 1\n$/,
  );
  expect((await backup('prune', ...from, '--keep', '1', '--keep-within', '1h')).stdout).toMatch(
    /^removed 0 backups.*2 left/,
  );
});

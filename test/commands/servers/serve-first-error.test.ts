/** The first error of `nokv serve` says how to start a single node. The commands change `process.exitCode`. */

import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { shellWord } from '../../../src/base/text/shell-word.js';
import Serve from '../../../src/commands/serve.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess } from '../support/in-process.js';

async function errorOf(...argv: string[]): Promise<string> {
  const { status, stderr } = await runInProcess(Serve, argv);
  expect(status).toBe(2);
  return stderr;
}

it('prints the whole command with the given flags, quoted for a shell', async () => {
  const base = temporaryDirectory();
  const workdir = join(base, "Jo's $new");
  const text = await errorOf('--workdir', workdir, '--addr=127.0.0.1:0');
  // On Windows, the quoting depends on the shell that runs the tests.
  const quoted = process.platform === 'win32' ? shellWord(workdir) : `'${base}/Jo'\\''s $new'`;
  expect(text).toContain(`: nokv serve --workdir ${quoted} --addr=127.0.0.1:0 --store 1 --init\n`);
  expect(text).toContain('nokv cluster up');
  expect(existsSync(workdir)).toBe(false);
});

it('adds only the flags that are missing', async () => {
  expect(await errorOf()).toContain(': nokv serve --workdir ./store-1 --store 1 --init\n');
  expect(await errorOf('--store=2', '--init')).toContain(': nokv serve --store=2 --init --workdir ./store-2\n');
});

it.each(['--secret', '--requirepass'])('does not repeat %s', async (flag) => {
  const text = await errorOf('-w', temporaryDirectory(), flag, "it's-confidential-enough");
  expect(text).toContain('add --store 1 --init');
  expect(text).not.toContain('confidential');
});

it.each(['--join', '--peer=2=127.0.0.1:1', '--pd=127.0.0.1:1', '--config=c.json'])(
  'suggests no new cluster with %s',
  async (flag) => {
    expect(await errorOf('-w', temporaryDirectory(), flag)).not.toContain('--init');
  },
);

it('suggests no new cluster in a workdir that holds files', async () => {
  const workdir = temporaryDirectory();
  writeFileSync(join(workdir, 'CURRENT'), '');
  expect(await errorOf('-w', workdir)).not.toContain('--init');
});

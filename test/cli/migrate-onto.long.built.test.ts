/** A directory becomes a cluster with nodes that wait elsewhere, and ask for a secret. */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, describe, expect, it } from 'vitest';
import { cleanEnv, nokv, RUN_JS } from './spawn.js';
import { freePort } from '../ports.js';

const base = mkdtempSync(join(tmpdir(), 'nokv-onto-'));
const secretFile = join(base, 'the secret');
const workdir = join(base, 'data');
const children: ChildProcess[] = [];

/** Resolves with the first line that has the text. */
async function start(
  text: string,
  env: object,
  ...args: string[]
): Promise<[ChildProcess, string]> {
  const child = spawn(process.execPath, [RUN_JS, ...args], {
    env: { ...cleanEnv(), ...env },
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  children.push(child);
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.includes(text)) return [child, line];
  }
  throw new Error(`${args.join(' ')} has ended`);
}

afterAll(() => {
  for (const child of children) child.kill('SIGKILL');
  rmSync(base, { recursive: true, force: true });
});

describe('nokv migrate run --nodes', () => {
  it('guards the first node with the secret of the others, and says how to start it again', async () => {
    writeFileSync(secretFile, 'word\n');
    expect(nokv(['put', 'a', 'old', '--create', '-w', workdir]).status).toBe(0);
    const [first, second] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const joining = ['--workdir', join(base, 'two'), '--store-id=2', `--addr=${second}`, '--join'];
    await start('serves at', { NOKV_SECRET: 'word' }, 'serve', ...joining);
    const target = ['-w', workdir, '--addr', first, '--nodes', second];
    const unknown = nokv(['migrate', 'run', ...target]);
    expect(unknown.status).toBe(2);
    expect(unknown.stderr).toContain('hint: Give the secret of the cluster');
    const known = [...target, '--secret-file', secretFile];
    const [running, line] = await start('start ', {}, 'migrate', 'run', ...known);
    expect(line).toContain(`nokv serve --workdir ${workdir} `);
    expect(line).toContain(` --secret-file '${secretFile}'`);
    for (const address of [first, second]) {
      expect(nokv(['get', 'a', '--cluster', address]).stderr).toContain('asks for a secret');
      const read = nokv(['get', 'a', '--cluster', address, '--secret-file', secretFile]);
      expect(read.stdout).toBe('old');
    }
    // The first node reloads the file of the secret, like any other.
    writeFileSync(secretFile, 'word\n--- also accept ---\nnext\n');
    running.kill('SIGHUP');
    await expect
      .poll(() => nokv(['get', 'a', '--cluster', first, '--secret', 'next']).stdout)
      .toBe('old');
    // A removed store still belongs to its cluster.
    const removal = ['--addr', first, '--store', '2', '--secret-file', secretFile];
    expect(nokv(['migrate', 'remove-peer', ...removal]).status).toBe(0);
    const other = join(base, 'other');
    expect(nokv(['put', 'a', '1', '--create', '-w', other]).status).toBe(0);
    const onto = ['--nodes', second, '--secret-file', secretFile];
    const refused = nokv(['migrate', 'run', '-w', other, ...onto]);
    expect(refused.stderr).toContain('belongs to a cluster already');
    expect(nokv(['get', 'a', '-w', other]).stdout).toBe('1');
    const ended = new Promise((resolve) => running.once('exit', resolve));
    running.kill('SIGINT');
    expect(await ended).toBe(0);
  });
});

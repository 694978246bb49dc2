/** A directory becomes a cluster with nodes that wait elsewhere, and ask for a secret. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePort } from '../../support/ports.js';
import { nokv } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';

const base = suiteDirectory();
const secretFile = join(base, 'the secret');
const workdir = join(base, 'data');

describe('nokv migrate run --nodes', () => {
  it('guards the first node with the secret of the others, and says how to start it again', async () => {
    writeFileSync(secretFile, 'word\n');
    expect(nokv(['put', 'a', 'old', '--create', '-w', workdir]).status).toBe(0);
    const [first, second] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
    const joining = ['--workdir', join(base, 'two'), '--store-id=2', `--addr=${second}`, '--join'];
    await new NokvProcess(['serve', ...joining], { NOKV_SECRET: 'word' }).line('serves at');
    const target = ['-w', workdir, '--addr', first, '--nodes', second];
    const unknown = nokv(['migrate', 'run', ...target]);
    expect(unknown.status).toBe(2);
    expect(unknown.stderr).toContain('hint: Give the secret of the cluster');
    const known = [...target, '--secret-file', secretFile];
    const running = new NokvProcess(['migrate', 'run', ...known]);
    const line = await running.line('start ');
    expect(line).toContain(`nokv serve --workdir ${workdir} `);
    expect(line).toContain(` --secret-file '${secretFile}'`);
    for (const address of [first, second]) {
      expect(nokv(['get', 'a', '--cluster', address]).stderr).toContain('asks for a secret');
      const read = nokv(['get', 'a', '--cluster', address, '--secret-file', secretFile]);
      expect(read.stdout).toBe('old');
    }
    // The first node reloads the file of the secret, like any other.
    writeFileSync(secretFile, 'word\n--- also accept ---\nnext\n');
    running.child.kill('SIGHUP');
    await expect.poll(() => nokv(['get', 'a', '--cluster', first, '--secret', 'next']).stdout).toBe('old');
    // A removed store still belongs to its cluster.
    const removal = ['--addr', first, '--store', '2', '--secret-file', secretFile];
    expect(nokv(['migrate', 'remove-peer', ...removal]).status).toBe(0);
    const other = join(base, 'other');
    expect(nokv(['put', 'a', '1', '--create', '-w', other]).status).toBe(0);
    const onto = ['--nodes', second, '--secret-file', secretFile];
    const refused = nokv(['migrate', 'run', '-w', other, ...onto]);
    expect(refused.stderr).toContain('belongs to a cluster already');
    expect(nokv(['get', 'a', '-w', other]).stdout).toBe('1');
    expect(await running.end('SIGINT')).toBe(0);
  });
});

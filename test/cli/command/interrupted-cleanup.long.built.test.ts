/** What a command leaves behind when a signal arrives while it waits for a node that hangs. */

import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, vi } from 'vitest';
import { open } from '../../../src/index.js';
import { NokvProcess } from '../../commands/support/nokv-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { hasPosix } from '../../support/requires.js';

/** Writes 40 MiB, which is much more than a client reads ahead. */
async function writeRows(workdir: string): Promise<void> {
  const db = await open(workdir);
  for (let i = 0; i < 160; i++) await db.put(`photo:${i}`, Buffer.alloc(2 ** 18, 'x'));
  await db.close();
}

const addresses = async (count: number): Promise<string[]> =>
  (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
const serve = (...args: string[]) => new NokvProcess(['serve', ...args]).printed('serves at');

describe.runIf(hasPosix('signals'))('while a node hangs', () => {
  it('export removes its partial file', async () => {
    const [workdir, out] = [join(temporaryDirectory(), 'data'), temporaryDirectory()];
    await writeRows(workdir);
    await new NokvProcess(['migrate', 'init', '--workdir', workdir]).ended;
    const [address = ''] = await addresses(1);
    const node = await serve('--workdir', workdir, '--addr', address);
    const flags = ['--cluster', address, '--out', join(out, 'rows'), '--rate-limit', '16MiB'];
    const exporting = new NokvProcess(['export', ...flags]);
    const size = (): number => readdirSync(out).map((name) => statSync(join(out, name)).size)[0]!;
    await vi.waitUntil(() => size() > 0, { timeout: 60_000, interval: 5 });
    node.child.kill('SIGSTOP');
    // The export waits for the node once it has written the pages that it had received.
    let before = 0;
    await vi.waitUntil(() => before === (before = size()), { timeout: 60_000, interval: 1000 });
    expect(await exporting.end('SIGINT')).toBe(130);
    expect(readdirSync(out)).toEqual([]);
  });

  it('migrate run shuts its own node down in order', async () => {
    const base = temporaryDirectory();
    const workdir = join(base, 'data');
    await writeRows(workdir);
    const [first = '', second = ''] = await addresses(2);
    const place = ['--workdir', join(base, 'second'), '--store', '2', '--addr', second];
    const receiver = await serve(...place, '--join');
    const flags = ['--workdir', workdir, '--addr', first, '--nodes', second, '--let-everybody-in'];
    const migrating = await new NokvProcess(['migrate', 'run', ...flags]).printed('serve it');
    receiver.child.kill('SIGSTOP');
    await migrating.printed('copy it to store 2');
    // The node serves a client, while the command waits for the store that hangs.
    expect(await new NokvProcess(['put', '--cluster', first, 'key', 'value']).ended).toBe(0);
    await migrating.end('SIGTERM');
    expect(readdirSync(workdir).filter((name) => name.startsWith('LOCK'))).toEqual([]);
  });
});

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePort } from '../../support/ports.js';
import { nokvAsync, spawnOnce } from '../support/in-thread.js';
import { NokvProcess, untilFileEnds } from '../support/nokv-process.js';
import { nodesOf, playgroundAt, writeClusterFile } from '../support/playground.js';
import type { Run } from '../support/spawn.js';

spawnOnce('regions transfer-leader', 'regions replace-peer', 'regions verify', 'stores rejoin');

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));
const shared = untilFileEnds();
let fourth: NokvProcess;
let cluster = '';
let moved = '';

const nokv = (...args: string[]): Promise<Run> => nokvAsync(args);

/** Starts store 4, and resolves once it is reachable. */
async function serve(address: string, ...flags: string[]): Promise<void> {
  const args = ['serve', '--workdir', join(base, 'four'), '--store-id=4', `--addr=${address}`];
  fourth = new NokvProcess([...args, ...flags], {}, shared);
  await fourth.line('serves at');
}

beforeAll(async () => {
  await writeClusterFile(home, 3);
  const up = await nokv('cluster', 'up', '--detach', '--home', home, '--json');
  expect(up).toMatchObject({ status: 0 });
  cluster = nodesOf(home)
    .map(({ address }) => address)
    .join(',');
});

describe('a node that is unknown to the cluster', () => {
  it('joins a running cluster, and is found again when it moves', async () => {
    expect((await nokv('put', 'a', '1', '--cluster', cluster)).status).toBe(0);
    const address = `127.0.0.1:${await freePort()}`;
    await serve(address, '--join');
    const waiting = await nokv('regions', '--cluster', address);
    expect(waiting.stdout).toMatch(/Waits to be added/);
    await fourth.end('SIGKILL');
    await serve(address);
    const place = ['--cluster', cluster, '--store', '4'];
    const unknown = await nokv('regions', 'add-peer', ...place);
    expect(unknown).toMatchObject({ status: 2 });
    expect(unknown.stderr).toContain('--addr HOST:PORT');
    const added = await nokv('regions', 'add-peer', ...place, '--addr', address);
    expect(added).toMatchObject({ status: 0, stderr: '' });
    expect(added.stdout).toContain('stores 1, 2, 3, 4');
    expect((await nokv('get', 'a', '--cluster', address)).stdout).toBe('1');
    await fourth.end('SIGKILL');
    moved = `127.0.0.1:${await freePort()}`;
    await serve(moved);
    // The store can lead only once the others reach it.
    const lead = ['regions', 'transfer-leader', '--cluster', cluster, '--store', '4'];
    let led = await nokv(...lead);
    // On a busy machine they may take longer to find it than the command waits.
    while (led.status === 7) led = await nokv(...lead);
    expect(led).toMatchObject({ status: 0, stderr: '' });
    expect((await nokv('put', 'a', '2', '--cluster', cluster)).status).toBe(0);
    const regions = await nokv('regions', '--cluster', cluster);
    expect(regions.stdout).toMatch(new RegExp(`${moved} +leader`));
    // One store leaves, and later replaces another one.
    const removed = await nokv('regions', 'remove-peer', '--cluster', cluster, '--store', '3');
    expect(removed.stdout).toContain('stores 1, 2, 4');
    const exchange = ['--cluster', cluster, '--store', '2', '--new-store', '3'];
    const replaced = await nokv('regions', 'replace-peer', ...exchange);
    expect(replaced).toMatchObject({ status: 0, stderr: '' });
    expect(replaced.stdout).toContain('stores 1, 3, 4');
  });

  it('rejoins with the command that its error names when it is corrupt', async () => {
    const workdir = join(base, 'four');
    const rejoin = ['stores', 'rejoin', '--workdir', workdir, '--cluster', cluster];
    expect((await nokv(...rejoin)).stderr).toContain('NOKV_LOCKED');
    await fourth.end('SIGKILL');
    writeFileSync(join(workdir, 'CURRENT'), 'garbage');
    const refused = await nokv('serve', '--workdir', workdir, '--store-id=4', `--addr=${moved}`);
    expect(refused.status).toBe(6);
    expect(refused.stderr).toContain('nokv stores rejoin --workdir');
    // The store may have been the leader, and the command refuses until the others have elected one.
    let rejoined = await nokv(...rejoin);
    while (/has no (leader|healthy majority)/.test(rejoined.stderr)) rejoined = await nokv(...rejoin);
    expect(rejoined.status).toBe(0);
    expect(rejoined.stdout).toContain(join(workdir, 'set-aside-1'));
    await serve(moved);
    let regions = '';
    while (!new RegExp(`${moved} +(follower|leader)`).test(regions)) {
      regions = (await nokv('regions', '--cluster', cluster)).stdout;
    }
    expect((await nokv('regions', 'verify', '--cluster', cluster)).status).toBe(0);
  });
});

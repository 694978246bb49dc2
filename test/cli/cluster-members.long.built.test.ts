import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { cleanEnv, type Run, RUN_JS } from './spawn.js';
import { freePort } from '../ports.js';
import { writeClusterFile } from './cluster-at-own-ports.js';

const base = mkdtempSync(join(tmpdir(), 'nokv-members-'));
const home = join(base, 'home');
const env = cleanEnv();
const nodes: ChildProcess[] = [];
let cluster = '';
let moved = '';

function nokv(...args: string[]): Promise<Run> {
  return new Promise((resolve) => {
    const child = execFile(process.execPath, [RUN_JS, ...args], { env }, (_, stdout, stderr) =>
      resolve({ status: child.exitCode, stdout, stderr }),
    );
    child.stdin?.end();
  });
}

/** Starts store 4, and resolves once it is reachable. */
async function serve(address: string, ...flags: string[]): Promise<ChildProcess> {
  const args = ['serve', '--workdir', join(base, 'four'), '--store-id=4', `--addr=${address}`];
  const child = spawn(process.execPath, [RUN_JS, ...args, ...flags], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  nodes.push(child);
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.includes('serves at')) return child;
  }
  throw new Error('it has ended');
}

async function kill(child: ChildProcess): Promise<void> {
  const ended = new Promise((resolve) => child.once('exit', resolve));
  child.kill('SIGKILL');
  await ended;
}

beforeAll(async () => {
  await writeClusterFile(home, 3);
  const up = await nokv('cluster', 'up', '--detach', '--home', home, '--json');
  expect(up).toMatchObject({ status: 0 });
  const ps = await nokv('cluster', 'ps', '--home', home, '--json');
  const { data } = JSON.parse(ps.stdout) as { data: { nodes: { address: string }[] } };
  cluster = data.nodes.map(({ address }) => address).join(',');
});

afterAll(async () => {
  for (const child of nodes) child.kill('SIGKILL');
  await nokv('cluster', 'down', '--yes', '--home', home);
  rmSync(base, { recursive: true, force: true });
});

describe('a node that is unknown to the cluster', () => {
  it('joins a running cluster, and is found again when it moves', async () => {
    expect((await nokv('put', 'a', '1', '--cluster', cluster)).status).toBe(0);
    const address = `127.0.0.1:${await freePort()}`;
    const first = await serve(address, '--join');
    const waiting = await nokv('regions', '--cluster', address);
    expect(waiting.stdout).toMatch(/Waits to be added/);
    await kill(first);
    const second = await serve(address);
    const place = ['--cluster', cluster, '--store', '4'];
    const unknown = await nokv('regions', 'add-peer', ...place);
    expect(unknown).toMatchObject({ status: 2 });
    expect(unknown.stderr).toContain('--addr HOST:PORT');
    const added = await nokv('regions', 'add-peer', ...place, '--addr', address);
    expect(added).toMatchObject({ status: 0, stderr: '' });
    expect(added.stdout).toContain('stores 1, 2, 3, 4');
    expect((await nokv('get', 'a', '--cluster', address)).stdout).toBe('1');
    await kill(second);
    moved = `127.0.0.1:${await freePort()}`;
    await serve(moved);
    // The store can lead only once the others reach it.
    const lead = ['regions', 'transfer-leader', '--cluster', cluster, '--to', '4'];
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
    const exchange = ['--cluster', cluster, '--store', '2', '--with', '3'];
    const replaced = await nokv('regions', 'replace-peer', ...exchange);
    expect(replaced).toMatchObject({ status: 0, stderr: '' });
    expect(replaced.stdout).toContain('stores 1, 3, 4');
  });

  it('rejoins with the command that its error names when it is corrupt', async () => {
    const workdir = join(base, 'four');
    const rejoin = ['stores', 'rejoin', '--workdir', workdir, '--cluster', cluster];
    expect((await nokv(...rejoin)).stderr).toContain('NOKV_LOCKED');
    await kill(nodes.at(-1) as ChildProcess);
    writeFileSync(join(workdir, 'CURRENT'), 'garbage');
    const refused = await nokv('serve', '--workdir', workdir, '--store-id=4', `--addr=${moved}`);
    expect(refused.status).toBe(6);
    expect(refused.stderr).toContain('nokv stores rejoin --workdir');
    // The store may have been the leader, and the command refuses until the others have elected one.
    let rejoined = await nokv(...rejoin);
    while (/has no (leader|healthy majority)/.test(rejoined.stderr))
      rejoined = await nokv(...rejoin);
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

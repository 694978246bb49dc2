import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Redis } from 'ioredis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { freePort, reserveDefaultPorts } from '../ports.js';

const PROGRAM = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const base = mkdtempSync(join(tmpdir(), 'nokv-up-'));
const homes = new Set<string>();

interface Ended {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface Node {
  readonly name: string;
  readonly pid: number | null;
  readonly address: string;
  readonly redis: string | null;
  readonly state: string;
}

function home(name: string): string {
  const path = join(base, name);
  homes.add(path);
  return path;
}

function start(...args: string[]): { child: ChildProcess; ended: Promise<Ended> } {
  const child = spawn(process.execPath, [PROGRAM, ...args], { cwd: base });
  let [stdout, stderr] = ['', ''];
  child.stdout.on('data', (text: Buffer) => (stdout += text.toString()));
  child.stderr.on('data', (text: Buffer) => (stderr += text.toString()));
  const ended = new Promise<Ended>((resolve) =>
    child.on('close', (status) => resolve({ status, stdout, stderr })),
  );
  return { child, ended };
}

const nokv = (...args: string[]): Promise<Ended> => start(...args).ended;

async function nodesOf(path: string): Promise<readonly Node[]> {
  const { stdout } = await nokv('cluster', 'ps', '--home', path, '--json');
  return (JSON.parse(stdout) as { data: { nodes: Node[] } }).data.nodes;
}

function listen(port: number): Promise<Server> {
  return new Promise((resolve) => {
    const server = createServer();
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

reserveDefaultPorts();

afterAll(() => {
  for (const path of homes) {
    spawnSync(process.execPath, [PROGRAM, 'cluster', 'down', '--yes', '--home', path]);
  }
  rmSync(base, { recursive: true, force: true });
});

describe('nokv cluster up', () => {
  it('runs until a signal comes, and stops its nodes then', async () => {
    const path = home('foreground');
    const { child, ended } = start('cluster', 'up', '--nodes', '1', '--home', path);
    await new Promise<void>((ready) => {
      child.stdout?.on('data', (text: Buffer) => {
        if (text.toString().includes('Ctrl-C')) ready();
      });
    });
    // Longer than a process stays that waits for nothing.
    expect((await nodesOf(path))[0]?.state).toBe('running');
    child.kill('SIGINT');
    expect(await ended).toMatchObject({ status: 0, stderr: expect.stringContaining('stopping') });
    expect((await nodesOf(path))[0]?.state).toBe('stopped');
  });

  it('ends when another command has stopped its nodes', async () => {
    const path = home('stopped');
    const { child, ended } = start('cluster', 'up', '--nodes', '1', '--home', path);
    await new Promise((ready) => child.stdout?.once('data', ready));
    await nokv('cluster', 'stop', '--home', path);
    expect((await ended).status).toBe(0);
  });

  it('starts several clusters concurrently, on separate ports', async () => {
    const paths = ['a', 'b', 'c'].map(home);
    const ups = await Promise.all(
      paths.map((path) => nokv('cluster', 'up', '--detach', '--nodes', '2', '--home', path)),
    );
    expect(ups.map(({ status, stderr }) => [status, stderr])).toEqual(paths.map(() => [0, '']));
    const nodes = (await Promise.all(paths.map(nodesOf))).flat();
    expect(nodes.map(({ state }) => state)).toEqual(nodes.map(() => 'running'));
    expect(new Set(nodes.map(({ address }) => address)).size).toBe(9);
  });

  it('starts one cluster if it is called several times concurrently', async () => {
    const path = home('twice');
    const up = ['cluster', 'up', '--detach', '--nodes', '2', '--home', path];
    const ups = await Promise.all([nokv(...up), nokv(...up), nokv(...up)]);
    expect(ups.map(({ status, stderr }) => [status, stderr])).toEqual(ups.map(() => [0, '']));
    const pids = (await nodesOf(path)).map(({ pid }) => pid);
    expect(pids).not.toContain(null);
  });

  it('keeps its ports and its size limit, and reports a port that was taken meanwhile', async () => {
    const path = home('kept');
    const up = ['cluster', 'up', '--detach', '--nodes', '1', '--home', path, '--maxmemory'];
    await nokv(...up, '5mb');
    expect((await nokv(...up, '6mb')).stderr).toContain('Cannot change --maxmemory');
    const [node] = await nodesOf(path);
    await nokv('cluster', 'stop', '--home', path);
    const server = await listen(Number(node?.address.split(':')[1]));
    const { status, stderr } = await nokv('cluster', 'start', '--home', path);
    server.close();
    expect([status, stderr]).toEqual([4, expect.stringContaining('Another program uses the port')]);
    expect((await nokv('cluster', 'start', '--home', path)).status).toBe(0);
    expect((await nodesOf(path))[0]?.address).toBe(node?.address);
    const redis = new Redis(`redis://${node?.redis}`);
    onTestFinished(() => redis.disconnect());
    expect(await redis.info('memory')).toContain('maxmemory:5242880');
  });

  it('finds a node again whose address has changed', async () => {
    const path = home('moved');
    await nokv('cluster', 'up', '--detach', '--home', path);
    await nokv('cluster', 'stop', 'node-2', '--home', path);
    const port = await freePort();
    const file = join(path, 'raft_config.json');
    const address = (await nodesOf(path))[1]?.address ?? '';
    writeFileSync(file, readFileSync(file, 'utf8').replace(address, `127.0.0.1:${port}`));
    // The node announces its address to the others, which have not reread their files.
    expect((await nokv('cluster', 'start', 'node-2', '--home', path)).status).toBe(0);
    expect((await nokv('cluster', 'health', '--wait', '20s', '--home', path)).status).toBe(0);
    await nokv('put', 'moved', 'yes', '--cluster', `127.0.0.1:${port}`);
    await nokv('cluster', 'stop', 'node-1', '--home', path);
    const read = await nokv('get', 'moved', '--cluster', `127.0.0.1:${port}`);
    expect(read.stdout).toBe('yes');
  });

  it('leaves a folder alone that holds other files', async () => {
    const path = join(base, 'other');
    mkdirSync(path);
    writeFileSync(join(path, 'letter.txt'), '');
    expect((await nokv('cluster', 'up', '--detach', '--home', path)).status).toBe(2);
    expect(readdirSync(path)).toEqual(['letter.txt']);
  });
});

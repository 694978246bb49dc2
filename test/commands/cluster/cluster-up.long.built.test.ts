import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePort, reserveClusterPorts } from '../../support/ports.js';
import { spawnOnce } from '../support/in-thread.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nodesOf } from '../support/playground.js';
import { nokvAsync, type Run } from '../support/spawn.js';

const base = suiteDirectory();
const homes = new Set<string>();

function home(name: string): string {
  const path = join(base, name);
  homes.add(path);
  return path;
}

const nokv = (...args: string[]): Promise<Run> => nokvAsync(args, {}, base);
const startUp = (path: string): NokvProcess =>
  new NokvProcess(['cluster', 'up', '--nodes', '1', '--home', path], {}, { cwd: base });

function listen(port: number): Promise<Server> {
  return new Promise((resolve) => {
    const server = createServer();
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

reserveClusterPorts();

afterAll(async () => {
  for (const path of homes) await nokv('cluster', 'down', '--yes', '--home', path);
});

describe('nokv cluster up', () => {
  it('runs until a signal comes, and stops its nodes then', async () => {
    const path = home('foreground');
    const up = await startUp(path).printed('Ctrl-C');
    // A process that lists the nodes takes longer than a command would keep running if it did not wait for a signal.
    spawnOnce('cluster ps');
    expect(nodesOf(path)[0]?.state).toBe('running');
    expect(await up.end('SIGINT')).toBe(0);
    expect(up.stderr).toContain('stopping');
    expect(nodesOf(path)[0]?.state).toBe('stopped');
  });

  it('ends when another command has stopped its nodes', async () => {
    const path = home('stopped');
    const up = startUp(path);
    await up.line();
    await nokv('cluster', 'stop', '--home', path);
    expect(await up.ended).toBe(0);
  });

  it('starts several clusters concurrently, on separate ports', async () => {
    const paths = ['a', 'b', 'c'].map(home);
    const ups = await Promise.all(
      paths.map((path) => nokv('cluster', 'up', '--detach', '--nodes', '2', '--home', path)),
    );
    expect(ups.map(({ status, stderr }) => [status, stderr])).toEqual(paths.map(() => [0, '']));
    const nodes = paths.flatMap(nodesOf);
    expect(nodes.map(({ state }) => state)).toEqual(nodes.map(() => 'running'));
    expect(new Set(nodes.map(({ address }) => address)).size).toBe(9);
  });

  it('starts one cluster if it is called several times concurrently', async () => {
    const path = home('twice');
    const up = ['cluster', 'up', '--detach', '--nodes', '2', '--home', path];
    const ups = await Promise.all([nokv(...up), nokv(...up), nokv(...up)]);
    expect(ups.map(({ status, stderr }) => [status, stderr])).toEqual(ups.map(() => [0, '']));
    const pids = nodesOf(path).map(({ pid }) => pid);
    expect(pids).not.toContain(null);
  });

  it('keeps its ports and its size limit, and reports a port that was taken meanwhile', async () => {
    const path = home('kept');
    const up = ['cluster', 'up', '--detach', '--nodes', '1', '--home', path, '--maxmemory'];
    await nokv(...up, '5mb');
    expect((await nokv(...up, '6mb')).stderr).toContain('Cannot change --maxmemory');
    const [node] = nodesOf(path);
    await nokv('cluster', 'stop', '--home', path);
    const server = await listen(Number(node?.address.split(':')[1]));
    const { status, stderr } = await nokv('cluster', 'start', '--home', path);
    server.close();
    expect([status, stderr]).toEqual([4, expect.stringContaining('Another program uses the port')]);
    expect((await nokv('cluster', 'start', '--home', path)).status).toBe(0);
    expect(nodesOf(path)[0]?.address).toBe(node?.address);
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
    const address = nodesOf(path)[1]?.address ?? '';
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

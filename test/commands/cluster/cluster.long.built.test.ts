import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv, spawnOnce } from '../support/in-thread.js';
import { nodesOf, playgroundAt, type PlaygroundNode, writeClusterFile } from '../support/playground.js';
import { outputOf, type Run } from '../support/spawn.js';

spawnOnce('config catalog', 'raft dump', 'regions add-peer', 'regions remove-peer');

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));

const run = (...args: string[]): Run => nokv(args);
const output = (...args: string[]): string => outputOf(run(...args));

beforeAll(() => writeClusterFile(home, 3));

describe('nokv cluster', () => {
  it('starts three nodes that keep a row when all of them are killed', () => {
    expect(output('cluster', 'up', '--detach', '--home', home)).toContain('cluster ready');
    const [first, second, third] = nodesOf(home) as [PlaygroundNode, PlaygroundNode, PlaygroundNode];
    expect([first.name, first.state, third.name]).toEqual(['node-1', 'running', 'node-3']);
    output('put', 'hello', 'world', '--cluster', first.address);
    for (const { pid } of [first, second, third]) process.kill(pid as number, 'SIGKILL');
    expect(run('cluster', 'health', '--home', home).status).toBe(4);
    output('cluster', 'start', '--home', home);
    expect(output('get', 'hello', '--cluster', third.address).trim()).toBe('world');
    expect(nodesOf(home).map(({ name, address }) => [name, address])).toEqual([
      ...[first, second, third].map(({ name, address }) => [name, address]),
      ['pd', expect.any(String)],
    ]);
  });

  it('shows its regions, live and from a directory', () => {
    const [first] = nodesOf(home) as [PlaygroundNode];
    expect(output('regions', '--cluster', first.address)).toMatch(/leader/);
    const stored = JSON.parse(output('regions', '--workdir', first.workdir, '--json')) as {
      data: { regions: { state: number; peers: object[] }[] };
    };
    expect(stored.data.regions).toMatchObject([{ state: 1, peers: [{}, {}, {}] }]);
    expect(output('raft', 'dump', '--workdir', first.workdir)).toMatch(/append region 1 term/);
    expect(run('check', '--workdir', first.workdir).status).toBe(0);
  });

  it('transfers leadership to another store', () => {
    const [first] = nodesOf(home) as [PlaygroundNode];
    const to = ['regions', 'transfer-leader', '--cluster', first.address, '--store'];
    for (const store of ['2', '3', '3']) output(...to, store);
    expect(output('regions', '--cluster', first.address)).toMatch(/leader/);
    expect(output(...to, '3')).toContain('store 3 leads already');
    const { status, stderr } = run(...to, '9');
    expect([status, stderr]).toEqual([2, expect.stringContaining('store 9 has no voter')]);
  });

  it('recognizes a node that has lost its disk', () => {
    output('cluster', 'stop', 'node-2', '--home', home);
    const node = nodesOf(home)[1] as PlaygroundNode;
    rmSync(node.workdir, { recursive: true });
    const { status, stderr } = run('cluster', 'start', 'node-2', '--home', home);
    expect([status, stderr]).toEqual([
      4,
      expect.stringContaining('node-2 has ended: Cannot start: the workdir is empty'),
    ]);
    expect(run('cluster', 'health', '--home', home).status).toBe(4);
  });

  it('gives that node a new replica on request', () => {
    const [first, second] = nodesOf(home) as [PlaygroundNode, PlaygroundNode];
    const cluster = ['--cluster', first.address];
    output('regions', 'transfer-leader', ...cluster, '--store', '1');
    expect(output('regions', 'remove-peer', ...cluster, '--store', '2')).toContain('stores 1, 3');
    const file = join(home, 'raft_config.json');
    output('config', 'catalog', '--config', file, '--store', '2', '--workdir', second.workdir);
    run('cluster', 'start', 'node-2', '--home', home);
    expect(output('regions', 'add-peer', ...cluster, '--store', '2')).toMatch(/stores .*2/);
    expect(run('cluster', 'health', '--wait', '10s', '--home', home).status).toBe(0);
    expect(output('get', 'hello', '--cluster', second.address)).toBe('world');
  });

  it('deletes nothing without --yes', () => {
    expect(run('cluster', 'down', '--home', home).status).toBe(2);
    expect(output('cluster', 'down', '--yes', '--home', home)).toContain('deleted');
    expect(run('cluster', 'ps', '--home', home).status).toBe(3);
  });
});

describe('nokv serve', () => {
  it('refuses two stores at one address', () => {
    const own = ['serve', '--workdir', join(base, 'own'), '--store-id', '1', '--init'];
    const addresses = ['--addr', '127.0.0.1:20160', '--peer', '2=127.0.0.1:20160'];
    const { status, stderr } = run(...own, ...addresses);
    expect([status, stderr]).toEqual([2, expect.stringContaining('two stores have the same address')]);
  });
});

describe('nokv config', () => {
  it('writes a topology, explains it, and reports the location of a mistake', () => {
    const file = join(base, 'raft_config.json');
    output('config', 'init', '--config', file);
    expect(output('config', 'validate', '--config', file)).toContain('3 stores');
    expect(output('config', 'explain', '--config', file, '--scope', 'docker')).toContain('docker_addr');
    expect(run('config', 'init', '--config', file).status).toBe(2);
    const workdir = join(base, 'one');
    const catalog = ['config', 'catalog', '--config', file, '--store', '1', '--workdir', workdir];
    expect(output(...catalog)).toBe(`${workdir} belongs to store 1\n`);
    expect(output(...catalog)).toBe(`${workdir} belongs to store 1\n`);
    expect(run('config', 'catalog', '--config', file, '--store', '9').status).toBe(2);
    expect(run('get', 'a', '--workdir', workdir).status).not.toBe(0);
    expect(run('check', '--workdir', workdir).status).toBe(0);
    const text = readFileSync(file, 'utf8').replace('"stores"', '"store"');
    writeFileSync(file, text);
    const { status, stderr } = run('config', 'validate', '--config', file);
    expect([status, stderr]).toEqual([2, expect.stringMatching(/store: .*did you mean "stores"/)]);
  });
});

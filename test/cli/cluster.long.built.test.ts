import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { writeClusterFile } from './cluster-at-own-ports.js';

const PROGRAM = fileURLToPath(new URL('../../bin/run.js', import.meta.url));
const base = mkdtempSync(join(tmpdir(), 'nokv-playground-'));
const home = join(base, 'home');

interface Node {
  name: string;
  pid: number | null;
  address: string;
  state: string;
  workdir: string;
}

function nokv(...args: string[]): string {
  return execFileSync(process.execPath, [PROGRAM, ...args], { encoding: 'utf8', cwd: base });
}

function statusOf(...args: string[]): { status: number | null; stderr: string } {
  return spawnSync(process.execPath, [PROGRAM, ...args], { encoding: 'utf8', cwd: base });
}

const nodes = (): Node[] =>
  (
    JSON.parse(nokv('cluster', 'ps', '--home', home, '--json')) as {
      data: { nodes: Node[] };
    }
  ).data.nodes;

beforeAll(() => writeClusterFile(home, 3));

afterAll(() => {
  statusOf('cluster', 'down', '--yes', '--home', home);
  rmSync(base, { recursive: true, force: true });
});

describe('nokv cluster', () => {
  it('starts three nodes that keep a row when all of them are killed', () => {
    expect(nokv('cluster', 'up', '--detach', '--home', home)).toContain('cluster ready');
    const [first, second, third] = nodes() as [Node, Node, Node];
    expect([first.name, first.state, third.name]).toEqual(['node-1', 'running', 'node-3']);
    nokv('put', 'hello', 'world', '--cluster', first.address);
    for (const { pid } of [first, second, third]) process.kill(pid as number, 'SIGKILL');
    expect(statusOf('cluster', 'health', '--home', home).status).toBe(4);
    nokv('cluster', 'start', '--home', home);
    expect(nokv('get', 'hello', '--cluster', third.address).trim()).toBe('world');
    expect(nodes().map(({ name, address }) => [name, address])).toEqual([
      ...[first, second, third].map(({ name, address }) => [name, address]),
      ['pd', expect.any(String)],
    ]);
  });

  it('shows its regions, live and from a directory', () => {
    const [first] = nodes() as [Node];
    expect(nokv('regions', '--cluster', first.address)).toMatch(/leader/);
    const stored = JSON.parse(nokv('regions', '--workdir', first.workdir, '--json')) as {
      data: { regions: { state: number; peers: object[] }[] };
    };
    expect(stored.data.regions).toMatchObject([{ state: 1, peers: [{}, {}, {}] }]);
    expect(nokv('raft', 'dump', '--workdir', first.workdir)).toMatch(/append region 1 term/);
    expect(statusOf('check', '--workdir', first.workdir).status).toBe(0);
  });

  it('transfers leadership to another store', () => {
    const [first] = nodes() as [Node];
    const to = ['regions', 'transfer-leader', '--cluster', first.address, '--to'];
    for (const store of ['2', '3', '3']) nokv(...to, store);
    expect(nokv('regions', '--cluster', first.address)).toMatch(/leader/);
    expect(nokv(...to, '3')).toContain('store 3 leads already');
    const { status, stderr } = statusOf(...to, '9');
    expect([status, stderr]).toEqual([2, expect.stringContaining('store 9 has no voter')]);
  });

  it('recognizes a node that has lost its disk', () => {
    nokv('cluster', 'stop', 'node-2', '--home', home);
    const node = nodes()[1] as Node;
    rmSync(node.workdir, { recursive: true });
    const { status, stderr } = statusOf('cluster', 'start', 'node-2', '--home', home);
    expect([status, stderr]).toEqual([
      4,
      expect.stringContaining('node-2 has ended: Cannot start: the workdir is empty'),
    ]);
    expect(statusOf('cluster', 'health', '--home', home).status).toBe(4);
  });

  it('gives that node a new replica on request', () => {
    const [first, second] = nodes() as [Node, Node];
    const cluster = ['--cluster', first.address];
    nokv('regions', 'transfer-leader', ...cluster, '--to', '1');
    expect(nokv('regions', 'remove-peer', ...cluster, '--store', '2')).toContain('stores 1, 3');
    const file = join(home, 'raft_config.json');
    nokv('config', 'catalog', '--config', file, '--store-id', '2', '--workdir', second.workdir);
    statusOf('cluster', 'start', 'node-2', '--home', home);
    expect(nokv('regions', 'add-peer', ...cluster, '--store', '2')).toMatch(/stores .*2/);
    expect(statusOf('cluster', 'health', '--wait', '10s', '--home', home).status).toBe(0);
    expect(nokv('get', 'hello', '--cluster', second.address)).toBe('world');
  });

  it('deletes nothing without --yes', () => {
    expect(statusOf('cluster', 'down', '--home', home).status).toBe(2);
    expect(nokv('cluster', 'down', '--yes', '--home', home)).toContain('deleted');
    expect(statusOf('cluster', 'ps', '--home', home).status).toBe(3);
  });
});

describe('nokv serve', () => {
  it('refuses two stores at one address', () => {
    const own = ['serve', '--workdir', join(base, 'own'), '--store-id', '1', '--init'];
    const addresses = ['--addr', '127.0.0.1:20160', '--peer', '2=127.0.0.1:20160'];
    const { status, stderr } = statusOf(...own, ...addresses);
    expect([status, stderr]).toEqual([
      2,
      expect.stringContaining('two stores have the same address'),
    ]);
  });
});

describe('nokv config', () => {
  it('writes a topology, explains it, and reports the location of a mistake', () => {
    const file = join(base, 'raft_config.json');
    nokv('config', 'init', '--config', file);
    expect(nokv('config', 'validate', '--config', file)).toContain('3 stores');
    expect(nokv('config', 'explain', '--config', file, '--scope', 'docker')).toContain(
      'docker_addr',
    );
    expect(statusOf('config', 'init', '--config', file).status).toBe(2);
    const workdir = join(base, 'one');
    const catalog = [
      'config',
      'catalog',
      '--config',
      file,
      '--store-id',
      '1',
      '--workdir',
      workdir,
    ];
    expect(nokv(...catalog)).toBe(`${workdir} belongs to store 1\n`);
    expect(nokv(...catalog)).toBe(`${workdir} belongs to store 1\n`);
    expect(statusOf('config', 'catalog', '--config', file, '--store-id', '9').status).toBe(2);
    expect(statusOf('get', 'a', '--workdir', workdir).status).not.toBe(0);
    expect(statusOf('check', '--workdir', workdir).status).toBe(0);
    const text = readFileSync(file, 'utf8').replace('"stores"', '"store"');
    writeFileSync(file, text);
    const { status, stderr } = statusOf('config', 'validate', '--config', file);
    expect([status, stderr]).toEqual([2, expect.stringMatching(/store: .*did you mean "stores"/)]);
  });
});

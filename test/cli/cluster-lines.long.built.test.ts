import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { nokv } from './spawn.js';
import { writeClusterFile } from './cluster-at-own-ports.js';

const base = mkdtempSync(join(tmpdir(), 'nokv-cluster-'));
const home = join(base, 'home');

interface Node {
  readonly name: string;
  readonly address: string;
  readonly state: string;
  readonly workdir: string;
}

function nodes(): Node[] {
  const { stdout } = nokv(['cluster', 'ps', '--home', home, '--json']);
  return (JSON.parse(stdout) as { data: { nodes: Node[] } }).data.nodes;
}

beforeAll(() => writeClusterFile(home, 3));

afterAll(() => {
  nokv(['cluster', 'down', '--yes', '--home', home]);
  rmSync(base, { recursive: true, force: true });
});

describe('nokv cluster', () => {
  it('prints lines that work as they are', () => {
    const up = nokv(['cluster', 'up', '--detach', '--home', home]);
    expect(up).toMatchObject({ status: 0, stderr: '' });
    const lines = up.stdout.matchAll(/^ {2}(write|read|look|disk|stop) +nokv (.+)$/gm);
    const ran = [...lines].map(([, what, args = '']) => {
      const { status, stdout } = nokv(args.split(' '));
      return [what, status, stdout.split('\n')[0]];
    });
    expect(ran).toEqual([
      ['write', 0, ''],
      ['read', 0, 'world'],
      ['look', 0, expect.stringMatching(/^REGION/)],
      ['disk', 0, expect.stringMatching(/^LEVEL/)],
      ['stop', 0, 'stopped node-1, node-2, node-3, pd'],
    ]);
  });

  it('starts a single node, and says when one cannot start', async () => {
    const [first, second] = nodes() as [Node, Node];
    expect(nokv(['cluster', 'start', first.name, '--home', home]).status).toBe(0);
    const port = Number(second.address.split(':')[1]);
    const other = createServer();
    await new Promise<void>((resolve) => {
      other.listen(port, '127.0.0.1', resolve);
    });
    const start = nokv(['cluster', 'start', second.name, '--home', home]);
    expect(start.status).toBe(4);
    expect(start.stderr).toContain(
      `${second.name} has ended: Cannot listen ${second.address}: EADDRINUSE`,
    );
    await new Promise((resolve) => other.close(resolve));
    expect(nokv(['cluster', 'start', '--home', home]).status).toBe(0);
    expect(nokv(['get', 'hello', '--cluster', first.address]).stdout).toBe('world');
  });
});

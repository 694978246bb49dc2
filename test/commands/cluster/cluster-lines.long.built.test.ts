import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { nokv } from '../support/in-thread.js';
import { nodesOf, playgroundAt, type PlaygroundNode, writeClusterFile } from '../support/playground.js';

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));

beforeAll(() => writeClusterFile(home, 3));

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
      ['disk', 0, expect.stringMatching(/^size .* on disk/)],
      ['stop', 0, 'stopped node-1, node-2, node-3, pd'],
    ]);
  });

  it('starts a single node, and says when one cannot start', async () => {
    const [first, second] = nodesOf(home) as [PlaygroundNode, PlaygroundNode];
    expect(nokv(['cluster', 'start', first.name, '--home', home]).status).toBe(0);
    const port = Number(second.address.split(':')[1]);
    const other = createServer();
    await new Promise<void>((resolve) => {
      other.listen(port, '127.0.0.1', resolve);
    });
    const start = nokv(['cluster', 'start', second.name, '--home', home]);
    expect(start.status).toBe(4);
    expect(start.stderr).toContain(`${second.name} has ended: Cannot listen ${second.address}: EADDRINUSE`);
    await new Promise((resolve) => other.close(resolve));
    expect(nokv(['cluster', 'start', '--home', home]).status).toBe(0);
    expect(nokv(['get', 'hello', '--cluster', first.address]).stdout).toBe('world');
  });
});

/** What `cluster start` and `cluster health` say about the nodes of a local cluster that do not run. */

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, vi } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import ClusterHealth from '../../../src/commands/cluster/health.js';
import ClusterStart from '../../../src/commands/cluster/start.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { runInProcess } from '../support/in-process.js';

// Each node logs why it cannot start, and exits at once.
vi.mock(import('../../../src/env/node-processes.js'), async (original) => ({
  ...(await original()),
  processState: () => 'ended' as const,
  startDetached: (_args: readonly string[], log: string) => {
    appendFileSync(log, 'Error: Cannot start: banned [NOKV_REFUSED]\n  hint: Wipe the workdir\n');
    return { pid: 0, start: '' };
  },
}));

let home: string;

beforeEach(() => {
  home = temporaryDirectory();
  const topology = newTopology({
    nodes: 2,
    host: '127.0.0.1',
    ports: [1, 2],
    workdirTemplate: './node-{id}/data',
  });
  writeTopology(join(home, TOPOLOGY_NAME), topology);
});

it('cluster start gives the advice of a node that refuses to start, and does not suggest another start', async () => {
  const { status, stderr } = await runInProcess(ClusterStart, ['node-2', '--home', home]);
  expect(status).toBe(4);
  expect(stderr).toContain('hint: Wipe the workdir. "nokv cluster logs');
  expect(stderr).not.toContain('cluster start');
});

it('cluster health names every silent node', async () => {
  const shown = await runInProcess(ClusterHealth, ['--home', home], true);
  expect(shown.stderr).toContain('not healthy: node-1, node-2 do not answer');
  const piped = await runInProcess(ClusterHealth, ['--home', home]);
  expect(piped.stderr).toContain('not healthy: node-1, node-2 do not answer');
  expect([shown.status, piped.status]).toEqual([4, 4]);
});

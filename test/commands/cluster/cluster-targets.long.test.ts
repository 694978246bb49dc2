/** `stats` and `cluster health` on a running cluster, which they choose only if they have no other target. */

import { join } from 'node:path';
import { afterEach, expect, it, vi } from 'vitest';
import ClusterHealth from '../../../src/commands/cluster/health.js';
import Stats from '../../../src/commands/stats.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { startThreeStores } from '../../server/loopback-stores.js';
import { freePorts } from '../../support/ports.js';
import { runInProcess } from '../support/in-process.js';

afterEach(() => void vi.unstubAllEnvs());

const unusedAddress = async (): Promise<string> => `127.0.0.1:${(await freePorts(1)).join()}`;

it('both report on the cluster of NOKV_CLUSTER, and name a store that is down', async () => {
  const { nodes, addresses } = await startThreeStores();
  vi.stubEnv('NOKV_CLUSTER', addresses.join(','));
  vi.spyOn(Playground, 'exists').mockReturnValue(false);
  expect(await runInProcess(ClusterHealth, ['--wait', '50s'])).toMatchObject({
    status: 0,
    stdout: 'healthy\n',
  });
  const { data } = JSON.parse((await runInProcess(Stats, ['--json'])).stdout) as { data: object };
  expect(data).toMatchObject({ regions: 1, stores: [{ id: 1 }, { id: 2 }, { id: 3 }] });

  await nodes.pop()?.close();
  const health = await runInProcess(ClusterHealth, ['--cluster', addresses.join(',')]);
  expect(health.status).toBe(4);
  expect(health.stderr).toContain('1 store down');
  expect((await runInProcess(Stats, [])).stdout).toMatch(/^stores +2 of 3 up$/m);
});

it('a cluster of which no node answers is not healthy', async () => {
  const { status, stderr } = await runInProcess(ClusterHealth, [
    '--cluster',
    await unusedAddress(),
    ...['--user', 'ops', '--password', 'hidden'],
  ]);
  expect(status).toBe(4);
  expect(stderr).toMatch(/"nokv doctor --cluster \S+ --user ops" explains/);
  expect(stderr).toContain('no node answers');
});

it('stats prefers every other target to NOKV_CLUSTER', async () => {
  const workdir = join(import.meta.dirname, '../inspect/testdata/workdir');
  const [cluster, expvar] = [await unusedAddress(), 'ftp://metrics'];
  vi.stubEnv('NOKV_CLUSTER', cluster);
  expect((await runInProcess(Stats, ['-w', workdir])).status).toBe(0);
  vi.stubEnv('NOKV_WORKDIR', workdir);
  expect((await runInProcess(Stats, [])).status).toBe(0);
  vi.stubEnv('NOKV_EXPVAR', expvar);
  expect((await runInProcess(Stats, [])).stderr).toContain(expvar);
  expect((await runInProcess(Stats, ['--cluster', cluster])).stderr).toContain(cluster);
  const both = await runInProcess(Stats, ['--cluster', cluster, '-w', workdir]);
  expect(both.stderr).toContain('Cannot use --workdir and --cluster at once');
});

it('cluster health prefers a given home, and a cluster in the default home, to NOKV_CLUSTER', async () => {
  const home = temporaryDirectory();
  vi.stubEnv('NOKV_CLUSTER', await unusedAddress());
  expect((await runInProcess(ClusterHealth, ['--home', home])).status).toBe(3);
  vi.spyOn(Playground, 'exists').mockReturnValue(true);
  expect((await runInProcess(ClusterHealth, [])).stderr).toContain('nokv-cluster');
  vi.stubEnv('NOKV_HOME', home);
  expect((await runInProcess(ClusterHealth, [])).status).toBe(3);
});

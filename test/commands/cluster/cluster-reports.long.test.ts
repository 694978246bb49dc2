/** What the commands on a cluster show on a terminal and in a pipe. */

import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import ClusterHealth from '../../../src/commands/cluster/health.js';
import RecoverPlan from '../../../src/commands/recover/plan.js';
import Regions from '../../../src/commands/regions.js';
import SstBuild from '../../../src/commands/sst/build.js';
import SstIngest from '../../../src/commands/sst/ingest.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { startThreeStores } from '../../server/loopback-stores.js';
import { freePorts } from '../../support/ports.js';
import { runInProcess, type Runnable } from '../support/in-process.js';

async function both(command: Runnable, ...argv: string[]): Promise<{ shown: string; piped: string }> {
  const shown = (await runInProcess(command, argv, true)).stdout;
  return { shown, piped: (await runInProcess(command, argv)).stdout };
}

it('regions, sst ingest and recover plan print the same reports to a pipe, without wrapping', async () => {
  vi.stubEnv('NOKV_QUIET', '1');
  const stores = await startThreeStores();
  const directory = temporaryDirectory();
  const cluster = `--cluster=${stores.addresses.join(',')}`;
  expect((await runInProcess(ClusterHealth, [cluster, '--wait=50s'])).status).toBe(0);

  const [rows, tables] = [join(directory, 'rows.jsonl'), join(directory, 'tables')];
  writeFileSync(rows, '{"key":"a","value":"1"}\n');
  await runInProcess(SstBuild, [rows, '--out', tables]);
  const ingest = await both(SstIngest, cluster, ...readdirSync(tables).map((name) => join(tables, name)));
  expect(ingest.shown).toMatch(/^\S*FILE\S* +\S*SIZE/);
  expect(ingest.piped).toBe(ingest.shown);

  const [port = 0] = await freePorts(1);
  const known = [...stores.addresses, `127.0.0.1:${port}`].map((address, i) => ({
    storeId: i + 1,
    address,
  }));
  await stores.add(4, port, { isJoining: true, stores: known });
  const regions = await both(Regions, `--cluster=127.0.0.1:${port}`);
  expect(regions.shown).toContain(`Store 4 at 127.0.0.1:${port} waits for its first replica.`);
  expect(regions.shown).not.toContain('waiting');
  expect(regions.piped).toContain(`Store 4 at 127.0.0.1:${port} waits for its first replica.`);

  for (const node of stores.nodes.splice(1)) await node.close();
  const lost = ['--lost-stores=2,3', '--out', join(directory, 'plan.json')];
  const plan = await both(RecoverPlan, `--cluster=${stores.addresses[0]}`, ...lost);
  const longLines = (text: string): string[] =>
    text.split('\n').filter((line) => line.length > 80 && !line.includes('recover apply'));
  expect(plan.shown).toContain('1 range without a majority');
  expect(longLines(plan.shown)).toEqual([]);
  expect(longLines(plan.piped)).toContain(
    'A transaction of that time that wrote to several ranges can lose only some of its keys.',
  );
});

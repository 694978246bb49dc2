/** Real processes are killed at failpoints, and the cluster finishes or undoes what they began. */

import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { connect } from '../../../src/library/client/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';
import { nokv, ROOT, runNode } from '../support/spawn.js';

const WAIT = { timeout: 120_000, interval: 20 };
const killAt = (point: string): Record<string, string> => ({ NOKV_FAILPOINTS: `${point}=kill` });

it('a command refuses an unknown failpoint', () => {
  const { status, stderr } = nokv(['put', 'k', 'v', '-w', temporaryDirectory()], killAt('before-comit'));
  expect([status, stderr]).toEqual([2, expect.stringContaining('Did you mean before-commit?')]);
});

it('a migration and its rollback continue after a kill at each stage', () => {
  const workdir = ['--workdir', temporaryDirectory()];
  nokv(['put', 'k', 'v', '--create', ...workdir]);
  const stages = {
    init: ['mode-preparing-written', 'local-catalog-persisted', 'raft-seed-initialized', 'seeded-finalized'],
    rollback: ['rollback-started', 'rolled-back'],
  };
  for (const [command, names] of Object.entries(stages)) {
    for (const name of names) {
      const { status, stderr } = nokv(['migrate', command, ...workdir], killAt(`migrate-${name}`));
      expect([status, stderr]).toEqual([null, expect.stringContaining(`"name":"migrate-${name}"`)]);
    }
  }
  expect(nokv(['get', 'k', ...workdir]).stdout).toContain('v');
});

function start(command: string, workdir: string, env = {}): Promise<NokvProcess> {
  const args = [...command.split(' '), '--workdir', workdir, '--tick-ms', '20'];
  return new NokvProcess(args, env).printed('serves at');
}

/** Repeats a command, which a cluster that has just started may refuse, until the server dies at its failpoint. */
async function diesDuring(server: NokvProcess, command: string): Promise<void> {
  while (!server.stderr.includes('"event":"failpoint"') && server.child.exitCode === null) {
    const operator = new NokvProcess(command.split(' '));
    await Promise.race([server.ended, operator.ended]);
    await operator.end('SIGKILL');
  }
  expect(await server.ended).toBe('SIGKILL');
}

const addresses = async (): Promise<string[]> => (await freePorts(2)).map((port) => `127.0.0.1:${port}`);

/** Waits until the store leads this many regions, and returns their ids. */
function ledRegions(address: string, count: number): Promise<number[]> {
  return vi.waitFor(async () => {
    const { regions } = await new ClusterAdmin([]).nodeStatus(address);
    expect(regions.map(({ role }) => role)).toEqual(Array(count).fill('leader'));
    return regions.map(({ regionId }) => regionId);
  }, WAIT);
}

it('a split, a commit and a merge complete after a kill in their middle', async () => {
  const [[pd, address = ''], workdir] = [await addresses(), temporaryDirectory()];
  const startStore = (env = {}) => start(`serve --store 1 --addr ${address} --pd ${pd} --init`, workdir, env);
  const [first] = await Promise.all([
    startStore(killAt('before-split')),
    start(`pd --addr ${pd} --init --replicas 1 --no-balance`, temporaryDirectory()),
  ]);
  await diesDuring(first, `regions split m --cluster ${address}`);
  const second = await startStore(killAt('after-merge-prepare'));
  const ids = await ledRegions(address, 2);

  const program = `
    const { connect } = await import(${JSON.stringify(join(ROOT, 'dist/client/index.js'))});
    const db = await connect('${address}', { timeoutMs: ${WAIT.timeout} });
    await db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'new' })));`;
  const points = 'before-prewrite=log,after-prewrite=log,before-commit=log,after-commit=kill';
  const client = runNode(['--input-type=module', '-e', program], { NOKV_FAILPOINTS: points });
  expect(client.status).toBeNull();
  expect(client.stderr).toMatch(/before-prewrite.*after-prewrite.*before-commit.*after-commit/s);

  await diesDuring(second, `regions merge ${Math.max(...ids)} --cluster ${address}`);
  await startStore();
  await ledRegions(address, 1);
  const db = await connect(address, { timeoutMs: WAIT.timeout, valueEncoding: 'utf8' });
  onTestFinished(() => db.close());
  expect(await db.getMany(['a', 'z'])).toEqual(['new', 'new']);
});

it('a store that is killed right after it has installed a snapshot keeps the rows', async () => {
  const [[first = '', second], workdir] = [await addresses(), temporaryDirectory()];
  const joining = `serve --store 2 --addr ${second} --join`;
  const [joiner] = await Promise.all([
    start(joining, workdir, killAt('after-snapshot-install')),
    start(`serve --store 1 --addr ${first} --init`, temporaryDirectory()),
  ]);
  const db = await connect(first, { timeoutMs: WAIT.timeout });
  onTestFinished(() => db.close());
  await db.put('k', 'v');
  await diesDuring(joiner, `regions add-peer --store 2 --addr ${second} --cluster ${first}`);
  await start(joining, workdir);
  const { replicas } = await new ClusterAdmin([first]).digest();
  const healthy = { problem: '', difference: undefined, families: replicas[0]?.families };
  expect(replicas).toMatchObject([healthy, healthy]);
});

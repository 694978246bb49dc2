/** Tests `nokv stores` and `nokv pd operators` on a cluster of three stores with PD. */

import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import type { Topology } from '../../../src/cluster/config/topology.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { playgroundAt } from '../support/playground.js';
import { nokv, type Run } from '../support/spawn.js';

const base = suiteDirectory();
const home = playgroundAt(join(base, 'home'));
let place: readonly string[] = [];

const run = (...args: string[]): Run => nokv([...args, ...place]);

beforeAll(async () => {
  const ports = await freePorts(4);
  const file = join(base, 'topology.json');
  const flags = ['--config', file, '--nodes', '3', '--pd', '1', '--port', String(ports[0])];
  expect(nokv(['config', 'init', ...flags])).toMatchObject({ status: 0 });
  const topology = JSON.parse(readFileSync(file, 'utf8')) as Topology;
  const at = (i: number): string => `127.0.0.1:${ports[i]}`;
  const moved = {
    ...topology,
    pd: { addr: at(3), work_dir: join(home, 'pd', 'data') },
    store_work_dir_template: join(home, 'node-{id}', 'data'),
    stores: topology.stores.map((store, i) => ({ ...store, addr: at(i) })),
  };
  mkdirSync(home);
  writeFileSync(join(home, 'raft_config.json'), JSON.stringify(moved));
  const up = nokv(['cluster', 'up', '--detach', '--home', home, '--wait', '60s']);
  expect(up).toMatchObject({ status: 0 });
  place = ['--cluster', at(1)];
});

interface Data {
  readonly stores: readonly object[];
  readonly operators: readonly object[];
}
const dataOf = ({ stdout }: Run): Data => (JSON.parse(stdout) as { data: Data }).data;

it('lists stores and their operators', async () => {
  const listed = run('stores');
  expect(listed).toMatchObject({ status: 0, stderr: '' });
  expect(listed.stdout).toMatch(/STORE +ADDRESS +HOST +STATE +REGIONS +LEADERS +SIZE +ON DISK +FREE +USED/);
  // PD learns of the region from the first heartbeat of its leader.
  await expect
    .poll(() => dataOf(run('stores', '--json')).stores[2], { timeout: 30_000 })
    .toMatchObject({ id: 3, host: 'host-3', state: 'up', regions: 1 });
  expect(run('pd', 'members').stdout).toMatch(/^MEMBER .*\n1 +\S+ +leader +\d+ +\d+ +healthy\n$/);
  expect(run('pd', 'operators')).toMatchObject({ status: 0, stderr: '' });
});

it('drains a store, reports what blocks the drain, and cancels it', () => {
  expect(run('stores', 'remove', '3')).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('it has 1 replica') as string,
  });
  expect(run('stores', 'drain', '9')).toMatchObject({
    status: 3,
    stderr: expect.stringContaining('There is no store 9') as string,
  });
  const waited = run('stores', 'drain', '3', '--wait', '15s');
  expect(waited.status).toBe(7);
  expect(waited.stderr).toContain('no other store can take its replicas');
  const { operators } = dataOf(run('pd', 'operators', '--json'));
  expect(operators).toContainEqual(
    expect.objectContaining({ state: 'refused', kind: 'move', region: 1, from: 3, to: null }),
  );
  const back = run('stores', 'drain', '3', '--undo', '--json');
  expect(dataOf(back)).toMatchObject({ id: 3, state: 'up' });
});

it('evicts leaders and pauses balancing, shows both, and ends them', async () => {
  expect(run('stores', 'drain', '2', '--leaders', '1h').stdout).toBe('leaders are kept off store 2 for 1 h 0 m\n');
  expect(run('pd', 'operators', '--pause', '2h').stdout).toBe('balancing is paused for 2 h 0 m; repairs go on\n');
  for (const command of [['stores'], ['pd', 'operators'], ['cluster', 'info']]) {
    expect(run(...command).stdout).toMatch(/balancing is paused for another .*\n.*kept off store 2 for another/);
  }
  await expect.poll(() => dataOf(run('stores', '--json')).stores[1], { timeout: 60_000 }).toMatchObject({ leaders: 0 });
  expect(run('stores', 'drain', '2', '--undo').stdout).toContain('store 2 takes leaders again');
  expect(run('pd', 'operators', '--pause', '0')).toMatchObject({ status: 0 });
  expect(dataOf(run('stores', '--json'))).toMatchObject({ pause_left_ms: 0, leader_evictions: [] });
});

it('warns when no store is left to take the leaders', () => {
  const evict = (storeId: string, duration: string): Run => run('stores', 'drain', storeId, '--leaders', duration);
  const stores = ['1', '2', '3'];
  const warnings = stores.map((storeId) => evict(storeId, '1h').stderr.includes('evicted stores go on leading'));
  expect(warnings).toEqual([false, false, true]);
  for (const storeId of stores) expect(evict(storeId, '0')).toMatchObject({ status: 0, stderr: '' });
});

it('changes the log level of running nodes, and returns to their flags', () => {
  const set = (setting: string): Run => run('cluster', 'info', '--set', setting);
  for (const wrong of ['log-level=loud', 'snapshot-rate=1KiB', 'history=1h']) expect(set(wrong).status).toBe(2);
  expect(set('log-level=error').stdout).toMatch(/^log level +error$/m);
  expect(set('snapshot-rate=3MiB').stdout).toMatch(/^snapshots +3.00? MiB\/s per store$/m);
  expect(set('snapshot-rate=default').status).toBe(0);
  expect(set('log-level=default').stdout).toMatch(/^log level +the --log-level of each node$/m);
  // Each node logs a change of its record at the level info, before it answers the command.
  const logs = globSync(join(home, '*', 'log')).map((file) => readFileSync(file, 'utf8'));
  expect(logs.filter((log) => log.includes('"log_level":"default"'))).toHaveLength(4);
  expect(logs.join()).not.toContain('"log_level":"error"');
});

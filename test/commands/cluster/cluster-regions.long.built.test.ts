/** Tests a local cluster that starts with several regions and PD. */

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ClusterAdmin } from '../../../src/library/client/admin/cluster-admin.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePort, reserveClusterPorts } from '../../support/ports.js';
import { nokv, nokvData, spawnOnce } from '../support/in-thread.js';
import { nodesOf, playgroundAt } from '../support/playground.js';

spawnOnce('cluster logs', 'regions merge', 'regions split');

const base = suiteDirectory();
const home = playgroundAt(join(base, 'four'));
const old = playgroundAt(join(base, 'old'));

const addresses = (kind: string): string =>
  nodesOf(home)
    .filter((node) => node.kind === kind)
    .map(({ address }) => address)
    .join(',');

reserveClusterPorts();

describe('a cluster with several regions', () => {
  it('starts with three PD members', () => {
    const up = ['cluster', 'up', '--detach', '--home', home, '--pd', '3'];
    const started = nokv([...up, '--split', 'm', '--split', 'f', '--split', 't']);
    expect(started).toMatchObject({ status: 0, stderr: '' });
    expect(nodesOf(home).map(({ name, kind, state }) => [name, kind, state])).toEqual([
      ...['node-1', 'node-2', 'node-3'].map((name) => [name, 'store', 'running']),
      ...['pd-1', 'pd-2', 'pd-3'].map((name) => [name, 'pd', 'running']),
    ]);
    const config = join(home, 'raft_config.json');
    expect(nokv(['config', 'validate', '--config', config]).stdout).toContain(
      '3 stores, 4 regions, 3 processes of the control plane',
    );
    // A second call only checks that the cluster is running with the requested layout.
    expect(nokv([...up, '--regions', '4']).status).toBe(0);
    for (const other of [
      ['--regions', '5'],
      ['--split', 'm'],
      ['--nodes', '5'],
    ]) {
      expect(nokv([...up, ...other])).toMatchObject({
        status: 2,
        stderr: expect.stringContaining(`Leave out ${other[0]}`),
      });
    }
  });

  it('has rows in all of them, each with a leader', () => {
    const cluster = ['--cluster', addresses('store')];
    const keys = ['apple', 'grape', 'melon', 'zebra'];
    for (const key of keys) expect(nokv(['put', key, `${key}!`, ...cluster]).status).toBe(0);
    const scan = nokv(['scan', ...cluster]);
    expect(scan.stdout.match(/\w+!/g)).toEqual(keys.map((key) => `${key}!`));
    // PD balances the leaders, and could undo the transfer before the next command has started.
    const members = ['pd-1', 'pd-2', 'pd-3'];
    for (const member of members) nokvData('cluster', 'stop', member, '--home', home);
    nokvData('regions', 'transfer-leader', '--region', '3', '--store', '2', ...cluster);
    const { regions } = nokvData('regions', ...cluster) as { regions: readonly object[] };
    for (const member of members) nokvData('cluster', 'start', member, '--home', home);
    expect(nokv(['cluster', 'health', '--wait', '20s', '--home', home]).status).toBe(0);
    const key = (text: string): string => Buffer.from(text).toString('base64');
    expect(regions).toMatchObject([
      { id: 1, start_key: '', end_key: key('f'), leader_store_id: expect.any(Number) },
      { id: 2, start_key: key('f'), end_key: key('m'), leader_store_id: expect.any(Number) },
      { id: 3, start_key: key('m'), end_key: key('t'), leader_store_id: 2 },
      { id: 4, start_key: key('t'), end_key: '', leader_store_id: expect.any(Number) },
    ]);
    expect(nokv(['regions', ...cluster, '--region', '3']).stdout).toMatch(/^3 +m +t .*1, 2, 3/m);
  });

  it('is healthy while a replica waits for a region that was never created', async () => {
    const [address = ''] = addresses('store').split(',');
    const config = readFileSync(join(home, 'raft_config.json'), 'utf8');
    const { cluster_id: clusterId } = JSON.parse(config) as { cluster_id: string };
    const call = { kind: 'join', clusterId } as const;
    const {
      status: { regions },
    } = await new ClusterAdmin([]).call('status', address, call, { regionId: 77 });
    expect(regions.find(({ regionId }) => regionId === 77)?.role).toBe('waiting');
    expect(nokv(['cluster', 'health', '--home', home])).toMatchObject({ status: 0, stderr: '' });
  });

  it('keeps serving without one PD member, and reports that it is not healthy', () => {
    expect(nokv(['cluster', 'stop', 'pd-2', '--home', home]).stdout).toBe('stopped pd-2\n');
    const cluster = ['--cluster', addresses('store')];
    expect(nokv(['put', 'kiwi', '1', ...cluster]).status).toBe(0);
    const health = nokv(['cluster', 'health', '--home', home]);
    expect(health).toMatchObject({ status: 4, stderr: expect.stringContaining('pd-2 does not') });
    expect(nokv(['cluster', 'start', 'pd-2', '--home', home]).status).toBe(0);
    expect(nokv(['cluster', 'health', '--wait', '20s', '--home', home]).status).toBe(0);
    expect(nokv(['cluster', 'logs', 'pd-2', '--home', home]).stdout).toContain('control plane');
  });

  it('merges two adjacent regions if all of their nodes are running', () => {
    const cluster = ['--cluster', addresses('store')];
    const before = nokv(['scan', ...cluster]).stdout;
    expect(nokv(['regions', 'merge', '4', '--into', '1', ...cluster])).toMatchObject({
      status: 10,
      stderr: expect.stringContaining('Its neighbours are 3'),
    });
    expect(nokv(['cluster', 'stop', 'node-3', '--home', home]).status).toBe(0);
    for (const order of [
      ['merge', '4'],
      ['split', 'x'],
    ]) {
      expect(nokv(['regions', ...order, ...cluster])).toMatchObject({
        status: 1,
        stderr: expect.stringContaining('store 3 does not'),
      });
    }
    expect(nokv(['cluster', 'start', 'node-3', '--home', home]).status).toBe(0);
    expect(nokv(['cluster', 'health', '--wait', '20s', '--home', home]).status).toBe(0);
    expect(nokvData('regions', 'merge', '4', ...cluster)).toEqual({ region: 4, into: 3 });
    expect(nokv(['scan', ...cluster]).stdout).toBe(before);
  });
});

describe('a cluster without PD', () => {
  it('keeps its original layout', async () => {
    const port = await freePort();
    mkdirSync(old);
    const config = join(old, 'raft_config.json');
    nokvData('config', 'init', '--config', config, '--nodes', '1', '--port', String(port));
    expect(readFileSync(config, 'utf8')).not.toContain('"pd"');
    expect(nokv(['cluster', 'up', '--detach', '--home', old]).status).toBe(0);
    expect(nodesOf(old).map(({ name }) => name)).toEqual(['node-1']);
    const more = nokv(['cluster', 'up', '--detach', '--home', old, '--pd', '1']);
    expect(more).toMatchObject({ status: 2, stderr: expect.stringContaining('no control plane') });
    expect(nokv(['put', 'a', '1', '--cluster', `127.0.0.1:${port}`]).status).toBe(0);
  });
});

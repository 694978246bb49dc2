/** Redis clients on a cluster, in their default settings, while its leaders are killed. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis as IoRedis } from 'ioredis';
import { createClient } from 'redis';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Topology } from '../../../src/cluster/config/topology.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { nokv, nokvData } from '../support/in-thread.js';
import { nodesOf, playgroundAt, writeClusterFile } from '../support/playground.js';
import { RedisProcess } from '../support/redis-process.js';

const base = suiteDirectory();
const home = ['--home', playgroundAt(join(base, 'home'))];

const nodes = () => nodesOf(home[1]!).filter(({ kind }) => kind === 'store');

beforeAll(async () => {
  await writeClusterFile(home[1]!, 3);
  nokvData('cluster', 'up', '--detach', ...home);
});

function ioredis(port: number): IoRedis {
  const client = new IoRedis({ port });
  onTestFinished(() => client.disconnect());
  return client;
}

async function nodeRedis(port: number) {
  const client = createClient({ url: `redis://127.0.0.1:${port}` });
  await client.connect();
  onTestFinished(() => client.destroy());
  return client;
}

/** Kills the leader, and starts its node again. */
function killLeader(): void {
  const cluster = nodes()
    .map(({ address }) => address)
    .join(',');
  const { replicas } = nokvData('regions', '--cluster', cluster) as {
    replicas: { node: string; role: string }[];
  };
  const leader = replicas.find(({ role }) => role === 'leader')?.node;
  const victim = nodes().find(({ address }) => address === leader);
  if (victim === undefined) throw new Error('no leader');
  process.kill(victim.pid!, 'SIGKILL');
  nokvData('cluster', 'start', victim.name, ...home);
}

it('every node serves the same keys, and says where', async () => {
  const [first, second] = nodes().map(({ redis }) => ioredis(Number(redis!.split(':')[1])));
  expect(await first?.set('hello', 'world')).toBe('OK');
  expect(await second?.get('hello')).toBe('world');
  expect(nokv(['get', 'hello', '--cluster', nodes()[0]?.address ?? '']).stdout).toBe('world');
});

/** Writes a changed copy of the cluster's topology file, and returns its path. */
function changedFile(change: (topology: Topology) => Topology): string {
  const text = readFileSync(join(home[1]!, 'raft_config.json'), 'utf8');
  const file = join(base, 'changed.json');
  writeFileSync(file, JSON.stringify(change(JSON.parse(text) as Topology)));
  return file;
}

it('--raft-config finds the cluster by the addresses of a scope, or by --pd-addr', async () => {
  const unused = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  let pd = '';
  const file = changedFile((topology) => {
    pd = topology.pd!.addr!;
    const stores = topology.stores.map((store, i) => ({
      ...store,
      addr: unused[i]!,
      docker_addr: store.addr,
    }));
    return { ...topology, stores, pd: { ...topology.pd, addr: unused[3]! } };
  });
  for (const flags of [
    ['--addr-scope', 'docker'],
    ['--pd-addr', pd],
  ]) {
    const gateway = await RedisProcess.start({ 'raft-config': file }, flags);
    await ioredis(gateway.port).set('flag', flags[0]!);
    expect(nokv(['get', 'flag', '--cluster', pd]).stdout).toBe(flags[0]);
  }
});

it('refuses the file of another cluster, and flags that contradict each other', () => {
  const file = changedFile((topology) => ({ ...topology, cluster_id: 'another' }));
  const refusals: [string[], RegExp][] = [
    [['--raft-config', file], /another/],
    [['--raft-config', file, '--cluster', nodes()[0]!.address], /both name a cluster/],
    [['--pd-addr', nodes()[0]!.address], /without a topology file/],
    [['--raft-config', file, '--announce-addr', '0.0.0.0:6380'], /Cannot announce/],
    [['--raft-config', file, '--sentinel-name', 'my master'], /name of a master/],
  ];
  for (const [flags, message] of refusals) {
    const { status, stderr } = nokv(['redis', '--addr', '127.0.0.1:0', ...flags]);
    expect(stderr).toMatch(message);
    expect(status).not.toBe(0);
  }
});

it('counts and locks are exact for ioredis and node-redis while leaders are killed', async () => {
  const cluster = nodes()
    .map(({ address }) => address)
    .join(',');
  const gateways = [await RedisProcess.start({ cluster }), await RedisProcess.start({ cluster })];
  const [portA = 0, portB = 0] = gateways.map(({ port }) => port);
  const [io, node] = [ioredis(portA), await nodeRedis(portB)];
  await io.set('n', '0');
  for (let kill = 0; kill < 3; kill++) {
    const lock = `lock-${kill}`;
    const counts: Promise<number>[] = [];
    const locks: Promise<string | null>[] = [];
    for (let i = 0; i < 1000; i++) {
      counts.push(i % 2 === 0 ? io.incr('n') : node.incr('n'));
      if (i % 20 === 0) {
        // oxlint-disable-next-line typescript/no-deprecated -- applications still use this form of the option
        locks.push(i % 40 === 0 ? io.set(lock, i, 'NX') : node.set(lock, String(i), { NX: true }));
      }
      // Some commands are in flight when the leader is killed, and others come later.
      if (i === 500) {
        await new Promise(setImmediate);
        killLeader();
      }
    }
    const answers = await Promise.all(counts);
    expect(new Set(answers).size).toBe(1000);
    expect(Math.max(...answers)).toBe(1000 * (kill + 1));
    expect((await Promise.all(locks)).filter((answer) => answer === 'OK')).toHaveLength(1);
  }
  expect(await node.get('n')).toBe('3000');
});

/** A cluster remembers that its stores have keys, and then refuses a new store without one. */

import { describe, expect, it } from 'vitest';
import { encryptionRuleOf, withEncryptionRule } from '../../../src/cluster/rpc/messages/key-rule.js';
import { type ClusterOptions, SimulatedCluster } from '../../support/simulated-cluster.js';

const rulesOf = ({ nodes }: SimulatedCluster): string[] => [
  ...new Set(Array.from(nodes.values(), ({ cluster }) => encryptionRuleOf(cluster.record))),
];
const untilRule = (cluster: SimulatedCluster, rule: string) =>
  cluster.until(() => rulesOf(cluster).join() === rule, 60_000);
const failureOf = (cluster: SimulatedCluster, storeId: number) => cluster.nodes.get(storeId)?.store.failure;
const isVoter = (cluster: SimulatedCluster, storeId: number): boolean =>
  (cluster.peer(storeId)?.region.applied ?? 0) > 0;

async function start(isEncrypted: boolean, options: ClusterOptions = {}): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(options);
  cluster.world.isEncrypted = isEncrypted;
  await cluster.start();
  await cluster.settled((await cluster.connect()).put('pin', 'a secret row'));
  return cluster;
}

/** Lets a store join again on an empty disk, with a key, with none, or with an explicit "none". */
async function replaceDisk(cluster: SimulatedCluster, storeId: number, key: boolean | 'none'): Promise<void> {
  cluster.kill(storeId);
  const machine = cluster.machine(storeId);
  machine.replaceDisk();
  cluster.world.isEncrypted = key === true;
  const withNone = {
    address: machine.address,
    start: () => ({ env: { ...machine.start().env, keys: { encryptionKey: [] } } }),
  } as unknown as typeof machine;
  await cluster.settled(cluster.startStore(storeId, { isJoining: true }, key === 'none' ? withNone : machine));
}

describe('an encrypted cluster', () => {
  it.each([
    ['with PD', { cuts: ['m'] }],
    ['without PD', { pdSize: 0 }],
  ])('%s stops a store without a key before it gets a row', async (_, options) => {
    const cluster = await start(true, options);
    await untilRule(cluster, 'all');
    await replaceDisk(cluster, 3, false);
    await cluster.pass(30_000);
    expect(failureOf(cluster, 3)).toBe('Cannot join without a key: the cluster is encrypted');
    expect(cluster.nodes.get(3)?.regions.peers.size).toBe(0);
    const { fs } = cluster.storeEnvs.get(3)!;
    const paths = () =>
      fs
        .list('/store')
        .map((name) => `/store/${name}`)
        .filter((path) => fs.stat(path)?.isFile);
    expect(paths().filter((path) => Buffer.from(fs.readFile(path)).includes('a secret row'))).toEqual([]);
  });

  it('admits a store with "none", which later restarts without it', async () => {
    const cluster = await start(true);
    await untilRule(cluster, 'all');
    await replaceDisk(cluster, 3, 'none');
    await cluster.until(() => isVoter(cluster, 3));
    await cluster.pass(5000);
    cluster.kill(3);
    await cluster.restart(3);
    await cluster.pass(5000);
    expect([failureOf(cluster, 3), rulesOf(cluster)]).toEqual(['', ['all']]);
  });

  it('keeps the rule if it is enforced again while a store is down', async () => {
    const cluster = await start(true);
    await untilRule(cluster, 'all');
    cluster.kill(3);
    const { record } = await cluster.settled(cluster.admin().setEncryptionRule('unset'));
    expect(encryptionRuleOf(record)).toBe('all');
    await replaceDisk(cluster, 3, false);
    await cluster.pass(30_000);
    expect(failureOf(cluster, 3)).toBe('Cannot join without a key: the cluster is encrypted');
  });

  it('remembers the rule across a restart of all nodes, and also that it was lifted', async () => {
    const cluster = await start(true);
    const restartAll = async (): Promise<void> => {
      for (const node of [1, 2, 3, 'pd'] as const) cluster.kill(node);
      await cluster.restart(1, 2, 3, 'pd');
    };
    await untilRule(cluster, 'all');
    await restartAll();
    expect(rulesOf(cluster)).toEqual(['all']);
    await cluster.settled(cluster.admin().setEncryptionRule('lifted'));
    await restartAll();
    await replaceDisk(cluster, 3, false);
    await cluster.until(() => isVoter(cluster, 3));
    expect(rulesOf(cluster)).toEqual(['lifted']);
    await cluster.settled(cluster.admin().setEncryptionRule('unset'));
    await cluster.pass(30_000);
    expect(rulesOf(cluster)).toEqual(['backups']);
  });
});

it('a conversion stays online, and waits for a plain store that is down', async () => {
  const cluster = await start(false);
  const convert = async (storeId: number, key: boolean): Promise<void> => {
    await replaceDisk(cluster, storeId, key);
    await cluster.until(() => isVoter(cluster, storeId));
    await cluster.pass(30_000);
  };
  expect(rulesOf(cluster)).toEqual(['unset']);
  await convert(1, true);
  await convert(3, false);
  await convert(2, true);
  cluster.kill(3);
  await cluster.pass(30_000);
  expect(rulesOf(cluster)).toEqual(['backups']);
  await convert(3, true);
  expect(rulesOf(cluster)).toEqual(['all']);
});

describe('a plain store without a replica', () => {
  /** Returns a cluster whose PD gives store 7 no replica, because the single region already has three. */
  async function withSpare(isEncrypted: boolean): Promise<SimulatedCluster> {
    const cluster = await start(isEncrypted);
    if (isEncrypted) {
      await cluster.settled(cluster.admin().setEncryptionRule('lifted'));
      await cluster.pass(5000);
    }
    cluster.world.isEncrypted = false;
    await cluster.join(7);
    await cluster.pass(10_000);
    return cluster;
  }
  const stateOf = (cluster: SimulatedCluster) => ({
    rule: encryptionRuleOf(cluster.nodes.get(1)!.cluster.record),
    failure: failureOf(cluster, 7),
    replicas: cluster.nodes.get(7)?.regions.peers.size,
  });

  it('delays the rule for new stores after "enforce", also while it is down', async () => {
    const cluster = await withSpare(true);
    await cluster.settled(cluster.admin().setEncryptionRule('unset'));
    await cluster.pass(30_000);
    expect(stateOf(cluster)).toEqual({ rule: 'backups', failure: '', replicas: 0 });
    cluster.kill(7);
    await cluster.pass(30_000);
    cluster.kill('pd');
    await cluster.pass(60_000);
    expect(stateOf(cluster).rule).toBe('backups');
    cluster.world.isEncrypted = true;
    await cluster.restart('pd');
    cluster.machine(7).replaceDisk();
    await cluster.join(7);
    await cluster.until(() => stateOf(cluster).rule === 'all', 60_000);
  });

  it('delays that rule during a conversion', async () => {
    const cluster = await withSpare(false);
    for (const storeId of [1, 2, 3]) {
      await replaceDisk(cluster, storeId, true);
      await cluster.pass(30_000);
    }
    expect(stateOf(cluster)).toMatchObject({ rule: 'backups', failure: '' });
  });

  it('goes on if it was admitted just before the rule began', async () => {
    const cluster = await withSpare(true);
    const state = cluster.nodes.get(1)!.cluster;
    await cluster.settled(state.merge(withEncryptionRule(state.record, 'all', state.record.encryption!.revision + 1)));
    await cluster.pass(30_000);
    expect(stateOf(cluster)).toEqual({ rule: 'all', failure: '', replicas: 0 });
  });
});

it('a refused store that gets a key is told to empty its workdir', async () => {
  const cluster = await start(true);
  await untilRule(cluster, 'all');
  await replaceDisk(cluster, 3, false);
  await cluster.pass(5000);
  cluster.kill(3);
  cluster.world.isEncrypted = true;
  const machine = cluster.machine(3);
  const withKey = {
    address: machine.address,
    start: () => ({ env: { ...machine.start().env, keys: cluster.storeEnvs.get(1)!.keys } }),
  } as unknown as typeof machine;
  await expect(cluster.settled(cluster.startStore(3, { isJoining: true }, withKey))).rejects.toMatchObject({
    details: { reason: 'not-encrypted' },
    hint: expect.stringMatching(/empty the workdir.*do not trust it/) as string,
  });
});

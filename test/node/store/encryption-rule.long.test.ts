/** A cluster remembers that its stores have keys, and then refuses a new store without one. */
import { describe, expect, it } from 'vitest';
import { encryptionRuleOf } from '../../../src/rpc/messages/key-rule.js';
import { type ClusterOptions, SimulatedCluster } from '../../simulated-cluster.js';

const rulesOf = ({ nodes }: SimulatedCluster): string[] => [
  ...new Set(Array.from(nodes.values(), ({ cluster }) => encryptionRuleOf(cluster.record))),
];
const untilRule = (cluster: SimulatedCluster, rule: string) =>
  cluster.until(() => rulesOf(cluster).join() === rule, 60_000);
const failureOf = (cluster: SimulatedCluster, storeId: number) =>
  cluster.nodes.get(storeId)?.store.failure;
const isVoter = (cluster: SimulatedCluster, storeId: number): boolean =>
  (cluster.peer(storeId)?.region.applied ?? 0) > 0;

async function start(
  isEncrypted: boolean,
  options: ClusterOptions = {},
): Promise<SimulatedCluster> {
  const cluster = new SimulatedCluster(options);
  cluster.world.isEncrypted = isEncrypted;
  await cluster.start();
  await cluster.settled((await cluster.connect()).put('pin', 'a secret row'));
  return cluster;
}

/** Lets a store join again on an empty disk, with a key, with none, or with an explicit "none". */
async function replaceDisk(
  cluster: SimulatedCluster,
  storeId: number,
  key: boolean | 'none',
): Promise<void> {
  cluster.kill(storeId);
  const machine = cluster.machine(storeId);
  machine.replaceDisk();
  cluster.world.isEncrypted = key === true;
  const withNone = {
    address: machine.address,
    start: () => ({ env: { ...machine.start().env, keys: { encryptionKey: [] } } }),
  } as unknown as typeof machine;
  await cluster.settled(
    cluster.startStore(storeId, { isJoining: true }, key === 'none' ? withNone : machine),
  );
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
    expect(
      paths().filter((path) => Buffer.from(fs.readFile(path)).includes('a secret row')),
    ).toEqual([]);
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

/**
 * Completes the user's topology for a playground: it gets PD, and every node gets an absolute workdir. A playground has
 * no secret, so its nodes listen only on loopback addresses. No port of the file is changed.
 */

import { shellWord } from '../../base/text/shell-word.js';
import type { Report, TopologySource } from '../../cluster/config/topology-parse.js';
import { type Endpoint, endpointsOf, portOf, topologyNodes } from '../../cluster/config/topology-warnings.js';
import { expandWorkdir } from '../../cluster/config/topology-workdir.js';
import { pdMembersOf, resolveStore, type Topology, type TopologyPd } from '../../cluster/config/topology.js';
import { hostOf, isWildcard } from '../../cluster/rpc/address.js';
import { isLoopback } from '../../cluster/rpc/net/server.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { pdName, storeName } from './known-nodes.js';
import { newLocalPd } from './local-topology.js';

const { fs } = createNodeEnv();

const ADDRESS_FIELDS = ['addr', 'listen_addr', 'metrics_addr', 'redis_addr', 'http_addr'] as const;

function addressesOf(topology: Topology): readonly Endpoint[] {
  return topologyNodes(topology).flatMap((node) => [
    { at: `${node.at}.addr`, address: node.address },
    ...endpointsOf(node),
  ]);
}

/** @throws NokvError NOKV_INVALID if an address is neither a loopback nor a wildcard address */
export function mustBeLocal(source: TopologySource): void {
  const remote = addressesOf(source.topology).find(
    ({ address }) => !isLoopback(hostOf(address)) && !isWildcard(address),
  );
  if (remote === undefined) return;
  const config = `--config ${shellWord(source.file)}`;
  const reason = `${remote.address} is not a loopback address, and "cluster up" starts nodes only on this machine`;
  throw source.refusal(
    { at: remote.at, reason },
    `For other machines, follow docs/operations/deployment.md: each runs "nokv pd ${config} --id N" or "nokv serve ${config} --store N". ` +
      'For this machine, write 127.0.0.1',
  );
}

/** Relative workdirs are resolved against the current directory, as `nokv serve` resolves them. */
export async function completeTopology(home: string, topology: Topology, report?: Report): Promise<Topology> {
  const addresses = addressesOf(topology).map(({ address }) => address);
  if (addresses.some(isWildcard)) {
    report?.('info', 'a local cluster has no secret, so it listens on loopback where the file has a wildcard address');
  }
  const complete = <T extends object>(node: T, name: string, written: string | undefined): T => {
    const workdir = written ? expandWorkdir(written, report) : undefined;
    return {
      ...onLoopback(node),
      work_dir: settledPath(fs, workdir ?? fs.join(home, name, 'data')),
    };
  };
  const stores = topology.stores.map((store) =>
    complete(store, storeName(store.store_id), resolveStore(topology, store, 'host').workdir),
  );
  const given = topology.pd ?? (await newLocalPd(new Set(addresses.map(portOf))));
  const count = pdMembersOf(given).length;
  const members = given.members?.map((one) => complete(one, pdName(one.id, count), one.work_dir));
  const pd: TopologyPd = members === undefined ? complete(given, 'pd', given.work_dir) : { members };
  // The fields without effect are left out, so that they get no further note from each node.
  const regions = (topology.regions ?? []).map(({ epoch: _epoch, leader_store_id: _leader, ...region }) => ({
    ...region,
    peers: region.peers.map(({ store_id: id }) => ({ store_id: id })),
  }));
  const { max_retries: _retries, store_work_dir_template: _template, ...rest } = topology;
  return { ...rest, pd, stores, regions };
}

/** Returns the topology with the addresses that `completeTopology` gives its nodes. */
export function withLoopback(topology: Topology): Topology {
  const { stores, pd } = topology;
  const local = { ...topology, stores: stores.map(onLoopback) };
  if (pd === undefined) return local;
  return { ...local, pd: pd.members ? { members: pd.members.map(onLoopback) } : onLoopback(pd) };
}

function onLoopback<T extends object>(node: T): T {
  const changed = ADDRESS_FIELDS.flatMap((name) => {
    const address = (node as Record<string, string | undefined>)[name] ?? '';
    if (!isWildcard(address)) return [];
    // The node must still answer at its advertised address, which may be another loopback address.
    const { addr } = node as { addr: string };
    const host = isWildcard(addr) ? '127.0.0.1' : addr.slice(0, addr.lastIndexOf(':'));
    return [[name, `${host}:${portOf(address)}`] as const];
  });
  return { ...node, ...Object.fromEntries(changed) };
}

/** Finds the cluster of `nokv redis --raft-config` in a topology file. */

import { readTopologySource } from '../../cluster/config/topology-file.js';
import type { Report } from '../../cluster/config/topology-parse.js';
import { resolvePd, resolveStore, type Scope } from '../../cluster/config/topology.js';

/**
 * Returns the id of the cluster, and the addresses of its stores and PD members, separated by commas. Any one of them
 * is enough to find the others, so PD leads to stores that were added after the file was written. `pd` replaces the
 * file's PD addresses.
 * @throws as `readTopology`
 */
export function clusterOfFile(
  file: string,
  scope: Scope,
  pd: string | undefined,
  report?: Report,
): { readonly cluster: string; readonly clusterId: string } {
  const source = readTopologySource(file, '--raft-config');
  const { topology } = source;
  if (report !== undefined) source.report(report);
  const stores = topology.stores.map((store) => resolveStore(topology, store, scope).address);
  const members = pd === undefined ? resolvePd(topology, scope).map(({ address }) => address) : [pd];
  return { cluster: [...stores, ...members].join(','), clusterId: topology.cluster_id };
}

/**
 * The public API of `nokv/config`: reading and validating the topology of a cluster, with the checks of
 * `nokv config validate`.
 * docs/reference/client.md documents it.
 */

import { NokvError } from '../../base/errors.js';
import { TopologySource } from './topology-parse.js';
import { TopologyText } from './topology-text.js';
import { withWorkdirOnHost } from './topology-workdir.js';
import { type ResolvedPd, type ResolvedStore, resolvePd, resolveStore, type Scope, type Topology } from './topology.js';

export { NokvError };
export { readTopology } from './topology-file.js';
export type {
  ResolvedPd,
  ResolvedStore,
  Scope,
  Topology,
  TopologyPd,
  TopologyPdMember,
  TopologyRegion,
  TopologyStore,
} from './topology.js';

/** The nodes of a cluster, with the scope, defaults and templates applied. */
export interface ResolvedTopology {
  readonly clusterId: string;
  readonly stores: readonly ResolvedStore[];
  /** Empty for a cluster without PD. */
  readonly pd: readonly ResolvedPd[];
}

/**
 * Checks a value as if it were written to a topology file as JSON, and returns a copy. `name` stands for the file in
 * errors.
 * @throws NokvError NOKV_INVALID, with the path of the field in `details.at`; TypeError for a value that JSON cannot
 * represent
 */
export function validateTopology(value: unknown, name = 'the topology'): Topology {
  // Inside an array, JSON writes null for the values that it otherwise omits, such as undefined.
  const json = JSON.stringify([value]).slice(1, -1);
  return new TopologySource(new TopologyText(new TextEncoder().encode(json), name, false)).topology;
}

/**
 * Returns the addresses and workdirs that the nodes use. @throws as `validateTopology`; NokvError NOKV_INVALID for an
 * unknown scope
 */
export function resolveTopology(topology: Topology, scope: Scope = 'host'): ResolvedTopology {
  if (!['host', 'docker'].includes(scope)) {
    throw new NokvError('NOKV_INVALID', 'Cannot resolve the topology: scope must be "host" or "docker"');
  }
  const valid = validateTopology(topology);
  const stores = valid.stores.map((store) => withWorkdirOnHost(resolveStore(valid, store, scope), scope));
  const pd = resolvePd(valid, scope).map((member) => withWorkdirOnHost(member, scope));
  return { clusterId: valid.cluster_id, stores, pd };
}

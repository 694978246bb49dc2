/** Implements ClusterLink on the connections of a gateway's cluster client. */
import type { Env } from '../../../base/env.js';
import { CallQueue } from '../../../client/routing/call-queue.js';
import { ClusterCalls } from '../../../client/routing/cluster-calls.js';
import type { ReachedCluster } from '../../../client/routing/reach-cluster.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { isWildcard } from '../../../rpc/address.js';
import type { ClusterLink, ReplicaCounts, SharedRows } from '../../group/cluster-link.js';
import { isLoopback } from '../../group/loopback.js';
import { InternalRows } from './internal-rows.js';
import { ClusterReplicaCounts } from './replica-counts.js';

/** This outlasts an election. */
const URGENT_TIMEOUT_MS = 2000;
/** With more regions than this, `canServe` probes an evenly spread sample. */
const PROBES_MAX = 256;
/** A leader answers a get without keys after a quorum has confirmed its leadership. */
const PROBE = {
  kind: 'get',
  family: FAMILY_DEFAULT,
  keys: [],
  bytesMax: 0,
  at: undefined,
} as const;

export class GatewayLink implements ClusterLink {
  readonly hostName: string;
  readonly rows: SharedRows;
  readonly urgentRows: SharedRows;
  readonly replicas: ReplicaCounts;
  readonly #cluster: ReachedCluster;
  /** A queue of its own keeps an overloaded gateway from being taken for a dead one. */
  readonly #queue: CallQueue;

  /** The link has nothing to close: its calls end by their timeout when the caller closes `cluster`. */
  constructor(env: Env, cluster: ReachedCluster) {
    this.hostName = env.host.name;
    this.#cluster = cluster;
    this.#queue = new CallQueue(env, URGENT_TIMEOUT_MS);
    this.#queue.attach(cluster.nodes);
    this.replicas = new ClusterReplicaCounts(cluster.nodes, env.clock);
    this.rows = new InternalRows(cluster.calls);
    this.urgentRows = new InternalRows(new ClusterCalls(env, this.#queue, cluster.nodes));
  }

  canServe(): Promise<boolean> {
    const { list } = this.#cluster.nodes.routes;
    const stride = Math.ceil(list.length / PROBES_MAX);
    const probes = list
      .filter((_route, i) => i % stride === 0)
      .map(({ regionId }) => this.#queue.run('read', PROBE, 0, regionId));
    return Promise.any(probes).then(
      () => true,
      () => false,
    );
  }

  /** A listener on all interfaces is reached at the address from which this process connects to the nodes. */
  publicAddressOf(listener: string): string | undefined {
    const { addresses, localAddresses } = this.#cluster.nodes;
    const port = listener.slice(listener.lastIndexOf(':'));
    const candidates = isWildcard(listener)
      ? localAddresses.map((local) => local.slice(0, local.lastIndexOf(':')) + port)
      : [listener];
    const remote = candidates.find((address) => !isLoopback(address));
    return remote ?? (addresses.every(isLoopback) ? candidates[0] : undefined);
  }
}

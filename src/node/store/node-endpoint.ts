/** The HTTP endpoint of a node of a cluster, and what its page /health says. */
import type { TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { problemOf } from '../../raftstore/status/store-status.js';
import { addressOf } from '../../rpc/address.js';
import { isLoopback } from '../../rpc/net/server.js';
import {
  type MetricsServer,
  startMetricsServer,
  type StatsSource,
} from '../../metrics/metrics-server.js';
import type { ClusterNode } from './node.js';

/** `address` undefined: there is none. @throws as startMetricsServer; NokvError NOKV_INVALID for an address that everybody reaches */
export function startEndpoint(
  source: StatsSource,
  address: string | undefined,
  allowEverybody: boolean,
  tls: TlsMaterial | undefined,
): Promise<MetricsServer | undefined> {
  if (address === undefined) return Promise.resolve(undefined);
  const at = addressOf(address);
  if ('path' in at) throw new NokvError('NOKV_INVALID', 'Cannot serve metrics at a path');
  // The shared secret guards only profiles, and crosses the network in clear text without TLS.
  if (tls === undefined && !allowEverybody && !isLoopback(at.host)) {
    throw new NokvError('NOKV_INVALID', `Cannot serve metrics at ${address} to everybody`, {
      hint: 'Choose a loopback address, use TLS, or say --let-everybody-in',
    });
  }
  return startMetricsServer(source, at, tls);
}

/** '' when requests can be answered. */
export function healthOf({ store }: ClusterNode): string {
  if (store.failure !== '') return store.failure;
  if (store.trouble !== '') return store.trouble;
  for (const peer of store.peers) {
    const problem = problemOf(peer);
    if (problem !== '') return problem;
    if (peer.leader === 0) return `region ${peer.regionId} has no leader`;
  }
  return store.idleness;
}

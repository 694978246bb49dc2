/** The HTTP endpoint of a store or a PD member, and its health checks. */

import type { TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { FROZEN_PROBLEM, problemOf } from '../../cluster/raftstore/inspect/store-status.js';
import { addressOf } from '../../cluster/rpc/address.js';
import { alarmTexts } from '../../cluster/rpc/messages/alarm-text.js';
import type { AlarmRule } from '../../cluster/rpc/messages/alarms.js';
import { isLoopback } from '../../cluster/rpc/net/server.js';
import { type MetricsServer, startMetricsServer, type StatsSource } from '../../env/metrics/metrics-server.js';
import type { ClusterNode } from './node.js';

/**
 * Starts nothing if `address` is undefined.
 * @throws NokvError NOKV_INVALID for a public address without TLS, unless `allowEverybody` is set; as
 * `startMetricsServer`
 */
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
      hint: 'Choose a loopback address, use TLS, or pass --let-everybody-in',
    });
  }
  return startMetricsServer(source, at, tls);
}

/** Returns the reason why the node is unhealthy, or '' if it can serve requests. This is the answer of /health. */
export function healthOf(node: ClusterNode): string {
  const failures = alarmLines(node, 'failure');
  const problem = problemOfStore(node);
  return (problem === '' ? failures : [problem, ...failures]).join('\n');
}

/**
 * Returns the check behind /readyz. A node is ready once all its replicas have known a leader, which paces a rolling
 * restart. It then stays ready, because one region without a leader would otherwise take all its stores out of a load
 * balancer.
 *
 * A node without replicas is ready too. It waits for other nodes, which an orchestrator may start only after this one
 * is ready.
 */
export function readinessOf(store: {
  readonly failure: string;
  readonly peers: Iterable<{ readonly leader: number }>;
}): () => string {
  let hasRejoined = false;
  return () => {
    if (store.failure !== '') return 'the node has stopped';
    if (hasRejoined) return '';
    const peers = [...store.peers];
    const waiting = peers.filter(({ leader }) => leader === 0).length;
    if (waiting > 0) return `${waiting} of ${peers.length} replicas know no leader yet`;
    hasRejoined = peers.length > 0;
    return '';
  };
}

/** Returns the alarms that /health lists without changing its status. */
export const warningsOf = (node: ClusterNode): readonly string[] => alarmLines(node, 'warning');

/** One line for each kind of alarm, which describes the oldest alarm of that kind. */
function alarmLines({ store, regions }: ClusterNode, wanted: AlarmRule['severity']): string[] {
  const alarms = alarmTexts(store.options.storeId, regions.alarms.list).filter(({ severity }) => severity === wanted);
  return [...Map.groupBy(alarms, ({ kind }) => kind)].map(([kind, own]) => {
    const first = own[0] as (typeof own)[number];
    const more = own.length === 1 ? '' : ` (and ${own.length - 1} more)`;
    return `${kind}: ${first.text}${more}. ${first.help}`;
  });
}

function problemOfStore({ store }: ClusterNode): string {
  if (store.failure !== '') return store.failure;
  if (store.trouble !== '') return store.trouble;
  for (const peer of store.peers) {
    const problem = store.regions.isFrozen(peer) ? FROZEN_PROBLEM : problemOf(peer);
    if (problem !== '') return problem;
    if (peer.leader === 0) return `region ${peer.regionId} has no leader`;
  }
  return store.pendingStatus;
}

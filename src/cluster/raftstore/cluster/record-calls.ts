/** Handles the cluster records that other nodes and operators send. Stores and PD members share this code. */

import { type EncodedCatalog, NO_CATALOG, NO_USERS } from '../../../base/auth/catalog-codec.js';
import type { Clock } from '../../../base/env.js';
import { VERSIONS } from '../../../base/features.js';
import { PACKAGE_VERSION } from '../../../base/version.js';
import type { RpcResponse } from '../../rpc/messages/calls.js';
import { checkRemote, isBlank, type RecordCall, type Remote } from '../../rpc/messages/cluster-record.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';
import { checkMergeable, type ClusterState } from './cluster-state.js';

const NO_IDENTITY = refused(
  'NOKV_BUSY',
  'Cannot change the cluster record: the node does not know the identity of its cluster yet',
  { hint: 'Start all nodes, then try again', isRetryable: true },
);

/**
 * Checks another node, and merges its record and its users if both have the same identity. A node without an identity
 * adopts that of `remote` only if `isTrusted` is set. @throws NokvError NOKV_REFUSED if the two nodes must not talk
 */
export function observeNode(cluster: ClusterState, remote: Remote, isTrusted: boolean): void {
  const { record } = cluster;
  checkRemote(record, remote);
  cluster.observeRestore(remote.record);
  if (provesNoUsers(cluster, remote)) cluster.access.learn(NO_USERS);
  const isAdopted = isTrusted && record.identity === 0;
  if (record.identity !== remote.record.identity && !isAdopted) return;
  checkMergeable(record, remote.record);
  cluster.learn(remote.record);
  // The users of another cluster must never get in, so a node without an identity takes none yet.
  if (record.identity !== 0 && hasCatalog(remote)) cluster.access.learn(remote.catalog);
}

/** True if the node has sent the catalog of a cluster that has, or has had, users or roles. */
export function hasCatalog(remote: Remote): remote is Remote & { catalog: EncodedCatalog } {
  return (remote.catalog?.revision ?? 0) > 0;
}

/**
 * A node's answer that there are no users counts only if that node has heard from its cluster, because a node without a
 * secret gives this answer on a new disk too.
 */
function provesNoUsers({ access, record: own }: ClusterState, { catalog, record }: Remote): boolean {
  if (!access.isRequired || catalog === undefined || catalog === NO_CATALOG) return false;
  // Borrowed users give way only to an answer from the cluster that the node has joined.
  const isBorrowing = access.enforced.revision > 0 && own.identity === 0;
  return catalog.revision === 0 && !isBlank(record) && !isBorrowing;
}

/** Answers a `record` call. Never rejects. */
export async function answerRecordCall(cluster: ClusterState, clock: Clock, call: RecordCall): Promise<RpcResponse> {
  const reply = await replyTo(cluster, call).catch(refusedFor);
  return { ...reply, clockMs: clock.monotonicMs(), leaderStore: 0, term: 0 };
}

async function replyTo(cluster: ClusterState, { merge }: RecordCall): Promise<Reply> {
  if (merge !== undefined) {
    if (cluster.record.identity === 0) return NO_IDENTITY;
    await cluster.merge(merge);
  }
  return found({
    kind: 'record',
    record: cluster.record,
    versionMax: VERSIONS.cluster.newest,
    nokvVersion: PACKAGE_VERSION,
  });
}

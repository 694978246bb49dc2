/** The calls with which a node inspects other nodes of its cluster. Each call uses a client connection of its own. */

import type { ClientTls, Env, SharedSecret } from '../../base/env.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import type { Call } from '../../cluster/rpc/messages/calls.js';
import { pinnedTo } from '../../cluster/rpc/messages/cluster-record.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import { callOnce } from '../../cluster/rpc/net/call-once.js';
import { isPdStore, PD_REGION } from '../../cluster/rpc/pd-region.js';

export interface NodeCredentials {
  readonly secret?: SharedSecret | undefined;
  readonly peerTls?: ClientTls | undefined;
}

/**
 * Resolves with the status in the response, or with undefined after any failure. The status lists the replicas that the
 * named node holds itself. A `storeId` of 0 accepts any node, and a member of PD then lists the routes of the cluster
 * instead.
 */
export type StoreCall = (
  storeId: number,
  address: string,
  call: Call,
  regionId: number,
) => Promise<NodeStatus | undefined>;

const RESPONSE_MS = 3_000;

export function storeCalls(
  env: Env,
  { store, cluster }: OpenedStore,
  { secret, peerTls: tls }: NodeCredentials,
): StoreCall {
  // A store with an empty disk may not know the cluster id yet, and would refuse a caller that demands one.
  const identity = { clusterId: '', storeId: 0, secret, tls, records: pinnedTo(cluster) };
  return async (wantedStoreId, address, call, regionId) => {
    // A member of PD describes itself only in a call for its own region.
    const region = isPdStore(wantedStoreId) ? PD_REGION : regionId;
    const route = { regionId: region, rangeVersion: 0, term: 0 };
    const request = { ...route, leftMs: RESPONSE_MS, requestId: undefined, call };
    const calling = callOnce(env, address, { ...identity, wantedStoreId }, request);
    const result = (await calling.catch(() => undefined))?.result;
    if (result?.kind !== 'status') return undefined;
    const ids = [result.status.clusterId, store.clusterId];
    return ids.includes('') || ids[0] === ids[1] ? result.status : undefined;
  };
}

/**
 * Refuses writes that an older replica could not apply during a rolling upgrade. An older store stops at such an entry,
 * with all its regions.
 *
 * A store to which this one has never connected counts as upgraded, so that a node that is down blocks nothing. Such
 * stores are a minority of the region, because the leader has been connected to those that elected it.
 */

import { VERSION_MAX, VERSION_OF_EMPTY_KEY } from '../../rpc/format.js';
import type { Call } from '../../rpc/messages/calls.js';
import type { Transport } from '../../rpc/services.js';
import type { Peer } from '../peer.js';
import { refused, type Reply } from '../responses.js';

/** Returns the refusal, or undefined if all replicas can apply the entry of this request. */
export function olderMemberRefusal(call: Call, peer: Peer, transport: Transport): Reply | undefined {
  if (!peer.isLeader || !writesEmptyKey(call)) return undefined;
  for (const storeId of peer.region.stores.values()) {
    if ((transport.versionOf?.(storeId) ?? VERSION_MAX) >= VERSION_OF_EMPTY_KEY) continue;
    const message = `Cannot write the empty key: store ${storeId} runs an older version of nokv`;
    return refused('NOKV_REFUSED', message, { hint: 'Update the nodes of the cluster' });
  }
  return undefined;
}

function writesEmptyKey(call: Call): boolean {
  if (call.kind === 'write' || call.kind === 'prewrite') return call.operations.some(hasEmptyKey);
  if (call.kind !== 'resolve' || !hasEmptyKey(call) || !hasEmptyKey(call.transaction.primary)) return false;
  // These steps store a commit record under the primary key, even if its prewrite was refused.
  return call.step === 'ask' ? call.isExpired : call.step !== 'commit';
}

function hasEmptyKey({ key }: { readonly key: Uint8Array }): boolean {
  return key.length === 0;
}

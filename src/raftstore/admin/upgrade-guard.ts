/**
 * What a leader refuses during an upgrade. An older store stops at an entry that it cannot apply, with all its regions.
 *
 * A member that this store has never reached counts as up to date, so that a node that is down blocks nothing. Such members
 * are a minority: the leader has reached those that elected it.
 */
import type { Call } from '../../rpc/messages/calls.js';
import type { Transport } from '../../rpc/services.js';
import { VERSION_MAX, VERSION_OF_EMPTY_KEY } from '../../rpc/format.js';
import { refused, type Reply } from '../responses.js';
import type { Peer } from '../peer.js';

/** undefined: all members can apply what this call logs. */
export function olderMemberRefusal(
  call: Call,
  peer: Peer,
  transport: Transport,
): Reply | undefined {
  if (!peer.isLeader || !writesEmptyKey(call)) return undefined;
  for (const storeId of peer.row.stores.values()) {
    if ((transport.versionOf?.(storeId) ?? VERSION_MAX) >= VERSION_OF_EMPTY_KEY) continue;
    const message = `Cannot write the empty key: store ${storeId} runs an older version of nokv`;
    return refused('NOKV_REFUSED', message, { hint: 'Update the nodes of the cluster' });
  }
  return undefined;
}

function writesEmptyKey(call: Call): boolean {
  if (call.kind === 'write' || call.kind === 'lock') return call.operations.some(hasEmptyKey);
  if (call.kind !== 'settle' || !hasEmptyKey(call) || !hasEmptyKey(call.transaction.primary))
    return false;
  // These steps store an outcome under the primary key, even if its lock was refused.
  return call.step === 'ask' ? call.isOverdue : call.step !== 'commit';
}

function hasEmptyKey({ key }: { readonly key: Uint8Array }): boolean {
  return key.length === 0;
}

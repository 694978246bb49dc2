/**
 * Checks of the timestamps in a request, before the request reaches a replica. A region moves its versions and its
 * clock past every timestamp that it accepts, and it cannot move them back. So one invented timestamp would expire all
 * rows, or use up the versions.
 */

import { wallMsOf } from '../../base/time/timestamp.js';
import type { Call } from '../rpc/messages/calls.js';
import { tokenFromFuture } from './changefeed/region-changes.js';
import type { Peer } from './peer.js';
import { NOT_LEADER, refusedFor, type Reply } from './responses.js';
import type { StoreTimestamps } from './time/store-timestamps.js';
import { timestampRefused } from './txn/prewrite.js';

/** The node that issued a timestamp may have a clock that is this far ahead. */
export const SKEW_MS_MAX = 5_000;

/**
 * Returns the refusal of a call with a timestamp that cannot have been issued yet, or undefined. `wallMs`: the clock of
 * this store. `pd`: undefined in a cluster without PD.
 */
export function futureTimestampRefusal(
  call: Call,
  { region, isLeader, term }: Peer,
  wallMs: number,
  pd: StoreTimestamps | undefined,
): Reply | undefined {
  const latest = latestTimestampOf(call);
  if (!isLeader || latest <= region.maxVersion) return undefined;
  if (wallMsOf(latest) <= Math.max(region.nowMs, wallMs) + SKEW_MS_MAX) return undefined;
  // A new leader may not have applied the entries that reach up to the timestamp.
  if (region.appliedTerm !== term) return NOT_LEADER;
  try {
    if (pd?.isIssued(latest, region.nowMs) === true) return undefined;
  } catch (error) {
    return refusedFor(error);
  }
  return refusedFor(call.kind === 'changes' ? tokenFromFuture() : timestampRefused(latest));
}

/** The highest timestamp of a call that may become a version of the region, or 0. */
export function latestTimestampOf(call: Call): number {
  if (call.kind === 'write') return call.startTs ?? 0;
  if (call.kind === 'prewrite') return Math.max(call.transaction.startTs, call.startTs ?? 0);
  if (call.kind === 'resolve') return Math.max(call.transaction.startTs, call.commitTs);
  if (call.kind === 'validate') return Math.max(call.startTs, call.commitTs);
  return call.kind === 'changes' ? Math.max(call.upTo, call.after?.version ?? 0) : 0;
}

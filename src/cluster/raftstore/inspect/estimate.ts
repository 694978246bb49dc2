/** Estimates the number of rows that a region has in a range. The leader answers at once, without ReadIndex. */

import { containsRange, FIRST_KEY } from '../../../base/key-range.js';
import { estimateRange } from '../../../engine/estimate/range-estimate.js';
import { encodeKey } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { EstimateCall } from '../../rpc/messages/kv.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import type { Peer } from '../peer.js';
import { checkKeyInRegion } from '../region-checks.js';
import { found, NOT_LEADER, refusedFor, type Reply } from '../responses.js';

export function estimateRegion(db: ClusterDb, peer: Peer, call: EstimateCall): Reply {
  const { region, isLeader, term } = peer;
  // A hibernating follower has to wake up to notice that its leader is gone.
  if (!isLeader) peer.wake();
  if (!isLeader || region.appliedTerm !== term) return NOT_LEADER;
  const { family, start = FIRST_KEY } = call;
  try {
    familyNameOf(family);
    checkKeyInRegion(region, start);
    const next = containsRange(region, call) ? undefined : region.end;
    const end = next ?? call.end;
    const lower = encodeKey(family, start);
    const upper = end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end);
    return found({ kind: 'estimate', ...estimateRange(db.reader.state, { lower, upper }), next });
  } catch (error) {
    return refusedFor(error);
  }
}

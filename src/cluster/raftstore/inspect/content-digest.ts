/**
 * Computes the digest of a range as a backup defines it, with which a restore checks its work. The leader reads its
 * newest rows without ReadIndex and ignores locks, so the result has a meaning only while nothing else writes.
 */

import { NokvError } from '../../../base/errors.js';
import { containsRange, FIRST_KEY } from '../../../base/key-range.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { ContentDigest } from '../../../engine/digest/content-digest.js';
import { boundsOf } from '../../../engine/key-range.js';
import type { PageLimits } from '../../../engine/read/digest-walk.js';
import type { ContentDigestCall } from '../../rpc/messages/admin.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import type { Peer } from '../peer.js';
import { checkKeyInRegion, checkNotMerging } from '../region-checks.js';
import { found, NOT_LEADER, refusedFor, type Reply } from '../responses.js';
import type { DigestHost } from './digest.js';

const PAGE: PageLimits = { ms: 20, steps: 128 };

/** `offsetMs` is the lead of the cluster time over wall time. */
export function contentDigestPage(
  { clock, db }: Pick<DigestHost, 'clock' | 'db'>,
  peer: Peer,
  call: ContentDigestCall,
  offsetMs: number,
): Reply {
  const { region, isLeader, term } = peer;
  // A hibernating follower has to wake up to notice that its leader is gone.
  if (!isLeader) peer.wake();
  if (!isLeader || region.appliedTerm !== term) return NOT_LEADER;
  const { family, start = FIRST_KEY } = call;
  try {
    checkNotMerging(region);
    checkKeyInRegion(region, start);
    db.lost.checkRange(call);
    const timeMs = Math.min(call.timeMs + offsetMs, Number.MAX_SAFE_INTEGER);
    if (timeMs < wallMsOf(peer.safePoint)) throw expiredRowsAreGone();
    const regionEnd = containsRange(region, call) ? undefined : region.end;
    const end = regionEnd ?? call.end;
    const range = { columnFamily: familyNameOf(family), ...boundsOf({ start, end }) };
    const walk = db.reader.digest(range, timeMs, new ContentDigest(offsetMs));
    const { totals, next } = walk.readPage(clock, PAGE);
    return found({ kind: 'digest', totals, next: next ?? regionEnd });
  } catch (error) {
    return refusedFor(error);
  }
}

function expiredRowsAreGone(): NokvError {
  const message = 'Cannot compute a digest: rows that were live at that time may be gone';
  return new NokvError('NOKV_CHANGED', message, { hint: 'Start again with a later time' });
}

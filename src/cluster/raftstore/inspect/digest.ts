/**
 * Computes a digest of a replica's rows at one snapshot, for `nokv regions verify`. The work is split into short pages,
 * and the store keeps no state between them. Every replica that has applied the requested index returns the same
 * digest, whether it leads or not.
 */

import type { Clock } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { wallMsOf } from '../../../base/time/timestamp.js';
import { sumOf } from '../../../engine/digest/row-digest.js';
import { boundsOf } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { PageLimits } from '../../../engine/read/digest-walk.js';
import { digestEmptyKey, REDIS_EMPTY_KEY } from '../../../engine/read/empty-key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { DigestCall } from '../../rpc/messages/admin.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import type { Peer } from '../peer.js';
import type { RegionMeta } from '../region/metadata.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';

const PAGE: PageLimits = { ms: 5, steps: 16 };

export interface DigestHost {
  readonly clock: Clock;
  readonly db: ClusterDb;
}

/**
 * `epochVersion` is the epoch version that the caller expects, or 0 for any. It keeps replicas from answering for
 * different ranges.
 */
export function digestPage(
  host: DigestHost,
  { region, locks, safePoint }: Pick<Peer, 'region' | 'locks' | 'safePoint'>,
  call: DigestCall,
  epochVersion: number,
): Reply {
  if (epochVersion !== 0 && region.epochVersion > epochVersion) {
    return refused('NOKV_EPOCH', 'Cannot compute a digest: the range of the region has changed');
  }
  if (region.state !== 'live' || region.applied < call.applied) {
    const message = 'Cannot compute a digest: the replica is behind';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }
  if (host.db.corruptionIn(region) !== undefined) {
    const message = 'Cannot compute a digest: the replica is being repaired';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }
  try {
    const { version, timeMs } = call.at;
    // A transaction that began before the snapshot may still commit into it, and replicas resolve its locks at
    // different times.
    if (locks.oldest !== 0 && locks.oldest <= version) {
      const message = 'Cannot compute a digest: a transaction still holds locks';
      return refused('NOKV_BUSY', message, { isRetryable: true });
    }
    // The newest state of a hibernating region stays readable, although its version may be below the store's floor.
    if (version < Math.min(safePoint, region.maxVersion) || timeMs < wallMsOf(safePoint)) {
      throw snapshotTooOld(safePoint);
    }
    return found({ kind: 'digest', ...readPage(host, region, call) });
  } catch (error) {
    return refusedFor(error);
  }
}

function readPage({ clock, db }: DigestHost, region: RegionMeta, call: DigestCall) {
  const { family, rowsMax, at } = call;
  const [start, end] = [call.start ?? region.start, call.end ?? region.end];
  const range = {
    columnFamily: familyNameOf(family),
    ...boundsOf({ start, end }),
    version: at.version,
  };
  const { totals, next } = db.reader.digest(range, at.timeMs).readPage(clock, PAGE, rowsMax);
  const isFirstPage = call.start === undefined && family === FAMILY_DEFAULT;
  // The empty Redis key counts in the region that stores it, because the stores of any other region may lack it or lag.
  if (!isFirstPage || !containsKey(region, REDIS_EMPTY_KEY)) return { totals, next };
  return { totals: sumOf(totals, digestEmptyKey(db.reader, at.timeMs, at.version)), next };
}

function snapshotTooOld(safePoint: number): NokvError {
  return new NokvError('NOKV_CHANGED', 'Cannot compute a digest: the snapshot is too old', {
    details: { oldest_ms: wallMsOf(safePoint) },
    hint: 'Start again with a later time. "nokv cluster history" sets how long old versions and expired rows are kept',
  });
}

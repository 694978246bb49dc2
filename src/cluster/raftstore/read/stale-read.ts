/** Stale reads: converts a time in the past into the MVCC snapshot of that time. */

import { NokvError } from '../../../base/errors.js';
import { lastTimestampOf } from '../../../base/time/timestamp.js';
import type { ReadSnapshot } from '../../rpc/messages/kv.js';
import { checkNotBeforeMigration, type RestoreState } from '../../rpc/messages/restore-state.js';
import { type ReadTimes, TIME_UNKNOWN } from '../mvcc/region-reader.js';

/**
 * Returns the snapshot for a read at `asked`, which names a time if its version is 0. The snapshot is final only when
 * the replicated region time has passed that time, because later entries then get higher versions. Until then the
 * result is TIME_UNKNOWN.
 * @throws NokvError NOKV_INVALID for a time in the future, NOKV_CHANGED for a snapshot below the safe point or before
 * the migration
 */
export function staleSnapshotAt(
  asked: ReadSnapshot,
  times: ReadTimes,
  safePoint: number,
  origin: RestoreState,
): ReadSnapshot | typeof TIME_UNKNOWN {
  const { timeMs } = asked;
  let at = asked;
  if (at.version === 0) {
    if (timeMs > times.leaderMs) {
      throw new NokvError('NOKV_INVALID', 'Cannot read: that time is in the future');
    }
    checkNotBeforeMigration(origin, timeMs);
    if (timeMs >= times.regionMs) return TIME_UNKNOWN;
    at = { version: lastTimestampOf(timeMs), timeMs, regionId: 0 };
  }
  if (at.version >= safePoint) return at;
  throw new NokvError('NOKV_CHANGED', 'Cannot read: the snapshot is older than the history that the cluster keeps', {
    hint: '"nokv cluster history" shows and sets how long old versions are kept',
  });
}

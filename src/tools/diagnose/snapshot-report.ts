/** Builds the progress of Raft snapshots for `nokv regions` and `nokv pd operators`. Pure. */

import { leftMsOf, snapshotText, unreportedText } from '../../cluster/rpc/messages/snapshot-text.js';
import type { SnapshotStatus } from '../../cluster/rpc/messages/status.js';
import { byProgress } from '../../cluster/rpc/snapshot-watch.js';
import { observedRegions, snapshotsOf, type Statuses } from '../../library/client/admin/cluster-status.js';

/** A copy of a region, as a row of a table. */
export interface ReportedCopy {
  readonly regionId: number;
  readonly fromStore: number;
  readonly toStore: number;
  readonly text: string;
}

export function copyOf(snapshot: SnapshotStatus): ReportedCopy {
  const { regionId, fromStore, toStore } = snapshot;
  return { regionId, fromStore, toStore, text: snapshotText(snapshot) };
}

/** Lists the reported snapshots, and then the empty learners of leaders that are too old to report any. */
export function reportCopies(statuses: Statuses): readonly ReportedCopy[] {
  const unreported = observedRegions(statuses).flatMap(({ regionId, best }) => {
    if (statuses.get(best.node)?.snapshots !== undefined) return [];
    const { members, progress, bytes } = best.status;
    const isEmpty = (id: number): boolean => progress.some((one) => one.storeId === id && one.match === 0);
    return members
      .filter(({ role, storeId }) => role === 'learner' && isEmpty(storeId))
      .map(({ storeId: toStore }) => {
        return { regionId, fromStore: best.storeId, toStore, text: unreportedText(bytes) };
      });
  });
  return [...snapshotsOf(statuses).sort(byProgress).map(copyOf), ...unreported];
}

export function snapshotJson(snapshot: SnapshotStatus): object {
  return {
    region: snapshot.regionId,
    from: snapshot.fromStore,
    to: snapshot.toStore,
    phase: snapshot.phase,
    sent_bytes: snapshot.sentBytes,
    total_bytes: snapshot.totalBytes,
    bytes_per_second: snapshot.bytesPerSecond,
    left_ms: leftMsOf(snapshot) ?? null,
    problem: snapshot.problem,
  };
}

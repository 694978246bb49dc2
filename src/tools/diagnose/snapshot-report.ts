/** Builds the progress of Raft snapshots for `nokv regions` and `nokv pd operators`. Pure. */

import { leftMsOf, snapshotText } from '../../cluster/rpc/messages/snapshot-text.js';
import type { SnapshotStatus } from '../../cluster/rpc/messages/status.js';
import { byProgress } from '../../cluster/rpc/snapshot-watch.js';
import { snapshotsOf, type Statuses } from '../../library/client/admin/cluster-status.js';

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

export function reportCopies(statuses: Statuses): readonly ReportedCopy[] {
  return snapshotsOf(statuses).sort(byProgress).map(copyOf);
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

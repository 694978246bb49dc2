/** What a point read may see, given its options. */

import { checkVersion } from '../../base/arguments/checks.js';
import { SEQ_MAX } from '../../base/limits.js';
import type { ReadLimits } from '../read-state/read-view.js';
import type { SnapshotRegistry } from '../read-state/snapshot.js';
import type { ReadOptions } from '../requests.js';

/** `visibleSeq` applies when there is no snapshot. Throws for a bad version, and for a closed or foreign snapshot. */
export function limitsOf(
  { snapshot, version }: ReadOptions,
  snapshots: SnapshotRegistry,
  visibleSeq: number,
): ReadLimits {
  snapshots.check(snapshot);
  const versionMax = checkVersion(version) ?? SEQ_MAX;
  return {
    seq: snapshot?.seq ?? visibleSeq,
    versionMax,
    atMs: snapshot?.createdMs ?? 0,
    isNewest: snapshot === undefined && versionMax === SEQ_MAX,
    pinned: snapshot?.state === undefined ? undefined : snapshot,
  };
}

/**
 * The rules for a replica that has lost rows (engine/region/lost-ranges.ts): what it must refuse, and which snapshot
 * repairs it.
 */

import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { LostRanges } from '../../../engine/region/lost-ranges.js';
import type { RegionLog } from '../../../raft/log/region-log.js';
import type { Call } from '../../rpc/messages/calls.js';
import type { RegionMeta } from '../region/metadata.js';

/**
 * Refuses a request whose evaluation may depend on lost rows. Even a blind write does, because the lock of its key may
 * be lost. A step of a transaction needs the whole region, because it resolves all locks of the transaction there.
 * @throws CorruptionError
 */
export function checkNotLost(lost: LostRanges, region: RegionMeta, call: Call): void {
  if (lost.isEmpty) return;
  if (call.kind === 'get') {
    for (const key of call.keys) lost.checkKey(key);
  } else if (call.kind === 'scan') {
    lost.checkRange(call);
  } else if (call.kind === 'write') {
    for (const { key } of [...call.conditions, ...call.operations]) lost.checkKey(key);
    for (const range of call.clears ?? []) lost.checkRange(range);
    for (const { rows } of call.unchanged ?? []) {
      if ('key' in rows) lost.checkKey(rows.key);
      else lost.checkRange(rows);
    }
  } else {
    lost.checkRange(region);
  }
}

/**
 * True if a replica with lost or unreadable rows should install this snapshot although its log reaches the snapshot's
 * index.
 *
 * The replica keeps its log, and with it every entry that it has acknowledged. It has usually applied further during
 * the transfer, so its applied index goes back, as it may after a power loss, and it applies those entries again. That
 * is safe only within one epoch, because other replicas and stores have acted on a split, a merge or a configuration
 * change.
 *
 * A snapshot above the applied index may have a later epoch. A replica that waits for an unreadable piece
 * (ingest/apply-ingest.ts) cannot reach that epoch through its log. If keys were split off, the snapshot only ends that
 * wait (snapshot/install.ts).
 */
export function isRepairedBy(
  db: Pick<ClusterDb, 'corruptionIn'>,
  { region, log }: { readonly region: RegionMeta; readonly log: RegionLog },
  snapshot: RegionMeta,
): boolean {
  const isSameEpoch = snapshot.epochVersion === region.epochVersion && snapshot.confVersion === region.confVersion;
  return (
    db.corruptionIn(region) !== undefined &&
    (isSameEpoch || snapshot.applied > region.applied) &&
    region.dependsOn === undefined &&
    log.matches(snapshot.applied, snapshot.appliedTerm)
  );
}

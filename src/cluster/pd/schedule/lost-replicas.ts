/**
 * Restores the replica count of regions. It replaces replicas on dead stores, adds missing replicas, and removes
 * learners that do not catch up. A replica that a running store has lost is replaced by its leader, without PD
 * (raftstore/repair/lost-replicas.ts).
 */

import { MIB } from '../../../base/limits.js';
import { placeFor, takeFrom } from './place.js';
import type { Plan, PlannedRegion } from './plan.js';
import { SILENT_MS } from './snapshot.js';

/**
 * An operator who changes peers by hand has this long for the next step. It must exceed SILENT_MS, so that every
 * report which still counts was sent after the peers became what they are.
 */
const SETTLED_MS = 20_000;
/** A learner is removed when its store has been silent for this long. */
const LOST_LEARNER_MS = 60_000;
/**
 * A learner without an operator is removed when its snapshot has not advanced for this time plus a second per MiB,
 * because it blocks other repairs of its region.
 */
const STUCK_LEARNER_MS = 1_800_000;

export function repairRegions(plan: Plan): void {
  for (const region of plan.regions) {
    if (plan.isFree(region)) repair(plan, region);
    else if (!region.isBusy) explain(plan, region);
  }
}

function repair(plan: Plan, region: PlannedRegion): void {
  const { replicas } = plan.options;
  const dead = region.voters.map((id) => plan.stores.get(id)).find((one) => one && plan.isDead(one));
  if (dead !== undefined) {
    const reason = `store ${dead.storeId} is silent for ${durationText(dead.silentMs)}`;
    takeFrom(plan, region, dead.storeId, reason);
    return;
  }
  if (region.settledMs < SETTLED_MS) return;
  const count = region.voters.length;
  if (count >= replicas) return;
  const place = placeFor(plan, region, 0);
  const reason = `${count} of ${replicas} replicas`;
  if (place === undefined) {
    const why = `${reason}, and no other store can take one`;
    plan.refuse(region, { kind: 'add', from: 0, reason: why });
  } else {
    plan.propose(region, { kind: 'add', from: 0, to: place.storeId, reason });
  }
}

/**
 * Handles a region that cannot take an ordinary operator: reports a lost quorum, or removes a learner that is stuck.
 */
function explain(plan: Plan, region: PlannedRegion): void {
  const silent = region.voters.filter((id) => (plan.stores.get(id)?.silentMs ?? 0) > SILENT_MS);
  if (2 * silent.length >= region.voters.length && silent.length > 0) {
    const reason = `the region has no leader: ${storesText(silent)} must run again`;
    plan.refuse(region, { kind: 'lead', from: 0, reason });
    return;
  }
  if (region.isStale) return;
  for (const id of region.learners) {
    const silentMs = plan.stores.get(id)?.silentMs ?? 0;
    const isSilent = silentMs > LOST_LEARNER_MS;
    const idleMs = Math.min(region.settledMs, region.snapshotIdleMs ?? Infinity);
    if (!isSilent && idleMs <= STUCK_LEARNER_MS + (region.bytes / MIB) * 1000) continue;
    const reason = isSilent
      ? `its copy cannot get there: silent for ${durationText(silentMs)}`
      : `the learner has not caught up in ${durationText(region.settledMs)}`;
    plan.propose(region, { kind: 'remove', from: id, to: 0, reason });
    return;
  }
}

const storesText = (ids: readonly number[]): string => `${ids.length === 1 ? 'store' : 'stores'} ${ids.join(', ')}`;

export function durationText(ms: number): string {
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`;
}

/**
 * Merges adjacent regions that have been small and quiet for a long time, because even an empty region has a cost. This
 * applies only when the stores have many regions. If the two regions are on different stores, the replicas of the
 * source first move to those of the target.
 */

import { WHOLE_REGION } from '../../../base/cluster-ids.js';
import { hasSpareRoom } from './disk-space.js';
import { hostsOf, keepsHosts } from './place.js';
import type { Plan, PlannedRegion } from './plan.js';

const QUIET_ROWS = 100;

export function mergeSmallRegions(plan: Plan): void {
  const { mergeMs, mergeBytes, regionsMin } = plan.options;
  const open = [...plan.stores.values()].filter((store) => plan.isOpen(store));
  const replicas = open.reduce((sum, store) => sum + store.replicas, 0);
  if (replicas < regionsMin * open.length) return;
  const isDue = (region: PlannedRegion): boolean =>
    plan.isSteady(region) &&
    plan.stores.get(region.leader)?.hasGuessedSizes !== true &&
    region.unsplitMs >= mergeMs &&
    region.load <= QUIET_ROWS;
  plan.regions.forEach((region, i) => {
    const next = plan.regions[i + 1];
    if (next === undefined || region.bytes + next.bytes > mergeBytes) return;
    if (!isDue(region) || !isDue(next)) return;
    // The smaller region is the source. Region 1 is never the source, because commands that name no region mean
    // region 1.
    const isFirst = region.regionId === WHOLE_REGION;
    const isNextFirst = next.regionId === WHOLE_REGION;
    const isSource = !isFirst && (isNextFirst || region.bytes < next.bytes);
    if (isSource) join(plan, region, next);
    else join(plan, next, region);
  });
}

function join(plan: Plan, region: PlannedRegion, into: PlannedRegion): void {
  const reason = `it is small, and so is region ${into.regionId} beside it`;
  const sources = region.voters.filter((id) => !into.voters.includes(id));
  const targets = into.voters.filter((id) => !region.voters.includes(id));
  if (sources.length + targets.length === 0) {
    plan.merge(region, into, reason);
    return;
  }
  // The region ends up on the stores of its neighbour, so those must be as safe as its own.
  if (sources.length !== targets.length) return;
  if (hostsOf(plan, into).size < hostsOf(plan, region).size) return;
  for (const to of targets) {
    const store = plan.stores.get(to);
    if (!plan.isOpen(store) || !hasSpareRoom(plan, store, region)) return;
    const from = sources.find((id) => keepsHosts(plan, region, id, store));
    if (from === undefined) continue;
    if (plan.propose(region, { kind: 'move', from, to, reason })) into.isBusy = true;
    return;
  }
}

/**
 * Balances the data size of the stores. A replica moves from a larger store to a smaller one when they differ by more than 5 % of
 * the average. The source must remain at least as large as the target, so that replicas never move back and forth.
 */
import { hasRoom, hostOf, hostsOf } from './place.js';
import { weightOf } from './snapshot.js';
import { SNAPSHOTS_MAX, type Plan, type PlannedRegion, type PlannedStore } from './plan.js';

const TOLERANCE = 0.05;

export function balanceSizes(plan: Plan): void {
  for (;;) {
    const open = [...plan.stores.values()].filter((store) => plan.isOpen(store));
    if (open.length < 2) return;
    open.sort((a, b) => b.bytes - a.bytes || a.storeId - b.storeId);
    const mean = open.reduce((sum, { bytes }) => sum + bytes, 0) / open.length;
    if (!moveOne(plan, open, TOLERANCE * mean)) return;
  }
}

/** Proposes one move, and returns false if none is possible. `stores` is sorted largest first. */
function moveOne(plan: Plan, stores: readonly PlannedStore[], tolerance: number): boolean {
  for (const from of stores) {
    for (const to of [...stores].reverse()) {
      const gap = from.bytes - to.bytes;
      if (gap <= tolerance) break;
      if (to.snapshots >= SNAPSHOTS_MAX) continue;
      const region = bestRegion(plan, from, to, gap / 2);
      if (region === undefined) continue;
      const reason = `store ${from.storeId} has ${percent(from, to)} more than store ${to.storeId}`;
      if (plan.propose(region, { kind: 'move', from: from.storeId, to: to.storeId, reason })) {
        return true;
      }
    }
  }
  return false;
}

function percent(from: PlannedStore, to: PlannedStore): string {
  const more = (100 * (from.bytes - to.bytes)) / Math.max(to.bytes, 1);
  return more > 1000 ? 'many times' : `${Math.round(more)} %`;
}

/** Picks the largest region that fits. A region that `from` leads counts half, because moving a follower does not disturb clients. */
function bestRegion(
  plan: Plan,
  from: PlannedStore,
  to: PlannedStore,
  weightMax: number,
): PlannedRegion | undefined {
  let best: PlannedRegion | undefined;
  let bestValue = 0;
  for (const region of plan.regions) {
    const weight = weightOf(region);
    if (weight > weightMax || !plan.isSteady(region)) continue;
    const { voters, leader } = region;
    // An under-replicated region is repaired first.
    if (voters.length < plan.options.replicas) continue;
    if (!voters.includes(from.storeId) || voters.includes(to.storeId)) continue;
    if ((plan.stores.get(leader)?.snapshots ?? 0) >= SNAPSHOTS_MAX || !hasRoom(to, region))
      continue;
    if (hostsOf(plan, region, from.storeId).has(hostOf(to))) continue;
    const value = leader === from.storeId ? weight / 2 : weight;
    if (value <= bestValue) continue;
    [best, bestValue] = [region, value];
  }
  return best;
}

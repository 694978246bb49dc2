/**
 * Balances the data size of the stores. A replica moves from a larger store to a smaller one when they differ by more
 * than 5 % of the average. The source must remain at least as large as the target, so that replicas never move back and
 * forth. If the placement rules keep a store empty, the plan lists a refused move that says why.
 */

import { hasRoom, keepsFaultTolerance } from './place.js';
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';
import { weightOf } from './snapshot.js';

const TOLERANCE = 0.05;

export function balanceSizes(plan: Plan): void {
  const exhausted = new Set<PlannedStore>();
  while (plan.mayBalance) {
    const open = [...plan.stores.values()].filter((store) => plan.isOpen(store));
    if (open.length < 2) return;
    open.sort((a, b) => b.bytes - a.bytes || a.storeId - b.storeId);
    const mean = open.reduce((sum, { bytes }) => sum + bytes, 0) / open.length;
    if (moveOne(plan, open, TOLERANCE * mean, exhausted)) continue;
    for (const store of open) if (store.replicas === 0) explainEmpty(plan, open, store);
    return;
  }
}

/** Returns why the placement rules forbid a move, or undefined if they allow it. */
function obstacleOf(plan: Plan, region: PlannedRegion, from: PlannedStore, to: PlannedStore): string | undefined {
  if (!hasRoom(to, region)) return 'it has too little free disk space';
  if (keepsFaultTolerance(plan, region, from.storeId, to)) return undefined;
  return 'its host already has a replica of each region that could move';
}

/**
 * Records a refusal if some moves to an empty store would improve the balance, and the placement rules forbid all of
 * them.
 */
function explainEmpty(plan: Plan, stores: readonly PlannedStore[], to: PlannedStore): void {
  const obstacles = new Map<PlannedRegion, string>();
  for (const from of stores) {
    for (const region of from.held) {
      if (weightOf(region) > (from.bytes - to.bytes) / 2) continue;
      const obstacle = obstacleOf(plan, region, from, to);
      if (obstacle === undefined) return;
      obstacles.set(region, obstacle);
    }
  }
  for (const [region, obstacle] of obstacles) {
    const reason = `store ${to.storeId} stays empty, because ${obstacle}`;
    plan.refuse(region, { kind: 'move', from: 0, reason });
  }
}

/**
 * Proposes one move, and returns false if none is possible. `stores` is sorted largest first. `exhausted` collects the
 * stores from which nothing can move in this round.
 */
function moveOne(
  plan: Plan,
  stores: readonly PlannedStore[],
  tolerance: number,
  exhausted: Set<PlannedStore>,
): boolean {
  const targets = stores.filter((store) => plan.takesSnapshot(store)).reverse();
  for (const from of stores) {
    if (exhausted.has(from)) continue;
    let movable: readonly PlannedRegion[] | undefined;
    for (const to of targets) {
      const gap = from.bytes - to.bytes;
      if (gap <= tolerance) break;
      movable ??= from.held.filter((region) => isMovable(plan, region));
      const region = bestRegion(plan, movable, from, to, gap / 2);
      if (region === undefined) continue;
      const reason = `store ${from.storeId} has ${percent(from, to)} more than store ${to.storeId}`;
      if (plan.propose(region, { kind: 'move', from: from.storeId, to: to.storeId, reason })) {
        return true;
      }
    }
    exhausted.add(from);
  }
  return false;
}

function percent(from: PlannedStore, to: PlannedStore): string {
  const more = (100 * (from.bytes - to.bytes)) / Math.max(to.bytes, 1);
  return more > 1000 ? 'many times' : `${Math.round(more)} %`;
}

function isMovable(plan: Plan, region: PlannedRegion): boolean {
  const leader = plan.stores.get(region.leader);
  // An under-replicated region is repaired first.
  if (region.voters.length < plan.options.replicas || !plan.isSteady(region)) return false;
  return leader === undefined || plan.takesSnapshot(leader);
}

/**
 * Picks the largest region that fits. A region that `from` leads counts half, because moving a follower does not
 * disturb clients.
 */
function bestRegion(
  plan: Plan,
  movable: readonly PlannedRegion[],
  from: PlannedStore,
  to: PlannedStore,
  weightMax: number,
): PlannedRegion | undefined {
  let best: PlannedRegion | undefined;
  let bestValue = 0;
  for (const region of movable) {
    const weight = weightOf(region);
    const value = region.leader === from.storeId ? weight / 2 : weight;
    if (weight > weightMax || value <= bestValue) continue;
    if (region.voters.includes(to.storeId)) continue;
    if (obstacleOf(plan, region, from, to) !== undefined) continue;
    [best, bestValue] = [region, value];
  }
  return best;
}

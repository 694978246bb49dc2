/**
 * Balances the data of the stores in proportion to their capacity. A replica moves from a larger store to a smaller one
 * when their scaled sizes differ by more than 5 % of the average. If the placement rules keep a store empty, the plan
 * lists a refused move that says why.
 *
 * Three rules keep replicas from moving back and forth. The source must remain at least as large as the target. Sizes
 * are those of the replicas and not of the files, so a move counts at once, long before it frees any space. And a move
 * must be right for every capacity that the two stores have had lately, so a disk that other programs fill and free
 * causes none.
 */

import { hasSpareRoom, sizeAsSource, sizeAsTarget } from './disk-space.js';
import { keepsFaultTolerance, largestRegion, mayCopy } from './place.js';
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';
import { weightOf } from './snapshot.js';

const TOLERANCE = 0.05;

export function balanceSizes(plan: Plan): void {
  const exhausted = new Set<PlannedStore>();
  while (plan.mayBalance) {
    const open = [...plan.stores.values()].filter((store) => plan.isOpen(store));
    if (open.length < 2) return;
    open.sort((a, b) => sizeAsSource(b) - sizeAsSource(a) || a.storeId - b.storeId);
    const mean =
      open.reduce((sum, { bytes }) => sum + bytes, 0) / open.reduce((sum, { scaleMin }) => sum + scaleMin, 0);
    if (moveOne(plan, open, TOLERANCE * mean, exhausted)) continue;
    for (const store of open) if (store.replicas === 0) explainEmpty(plan, open, store);
    return;
  }
}

const gapOf = (from: PlannedStore, to: PlannedStore): number => sizeAsSource(from) - sizeAsTarget(to);

/** The weight of the largest replica whose move leaves `from` at least as large as `to`. */
const weightMaxOf = (from: PlannedStore, to: PlannedStore): number =>
  gapOf(from, to) / (1 / from.scaleMax + 1 / to.scaleMin);

/** Returns why the placement rules forbid a move, or undefined if they allow it. */
function obstacleOf(plan: Plan, region: PlannedRegion, from: PlannedStore, to: PlannedStore): string | undefined {
  if (!hasSpareRoom(plan, to, region)) return 'it has too little free disk space';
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
      if (weightOf(region) > weightMaxOf(from, to)) continue;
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
  targets.sort((a, b) => sizeAsTarget(a) - sizeAsTarget(b));
  for (const from of stores) {
    if (exhausted.has(from)) continue;
    let movable: readonly PlannedRegion[] | undefined;
    for (const to of targets) {
      if (gapOf(from, to) <= tolerance) break;
      movable ??= from.held.filter((region) => isMovable(plan, region));
      const weightMax = weightMaxOf(from, to);
      const fits = (one: PlannedRegion): boolean =>
        weightOf(one) <= weightMax && !one.voters.includes(to.storeId) && obstacleOf(plan, one, from, to) === undefined;
      const region = largestRegion(movable, from, fits);
      if (region === undefined) continue;
      const scaled = from.scaleMax === to.scaleMin ? '' : ', relative to their capacities';
      const reason = `store ${from.storeId} has ${percent(from, to)} more than store ${to.storeId}${scaled}`;
      if (plan.propose(region, { kind: 'move', from: from.storeId, to: to.storeId, reason })) {
        return true;
      }
    }
    exhausted.add(from);
  }
  return false;
}

function percent(from: PlannedStore, to: PlannedStore): string {
  const more = (100 * gapOf(from, to)) / Math.max(sizeAsTarget(to), 1);
  return more > 1000 ? 'many times' : `${Math.round(more)} %`;
}

function isMovable(plan: Plan, region: PlannedRegion): boolean {
  // An under-replicated region is repaired first.
  return region.voters.length >= plan.options.replicas && plan.isSteady(region) && mayCopy(plan, region);
}

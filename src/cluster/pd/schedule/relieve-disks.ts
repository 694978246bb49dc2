/**
 * Moves replicas off the stores that are running out of space, the fullest store first. Unlike the balancer, it reacts
 * within seconds, and also moves a replica that has fallen behind because its disk is full.
 *
 * The target of a move ends up clearly emptier than the source was, so no move can undo another one. If no store has
 * room, the plan lists a refused move.
 */

import { fillOf, fillWith, freeBytesOf, hasRoom, HIGH_FILL } from './disk-space.js';
import { keepsFaultTolerance, largestRegion, mayCopy } from './place.js';
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';

/** A target stays this far below the fill of the source, and below a full disk. */
const FILL_GAP = 0.1;
/**
 * A target has this many times the free space of the source. Stores that share a file system report the same free
 * space, and a move between them would free nothing.
 */
const FREE_RATIO = 1.5;

export function relieveDisks(plan: Plan): void {
  const open = [...plan.stores.values()].filter((store) => plan.isOpen(store));
  const isLow = (store: PlannedStore): boolean => fillOf(plan, store) > HIGH_FILL;
  const byFill = (a: PlannedStore, b: PlannedStore): number =>
    fillOf(plan, a) - fillOf(plan, b) || a.storeId - b.storeId;
  for (const from of open.filter(isLow).sort(byFill).reverse()) {
    while (plan.mayBalance && isLow(from)) if (!moveOne(plan, from, open.sort(byFill))) break;
  }
}

/** Proposes one move to the first of `stores` that can take a replica. Returns false if none is possible now. */
function moveOne(plan: Plan, from: PlannedStore, stores: readonly PlannedStore[]): boolean {
  const reason = `store ${from.storeId} is running out of disk space`;
  const movable = from.held.filter(
    (region) => region.voters.length >= plan.options.replicas && plan.isSteady(region, from.storeId),
  );
  let mustWait = false;
  for (const to of stores) {
    const fitting = movable.filter((region) => relieves(plan, region, from, to));
    mustWait ||= fitting.length > 0 || to.incomingBytes > 0;
    const region = largestRegion(fitting, from, (one) => plan.takesSnapshot(to) && mayCopy(plan, one));
    if (region !== undefined) return plan.propose(region, { kind: 'move', from: from.storeId, to: to.storeId, reason });
  }
  const refusal = {
    kind: 'move',
    from: from.storeId,
    reason: `${reason}, and no other store can take its replicas`,
  } as const;
  if (!mustWait) for (const region of movable) plan.refuse(region, refusal);
  return false;
}

function relieves(plan: Plan, region: PlannedRegion, from: PlannedStore, to: PlannedStore): boolean {
  return (
    !region.voters.includes(to.storeId) &&
    hasRoom(plan, to, region) &&
    freeBytesOf(to) > FREE_RATIO * freeBytesOf(from) &&
    fillWith(plan, to, region) <= Math.min(1, fillOf(plan, from)) - FILL_GAP &&
    keepsFaultTolerance(plan, region, from.storeId, to)
  );
}

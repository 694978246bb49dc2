/**
 * Empties the stores that an operator drains. For each region, the leadership moves away first, and then the replica.
 */

import { takeFrom } from './place.js';
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';

export function drainStores(plan: Plan): void {
  if (![...plan.stores.values()].some((store) => store.isDrained)) return;
  for (const region of plan.regions) {
    if (!plan.isFree(region)) continue;
    const drained = region.voters.map((id) => plan.stores.get(id)).filter((one) => one?.isDrained);
    const leading = drained.find((one) => one?.storeId === region.leader);
    const store = leading ?? drained[0];
    if (store !== undefined) drain(plan, region, store);
  }
}

function drain(plan: Plan, region: PlannedRegion, { storeId }: PlannedStore): void {
  const reason = `store ${storeId} is drained`;
  const successor = region.leader === storeId ? successorOf(plan, region) : undefined;
  if (successor !== undefined) {
    plan.propose(region, { kind: 'lead', from: storeId, to: successor.storeId, reason });
    return;
  }
  takeFrom(plan, region, storeId, reason);
}

/** Picks the caught-up voter whose store has the fewest leaders. */
function successorOf(plan: Plan, { ready }: PlannedRegion): PlannedStore | undefined {
  const open = ready.map((id) => plan.stores.get(id)).filter((one) => plan.mayLead(one));
  return open.reduce<PlannedStore | undefined>(
    (best, one) => (best === undefined || one.leaders < best.leaders ? one : best),
    undefined,
  );
}

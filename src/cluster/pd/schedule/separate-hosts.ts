/**
 * Separates replicas of one region that share a host, because they would fail together. One of them moves to a store on
 * another host.
 */

import { fillWith, HIGH_FILL, sizeAsSource } from './disk-space.js';
import { hostOf, hostsOf, placeFor } from './place.js';
import type { Plan, PlannedStore } from './plan.js';

export function separateHosts(plan: Plan): void {
  for (const region of plan.regions) {
    if (hostsOf(plan, region).size === region.voters.length || !plan.isSteady(region)) continue;
    const stores = region.voters.flatMap((id) => plan.stores.get(id) ?? []);
    const fullest = crowded(stores);
    const place = placeFor(plan, region, fullest.storeId);
    if (place === undefined || hostsOf(plan, region, fullest.storeId).has(hostOf(place))) continue;
    // A replica on a full disk adds no safety, and could not move back to a host that has another one.
    if (fillWith(plan, place, region) > HIGH_FILL) continue;
    const reason = `two replicas on the host ${hostOf(fullest)}`;
    const { storeId: from } = fullest;
    plan.propose(region, { kind: 'move', from, to: place.storeId, reason });
  }
}

/** Returns the fullest of the stores that share a host with another one. */
function crowded(stores: readonly PlannedStore[]): PlannedStore {
  const shares = (store: PlannedStore): boolean =>
    stores.some((other) => other !== store && hostOf(other) === hostOf(store));
  return stores.filter(shares).reduce((a, b) => (sizeAsSource(b) > sizeAsSource(a) ? b : a));
}

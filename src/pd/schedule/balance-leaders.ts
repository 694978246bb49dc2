/**
 * Stores lead about as many regions each: leaders do most of the work. From the store that leads most to the one that leads least, by way
 * of others if they have no region in common: each on the way gives one and gets one.
 */
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';
import { LEADS_MAX } from './plan.js';

/** As a share of what a store leads on average; a difference of one is never worth it. */
const TOLERANCE = 0.05;

export function evenLeaders(plan: Plan): void {
  for (;;) {
    const open = [...plan.stores.values()].filter(
      (store) => plan.isOpen(store) && store.replicas > 0,
    );
    const count = open.reduce((sum, { leaders }) => sum + leaders, 0);
    const gapMin = Math.max(1, (TOLERANCE * count) / open.length);
    if (!passOne(plan, open, gapMin)) return;
  }
}

function passOne(plan: Plan, stores: readonly PlannedStore[], gapMin: number): boolean {
  const free = stores.filter(({ leads }) => leads < LEADS_MAX);
  free.sort((a, b) => b.leaders - a.leaders || a.storeId - b.storeId);
  for (const from of free) {
    const way = wayDown(plan, free, from, gapMin);
    const last = way.at(-1);
    if (last === undefined) continue;
    const [most, least] = [from.leaders, last.to.leaders];
    const reason = `store ${from.storeId} leads ${most}, store ${last.to.storeId} leads ${least}`;
    for (const { region, to } of way) {
      plan.propose(region, { kind: 'lead', from: region.leader, to: to.storeId, reason });
    }
    return true;
  }
  return false;
}

interface Step {
  readonly region: PlannedRegion;
  readonly to: PlannedStore;
}

/** The shortest one to the store that leads least. Empty: there is none that is worth it. */
function wayDown(
  plan: Plan,
  stores: readonly PlannedStore[],
  from: PlannedStore,
  gapMin: number,
): readonly Step[] {
  const ways = new Map<PlannedStore, readonly Step[]>([[from, []]]);
  for (const [store, way] of ways) {
    for (const region of plan.regions) {
      if (region.leader !== store.storeId || !plan.isFree(region)) continue;
      for (const to of stores) {
        if (!ways.has(to) && region.ready.includes(to.storeId)) {
          ways.set(to, [...way, { region, to }]);
        }
      }
    }
  }
  let best: readonly Step[] = [];
  let least = from.leaders - gapMin;
  for (const [store, way] of ways) {
    if (store.leaders < least) [best, least] = [way, store.leaders];
  }
  return best;
}

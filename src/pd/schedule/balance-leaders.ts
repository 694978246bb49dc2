/**
 * Balances the number of region leaders per store, because leaders do most of the work. Leadership moves from the store with the
 * most leaders to the store with the fewest. If the two share no region, it moves along a chain of stores, each of which gains
 * one and loses one.
 */
import type { Plan, PlannedRegion, PlannedStore } from './plan.js';
import { TRANSFERS_MAX } from './plan.js';

/** The tolerated difference, as a fraction of the average leader count. A difference of one is always tolerated. */
const TOLERANCE = 0.05;

export function balanceLeaders(plan: Plan): void {
  for (;;) {
    const open = [...plan.stores.values()].filter(
      (store) => plan.isOpen(store) && store.replicas > 0,
    );
    const count = open.reduce((sum, { leaders }) => sum + leaders, 0);
    const gapMin = Math.max(1, (TOLERANCE * count) / open.length);
    if (!transferOne(plan, open, gapMin)) return;
  }
}

function transferOne(plan: Plan, stores: readonly PlannedStore[], gapMin: number): boolean {
  const free = stores.filter(({ transfers }) => transfers < TRANSFERS_MAX);
  free.sort((a, b) => b.leaders - a.leaders || a.storeId - b.storeId);
  for (const from of free) {
    const chain = transferChain(plan, free, from, gapMin);
    const last = chain.at(-1);
    if (last === undefined) continue;
    const [most, least] = [from.leaders, last.to.leaders];
    const reason = `store ${from.storeId} leads ${most}, store ${last.to.storeId} leads ${least}`;
    for (const { region, to } of chain) {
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

/**
 * Finds, by breadth-first search, the shortest chain of leader transfers to the reachable store with the fewest leaders. Returns
 * an empty chain if no store is more than `gapMin` below `from`.
 */
function transferChain(
  plan: Plan,
  stores: readonly PlannedStore[],
  from: PlannedStore,
  gapMin: number,
): readonly Step[] {
  const chains = new Map<PlannedStore, readonly Step[]>([[from, []]]);
  for (const [store, chain] of chains) {
    for (const region of plan.regions) {
      if (region.leader !== store.storeId || !plan.isFree(region)) continue;
      for (const to of stores) {
        if (!chains.has(to) && region.ready.includes(to.storeId)) {
          chains.set(to, [...chain, { region, to }]);
        }
      }
    }
  }
  let best: readonly Step[] = [];
  let least = from.leaders - gapMin;
  for (const [store, chain] of chains) {
    if (store.leaders < least) [best, least] = [chain, store.leaders];
  }
  return best;
}

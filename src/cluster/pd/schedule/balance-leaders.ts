/**
 * Balances the number of region leaders per store, because leaders do most of the work. Leadership moves from the store
 * with the most leaders to the store with the fewest. If the two share no region, it moves along a chain of stores,
 * each of which gains one and loses one.
 */

import { type Plan, type PlannedRegion, type PlannedStore, transfersMaxOf } from './plan.js';

/** The tolerated difference, as a fraction of the average leader count. A difference of one is always tolerated. */
const TOLERANCE = 0.05;

export function balanceLeaders(plan: Plan): void {
  const exhausted = new Set<PlannedStore>();
  while (plan.mayBalance) {
    const open = [...plan.stores.values()].filter((store) => plan.mayLead(store) && store.replicas > 0);
    const count = open.reduce((sum, { leaders }) => sum + leaders, 0);
    const gapMin = Math.max(1, (TOLERANCE * count) / open.length);
    if (!transferOne(plan, open, gapMin, exhausted)) return;
  }
}

/** `exhausted` collects the stores from which no chain starts in this round. */
function transferOne(
  plan: Plan,
  stores: readonly PlannedStore[],
  gapMin: number,
  exhausted: Set<PlannedStore>,
): boolean {
  const free = stores.filter((store) => store.transfers < transfersMaxOf(store));
  free.sort((a, b) => b.leaders - a.leaders || a.storeId - b.storeId);
  const byId = new Map(free.map((store) => [store.storeId, store]));
  const fewest = free.at(-1)?.leaders ?? 0;
  for (const from of free) {
    if (from.leaders - gapMin <= fewest) break;
    if (exhausted.has(from)) continue;
    const reached = reachableFrom(plan, byId, from);
    const chain = bestChain(reached, from.leaders - gapMin);
    const last = chain.at(-1);
    if (last === undefined) {
      // The later stores have fewer leaders, so one that `from` reaches cannot do better.
      for (const store of reached.keys()) exhausted.add(store);
      continue;
    }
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
  readonly from: PlannedStore;
  readonly to: PlannedStore;
}

/**
 * Finds the reachable stores by breadth-first search, each with the last step of the shortest chain of leader transfers
 * to it.
 */
function reachableFrom(
  plan: Plan,
  stores: ReadonlyMap<number, PlannedStore>,
  start: PlannedStore,
): ReadonlyMap<PlannedStore, Step | undefined> {
  const reached = new Map<PlannedStore, Step | undefined>([[start, undefined]]);
  for (const from of reached.keys()) {
    if (reached.size === stores.size) break;
    for (const region of from.led) {
      if (!plan.isFree(region)) continue;
      for (const id of region.ready) {
        const to = stores.get(id);
        if (to !== undefined && !reached.has(to)) reached.set(to, { region, from, to });
      }
    }
  }
  return reached;
}

/** Returns the chain to the reached store with the fewest leaders, or an empty chain if none has fewer than `below`. */
function bestChain(reached: ReadonlyMap<PlannedStore, Step | undefined>, below: number): readonly Step[] {
  let last: Step | undefined;
  for (const step of reached.values()) {
    if (step !== undefined && step.to.leaders < (last?.to.leaders ?? below)) last = step;
  }
  const chain: Step[] = [];
  for (let step = last; step !== undefined; step = reached.get(step.from)) chain.unshift(step);
  return chain;
}

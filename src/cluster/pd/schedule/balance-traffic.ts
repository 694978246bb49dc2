/**
 * Balances client traffic across the stores. A busy store transfers the leadership of a hot region to a less busy
 * store, and takes over a quiet region in return, so that the leader counts stay balanced.
 */

import { FEW_TRANSFERS, type Plan, type PlannedRegion, type PlannedStore } from './plan.js';

/** Two stores must differ by this fraction of the average load, and by at least ROWS_MIN rows per second. */
const TOLERANCE = 0.2;
const ROWS_MIN = 500;
/**
 * An exchange moves at most this fraction of the difference between two stores. With more, they would only swap roles.
 */
const PART_MAX = 0.6;

export function balanceTraffic(plan: Plan): void {
  const exhausted = new Set<PlannedStore>();
  while (plan.mayBalance) {
    // Even a large store exchanges few hot regions at a time, because their load shows at the new leader only after
    // seconds.
    const open = [...plan.stores.values()].filter(
      (store) => plan.mayLead(store) && store.replicas > 0 && store.transfers + 2 <= FEW_TRANSFERS,
    );
    open.sort((a, b) => b.load - a.load || a.storeId - b.storeId);
    const mean = open.reduce((sum, { load }) => sum + load, 0) / Math.max(1, open.length);
    if (!exchangeOne(plan, open, Math.max(ROWS_MIN, TOLERANCE * mean), exhausted)) return;
  }
}

/**
 * Proposes one exchange, and returns false if none is possible. `stores` is sorted busiest first. `exhausted` collects
 * the stores that have nothing to exchange in this round.
 */
function exchangeOne(
  plan: Plan,
  stores: readonly PlannedStore[],
  tolerance: number,
  exhausted: Set<PlannedStore>,
): boolean {
  const targets = [...stores].reverse();
  for (const from of stores) {
    if (exhausted.has(from)) continue;
    for (const to of targets) {
      const gap = from.load - to.load;
      if (gap <= tolerance) break;
      const quiet = from.leaders > to.leaders ? undefined : quietest(plan, to, from);
      if (quiet === undefined && from.leaders <= to.leaders) continue;
      const busy = busiest(plan, from, to, (quiet?.load ?? 0) + PART_MAX * gap);
      // The exchange would move too little load to be worthwhile.
      if (busy === undefined || busy.load - (quiet?.load ?? 0) < tolerance / 4) continue;
      const reason = `store ${from.storeId} serves ${rowsText(from)}, store ${to.storeId} ${rowsText(to)}`;
      plan.propose(busy, { kind: 'lead', from: from.storeId, to: to.storeId, reason });
      if (quiet === undefined) return true;
      plan.propose(quiet, { kind: 'lead', from: to.storeId, to: from.storeId, reason });
      return true;
    }
    exhausted.add(from);
  }
  return false;
}

const rowsText = ({ load }: PlannedStore): string => `${Math.round(load)} rows/s`;

/** Returns the regions whose leadership `from` could transfer to `to` now. */
function transferable(plan: Plan, from: PlannedStore, to: PlannedStore): readonly PlannedRegion[] {
  return from.led.filter((region) => region.ready.includes(to.storeId) && plan.isFree(region));
}

function quietest(plan: Plan, from: PlannedStore, to: PlannedStore): PlannedRegion | undefined {
  const [first, ...more] = transferable(plan, from, to);
  return more.reduce((a, b) => (b.load < a?.load ? b : a), first as PlannedRegion);
}

function busiest(plan: Plan, from: PlannedStore, to: PlannedStore, loadMax: number): PlannedRegion | undefined {
  const [first, ...more] = transferable(plan, from, to).filter(({ load }) => load <= loadMax);
  return more.reduce((a, b) => (b.load > a?.load ? b : a), first as PlannedRegion);
}

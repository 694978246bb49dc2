/**
 * Runs all schedulers in order of priority: repairs, drains and host separation first, then merging and balancing. The
 * function is pure.
 */

import { balanceLeaders } from './balance-leaders.js';
import { balanceSizes } from './balance-sizes.js';
import { balanceTraffic } from './balance-traffic.js';
import { scaleStores } from './disk-space.js';
import { drainStores } from './drained-stores.js';
import { repairRegions } from './lost-replicas.js';
import type { Operator } from './operator.js';
import { Plan } from './plan.js';
import { relieveDisks } from './relieve-disks.js';
import { separateHosts } from './separate-hosts.js';
import { mergeSmallRegions } from './small-neighbours.js';
import type { ClusterSnapshot, ScheduleOptions } from './snapshot.js';

/**
 * `running` holds the operators in progress. `coolingDown` holds the ids of the regions that are in their cooldown
 * after an operator.
 */
export function schedule(
  snapshot: ClusterSnapshot,
  options: ScheduleOptions,
  running: readonly Operator[] = [],
  coolingDown: ReadonlySet<number> = new Set(),
): Plan {
  const plan = new Plan(snapshot, options, running, coolingDown);
  scaleStores(plan);
  repairRegions(plan);
  drainStores(plan);
  separateHosts(plan);
  if (options.isBalancing) {
    plan.reserveForRepairs();
    relieveDisks(plan);
    if (options.isPaused === true) return plan;
    mergeSmallRegions(plan);
    balanceSizes(plan);
    balanceLeaders(plan);
    balanceTraffic(plan);
  }
  return plan;
}

/**
 * Runs all schedulers in order of priority: repairs, drains and host separation first, then merging and balancing. The function
 * is pure.
 */
import { drainStores } from './drained-stores.js';
import { evenLeaders } from './balance-leaders.js';
import { evenSizes } from './balance-sizes.js';
import { evenTraffic } from './balance-traffic.js';
import { repairRegions } from './lost-replicas.js';
import type { Operator } from './operator.js';
import type { Picture, ScheduleOptions } from './snapshot.js';
import { Plan } from './plan.js';
import { separateHosts } from './separate-hosts.js';
import { joinNeighbours } from './small-neighbours.js';

/** `running` holds the operators in progress. `coolingDown` holds the ids of the regions that are in their cooldown after an operator. */
export function schedule(
  snapshot: Picture,
  options: ScheduleOptions,
  running: readonly Operator[] = [],
  coolingDown: ReadonlySet<number> = new Set(),
): Plan {
  const plan = new Plan(snapshot, options, running, coolingDown);
  repairRegions(plan);
  drainStores(plan);
  separateHosts(plan);
  if (options.isBalancing) {
    joinNeighbours(plan);
    evenSizes(plan);
    evenLeaders(plan);
    evenTraffic(plan);
  }
  return plan;
}

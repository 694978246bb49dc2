/** What should be done for a cluster now: first what keeps data safe, then what an operator wants, then what shares the work. Pure. */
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

/** `running`: what is under way. `resting`: regions with which something was done a moment ago. */
export function schedule(
  picture: Picture,
  options: ScheduleOptions,
  running: readonly Operator[] = [],
  resting: ReadonlySet<number> = new Set(),
): Plan {
  const plan = new Plan(picture, options, running, resting);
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

/**
 * Faults that attack the cluster's time and ids: one clock leaps ahead by days, and PD loses all its disks. The cluster
 * must hide both, so the checks of TTLs, past reads and transactions stay as strict as without them.
 */

import { pick } from '../pick.js';
import { mayRebuildPd, type Plan } from '../plan.js';
import type { SimRun } from '../run.js';
import { later } from './actions.js';

const DAY_MS = 86_400_000;
/**
 * PD stays away at least this long. Its timestamps can be ahead of the clocks, and a restarted store forgets those that
 * it has served.
 */
export const REBUILD_MS_MIN = 3_000;

/** Starts the faults of the plan. Returns the function that ends them and corrects the clock. */
export function startTimeStorm({ world, cluster, counts }: SimRun, plan: Plan): () => void {
  const random = world.random('storm of time');
  const isPd = cluster.pdMembers.length > 0 && random.chance(2, 3);
  // The same machine leaps throughout a seed, because the cluster rightly follows a majority of clocks.
  const { machine } = pick(random, ...(isPd ? cluster.pdMembers : cluster.stores));
  let [aheadMs, isOver] = [0, false];
  const setAhead = (ms: number): void => {
    if (ms === aheadMs) return;
    machine.jumpClock(ms - aheadMs);
    aheadMs = ms;
    world.note(`the clock of ${machine.name} is ${ms / DAY_MS} days ahead`);
  };
  const leapLater = (): void =>
    later(world, random.below(pick(random, 2_000, 10_000)), () => {
      if (isOver) return;
      if (aheadMs === 0) counts.clockLeaps++;
      setAhead(aheadMs === 0 ? pick(random, DAY_MS / 2, 2 * DAY_MS, 400 * DAY_MS) : 0);
      leapLater();
    });
  // An operator may leave a region with one voter, which has no other clock to compare with.
  if (plan.timeFaults.includes('leap') && !plan.hasOperator) leapLater();
  if (mayRebuildPd(plan)) {
    later(world, random.below(plan.stormMs), () => {
      if (isOver) return;
      counts.pdRebuilds++;
      world.note('PD loses all its disks');
      cluster.rebuildPd(REBUILD_MS_MIN + random.below(2_000));
    });
  }
  return () => {
    isOver = true;
    setAhead(0);
  };
}

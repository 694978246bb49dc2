/** The workloads that split and merge regions during the storm. Splits fall on the clients' keys or between them. */

import { NokvError } from '../../../base/errors.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import type { SimAdmin } from '../admin.js';
import { pick } from '../pick.js';
import type { Actor, SimRun, Task } from '../run.js';
import { ACCOUNTS, API_CUTS, COUNTER_CUT, QUIET_END, RECORDED, registerName } from './keys.js';

/**
 * Starts both workloads if the plan has splits. `suffix` ends the names of their machines, and `cuts` replaces the
 * usual keys.
 */
export function startReshaping(
  run: SimRun,
  isOver: () => boolean,
  suffix = '',
  addresses: readonly string[] = [],
  cuts?: readonly Uint8Array[],
): Task[] {
  if (run.plan.splitEveryMs === 0) return [];
  return Object.entries({ splitter: splitRegions, merger: mergeRegions }).map(([name, work], i) =>
    run.startOperator(name + suffix, (actor, admin) => work(run, actor, admin, isOver, cuts), addresses[i]),
  );
}

async function splitRegions(
  { plan, counts, world }: SimRun,
  { random, sleep }: Actor,
  admin: SimAdmin,
  isOver: () => boolean,
  cuts: readonly Uint8Array[] | undefined,
): Promise<void> {
  const registers = Array.from({ length: plan.keys }, (_, i) => registerName(i));
  const keys = plan.api === undefined ? [...registers, ...ACCOUNTS, ...RECORDED] : API_CUTS;
  // The first split of the only region leaves a quiet region behind, whose snapshots lag behind the writes of the new
  // one. The second one separates the two rows of each counter.
  const firstCuts = plan.api !== undefined && plan.cuts.length === 0 ? [QUIET_END, COUNTER_CUT] : [];
  for (;;) {
    await sleep(random.below(2 * plan.splitEveryMs));
    if (isOver()) return;
    const at = pick(random, ...keys);
    const drawn = random.chance(1, 3) ? `${at}.1` : at;
    const key = cuts === undefined ? (firstCuts[0] ?? drawn) : pick(random, ...cuts);
    const shown = typeof key === 'string' ? key : readableKey(key);
    world.note(`a region is split at ${shown}`);
    try {
      await admin.split(key);
      counts.splits++;
      firstCuts.shift();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      // A split that reported a failure may have happened, and could then never succeed.
      if (firstCuts.length > 0 && random.chance(1, 2)) firstCuts.shift();
      world.note(`it is not split at ${shown}: ${error.message}`);
    }
  }
}

/** Merges random regions into their neighbours, at the same rate as the splits. */
async function mergeRegions(
  { plan, counts, world }: SimRun,
  { random, sleep }: Actor,
  admin: SimAdmin,
  isOver: () => boolean,
): Promise<void> {
  for (;;) {
    await sleep(random.below(2 * plan.splitEveryMs));
    if (isOver()) return;
    try {
      // Region 1 is never merged away.
      const regions = (await admin.regions()).filter((id) => id !== 1);
      const region = regions[random.below(Math.max(1, regions.length))];
      if (region === undefined) continue;
      world.note(`region ${region} is merged`);
      await admin.merge(region);
      counts.merges++;
      world.note(`region ${region} is no more`);
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      world.note(`it is not merged: ${error.message}`);
    }
  }
}

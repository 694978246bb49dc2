/** The plan of a seed that drives the public API instead of registers and the bank. */

import type { Prng } from '../../../base/prng.js';
import { pick, pickSome } from '../pick.js';
import type { Plan } from '../plan.js';
import { API_CUTS, COUNTER_CUT } from '../workloads/keys.js';

/**
 * Fits the cluster to the API workloads, if the plan has them. The seed keeps few of its random faults, because commits
 * must succeed often enough for the aimed faults to meet them.
 */
export function fitToApi(plan: Plan, random: Prng, hasPdFaults: boolean): Plan {
  if (plan.api === undefined) return plan;
  const { hasTrueClocks } = plan.api;
  const hasPd = random.chance(7, 8);
  const startsWhole = !hasPd || random.chance(1, 3);
  const faults = plan.faults.filter(
    (kind) => kind !== 'pd' && kind !== 'lose' && (kind === 'clock' ? !hasTrueClocks : random.chance(1, 3)),
  );
  const cuts = new Set([COUNTER_CUT, ...pickSome(random, API_CUTS, 1 + random.below(3))]);
  const isSpread = hasPd && !startsWhole && random.chance(1, 8);
  // The split of the only region needs clients that sleep through it.
  const workloads = new Set(plan.api.workloads);
  if (hasPd && startsWhole) workloads.add('idle');
  // Few blackouts meet a commit of the Redis gateway, so every seed that has them runs the gateway.
  if (hasPd && plan.commitFaults.includes('blackout')) workloads.add('redis');
  return {
    ...plan,
    api: { hasTrueClocks, workloads: [...workloads] },
    stores: isSpread ? 5 : 3,
    clients: 0,
    keys: 1,
    link: { ...plan.link, lossPerMille: Math.min(plan.link.lossPerMille, 1) },
    faults: hasPd && hasPdFaults && random.chance(1, 3) ? [...faults, 'pd'] : faults,
    faultEveryMs: pick(random, 1500, 3000),
    hasOperator: false,
    isMigrated: false,
    isSpread,
    cuts: startsWhole ? [] : [...cuts].sort(),
    pdMembers: hasPd ? pick(random, 1, 1, 3) : 0,
    splitEveryMs: hasPd && (startsWhole || random.chance(1, 4)) ? 2000 : 0,
    wallOffsetMsMax: hasTrueClocks ? 0 : plan.wallOffsetMsMax,
    driftPpmMax: hasTrueClocks ? Math.min(plan.driftPpmMax, 200) : plan.driftPpmMax,
  };
}

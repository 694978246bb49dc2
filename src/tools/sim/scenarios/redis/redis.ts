/**
 * The scenario `redis`, for commands that run at the leader of their region. Two gateways serve a cluster of one
 * region, or of several with a PD. The script first runs short drills (*drills.ts), and then WORKLOADS under aimed
 * faults (strikes.ts).
 */

import type { Prng } from '../../../../base/prng.js';
import type { Plan } from '../../plan.js';
import type { Scenario, SeedOptions } from '../../run.js';
import { violationOf } from '../../violation.js';
import { Appenders } from './appenders.js';
import { largeCollections } from './collections.js';
import { DRILLS, unappliedAtElection } from './drills.js';
import { GATEWAY_DRILLS } from './gateway-drills.js';
import { JobQueue } from './job-queue.js';
import { largeReads } from './large-reads.js';
import { LARGE_WRITE_KNOBS, LargeWriters } from './large-writers.js';
import { drawSitePlan, runOnSite, type Site, type Workload } from './site.js';
import { strikeRepeatedly } from './strikes.js';
import { clocksGoBack, lockAcrossElection, TIME_DRILLS } from './time-drills.js';

/** A seed has one fault for this much of its storm. */
const STRIKE_MS = 4_000;

const WORKLOADS: readonly (new (site: Site) => Workload)[] = [LargeWriters, Appenders, JobQueue];

export const REDIS: Scenario = {
  mustCount: ['operations', 'transactions', 'kills', 'cuts', 'replyLosses', 'splits', 'merges', 'pdFaults', 'unknown'],
  drawPlan: drawRedisPlan,
  async run(run) {
    await runOnSite(run, script);
    await run.cluster.compareReplicas();
  },
};

function drawRedisPlan(random: Prng, options: SeedOptions): Plan {
  return {
    ...drawSitePlan(random, options),
    knobs: {
      ...LARGE_WRITE_KNOBS,
      ...(random.chance(1, 4) ? { outputBytesMax: 0 } : {}),
      ...(random.chance(1, 8) ? { deduplicatedWritesMax: 20 } : {}),
    },
  };
}

async function script(site: Site): Promise<void> {
  const { run } = site;
  const { cluster } = run;
  await site.call(await site.connect(0), 'MSET', 'a-ready', '1', 'z-ready', '1');
  cluster.endBootstrap();
  const choice = run.world.random('gateway drills');
  for (const drill of GATEWAY_DRILLS) if (choice.chance(1, 4)) await drill(site);
  // Drills vary little between seeds, so each seed runs only some.
  for (const drill of [...TIME_DRILLS, ...DRILLS]) if (site.random.chance(1, 2)) await drill(site);
  await unappliedAtElection(site);
  await lockAcrossElection(site);
  await clocksGoBack(site);
  const workloads = WORKLOADS.map((Kind) => new Kind(site));
  for (const workload of workloads) {
    await workload.start((error) => cluster.fail(violationOf(error, 'typed-errors', 'a client')));
  }
  await strikeRepeatedly(site, STRIKE_MS);
  await Promise.all(workloads.map((workload) => workload.finish()));
  await largeReads(site);
  if (site.random.chance(1, 2)) await largeCollections(site);
}

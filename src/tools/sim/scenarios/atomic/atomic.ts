/**
 * The scenario `atomic`, for atomic operations, transactions on hot keys and rows that expire during transactions. It
 * borrows the cluster and the aimed faults of the scenario `redis`. Its clients run on the machines of the gateways,
 * whose replies those faults lose.
 */

import type { Prng } from '../../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../../library/client/index.js';
import type { Plan } from '../../plan.js';
import { attempt, insist } from '../../retry.js';
import type { Scenario, SeedOptions } from '../../run.js';
import { violationOf } from '../../violation.js';
import { drawSitePlan, runOnSite, type Site } from '../redis/site.js';
import { muteLeader, stallEngines, strikeRepeatedly, STRIKES } from '../redis/strikes.js';
import { burst, Counters } from './counters.js';
import { runEmbedded } from './embedded.js';
import { Offers } from './offers.js';

const WORKERS_PER_CLIENT = 4;
const PAUSE_MS_MAX = 60;
const BURST_PER_CLIENT = 15;

export const ATOMIC: Scenario = {
  mustCount: ['operations', 'increments', 'kills', 'cuts', 'replyLosses', 'splits', 'unknown'],
  drawPlan: drawAtomicPlan,
  async run(run) {
    await runOnSite(run, script);
    await run.cluster.compareReplicas();
  },
};

function drawAtomicPlan(random: Prng, options: SeedOptions): Plan {
  return {
    ...drawSitePlan(random, options),
    knobs: {
      ...(random.chance(1, 8) ? { outputBytesMax: 0 } : {}),
      ...(random.chance(1, 8) ? { deduplicatedWritesMax: 20 } : {}),
    },
  };
}

async function script(site: Site): Promise<void> {
  const { run, env, random } = site;
  const { cluster, counts } = run;
  await insist(env, () => site.client.batch(['a', 'z'].map((key) => ({ type: 'del', key }))));
  cluster.endBootstrap();
  const clients = await Promise.all(
    site.gateways.map((one) => insist(one.env, () => connectWithEnv(one.env, cluster.addresses))),
  );
  await burst(clients, BURST_PER_CLIENT);
  const counters = new Counters(run.world.random('atomic'), counts);
  const offers = new Offers(run.world.random('offers'), env.clock);
  const storm = { isOver: false };
  const work = async (db: ClusterClient): Promise<void> => {
    while (!storm.isOver) {
      if (random.chance(1, 20)) await attempt(env, () => counters.check(db));
      else await (random.chance(1, 7) ? offers : counters).step(db);
      await site.sleep(1 + random.below(PAUSE_MS_MAX));
    }
  };
  const fail = (error: unknown): void => cluster.fail(violationOf(error, 'typed-errors', 'a client'));
  const workers = clients.flatMap((db) => Array.from({ length: WORKERS_PER_CLIENT }, () => work(db).catch(fail)));
  await strikeRepeatedly(site, undefined, [...STRIKES, muteLeader, stallEngines]);
  storm.isOver = true;
  await Promise.all(workers);
  for (const workload of [counters, offers]) await insist(env, () => workload.check(site.client));
  await runEmbedded(env, run.world.random('embedded'));
}

/**
 * The scenario `atomic`, for atomic operations, transactions on hot keys and rows that expire during transactions. It borrows the cluster
 * and the aimed faults of the scenario `redis`. Its clients run on the machines of the gateways, whose replies those faults lose.
 */
import type { Prng } from '../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../client/index.js';
import { pick } from '../../pick.js';
import { drawPlan, type Plan } from '../../plan.js';
import type { SeedOptions } from '../../run-seed.js';
import { violationOf } from '../../violation.js';
import { attempt, insist, Site } from '../redis/site.js';
import { type Strike, STRIKES } from '../redis/strikes.js';
import type { Scenario, ScenarioRun } from '../scenario.js';
import { burst, Counters } from './counters.js';
import { runEmbedded } from './embedded.js';
import { Offers } from './offers.js';

/** The limit of the script in simulated time, without its faults. */
const SCRIPT_MS = 120_000;
/** A seed has one fault for this much of its storm. */
const STRIKE_MS = 3_000;
/** The pause before and after each fault. */
const CALM_MS = 200;
const WORKERS_PER_CLIENT = 4;
const PAUSE_MS_MAX = 60;
const BURST_PER_CLIENT = 15;

export const ATOMIC: Scenario = {
  mustCount: ['operations', 'increments', 'kills', 'cuts', 'replyLosses', 'splits', 'unknown'],
  drawPlan: drawAtomicPlan,
  async run(run) {
    run.cluster.startAll();
    const limitMs = SCRIPT_MS + 5 * run.plan.stormMs;
    await run.call(run.newMachine('script'), limitMs, async (env) =>
      script(run, await Site.open(run, env)),
    );
    await run.cluster.compareReplicas();
  },
};

function drawAtomicPlan(random: Prng, { stormMs }: SeedOptions): Plan {
  const hasPd = random.chance(2, 3);
  return {
    ...drawPlan(random, [], stormMs),
    ...{ stores: 3, pdMembers: hasPd ? 1 : 0, cuts: hasPd ? ['m'] : [] },
    ...{ wallOffsetMsMax: pick(random, 0, 0, 200), driftPpmMax: 200 },
    syncUs: pick(random, 200, 1000),
    link: { delayUs: 200, jitterUs: pick(random, 20, 500), bytesPerUs: 100, lossPerMille: 0 },
    knobs: {
      firstClusterVersion: pick(random, 2, 3),
      ...(random.chance(1, 8) ? { outputBytesMax: 0 } : {}),
      ...(random.chance(1, 8) ? { deduplicatedWritesMax: 20 } : {}),
    },
  };
}

async function script(run: ScenarioRun, site: Site): Promise<void> {
  const { cluster, counts } = run;
  const { env, random } = site;
  await insist(env, () => site.client.batch(['a', 'z'].map((key) => ({ type: 'del', key }))));
  cluster.settle();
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
  const fail = (error: unknown): void =>
    cluster.fail(violationOf(error, 'typed-errors', 'a client'));
  const workers = clients.flatMap((db) =>
    Array.from({ length: WORKERS_PER_CLIENT }, () => work(db).catch(fail)),
  );
  await strikeInTurn(site);
  storm.isOver = true;
  await Promise.all(workers);
  for (const workload of [counters, offers]) await insist(env, () => workload.check(site.client));
  await runEmbedded(env, run.world.random('embedded'));
}

/** Strikes one fault after another, as many as the plan's storm allows. */
export async function strikeInTurn(site: Site): Promise<void> {
  const { cluster, plan } = site.run;
  const first = site.random.below(STRIKES.length);
  for (let i = 0; i < Math.ceil(plan.stormMs / STRIKE_MS); i++) {
    const leader = await site.gatherLeaders();
    await site.sleep(CALM_MS);
    await (STRIKES[(first + i) % STRIKES.length] as Strike)(site, leader);
    cluster.net.healAll();
    await site.sleep(CALM_MS);
  }
}

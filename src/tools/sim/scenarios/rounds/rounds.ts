/**
 * The scenario `rounds`. It aims calls at the moments when writes wait for a round of replication, when a round cannot
 * commit, and when a leader has answered writes that it has not applied. These last only milliseconds, so random faults
 * and calls rarely meet them.
 */

import type { Prng } from '../../../../base/prng.js';
import { SimAdmin } from '../../admin.js';
import { pick } from '../../pick.js';
import { drawQuietPlan, type Plan } from '../../plan.js';
import type { Scenario, SimRun } from '../../run.js';
import { violationOf } from '../../violation.js';
import { startCluster } from '../backup/restores.js';
import { Side } from '../progress/side.js';
import { BUSY_CHECKS, writeDuringSplit } from './busy-rounds.js';
import { CUTS, gatherLeaders } from './check.js';
import { readDuringSlowPrewrites } from './slow-prewrites.js';
import { callDuringStuckRounds, PLACEMENTS } from './stuck-round.js';

const SCRIPT_MS = 120_000;
const CLIENT_ROUND_TRIP_MS = 0.2;
/** Each key has a Redis client of its own, which sets it again and again. */
const LOAD_KEYS = ['j1', 'j2', 'q1', 'q2'];
const CHECKS_PER_SEED = 50;

export const ROUNDS: Scenario = {
  mustCount: ['operations', 'cuts'],
  placements: PLACEMENTS,
  drawPlan: drawRoundsPlan,
  async run(run) {
    const machine = run.newMachine('script');
    await startCluster(run, machine);
    await run.call(machine, SCRIPT_MS, () => script(run));
  },
};

/** The nodes are near enough for rounds, and even the slowest syncs fit into PROMPT_MS. */
function drawRoundsPlan(random: Prng): Plan {
  const delayUs = pick(random, 200, 300);
  return {
    ...drawQuietPlan(random),
    ...{ stores: 5, pdMembers: 1, cuts: CUTS, syncUs: 10 },
    knobs: { defersWhenIdle: pick(random, 0, 1) },
    link: { delayUs, jitterUs: 50, bytesPerUs: 100, lossPerMille: 0, isSteady: true },
  };
}

async function script(run: SimRun): Promise<void> {
  const random = run.world.random('rounds');
  const side = new Side(run, 'client', 'a', CLIENT_ROUND_TRIP_MS);
  const admin = new SimAdmin(side.env, run.cluster.addresses);
  const context = { run, admin, ...(await side.connect()) };
  await gatherLeaders(context);
  const state = { isOver: false };
  const load = Promise.all(
    LOAD_KEYS.map(async (key) => {
      const { redis } = await side.connect();
      while (!state.isOver) await redis('SET', key, 'load');
    }),
  ).catch((error: unknown) => run.cluster.fail(violationOf(error, 'progress', 'the load')));
  for (let i = 0; i < CHECKS_PER_SEED; i++) {
    await pick(random, ...BUSY_CHECKS)(context, String(i));
    run.counts.operations++;
  }
  await writeDuringSplit(context);
  state.isOver = true;
  await load;
  await readDuringSlowPrewrites(context);
  await callDuringStuckRounds(context, await side.connect());
}

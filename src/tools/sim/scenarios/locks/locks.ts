/**
 * The scenario `locks`. Contenders take turns on two locks while the cluster suffers faults, splits and merges, and
 * while they are killed, paused and cut off themselves. Half of the seeds have wrong and jumping clocks, which must not
 * affect mutual exclusion.
 */

import type { Prng } from '../../../../base/prng.js';
import { Storm } from '../../faults/storm.js';
import { pick } from '../../pick.js';
import { CLOCKLESS_FAULTS, drawPlan, type FaultKind, type Plan } from '../../plan.js';
import type { Scenario, SeedOptions, SimRun } from '../../run.js';
import { startReshaping } from '../../workloads/splitter.js';
import { startCluster, STEP_MS_MAX } from '../backup/restores.js';
import { FencingHistory } from './fencing-history.js';
import { LockClient, observeLeaders, type Resource } from './lock-client.js';

const CLOCK_FAULTS: readonly FaultKind[] = ['clock', 'leap'];
const CONTENDERS = [0, 1, 2, 3];
/** The average interval between faults of contenders. */
const STRIKE_EVERY_MS = 2000;
const JUMP_MS_MAX = 60_000;

export const LOCKS: Scenario = {
  mustCount: ['locks', 'lostLocks', 'transactions', 'changes', 'clientKills', 'clockJumps', 'splits'],
  drawPlan: drawLocksPlan,
  run: runLocks,
};

function drawLocksPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  const isExact = random.chance(1, 2);
  const allowed = faults.filter((kind) => CLOCKLESS_FAULTS.includes(kind) || (!isExact && CLOCK_FAULTS.includes(kind)));
  const plan = drawPlan(random, allowed, stormMs);
  return {
    ...plan,
    ...(isExact ? { wallOffsetMsMax: 0, driftPpmMax: 0 } : { driftPpmMax: pick(random, 200, 50_000) }),
    faultEveryMs: Math.max(plan.faultEveryMs, 1000),
    timeoutMs: pick(random, 1000, 2000, 5000),
  };
}

/**
 * The rows of the first lock lie in other regions than the lock, if the cluster has several. Those of the second lie
 * next to it.
 */
function newResources(hasTrueClocks: boolean): Resource[] {
  return [
    { name: 'k0', keys: CONTENDERS.map((i) => `kt${i}`) },
    { name: 'kt7', keys: CONTENDERS.map((i) => `kt7/${i}`) },
  ].map((resource) => ({ history: new FencingHistory(resource.name, hasTrueClocks), ...resource }));
}

async function runLocks(run: SimRun): Promise<void> {
  const { cluster, plan } = run;
  const hasTrueClocks = plan.driftPpmMax === 0;
  const resources = newResources(hasTrueClocks);
  const observer = run.newMachine('observer');
  await startCluster(run, observer);
  run.start(observer, (env) => observeLeaders(run, env, 'k0'));
  const clients = CONTENDERS.map((index) => new LockClient(run, index, resources));
  for (const client of clients) client.start();
  const storm = new Storm(run, { ...plan, api: { workloads: [], hasTrueClocks } });
  await strikeClients(run, clients);
  storm.end();
  cluster.startAll();
  for (const client of clients) client.isCalm = true;
  const haveRecovered = (): boolean => clients.every(({ hasRecovered }) => hasRecovered);
  // After the clocks have been set back, the lease of a dead holder lasts until they have caught up.
  if (hasTrueClocks) await run.until('a contender does not get a lock', STEP_MS_MAX, haveRecovered);
  else await run.pass(plan.stormMs / 2, haveRecovered);
  for (const { history } of resources) history.check();
}

/** Kills and pauses contenders, lets their clocks jump, and splits and merges regions, until the storm is over. */
async function strikeClients(run: SimRun, clients: readonly LockClient[]): Promise<void> {
  const { world, plan, counts } = run;
  const random = world.random('contenders');
  const endUs = world.nowUs + plan.stormMs * 1000;
  const isOver = (): boolean => world.nowUs >= endUs;
  startReshaping(run, isOver);
  while (!isOver()) {
    await run.pass(1 + random.below(2 * STRIKE_EVERY_MS), isOver);
    const client = pick(random, ...clients);
    if (plan.driftPpmMax > 0) client.machine.jumpClock(random.below(2 * JUMP_MS_MAX) - JUMP_MS_MAX);
    if (random.chance(1, 2)) {
      counts.freezes++;
      client.machine.process?.stall(random.below(3_000_000));
      continue;
    }
    counts.clientKills++;
    client.machine.die({ kind: 'kill' });
    client.start();
  }
}

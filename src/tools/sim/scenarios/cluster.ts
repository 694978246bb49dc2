/**
 * The default scenario, `cluster`. A cluster starts, and clients use it while faults strike. After the faults end, the
 * cluster must recover. Then the histories and the disks are checked. Some seeds end with drills or a lasting fault on
 * further clusters.
 */

import { findLocks } from '../admin.js';
import { fitToApi } from '../api/api-plan.js';
import type { ApiRun } from '../api/api-run.js';
import { startOutage } from '../api/outage.js';
import { startApi } from '../api/workloads.js';
import { shortfallOf } from '../check/redundancy.js';
import type { Store } from '../cluster.js';
import { startCommitStorm } from '../faults/commit-storm.js';
import { startCompactions } from '../faults/compaction-storm.js';
import { startCorruption } from '../faults/corruption-storm.js';
import { startDiskStorm } from '../faults/disk-storm.js';
import { maybeRunLastingFault } from '../faults/lasting-faults.js';
import { runMembershipDrill } from '../faults/membership-drills.js';
import { maybeRunOutageDrills } from '../faults/outage-drills.js';
import { maybeRunSteeringDrill, startSteering } from '../faults/steering.js';
import { Storm } from '../faults/storm.js';
import { fitToUnequalDisks, startUnequalDisks } from '../faults/unequal-disks.js';
import { findCorruption } from '../nodes/workdir.js';
import { drawPlan, type FaultKind, replicasOf, USUAL_TIMEOUT_MS } from '../plan.js';
import type { AdminWork, Scenario, SimRun, Task } from '../run.js';
import { randomOf } from '../seeds.js';
import { Violation } from '../violation.js';
import { migrate } from '../workloads/migration.js';
import { startMembershipChanges } from '../workloads/operator.js';
import { startReshaping } from '../workloads/splitter.js';
import { READY_MS_MAX, Users } from '../workloads/users.js';

/**
 * The membership must be repaired within this time. On lossy links leaders change often, and most changes take several
 * attempts.
 */
const MEMBERSHIP_MS_MAX = 1_200_000;
/** Without faults, the cluster must restore its redundancy within this time. */
const REPAIR_MS_MAX = 120_000;
const POLL_MS = 500;
/** A call of unknown outcome can no longer take effect after this time. */
const QUIET_MS = 3000;

export const CLUSTER: Scenario = {
  isWatched: true,
  drawPlan(random, { faults, stormMs }, seed) {
    const plan = drawPlan(random, faults, stormMs);
    const fitted = fitToApi(plan, randomOf(seed, 'api plan'), faults.includes('pd'));
    return fitToUnequalDisks(fitted, seed, faults);
  },
  async run(run, { faults }) {
    const { world, plan, cluster, counts } = run;
    counts.apiSeeds = plan.api === undefined ? 0 : 1;
    counts.knobSeeds = plan.timeoutMs === USUAL_TIMEOUT_MS ? 0 : 1;
    const users = new Users(run);
    if (plan.isMigrated) {
      cluster.kept = await migrate(run, users);
      cluster.endBootstrap();
      // In this case faults start before any client has used the cluster.
      cluster.startAll();
    } else {
      cluster.startAll();
      await users.mustBeServed('a new cluster');
      cluster.endBootstrap();
    }
    const api = await runStorm(run, users, faults);
    await users.mustBeServed('the cluster without faults');
    await mustEndCalls(run);
    if (api !== undefined && plan.api?.workloads.includes('outage') && plan.pdMembers > 0) startOutage(api);
    await mustEndCalls(run);
    if (plan.pdMembers > 0) await mustEndTransactions(run, users);
    for (const store of cluster.stores) if (store.flips !== undefined) await mustRepair(run, store);
    await mustBeRedundant(run);
    counts.undecided = users.history.check();
    await cluster.compareReplicas();
    users.transactions?.check(cluster.written, plan.isSerializable);
    await runMembershipDrill(world, faults);
    await maybeRunOutageDrills(world, faults);
    await maybeRunLastingFault(world, faults, counts);
    await maybeRunSteeringDrill(world, faults, counts);
  },
};

/**
 * Runs the clients and the operators under faults. Returns when the faults are over and the operators have
 * ended. @throws Violation
 */
async function runStorm(run: SimRun, users: Users, faults: readonly FaultKind[]): Promise<ApiRun | undefined> {
  const { plan, cluster, hooks } = run;
  let hasEnded = false;
  const isOver = (): boolean => hasEnded;
  users.startAll(isOver);
  const api = plan.api && startApi(run, plan.api.workloads);
  const storm = new Storm(run);
  hooks.buggifyPercent = plan.buggifyPercent;
  hooks.maySplit = plan.knobs.splitCheckMs !== undefined;
  const commitStorm = startCommitStorm(run, api, isOver);
  const operator = startMembershipChanges(run, isOver);
  const reshaping = startReshaping(run, isOver, '', ['10.0.2.3', '10.0.2.4']);
  const diskStorm = startDiskStorm(run, isOver);
  const compactions = startCompactions(run, isOver);
  const steering = startSteering(run, faults, isOver);
  startUnequalDisks(run, isOver);
  if (plan.hasCorruption) startCorruption(run, isOver);
  await run.pass(plan.stormMs);
  hasEnded = true;
  storm.end();
  if (api !== undefined) api.isOver = true;
  hooks.buggifyPercent = 0;
  hooks.maySplit = false;
  await run.pass(QUIET_MS);
  cluster.startAll();
  const haveEnded = (tasks: readonly Task[]) => (): boolean => tasks.every(({ isDone }) => isDone);
  await run.pass(READY_MS_MAX, haveEnded([...reshaping, ...commitStorm]));
  await run.pass(READY_MS_MAX, haveEnded([...diskStorm, ...compactions, ...steering]));
  await run.until('the membership is not repaired', MEMBERSHIP_MS_MAX, haveEnded(operator));
  return api;
}

/** @throws Violation */
async function mustEndCalls(run: SimRun): Promise<void> {
  await run.pass(READY_MS_MAX, () => run.runningUsers === 0);
  if (run.runningUsers > 0) throw new Violation('progress', `${run.runningUsers} calls of clients never ended`);
}

/** Checks that the bank's total is intact and that no lock remains, even from clients that died. @throws Violation */
async function mustEndTransactions(run: SimRun, users: Users): Promise<void> {
  await users.mustServeTransactions();
  let found: string | undefined;
  run.start(run.newMachine('inspector', '10.0.2.2'), async (env) => {
    while (found !== '') {
      found = await findLocks(env, run.cluster.addresses).catch(String);
      await env.clock.sleep(1000);
    }
  });
  await run.pass(READY_MS_MAX, () => found === '');
  if (found !== '') throw new Violation('progress', `locks stay: ${found}`);
}

/** Checks that the store finds and repairs all corruption by itself. @throws Violation */
async function mustRepair(run: SimRun, { machine }: Store): Promise<void> {
  for (let ms = 0; ; ms += 1000) {
    const found = await findCorruption(machine.disk);
    if (found === '') return;
    if (ms >= READY_MS_MAX) throw new Violation('progress', `${machine.name} is not repaired: ${found}`);
    await run.pass(1000);
  }
}

/**
 * Checks that every region gets all its replicas back without an operator, and that no other replica stays. @throws
 * Violation
 */
async function mustBeRedundant(run: SimRun): Promise<void> {
  if (!run.plan.hasOperator) run.cluster.rejoinLost();
  const wanted = replicasOf(run.plan);
  let shortfall = 'no store answers';
  const poll: AdminWork = async ({ sleep }, admin) => {
    for (; ; await sleep(POLL_MS)) {
      shortfall = await admin.health().then((health) => shortfallOf(health, wanted), String);
      if (shortfall === '') return;
    }
  };
  const task = run.startOperator('surveyor', poll, '10.0.2.22');
  await run.pass(REPAIR_MS_MAX, () => task.isDone);
  if (!task.isDone) throw new Violation('progress', `the cluster is not repaired: ${shortfall}`);
}

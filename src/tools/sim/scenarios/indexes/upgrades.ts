/**
 * The scenario `upgrades`. A new version of a collection is deployed every few seconds, while the programs of older
 * versions go on reading, writing and watching. The cluster suffers the faults of the scenario `indexes`, and the
 * programs are killed and paused, also in the middle of an upgrade. versioned-program.ts checks every row that a
 * program or an upgrade function receives.
 */

import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { type ClusterClient, connectWithEnv } from '../../../../library/client/index.js';
import { collectionPrefix } from '../../../../library/encoding/collection-prefix.js';
import { META_NAME, ROWS_NAME } from '../../../../library/indexes/format/layout.js';
import type { Store } from '../../cluster.js';
import { startCommitStorm } from '../../faults/commit-storm.js';
import { Storm } from '../../faults/storm.js';
import { attempt as attemptAny, isExpected, isNokvError, retryOn } from '../../retry.js';
import type { Scenario, SimRun } from '../../run.js';
import { Violation, violationOf } from '../../violation.js';
import { startReshaping } from '../../workloads/splitter.js';
import { startCluster, STEP_MS_MAX } from '../backup/restores.js';
import { drawIndexesPlan, type Role, runRoles } from './indexes.js';
import { KEPT_KEYS, KEYS, NAME, VersionedProgram } from './versioned-program.js';

const PROGRAMS = 3;
const DEPLOYERS = 2;
const DEPLOY_EVERY_MS = 1500;
/** The number of calls that a program runs side by side. */
const LANES = 3;
/** A program goes on with its old version for up to this many refusals. */
const REFUSALS_MAX = 20;

/** The store that leads the rows at first, the delay of one reader's requests to it, and the pace of that reader. */
const DISTANT_STORE = 2;
const DISTANCE_MS = 300;
const READ_EVERY_MS = 20;

const partOf = (name: string): Uint8Array => [NAME, name].reduce(collectionPrefix, new Uint8Array(0));
const CUTS = [partOf(META_NAME), ...['a08', 'a16'].map((key) => Buffer.concat([partOf(ROWS_NAME), Buffer.from(key)]))];

/** True if the version of a program, of a token or of a past state has been refused. */
const isRefusal = (error: unknown): boolean =>
  isNokvError(error) && 'version' in error.details && error.cause === undefined;
/** A token, a stale read or the snapshot of `check` may precede the history of a region. */
const isTolerated = (error: unknown): boolean => isExpected(error) || hasCode(error, 'NOKV_HISTORY_GONE');

const { attempt, insist } = retryOn(isTolerated, 50);

export const UPGRADES: Scenario = {
  mustCount: ['operations', 'upgradeSteps', 'refusedVersions', 'splits'],
  drawPlan: drawIndexesPlan,
  run: runUpgrades,
};

interface Shared {
  readonly run: SimRun;
  readonly isOver: () => boolean;
  /** The newest version that a program may have. */
  deployed: number;
}

async function runUpgrades(run: SimRun): Promise<void> {
  const { cluster, plan, world } = run;
  const host = run.newMachine('auditor');
  await startCluster(run, host);
  await run.call(host, STEP_MS_MAX, (env) => fill(run, env));
  if (plan.splitEveryMs > 0) {
    const splitting = run.startOperator('first-splits', async ({ env }, admin) => {
      for (const key of CUTS) await attemptAny(env, () => admin.split(key));
      // The first split has created the second region, which has the definition.
      for (const [i, region] of (await admin.regions()).entries()) {
        await attemptAny(env, () => admin.lead(region, i === 1 ? 1 : DISTANT_STORE));
      }
    });
    await run.until('the first splits do not end', STEP_MS_MAX, () => splitting.isDone);
  }
  await run.call(host, STEP_MS_MAX, (env) => upgradeBesideDistantReader(run, env));
  const endUs = world.nowUs + plan.stormMs * 1000;
  const isOver = (): boolean => world.nowUs >= endUs;
  const shared: Shared = { run, isOver, deployed: 2 };
  const roleOf = (name: string, work: typeof deploy): Role => ({
    machine: run.newMachine(name),
    work: (env, life) => work(shared, env, world.random(`${name}.${life}`)),
  });
  const roles = [
    ...Array.from({ length: PROGRAMS }, (_, i) => roleOf(`program-${i}`, serve)),
    ...Array.from({ length: DEPLOYERS }, (_, i) => roleOf(`deployer-${i}`, deploy)),
  ];
  cluster.users.push(...roles.map(({ machine }) => machine));
  const others = startCommitStorm(run, undefined, isOver);
  startReshaping(run, isOver, '', [], CUTS);
  const storm = new Storm(run, { ...plan, api: { workloads: [], hasTrueClocks: plan.driftPpmMax === 0 } });
  const haveEnded = await runRoles(run, roles, isOver);
  storm.end();
  cluster.startAll();
  await run.until('a program does not end', STEP_MS_MAX, () => haveEnded() && others.every(({ isDone }) => isDone));
  host.die({ kind: 'kill' });
  await run.call(host, STEP_MS_MAX, (env) => auditFinally(shared, env));
}

function connect({ cluster, plan }: SimRun, env: Env): Promise<ClusterClient> {
  return insist(env, () => connectWithEnv(env, cluster.addresses, { timeoutMs: plan.timeoutMs }));
}

async function fill(run: SimRun, env: Env): Promise<void> {
  const client = await connect(run, env);
  const program = await insist(env, () => VersionedProgram.start(client, 1));
  await insist(env, () =>
    program.accounts.batch(KEYS.map((key) => ({ type: 'put', key, value: program.newRow(key) }))),
  );
}

/**
 * Upgrades to version 2 beside a reader of version 1 that is far from the rows and close to the definition. Its gets
 * then reach the rows after the upgrade, although they were sent before it.
 */
async function upgradeBesideDistantReader(run: SimRun, env: Env): Promise<void> {
  const { cluster, plan } = run;
  const machine = run.newMachine('distant-reader');
  const state = { sent: 0, isUpgraded: false };
  const reader = run.start(machine, async (own) => {
    const client = await connect(run, own);
    const program = await insist(own, () => VersionedProgram.start(client, 1));
    const get = async (): Promise<unknown> => program.see(await program.accounts.get(KEYS.at(-1) as string), 'a get');
    await insist(own, get);
    const { address } = (cluster.stores[DISTANT_STORE - 1] as Store).machine;
    cluster.net.link(machine.address, address).options = { ...plan.link, delayUs: 1000 * DISTANCE_MS };
    const gets: Promise<unknown>[] = [];
    for (; !state.isUpgraded; state.sent++) {
      const refused = (error: unknown): void => {
        if (!isRefusal(error) && !isTolerated(error)) cluster.fail(violationOf(error, 'indexes', machine.name));
      };
      gets.push(get().catch(refused));
      await own.clock.sleep(READ_EVERY_MS);
    }
    await Promise.all(gets);
  });
  const client = await connect(run, env);
  while (state.sent === 0) await env.clock.sleep(READ_EVERY_MS);
  await insist(env, () => VersionedProgram.start(client, 2));
  state.isUpgraded = true;
  while (!reader.isDone) await env.clock.sleep(READ_EVERY_MS);
  machine.die({ kind: 'kill' });
}

/** Returns undefined after a fault, and if another program has stored a higher version meanwhile. */
function start(shared: Shared, env: Env, client: ClusterClient): Promise<VersionedProgram | undefined> {
  const onStep = (): number => shared.run.counts.upgradeSteps++;
  return attempt(env, () =>
    VersionedProgram.start(client, shared.deployed, onStep).catch((error: unknown) => {
      if (hasCode(error, 'NOKV_FORMAT') && isRefusal(error)) return undefined;
      throw error;
    }),
  );
}

/** The deployers do not wait for each other, so programs with different new versions meet. */
async function deploy(shared: Shared, env: Env, random: Prng): Promise<void> {
  const client = await connect(shared.run, env);
  for (;;) {
    await env.clock.sleep(random.below(2 * DEPLOYERS * DEPLOY_EVERY_MS));
    if (shared.isOver()) return;
    shared.deployed++;
    await start(shared, env, client);
  }
}

async function serve(shared: Shared, env: Env, random: Prng): Promise<void> {
  const { run, isOver } = shared;
  const client = await connect(run, env);
  // The token outlives the version of its program.
  let token: string | undefined;
  while (!isOver()) {
    const program = await start(shared, env, client);
    if (program === undefined) continue;
    let refusalsLeft = 1 + random.below(REFUSALS_MAX);
    const repeat = async (call: () => Promise<unknown>): Promise<void> => {
      while (!isOver() && refusalsLeft > 0) {
        const calling = (): Promise<unknown> => call().then(() => run.counts.operations++, noteRefusal);
        await attempt(env, calling);
        await env.clock.sleep(random.below(60));
      }
    };
    const noteRefusal = (error: unknown): void => {
      if (hasCode(error, 'NOKV_HISTORY_GONE')) token = undefined;
      if (!isRefusal(error)) throw error;
      refusalsLeft--;
      run.counts.refusedVersions++;
    };
    await Promise.all([
      repeat(() => program.write(random)),
      repeat(async () => (token = await program.watch(env, token, 1 + random.below(1000)))),
      ...Array.from({ length: LANES }, () => repeat(() => program.read(random))),
    ]);
  }
}

/** Finishes the last upgrade, and requires that the rows which no program has written have had every version. */
async function auditFinally({ run, deployed }: Shared, env: Env): Promise<void> {
  const client = await connect(run, env);
  const program = await insist(env, () => VersionedProgram.start(client, deployed));
  const { rows } = await insist(env, () => program.accounts.page({ limit: KEYS.length }));
  for (const { value } of rows) program.see(value, 'the audit');
  for (const key of KEPT_KEYS) {
    const row = rows.find((one) => one.key === key)?.value;
    if (row?.versions.length !== deployed) throw new Violation('indexes', `${key} ends as ${JSON.stringify(row)}`);
  }
  const report = await insist(env, () => program.accounts.check());
  if (!report.isConsistent) throw new Violation('indexes', `check reports ${JSON.stringify(report)}`);
}

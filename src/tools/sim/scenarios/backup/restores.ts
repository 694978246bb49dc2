/**
 * Restores the backups of a run into a workdir or into a new cluster, with crashes in between, and returns the rows.
 */

import type { RestoreChoice } from '../../../../backup/restore/restore-source.js';
import { restoreWith } from '../../../../backup/restore/restore-workdir.js';
import { openTarget } from '../../../../backup/target/target.js';
import type { Env } from '../../../../base/env.js';
import { hasCode } from '../../../../base/errors.js';
import type { Prng } from '../../../../base/prng.js';
import { openDb } from '../../../../engine/db.js';
import { connectWithEnv } from '../../../../library/client/index.js';
import { byteClientOf } from '../../../../library/client/typed/client-view.js';
import { restoreIntoCluster } from '../../../cluster-backup/restore/restore-cluster.js';
import { ClusterRows } from '../../../row-store/cluster-rows.js';
import { DbRows } from '../../../row-store/db-rows.js';
import { Cluster } from '../../cluster.js';
import { Storm } from '../../faults/storm.js';
import { ENGINE } from '../../nodes/workdir.js';
import { pick } from '../../pick.js';
import type { Plan } from '../../plan.js';
import { isExpected } from '../../retry.js';
import type { SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import type { Death, Machine } from '../../world/machine.js';
import { insist, TARGET } from './backup-host.js';
import { readRows, type Rows } from './receipts.js';

export const STEP_MS_MAX = 180_000;
const STORM_MS = 4000;

export function drawDeath(random: Prng): Death {
  if (random.chance(1, 2)) return { kind: 'kill' };
  return { kind: 'power', policy: { seed: random.u32(), tearPercent: 30 } };
}

/** `host` has the backups on its disk. @throws Violation */
export async function restoreWorkdir(run: SimRun, host: Machine, choice: RestoreChoice): Promise<Rows> {
  const workdir = `/restored-${++run.counts.restores}`;
  const random = run.world.random(workdir);
  const restore = (env: Env): Promise<unknown> => restoreWith(env, TARGET, workdir, choice, ENGINE);
  const interrupted = run.start(host, restore);
  host.dieAtCall(1 + random.below(150), drawDeath(random));
  await run.until('the restore does not end', STEP_MS_MAX, () => interrupted.isDone || !host.isRunning);
  host.die(drawDeath(random));
  if (!interrupted.isDone) await run.call(host, STEP_MS_MAX, restore);
  return run.call(host, STEP_MS_MAX, async (env) =>
    readRows(new DbRows(await openDb(env, workdir, { ...ENGINE, createIfMissing: false }))),
  );
}

/**
 * Replaces the cluster of the run with a new one of the given plan, and restores into it under faults. @throws
 * Violation
 */
export async function restoreCluster(run: SimRun, oldHost: Machine, choice: RestoreChoice, plan: Plan): Promise<Rows> {
  const { world, counts } = run;
  const random = world.random('restore');
  const cluster = new Cluster(world, plan, counts, { nameOf: (name) => `new-${name}` });
  run.cluster = cluster;
  const [host, reader] = [run.newMachine('restore-host'), run.newMachine('reader')];
  host.replaceDisk(oldHost.disk);
  await startCluster(run, reader);
  const restore = async (env: Env): Promise<unknown> => {
    const store = await openTarget(env, TARGET);
    const options = { ...choice, regionBytes: 8192, stagingDirectory: '/' };
    return insist(env, () => restoreIntoCluster(env, { addresses: cluster.addresses }, store, options));
  };
  const storm = new Storm(run, plan);
  const early = run.start(reader, (env) => readOnceRestored(env, cluster.addresses));
  let task = run.start(host, restore);
  // A restore that has finished is run again too, which must change nothing.
  for (let leftMs = STORM_MS; leftMs > 0;) {
    const lifeMs = Math.min(leftMs, random.below(pick(random, 30, 100, 1000, 3000)));
    await run.pass(lifeMs);
    leftMs -= lifeMs;
    world.note('the restore is killed, and run again');
    host.die(drawDeath(random));
    task = run.start(host, restore);
  }
  storm.end();
  cluster.startAll();
  await run.until('the restore does not end', STEP_MS_MAX, () => task.isDone);
  counts.restores++;
  const rows = await readCluster(run, 'auditor');
  if (early.result !== undefined && String([...early.result]) !== String(accountsOf(rows))) {
    throw new Violation('restored-whole', 'a client has read a partly restored cluster');
  }
  return rows;
}

/** Reads the rows of the run's cluster from a new machine with this name. @throws Violation */
export function readCluster(run: SimRun, name: string): Promise<Rows> {
  return run.call(run.newMachine(name), STEP_MS_MAX, (env) =>
    insist(env, async () =>
      readRows(new ClusterRows(byteClientOf(await connectWithEnv(env, run.cluster.addresses)), 1)),
    ),
  );
}

/** Starts the nodes of the run's new cluster, and waits until all regions serve. @throws Violation */
export async function startCluster(run: SimRun, client: Machine): Promise<void> {
  const { cluster } = run;
  cluster.startAll();
  await run.call(client, STEP_MS_MAX, (env) =>
    insist(env, async () => (await connectWithEnv(env, cluster.addresses)).count()),
  );
  cluster.endBootstrap();
}

const accountsOf = (rows: Rows): [string, string][] => [...rows].filter(([name]) => name.startsWith('default '));

/** Scans the default family again and again, and returns the first result that has a row. */
async function readOnceRestored(env: Env, addresses: readonly string[]): Promise<Rows> {
  const client = await insist(env, () => connectWithEnv(env, addresses, { timeoutMs: 500 }));
  for (;;) {
    try {
      const rows = await readRows(new ClusterRows(byteClientOf(client), 1), ['default']);
      if (rows.size > 0) return rows;
    } catch (error) {
      if (!isExpected(error) && !hasCode(error, 'NOKV_REFUSED')) throw error;
    }
    await env.clock.sleep(100);
  }
}

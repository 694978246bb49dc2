/**
 * The scenario `rollback`. All nodes of a followed cluster are put back to a cold copy of their disks, while the follower runs or is down.
 * Every time that the log covers must restore one history, and the end of the log must equal the cluster.
 */
import type { Prng } from '../../../base/prng.js';
import { Storm } from '../../faults/storm.js';
import { pick } from '../../pick.js';
import type { Scenario, SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { startReshaping } from '../../workloads/splitter.js';
import { checkTarget, CLOCK_SLACK_MS, drawBackupPlan } from './backup.js';
import { BackupHost } from './backup-host.js';
import { Receipts, type Rows } from './receipts.js';
import { drawDeath, readCluster, restoreWorkdir, startCluster, STEP_MS_MAX } from './restores.js';

/** A rollback takes back acknowledged transfers, so the audit requires only that the rows match their receipts. */
const ANY_TIME = { fromMs: -Infinity, toMs: Infinity };
/** The follower pauses for up to ten minutes after gaps in quick succession. */
const CATCH_UP_MS_MAX = STEP_MS_MAX + 600_000;
const BACKUP_WAIT_MS = 8000;
const AUDITS_MAX = 3;

export const ROLLBACK: Scenario = {
  mustCount: ['transfers', 'restores', 'oldImages'],
  drawPlan: drawBackupPlan,
  run: runRollback,
};

async function runRollback(run: SimRun): Promise<void> {
  const { cluster } = run;
  const random = run.world.random('rollback');
  const receipts = new Receipts(run);
  const host = new BackupHost(run, receipts);
  const mayStopHost = (): void => {
    if (random.chance(1, 3)) host.machine.die(drawDeath(random));
    else host.start();
  };
  await startCluster(run, host.machine);
  host.start();
  await run.until('the log does not begin', STEP_MS_MAX, () => host.checkpointMs > 0);
  await work(run, receipts, host, random, 'before');
  mayStopHost();
  const copy = cluster.copyAll();
  await work(run, receipts, host, random, 'lost');
  mayStopHost();
  // The rollback often strikes in the middle of a full backup.
  const { begunBackups } = host;
  if (host.machine.isRunning && random.chance(2, 3))
    await run.pass(BACKUP_WAIT_MS, () => host.begunBackups > begunBackups);
  cluster.rollBack(copy);
  const lastId = Math.max(0, ...host.backups.keys());
  await work(run, receipts, host, random, 'after');
  host.isCalm = true;
  host.start();
  await checkRestores(run, receipts, host, random);
  // The first backup that was completed after the rollback may have begun before it.
  const id = [...host.backups.keys()].find((one) => one > lastId);
  if (id !== undefined)
    receipts.audit(await restoreWorkdir(run, host.machine, { id }), ANY_TIME, `backup ${id}`);
}

/** Starts the nodes, and runs a bank, splits and merges under faults. Then it stops their clients, which must not outlive a rollback. */
async function work(
  run: SimRun,
  receipts: Receipts,
  host: BackupHost,
  random: Prng,
  phase: string,
): Promise<void> {
  const { world, cluster, plan } = run;
  cluster.startAll();
  const endUs = world.nowUs + (2000 + random.below(plan.stormMs)) * 1000;
  const isOver = (): boolean => world.nowUs >= endUs;
  for (const name of [`teller-1-${phase}`, `teller-2-${phase}`])
    run.start(run.newMachine(name), (env) => receipts.work(env, world.random(name)));
  startReshaping(run, isOver, `-${phase}`);
  const storm = random.chance(1, 2) ? new Storm(run) : undefined;
  await run.pass(STEP_MS_MAX, isOver);
  storm?.end();
  cluster.startAll();
  for (const machine of cluster.clients)
    if (machine !== host.machine) machine.die({ kind: 'kill' });
}

/**
 * Kills the backup host as soon as its log has caught up, and returns the rows of the cluster. The last request of a killed client may take
 * effect after a first read, so the rows must be the same before and after the wait. @throws Violation
 */
async function rowsOnceLogged(
  run: SimRun,
  receipts: Receipts,
  host: BackupHost,
  random: Prng,
): Promise<Rows> {
  const read = (round: number): Promise<Rows> => readCluster(run, `auditor-${round}`);
  let before = await read(0);
  for (let round = 1; round <= AUDITS_MAX; round++) {
    const calmMs = receipts.nowMs + CLOCK_SLACK_MS;
    await run.until(
      'the log does not catch up',
      CATCH_UP_MS_MAX,
      () => host.checkpointMs >= calmMs,
    );
    host.machine.die(drawDeath(random));
    const rows = await read(round);
    if (String([...before]) === String([...rows])) return rows;
    before = rows;
    host.start();
  }
  throw new Violation('restored-whole', 'the rows of a cluster without clients keep changing');
}

/** @throws Violation */
async function checkRestores(
  run: SimRun,
  receipts: Receipts,
  host: BackupHost,
  random: Prng,
): Promise<void> {
  const live = await rowsOnceLogged(run, receipts, host, random);
  const windows = await checkTarget(run, host);
  const latest = await restoreWorkdir(run, host.machine, { at: 'latest' });
  receipts.audit(latest, ANY_TIME, 'the end of the log');
  if (String([...latest]) !== String([...live]))
    throw new Violation('restored-whole', 'the end of the log differs from the cluster');
  for (const { fromMs, toMs } of windows.slice(-3)) {
    const at = pick(random, toMs, fromMs + random.below(toMs - fromMs + 1));
    receipts.audit(await restoreWorkdir(run, host.machine, { at }), ANY_TIME, `the time ${at}`);
  }
}

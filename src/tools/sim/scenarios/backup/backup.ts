/**
 * The scenario `backup`. A cluster is backed up and followed under faults, splits and merges, while the machine that
 * does so crashes too. Then the cluster is lost. Full backups and random points in time are restored into workdirs and
 * into another cluster.
 */

import { describeWith } from '../../../../backup/list-backups.js';
import type { CoveredWindow } from '../../../../backup/log/coverage.js';
import type { RestoreChoice } from '../../../../backup/restore/restore-source.js';
import { verifyWith } from '../../../../backup/verify-backups.js';
import type { Prng } from '../../../../base/prng.js';
import { Storm } from '../../faults/storm.js';
import { pick } from '../../pick.js';
import { CLOCKLESS_FAULTS, drawPlan, type Plan } from '../../plan.js';
import type { Scenario, SeedOptions, SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { startReshaping } from '../../workloads/splitter.js';
import { BackupHost, CLOCK_SLACK_MS, TARGET } from './backup-host.js';
import { isIntact } from './intact-target.js';
import { type TimeRange, Receipts } from './receipts.js';
import { auditReplays } from './replay-audit.js';
import { drawDeath, restoreCluster, restoreWorkdir, startCluster, STEP_MS_MAX } from './restores.js';

const CRASH_EVERY_MS = 4000;
const TELLERS = 2;
const POINTS = 3;

interface Point extends TimeRange {
  readonly choice: RestoreChoice;
}

export const BACKUP: Scenario = {
  mustCount: ['transfers', 'backups', 'restores', 'replays', 'splits', 'merges'],
  drawPlan: drawBackupPlan,
  run: runBackups,
};

export function drawBackupPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  // The audit compares restored times with the time of the world, so no fault may change a clock.
  const allowed = faults.filter((kind) => CLOCKLESS_FAULTS.includes(kind));
  const plan = drawPlan(random, allowed, Math.ceil(stormMs / 2));
  const splitEveryMs = plan.pdMembers === 0 ? 0 : pick(random, 500, 2000);
  const faultEveryMs = Math.max(plan.faultEveryMs, 1000);
  const knobs = random.chance(1, 2) ? { historyMs: 4000 } : {};
  return { ...plan, splitEveryMs, faultEveryMs, knobs, wallOffsetMsMax: 0, driftPpmMax: 0 };
}

async function runBackups(run: SimRun): Promise<void> {
  const random = run.world.random('backups');
  const receipts = new Receipts(run);
  const host = new BackupHost(run, receipts);
  await backUpUnderFaults(run, host, receipts, random);
  run.world.note('the cluster is lost');
  const { cluster } = run;
  for (const store of [...cluster.stores, ...cluster.pdMembers]) cluster.hold(store);
  for (const machine of cluster.clients) machine.die(drawDeath(random));
  const windows = await checkTarget(run, host);
  const replayer = run.newMachine('replay-host');
  replayer.replaceDisk(host.machine.disk.killClone());
  const times = Array.from({ length: POINTS }, () => {
    const { fromMs, toMs } = pick(random, ...windows);
    const inside = (): number => fromMs + random.below(toMs - fromMs + 1);
    return pointAt(pick(random, fromMs, toMs, inside(), inside()));
  });
  const backups = [...host.backups].map(([id, moment]): Point => ({ ...moment, choice: { id } }));
  for (const { choice, ...moment } of [...times, ...backups.slice(-2)]) {
    const rows = await restoreWorkdir(run, host.machine, choice);
    receipts.audit(rows, moment, `the workdir of ${JSON.stringify(choice)}`);
  }
  const { choice, ...moment } = pick(random, ...times, ...backups);
  const shape = {
    stores: pick(random, 2, 3, 3),
    pdMembers: pick(random, 0, 1),
    cuts: [],
    isSpread: false,
  };
  const faults = run.plan.faults.filter((kind) => kind !== 'pd' || shape.pdMembers > 0);
  const rows = await restoreCluster(run, host.machine, choice, { ...run.plan, ...shape, faults });
  receipts.audit(rows, moment, `the cluster of ${JSON.stringify(choice)}`);
  await run.cluster.compareReplicas(true);
  await run.call(replayer, STEP_MS_MAX, (env) => auditReplays(run, env));
}

function pointAt(at: number): Point {
  return { choice: { at }, fromMs: at - CLOCK_SLACK_MS, toMs: at + CLOCK_SLACK_MS };
}

/** Returns when the faults are over and the log has caught up. @throws Violation */
async function backUpUnderFaults(run: SimRun, host: BackupHost, receipts: Receipts, random: Prng): Promise<void> {
  const { world, cluster, plan } = run;
  await startCluster(run, host.machine);
  for (let i = 1; i <= TELLERS; i++) {
    run.start(run.newMachine(`teller-${i}`), (env) => receipts.work(env, world.random(`teller ${i}`)));
  }
  host.start();
  await run.until('the log does not begin', STEP_MS_MAX, () => host.checkpointMs > 0);
  const storm = new Storm(run);
  const endUs = world.nowUs + plan.stormMs * 1000;
  const isOver = (): boolean => world.nowUs >= endUs;
  startReshaping(run, isOver);
  while (!isOver()) {
    await run.pass(random.below(2 * CRASH_EVERY_MS), isOver);
    host.machine.dieAtCall(1 + random.below(30), drawDeath(random));
    await run.pass(CRASH_EVERY_MS, () => isOver() || !host.machine.isRunning);
    host.machine.cancelDeath();
    host.start();
  }
  storm.end();
  cluster.startAll();
  await host.takeLastBackup();
  const calmMs = receipts.nowMs;
  await run.until('the log does not catch up', STEP_MS_MAX, () => host.checkpointMs >= calmMs);
}

/**
 * Checks that the target has everything that was acknowledged, and returns the times that it covers. @throws Violation
 */
export async function checkTarget(run: SimRun, host: BackupHost): Promise<readonly CoveredWindow[]> {
  const { report, log } = await run.call(host.machine, STEP_MS_MAX, async (env) => ({
    report: await verifyWith(env, TARGET),
    log: (await describeWith(env, TARGET)).log,
  }));
  const windows = log?.windows ?? [];
  const missing = [...host.backups.keys()].filter((id) => !report.backups.includes(id));
  if (isIntact(report) && missing.length === 0 && windows.some(({ toMs }) => toMs >= host.checkpointMs)) return windows;
  const found = JSON.stringify({ missing, checkpointMs: host.checkpointMs, report });
  throw new Violation('restored-whole', `the target is not what its writers reported: ${found}`);
}

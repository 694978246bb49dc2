/**
 * The scenario `rollback`. An operator clones a followed cluster and puts its nodes back to copies of their disks,
 * while the follower runs or is down (operator.ts). Every restore must give one history, and the end of the log must
 * equal the cluster.
 */

import type { Prng } from '../../../../base/prng.js';
import type { Plan } from '../../plan.js';
import type { Scenario, SeedOptions, SimRun } from '../../run.js';
import { Violation } from '../../violation.js';
import { BackupHost } from './backup-host.js';
import { checkTarget, drawBackupPlan } from './backup.js';
import { Operator } from './operator.js';
import { Receipts, type Rows } from './receipts.js';
import { auditReplays } from './replay-audit.js';
import { isSame, RestoreAudit } from './restore-audit.js';
import { drawDeath, readCluster, startCluster, STEP_MS_MAX } from './restores.js';

const AUDITS_MAX = 3;

export const ROLLBACK: Scenario = {
  mustCount: ['transfers', 'backups', 'restores', 'replays', 'oldImages', 'clones'],
  drawPlan: drawRollbackPlan,
  run: runRollback,
};

/**
 * The other replicas mostly repair a store that was put back. In every third seed the regions therefore have none, and
 * lose their writes. The number of the seed decides this, so that every short series of seeds has such clusters.
 */
function drawRollbackPlan(random: Prng, options: SeedOptions, seed: number): Plan {
  let plan = drawBackupPlan(random, options);
  // Without the fault kind `pd`, every plan has a single region.
  if (seed % 3 !== 0 || !options.faults.includes('pd')) return plan;
  while (plan.cuts.length === 0 || plan.isSpread) plan = drawBackupPlan(random, options);
  const faults = { hasOperator: false, hasOldImages: false, hasCorruption: false };
  return { ...plan, ...faults, stores: 3, isUnreplicated: true };
}

async function runRollback(run: SimRun): Promise<void> {
  const receipts = new Receipts(run);
  const host = new BackupHost(run, receipts);
  const audit = new RestoreAudit(run, receipts, host);
  await startCluster(run, host.machine);
  host.start();
  await run.until('the log does not begin', STEP_MS_MAX, () => host.checkpointMs > 0);
  await new Operator(run, receipts, host, audit).run();
  host.isCalm = true;
  const live = await rowsOnceLogged(run, host, run.world.random('rollback'));
  await checkTarget(run, host);
  if (!isSame(await audit.restoreLatest(), live)) {
    throw new Violation('restored-whole', 'the end of the log differs from the cluster');
  }
  await audit.restoreSome();
  await audit.mustHaveRestored();
  await host.takeLastBackup();
  await host.catchUp();
  host.machine.die({ kind: 'kill' });
  await run.call(host.machine, STEP_MS_MAX, (env) => auditReplays(run, env));
}

/**
 * Kills the backup host as soon as its log has caught up, and returns the rows of the cluster. The last request of a
 * killed client may take effect after a first read, so the rows must be the same before and after the wait. @throws
 * Violation
 */
async function rowsOnceLogged(run: SimRun, host: BackupHost, random: Prng): Promise<Rows> {
  const read = (round: number): Promise<Rows> => readCluster(run, `auditor-${round}`);
  let before = await read(0);
  for (let round = 1; round <= AUDITS_MAX; round++) {
    await host.catchUp();
    host.machine.die(drawDeath(random));
    const rows = await read(round);
    if (isSame(before, rows)) return rows;
    before = rows;
  }
  throw new Violation('restored-whole', 'the rows of a cluster without clients keep changing');
}

/**
 * The scenario `embedded-backup`. An application logs its changes to a target through pauses, ingests and crashes
 * (operator.ts). Its database is then migrated to a cluster, which is backed up to the same target.
 */

import { ABANDONED_MS } from '../../../../../backup/log/bases.js';
import { openTarget } from '../../../../../backup/target/target.js';
import type { Prng } from '../../../../../base/prng.js';
import { connectWithEnv } from '../../../../../library/client/index.js';
import { connectAndBackUp } from '../../../../cluster-backup/backup-cluster.js';
import { followCluster } from '../../../../cluster-backup/follow/follow-cluster.js';
import type { Store } from '../../../cluster.js';
import { pick } from '../../../pick.js';
import { drawQuietPlan, type Plan } from '../../../plan.js';
import type { Scenario, SeedOptions, SimRun } from '../../../run.js';
import { Violation } from '../../../violation.js';
import { migrateWorkdir } from '../../../workloads/migration.js';
import { CLOCK_SLACK_MS, TARGET } from '../backup-host.js';
import { drawDeath, startCluster, STEP_MS_MAX } from '../restores.js';
import { Application } from './application.js';
import { TimelineAudit } from './audit.js';
import { EmbeddedOperator } from './operator.js';
import { operationsOf } from './writer.js';

const KINDS = ['kill', 'power', 'full', 'slow'] as const;
const WEEK_MS = 7 * 86_400_000;

export const EMBEDDED_BACKUP: Scenario = {
  mustCount: [
    ...(['ingests', 'failed', 'unknown', 'owners', 'kills', 'powerCuts', 'migrations'] as const),
    ...(['changes', 'lostWatches', 'backups', 'restores', 'reportedRestores', 'replays'] as const),
    'slowDisks',
    'prunesByAge',
  ],
  drawPlan: drawEmbeddedPlan,
  async run(run) {
    const app = new Application(run);
    const audit = new TimelineAudit(run, app.timeline);
    await new EmbeddedOperator(run, app, audit).run();
    for (const name of ['changes', 'backups', 'restores'] as const) {
      if (run.counts[name] === 0) throw new Violation('progress', `a run without ${name} proves nothing`);
    }
    await backUpAsCluster(run, app, audit);
  },
};

function drawEmbeddedPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  return {
    ...drawQuietPlan(random),
    stores: 1,
    isMigrated: true,
    faults: KINDS.filter((kind) => faults.includes(kind)),
    stormMs,
    syncUs: pick(random, 50, 500, 5000),
  };
}

/**
 * Migrates the closed database, and writes to the cluster. The target gets a full backup of it, and in some seeds a log
 * first.
 */
async function backUpAsCluster(run: SimRun, app: Application, audit: TimelineAudit): Promise<void> {
  const { world, cluster } = run;
  const { addresses } = cluster;
  const random = world.random('migration');
  const [{ machine }] = cluster.stores as [Store];
  const host = run.newMachine('backup-host');
  for (const one of [machine, host]) one.replaceDisk(app.machine.disk.clone());
  await migrateWorkdir(run, machine, random);
  await run.pass(pick(random, 0, 2 * ABANDONED_MS, WEEK_MS));
  cluster.endBootstrap();
  await startCluster(run, host);
  await run.call(host, STEP_MS_MAX, async (env) => {
    const client = await connectWithEnv(env, addresses);
    await client.batch(operationsOf(app.timeline.begin('row/')));
    app.timeline.acknowledge();
  });
  await run.pass(2 * CLOCK_SLACK_MS);
  if (random.chance(1, 3)) {
    const task = run.start(host, async (env) =>
      (await followCluster(env, addresses, await openTarget(env, TARGET))).checkpoint(),
    );
    host.dieAtCall(1 + random.below(100), drawDeath(random));
    await run.until('the log does not begin', STEP_MS_MAX, () => task.isDone || !host.isRunning);
    host.die(drawDeath(random));
    await audit.restoreLatest(host.disk);
  }
  const { id } = await run.call(host, STEP_MS_MAX, async (env) =>
    connectAndBackUp(env, { addresses, credentials: {} }, await openTarget(env, TARGET), {}),
  );
  run.stopAll();
  await audit.restoreLatest(host.disk);
  await audit.restoreBackup(host.disk, id);
  await audit.restoreAny(host.disk);
  await audit.verify(host.disk);
  await audit.replay(host.disk);
}

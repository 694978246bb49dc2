/** The disaster test: first the backup drill, and then clusters that lose their majority. */

import { join } from 'node:path';
import { addressOf } from '../../lib/proxy.js';
import { range, type Run } from '../chaos/run.js';
import { Testbed } from '../chaos/testbed.js';
import { BackupDrill, type BackupSettings } from './backups.js';
import { Banks, CUTS } from './banks.js';
import { Killer } from './killer.js';

/**
 * The survivor may lag. The drill waits for this many more transfers before the loss, so that it has the earlier ones.
 */
const TRANSFERS = 30;

export async function test(run: Run, settings: BackupSettings & { majorities: number }) {
  const killer = new Killer(run, settings.kills);
  if (settings.backups > 0) await new BackupDrill(run, settings, killer).run();
  for (const i of range(settings.majorities)) {
    const splitKeys = run.random.shuffled(CUTS).slice(0, 3).sort();
    const shape = i % 3 === 1 ? { pdMembers: 0 } : { splitKeys };
    await Testbed.use(run, { ...shape, hasRedisPorts: true }, (bed) => loseMajority(bed, killer));
    run.report['majorities_recovered'] = i + 1;
  }
}

/** Loses two of three stores under load, and recovers the cluster with `nokv recover`. */
async function loseMajority(bed: Testbed, killer: Killer): Promise<void> {
  const { run, cluster } = bed;
  const [survivor, ...lost] = run.random.shuffled(cluster.stores);
  const ids = lost.map(({ storeId }) => storeId).join(',');
  run.note(`stores ${ids} of a cluster with ${cluster.pds.length} PD members are lost`);
  const banks = new Banks(run);
  const untilTransfers = (): Promise<unknown> => {
    const goal = banks.acknowledged + TRANSFERS;
    return run.until('the banks work', () => banks.acknowledged >= goal);
  };
  await banks.start(bed, survivor!.redisPort!);
  await untilTransfers();
  const fromMs = Date.now();
  await untilTransfers();
  await Promise.all(lost.map((node) => cluster.end(node, 'SIGKILL')));
  const [plan, where] = [join(run.home, 'plan.json'), ['--cluster', addressOf(survivor!)]];
  await killer.call('recover plan', ['--lost-stores', ids, '--out', plan, ...where]);
  await killer.call('recover apply', [plan, '--yes', ...where]);
  await untilTransfers();
  await banks.stop();
  await banks.audit(survivor!.redisPort!, { fromMs, toMs: Infinity }, 'the recovered cluster');
}

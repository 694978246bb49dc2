/** Loses two of three stores under load, and recovers the cluster with `nokv recover`. */
import { join } from 'node:path';
import { withCluster } from '../../lib/cluster.js';
import { addressOf } from '../../lib/proxy.js';
import { Bank, CUTS } from './bank.js';
import type { Drill } from './drill.js';

/** The survivor may lag. The drill waits for this many more transfers before the loss, so that it has the earlier ones. */
const TRANSFERS = 30;

export function loseMajority(
  { run, commands, settings, home }: Drill,
  hasPd: boolean,
): Promise<void> {
  const splitKeys = run.random.shuffled(CUTS).slice(0, 3).sort();
  const shape = hasPd ? { splitKeys } : { pdMembers: 0 };
  return withCluster({ ...shape, hasRedisPorts: true, port: settings.port }, async (cluster) => {
    const [survivor, ...lost] = run.random.shuffled(cluster.stores);
    const ids = lost.map(({ storeId }) => storeId).join(',');
    run.note(`stores ${ids} of a cluster ${hasPd ? 'with' : 'without'} PD are lost`);
    const bank = new Bank(run);
    await bank.start(cluster.addresses, survivor!.redisPort!);
    await run.until('the bank works', () => bank.acknowledged >= TRANSFERS);
    const fromMs = Date.now();
    await run.until('the bank goes on', () => bank.acknowledged >= 2 * TRANSFERS);
    await Promise.all(lost.map((node) => cluster.end(node, 'SIGKILL')));
    const [plan, where] = [join(home, 'plan.json'), ['--cluster', addressOf(survivor!)]];
    await commands.callAfterKills('recover plan', [
      'recover',
      'plan',
      '--lost-stores',
      ids,
      '--out',
      plan,
      ...where,
    ]);
    await commands.callAfterKills('recover apply', ['recover', 'apply', plan, '--yes', ...where]);
    const recovered = bank.acknowledged;
    await run.until('the bank works again', () => bank.acknowledged >= recovered + TRANSFERS);
    await bank.stop();
    await bank.audit(survivor!.redisPort!, { fromMs, toMs: Infinity }, 'the recovered cluster');
  });
}

/** Kills the leader of a cluster repeatedly, and measures the time from each kill to the next acknowledged write. */

import { checkEqual, percentiles, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

export function test(run: Run, { failovers }: { failovers: number }): Promise<void> {
  return Testbed.use(run, { pdMembers: 0 }, async (bed) => {
    const { cluster } = bed;
    const db = await bed.connect({ timeoutMs: 30_000 });
    await db.put('n', 'first');
    const times: number[] = [];
    for (const value of range(failovers).map(String)) {
      const leader = await cluster.busiest(cluster.stores);
      const killedMs = performance.now();
      await cluster.end(leader, 'SIGKILL');
      await db.put('n', value);
      times.push(performance.now() - killedMs);
      run.table('latency')['failover'] = percentiles(times);
      cluster.run(leader);
      checkEqual(await db.get('n'), value, 'the value after a failover');
      await bed.untilReady();
      await run.until('the restarted store has caught up', async () => {
        const statuses = [...(await cluster.statuses()).values()];
        const applied = statuses.map((status) => status?.regions[0]?.applied ?? -1);
        return Math.min(...applied) > 0 && Math.max(...applied) - Math.min(...applied) <= 1;
      });
    }
  });
}

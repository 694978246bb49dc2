/**
 * The counters of the simulator's scenario `atomic` on real nodes, whose leaders are killed with SIGKILL. The clients
 * increment them with `add`, in batches and transactions across two regions, in transactions that read them, and with
 * `ifVersion`.
 */

import { connect } from '../../../../src/library/client/index.js';
import { Counts } from '../../../../src/tools/sim/counts.js';
import { burst, Counters } from '../../../../src/tools/sim/scenarios/atomic/counters.js';
import { injectFaults, type KillSettings } from '../inject.js';
import { Load } from '../load.js';
import { check, checkEqual, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

const CLIENTS = 8;
const BURST_PER_CLIENT = 12;
/** No failover takes this long, so every call learns its outcome, and each counter has exactly one correct value. */
const TIMEOUT_MS = 120_000;
/** A run with fewer increments per kill is void. */
const INCREMENTS_MIN = 20;

export function test(run: Run, { seconds, killEvery }: KillSettings): Promise<void> {
  return Testbed.use(run, { splitKeys: ['m'] }, async (bed) => {
    // The simulator's workload recognises only the errors of the client in src.
    const clients = await Promise.all(
      range(CLIENTS).map(() => connect(bed.cluster.addresses, { timeoutMs: TIMEOUT_MS })),
    );
    const counts = new Counts();
    const counters = new Counters(run.random.fork(), counts);
    const load = new Load(run, [], 0);
    for (const [worker, db] of [...clients, ...clients].entries()) {
      load.repeat('counter steps', `worker ${worker}`, async (i) => {
        await (i % 20 === 19 ? counters.check(db) : counters.step(db));
        return 'acknowledged';
      });
    }
    let kills = 0;
    const killLeaderOf = (key: string) => async () => {
      const leader = bed.cluster.stores[(await bed.regionOf(key)).leader - 1];
      if (leader === undefined) return false;
      kills++;
      return bed.restart(leader, 'SIGKILL', 0);
    };
    const faults = {
      'leader of the first region killed': killLeaderOf('a'),
      'leader of the second region killed': killLeaderOf('z'),
    };
    await Promise.all([
      injectFaults(bed, load, faults, { seconds, everyMs: 1000 * killEvery }),
      burst(clients, BURST_PER_CLIENT),
    ]);
    await load.stop();
    await counters.check(clients[0]!);
    // `failed` counts the calls without an effect, such as a put whose `ifVersion` was outdated.
    const { increments, failed, unknown } = counts;
    Object.assign(run.report, { increments, failed, unknown });
    checkEqual(unknown, 0, 'the number of calls with an unknown outcome');
    check(increments >= INCREMENTS_MIN * kills, () => `void: only ${increments} increments`);
  });
}

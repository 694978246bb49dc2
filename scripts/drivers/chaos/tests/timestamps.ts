/** Clients request timestamps from three PD members, while the leader is killed, frozen and partitioned. */

import { PdLink } from '../../../../src/cluster/pd/link/pd-link.js';
import { TimestampJudge } from '../../../../test/cluster/pd/timestamp-judge.js';
import { type Node, QUIET_ENV } from '../../../lib/cluster.js';
import { addressOf } from '../../../lib/proxy.js';
import { injectFaults } from '../inject.js';
import { Load } from '../load.js';
import { NODE_FAULTS } from '../node-faults.js';
import { check, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

/** The most timestamps that one request asks for. */
const COUNT_MAX = 10_000;
const PD_ONLY = { stores: 0, pdMembers: 3, pdFlags: ['--serve-without-reports'] };

export function test(run: Run, goal: { timestamps: number; failovers: number }): Promise<void> {
  return Testbed.use(run, { ...PD_ONLY, proxied: 'pds' }, async (bed) => {
    const judge = new TimestampJudge();
    const load = new Load(run, [], 0);
    const addresses = bed.cluster.pds.map(addressOf);
    for (const i of range(3)) startClient(load, judge, `client ${i}`, addresses, 100);
    // A client that knows only one member keeps trusting it, even after that member was deposed. Only the leader's
    // client gets answers.
    for (const address of addresses) startClient(load, judge, 'any of three', [address], 2000);
    let kills = 0;
    const kill = (leader: Node): Promise<true> => {
      kills++;
      return bed.restart(leader, 'SIGKILL', 300);
    };
    const killAfter = (disturb: (leader: Node) => Promise<unknown>) => async () => {
      await disturb(await leaderOf(bed));
      return kill(await leaderOf(bed));
    };
    const partition = NODE_FAULTS['cut-from-peers'];
    const faults = {
      // The fault loop waits for a full recovery. Only two kills in a row can strike a new leader while its predecessor
      // is starting.
      'leader killed': killAfter((leader) =>
        run.random.chance(1, 2) ? kill(leader) : run.pause(run.random.below(3000)),
      ),
      'leader partitioned, then killed': killAfter((leader) => bed.inflict('cut-from-peers', leader, 1500, 2500)),
      'leader frozen, then killed': killAfter(async (leader) => {
        // The partition keeps the leader from learning at once that it was deposed.
        partition.strike(bed.cluster, leader);
        await bed.inflict('freeze', leader, 1500, 2000);
        await run.pause(run.random.below(500));
        partition.end(bed.cluster);
      }),
    };
    const isDone = (): boolean => judge.count >= goal.timestamps && kills >= goal.failovers;
    await injectFaults(bed, load, faults, { isDone });
    await load.stop();
    Object.assign(run.report, {
      timestamps: judge.count,
      kills,
      ranges_in_memory: judge.keptMax,
      rss_mib: Math.round(process.memoryUsage.rss() / 2 ** 20),
    });
  });
}

function startClient(
  load: Load,
  judge: TimestampJudge,
  name: string,
  addresses: readonly string[],
  timestampMs: number,
): void {
  const identity = () => ({ clusterId: '', storeId: 0, tls: undefined, secret: undefined });
  const link = new PdLink(QUIET_ENV, { addresses, identity, timestampMs });
  load.repeat('timestamp requests', name, async (_, random) => {
    const count = random.between(1, COUNT_MAX);
    const asked = judge.ask();
    try {
      judge.told(asked, await link.timestamps(count, 0), count);
    } catch {
      judge.lost(asked);
      await load.run.pause(10);
      return 'none';
    }
    check(judge.problem === '', () => judge.problem);
    return 'acknowledged';
  });
}

async function leaderOf({ run, cluster }: Testbed): Promise<Node> {
  return run.until('a PD member leads', async () => {
    const statuses = await cluster.statuses();
    return cluster.pds.find(({ name, storeId }) => {
      const region = statuses.get(name)?.regions[0];
      return region?.role === 'leader' && region.leaderStore === storeId;
    });
  });
}

/**
 * Drills in which a gateway must not destroy data on a guess. They need true clocks and an almost empty database, so
 * they run first.
 */

import { reachCluster } from '../../../../library/client/reach-cluster.js';
import type { RedisConnection } from '../../../redis-import/redis-connection.js';
import { connectToRedis, serveRedis } from '../../nodes/gateway.js';
import { insist } from '../../retry.js';
import { Violation } from '../../violation.js';
import type { Drill } from './drills.js';
import { type Site } from './site.js';
import { storeAddresses } from './strikes.js';

/** Longer than the deadline of a pop and the offset between two clocks together. */
const CUT_MS = 1000;
/** Longer than the roll call of a starting gateway. */
const STALL_MS = 3000;
const CACHE = { bytesMax: 10_000, policy: 'allkeys-lru' } as const;

/**
 * A worker leaves while its pop cannot reach a leader. With `isReset` the gateway repeats the call; otherwise the
 * network delays it.
 */
const departedWorker =
  (isReset: boolean): Drill =>
  async (site) => {
    const { net } = site.run.cluster;
    const { address } = site.gateways[1].machine;
    const [producer, worker] = [await site.connect(0), await site.connect(1)];
    await site.call(worker, 'BRPOP', 'a-jobs', '0.01');
    for (const store of storeAddresses(site)) net.link(address, store).cut();
    worker.send([['BRPOP', 'a-jobs', '0']]);
    await site.sleep(50);
    worker.close();
    await site.sleep(50);
    if (isReset) net.breakConnections((from, to) => from !== to && from === address);
    else await site.sleep(CUT_MS);
    await site.call(producer, 'RPUSH', 'a-jobs', 'job');
    net.healAll();
    await site.call(await site.connect(1), 'LLEN', 'a-jobs');
    await site.sleep(CUT_MS);
    if ((await site.call(producer, 'LLEN', 'a-jobs')) === 0) {
      throw new Violation('outcomes', 'a client has taken a job that was pushed after it had left');
    }
    await site.call(producer, 'DEL', 'a-jobs');
  };

/**
 * Returns once `to` has a setting that `from` has stored. The cluster then also has the earlier settings of `from`, and
 * lists it.
 */
async function shareSetting(site: Site, from: RedisConnection, to: RedisConnection, value: string): Promise<void> {
  await site.call(from, 'CONFIG', 'SET', 'slowlog-max-len', value);
  const read = async (): Promise<string> =>
    String(((await site.call(to, 'CONFIG', 'GET', 'slowlog-max-len')) as Buffer[])[1]);
  while ((await read()) !== value) await site.sleep(100);
}

/** A gateway with a low limit in its flags restarts while the others are stalled. The raised limit must stay. */
const restartBesideStalled: Drill = async (site) => {
  const machine = site.run.newMachine('cache-gateway');
  const start = async () => {
    const { env } = machine.start();
    const cluster = await insist(env, () => reachCluster(env, site.run.cluster.addresses));
    const served = await serveRedis(env, cluster, true, undefined, { cache: CACHE });
    const stop = async (): Promise<void> => {
      await served.close();
      machine.die({ kind: 'kill' });
    };
    return { stop, client: await insist(env, () => connectToRedis(env)) };
  };
  const [other, first] = [await site.connect(0), await start()];
  await site.call(first.client, 'CONFIG', 'SET', 'maxmemory', '1gb');
  await shareSetting(site, first.client, other, '100');
  await shareSetting(site, other, first.client, '101');
  await site.call(other, 'SET', 'a-cached', 'v'.repeat(2 * CACHE.bytesMax));
  await first.stop();
  for (const gateway of site.gateways) gateway.machine.process?.stall(STALL_MS * 1000);
  const second = await start();
  await site.call(second.client, 'SET', 'a-ready', '1');
  await site.sleep(STALL_MS);
  if ((await site.call(other, 'EXISTS', 'a-cached')) !== 1) {
    throw new Violation('fresh-reads', 'a restarted gateway has evicted a key far below the limit');
  }
  await site.call(other, 'DEL', 'a-cached');
  await second.stop();
};

export const GATEWAY_DRILLS: readonly Drill[] = [departedWorker(true), departedWorker(false), restartBesideStalled];

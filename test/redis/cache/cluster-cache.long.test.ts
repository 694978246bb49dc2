/** maxmemory on a cluster with several gateways, and on more keys than the size sample holds. */

import { describe, expect, it } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import type { EvictionPolicy } from '../../../src/redis/config/cache-settings.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { embedded, Peers } from '../push/peers.js';
import { existing, keys, OOM, setAll, untilUsed, VALUE } from './cache-fixture.js';

describe.each([
  ['one region', []],
  ['four regions', ['f', 'k050', 'p']],
])('a size limit on %s', (_name, cuts) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts);

  async function gateways(policy: EvictionPolicy): Promise<[Peers, Peers]> {
    const env = createNodeEnv({ log: SILENT_LOG });
    const step = (): Promise<void> => env.clock.sleep(1);
    const config = { cache: { bytesMax: 100_000, policy } };
    const first = new Peers(env, await cluster.serve(), step, config);
    return [first, new Peers(env, (await cluster.reach()).backend, step, config)];
  }

  it('counts the writes of all gateways, and refuses commands and scripts at each', async () => {
    const [first, second] = await gateways('noeviction');
    const [one, other] = [first.connect(), second.connect()];
    await setAll(one, keys('k', 60));
    await other.ask(`RPUSH list ${Array.from({ length: 50 }, () => VALUE).join(' ')}`);
    for (const peers of [first, second]) await untilUsed(peers, (bytes) => bytes > 100_000);
    expect([await one.ask('SET a 1'), await other.ask('SET a 1')]).toEqual([OOM, OOM]);
    expect(await one.ask("EVAL return(redis.call('SET',KEYS[1],1)) 1 a")).toMatch(/^OOM /);
    expect(await one.ask('EVAL #!lua\nreturn(1) 1 a')).toBe(OOM);
    expect(await one.ask('FLUSHALL')).toBe('OK');
    await untilUsed(second, (bytes) => bytes === 0);
    expect(await other.ask('SET a 1')).toBe('OK');
  });

  it('evicts at the gateway that has the clients, and announces it at the others', async () => {
    const [first, second] = await gateways('allkeys-lru');
    const client = await first.after('CONFIG SET notify-keyspace-events Ee');
    const subscriber = await second.after('SUBSCRIBE __keyevent@0__:evicted');
    await setAll(client, keys('k', 100));
    await untilUsed(first, (bytes) => bytes === 100_000);
    await client.ask(...keys('k', 20).map((key) => `GET ${key}`));
    await setAll(client, keys('n', 30));
    expect(await subscriber.read()).toMatch(/^\[message __keyevent@0__:evicted k02\d\]$/);
    while (first.gateway.counters.evictedKeys < 30) await first.step();
    await untilUsed(second, (bytes) => bytes === 100_000);
    expect([await existing(client, keys('k', 20)), await client.ask('DBSIZE')]).toEqual([20, '100']);
    expect(second.gateway.counters.evictedKeys).toBe(0);
    expect(await client.ask('OBJECT FREQ k000')).toMatch(/^ERR An LFU/);
    await client.ask('CONFIG SET maxmemory-policy allkeys-lfu');
    expect(await client.ask('OBJECT FREQ k000')).toBe('5');
  });
});

describe('a size limit on more keys than the sample holds', () => {
  it('keeps the true size near the limit, and the used keys', async () => {
    const keyBytes = 64 + 8 + 1;
    const bytesMax = 80_000 * keyBytes;
    const { client, peers } = await embedded({ cache: { bytesMax, policy: 'allkeys-lru' } });
    const batch = (at: number): string[] => Array.from({ length: 1000 }, (_, i) => `k${1e6 + 1000 * at + i}`);
    for (let at = 0; at < 130; at++) {
      await client.ask(`MSET ${batch(at).join(' 1 ')} 1`);
      if (at % 5 === 0) await client.ask(`TOUCH ${batch(0).join(' ')}`);
    }
    await untilUsed(peers, (bytes) => bytes <= bytesMax);
    expect(Math.abs(Number(await client.ask('DBSIZE')) / 80_000 - 1)).toBeLessThan(0.02);
    expect([await existing(client, batch(0)), await existing(client, batch(129))]).toEqual([1000, 1000]);
  });
});

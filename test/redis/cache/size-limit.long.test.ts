/** maxmemory on a workdir. */

import { describe, expect, it } from 'vitest';
import type { EvictionPolicy } from '../../../src/redis/config/cache-settings.js';
import { cacheOptionsOf } from '../../../src/server/redis/cache-options.js';
import { embedded } from '../push/peers.js';
import { existing, infoField, keys, OOM, setAll, untilUsed, VALUE } from './cache-fixture.js';

/** A gateway that holds a hundred keys of `setAll`. */
async function cache(policy: EvictionPolicy, bytesMax = 100_000) {
  const served = await embedded({ cache: { bytesMax, policy } });
  const evicted = (): Promise<void> => untilUsed(served.peers, (bytes) => bytes <= bytesMax);
  return { ...served, evicted };
}

describe('the settings of the size limit', () => {
  it('cannot be set by clients unless the operator has asked for a cache', async () => {
    const { client, peers } = await embedded();
    for (const pair of ['maxmemory 1', 'maxmemory-policy allkeys-lru']) {
      expect(await client.ask(`CONFIG SET ${pair}`)).toMatch(/immutable config: start the gateway with --maxmemory/);
    }
    expect(await client.ask('CONFIG SET maxmemory 0 maxmemory-policy noeviction')).toBe('OK');
    expect(peers.gateway.sizeLimit).toBeUndefined();
  });

  it('are checked, and shown by CONFIG GET, INFO and the stats', async () => {
    const { client, peers } = await cache('noeviction', 0);
    expect(await client.ask('CONFIG SET maxmemory 1 maxmemory-policy lru')).toMatch(
      /one of the following: volatile-lru, /,
    );
    expect(await client.ask('CONFIG SET maxmemory -1')).toMatch(/^ERR /);
    expect(await client.ask('CONFIG SET maxmemory 2mb maxmemory-policy ALLKEYS-LFU', 'CONFIG GET maxmemory*')).toBe(
      'OK, [maxmemory 2097152 maxmemory-policy allkeys-lfu maxmemory-samples 5]',
    );
    await setAll(client, keys('k', 3));
    expect(await client.ask('INFO memory')).toMatch(
      /used_memory:3000\r.*maxmemory_human:2.00M\r\nmaxmemory_policy:allkeys-lfu/s,
    );
    expect(peers.gateway.stats()['maxmemory']).toEqual({
      limit_bytes: 2_097_152,
      used_bytes: 3000,
      evicted_keys: 0,
    });
    await client.ask('CONFIG SET maxmemory 0');
    expect(peers.gateway.sizeLimit).toBeUndefined();
  });

  it('are read from flags in the units of Redis', () => {
    const bytesOf = (maxmemory: string): number | undefined => cacheOptionsOf({ maxmemory })?.bytesMax;
    expect(['0', '1k', '1kb', '1.5KiB'].map(bytesOf)).toEqual([0, 1000, 1024, 1536]);
    for (const text of ['', '-1', '1.5gb', 'much', '9999999999999999gb']) {
      expect(() => bytesOf(text)).toThrow(/not a size/);
    }
    expect(() => cacheOptionsOf({ 'maxmemory-policy': 'lru' })).toThrow(/not an eviction policy/);
    expect(cacheOptionsOf({})).toBeUndefined();
  });
});

describe('the size of the data', () => {
  it('is the same when it is read as when it was followed, and is the sum of MEMORY USAGE', async () => {
    const { client, peers, env } = await cache('noeviction', 1e9);
    const elements = keys('e', 500).join(' ');
    await client.ask(
      `SET  ${VALUE}`,
      `SET large ${VALUE.repeat(20)}`,
      `SET gone ${VALUE} PX 50`,
      'SET old 1',
      `SADD old2 ${elements}`,
    );
    await client.ask(
      `HSET h ${elements}`,
      `RPUSH l ${elements}`,
      `XADD x * f ${VALUE}`,
      'DEL old',
      'SET old2 1',
      'RENAME l list',
    );
    await client.ask('SELECT 3', `SET other ${VALUE}`, 'SELECT 4', ...keys('f', 1001).map((key) => `SET ${key} 1`));
    await client.ask('FLUSHDB', 'SELECT 0');
    await env.clock.run(200);
    const usages = await client.ask(...['', 'large', 'h', 'list', 'x', 'old2'].map((key) => `MEMORY USAGE ${key}`));
    const sum = usages.split(', ').reduce((total, bytes) => total + Number(bytes), 1001);
    expect(peers.gateway.sizeLimit?.usedBytes).toBe(sum);
    await client.ask('CONFIG SET maxmemory 0', 'CONFIG SET maxmemory 1gb');
    await untilUsed(peers, () => true);
    expect(peers.gateway.sizeLimit?.usedBytes).toBe(sum);
  });

  it('does not grow by overwrites, so they evict nothing', async () => {
    const { client } = await cache('allkeys-lru');
    for (let round = 0; round < 5; round++) await setAll(client, keys('k', 100));
    expect(await client.ask('DBSIZE')).toBe('100');
  });
});

describe('a full gateway that may not evict', () => {
  it.each(['noeviction', 'volatile-lru'] as const)(
    'refuses to add data under %s, until keys are deleted',
    async (policy) => {
      const { client } = await cache(policy);
      await setAll(client, keys('k', 101));
      expect(await client.ask('SET a 1', 'LPUSH l 1', 'STRLEN k000', 'DEL k000')).toBe(`${OOM}, ${OOM}, 932, 1`);
      expect(await client.ask('SET a 1', 'DBSIZE')).toBe('OK, 101');
    },
  );

  it('applies a new limit to the next command', async () => {
    const { client } = await cache('noeviction', 0);
    expect(await client.ask('SET a 1', 'SET b 1')).toBe('OK, OK');
    expect(await client.ask('CONFIG SET maxmemory 1', 'SET c 1')).toBe(`OK, ${OOM}`);
  });

  it('treats transactions and scripts as Redis does', async () => {
    const { client, peers } = await cache('noeviction');
    const queued = await peers.after('MULTI', 'SET a 1');
    await setAll(client, keys('k', 110));
    expect(await queued.ask('EXEC')).toBe(`EXECABORT Transaction discarded because of: ${OOM}`);
    expect(await client.ask('MULTI', 'SET a 1', 'EXEC')).toMatch(/^OK, OOM .*, EXECABORT /);
    expect(await client.ask('MULTI', 'DEL k000', 'EXEC')).toBe('OK, QUEUED, [1]');
    const set = "return(redis.call('SET','a',1))";
    expect(await client.ask(`EVAL ${set} 0`)).toMatch(/^OOM /);
    expect(await client.ask('EVAL #!lua\nreturn(1) 0')).toBe(OOM);
    expect(await client.ask('EVAL #!lua\tflags=no-writes\nreturn(1) 0')).toBe('1');
    expect(await client.ask(`EVAL #!lua\tflags=allow-oom\n${set} 0`)).toBe('OK');
    expect(await client.ask(`EVAL redis.call('DEL','k001');${set} 0`)).toBe('OK');
  });
});

describe('eviction', () => {
  it.each([
    ['GET', (key: string) => `GET ${key}`],
    ['another command', (key: string) => `STRLEN ${key}`],
    ['a script', (key: string) => `EVAL return(redis.call('STRLEN','${key}')) 0`],
  ])('keeps the keys that %s has used recently', async (_name, use) => {
    const { client, evicted } = await cache('allkeys-lru');
    await setAll(client, keys('k', 100));
    await client.ask(...keys('k', 20).map(use), 'EXISTS k020', 'TTL k021');
    await client.ask('CLIENT NO-TOUCH ON', 'GET k022', 'STRLEN k023', 'CLIENT NO-TOUCH OFF');
    await setAll(client, keys('n', 50));
    await evicted();
    expect([await existing(client, keys('k', 20)), await existing(client, keys('k', 50, 20))]).toEqual([20, 0]);
    expect([await client.ask('DBSIZE'), await infoField(client, 'evicted_keys')]).toEqual(['100', '50']);
  });

  it('keeps frequently used keys through a scan under LFU, and lets their counters decay', async () => {
    const { client, evicted, env } = await cache('allkeys-lfu');
    await setAll(client, keys('h', 10));
    await client.ask(...keys('h', 10).map((key) => `STRLEN ${key}`));
    await setAll(client, keys('k', 300));
    await evicted();
    expect([await existing(client, keys('h', 10)), await client.ask('OBJECT FREQ h000')]).toEqual([10, '6']);
    env.clock.jumpWall(120_000);
    expect(await client.ask('OBJECT FREQ h000', 'OBJECT IDLETIME h000')).toBe('4, 120');
  });

  it.each(['volatile-lru', 'volatile-lfu', 'volatile-random', 'volatile-ttl'] as const)(
    'spares keys without an expiry under %s',
    async (policy) => {
      const { client, evicted } = await cache(policy);
      await setAll(client, keys('p', 50));
      await setAll(client, keys('k', 200), ' EX 1000');
      await evicted();
      expect([await existing(client, keys('p', 50)), await client.ask('DBSIZE')]).toEqual([50, '100']);
    },
  );

  it('takes the keys that expire first under volatile-ttl', async () => {
    const { client, evicted } = await cache('volatile-ttl');
    await setAll(client, keys('l', 90), ' EX 2000');
    await setAll(client, keys('s', 30), ' EX 1000');
    await evicted();
    expect(await existing(client, keys('l', 90))).toBe(90);
  });

  it('finds keys that the sample does not know by name, in every database', async () => {
    const { client, evicted } = await cache('allkeys-lru');
    const long = (letter: string, count: number): string[] => keys(letter, count).map((key) => key.padEnd(1004, '.'));
    await client.ask('SELECT 9');
    await setAll(client, long('o', 25));
    await client.ask('SELECT 0');
    await setAll(client, long('k', 50));
    await evicted();
    expect(await client.ask('DBSIZE', 'SELECT 9', 'DBSIZE')).toBe('50, OK, 0');
  });

  it('is announced to subscribers, caching clients and WATCH, and frees the rows of a collection', async () => {
    const { client, peers, env, db } = await cache('allkeys-random');
    await client.ask('CONFIG SET notify-keyspace-events Ee', `RPUSH l ${VALUE} ${VALUE}`);
    const subscriber = await peers.after('SUBSCRIBE __keyevent@0__:evicted');
    const caching = await peers.after('HELLO 3', 'CLIENT TRACKING ON', 'LLEN l');
    await client.ask('WATCH l', 'CONFIG SET maxmemory 1');
    expect(await subscriber.read()).toBe('[message __keyevent@0__:evicted l]');
    expect(await caching.read()).toBe('>[invalidate [l]]');
    expect(await client.ask('MULTI', 'PING', 'EXEC')).toBe('OK, QUEUED, nil');
    await env.clock.run(3000);
    expect([...db.scan()]).toEqual([]);
  });

  it('makes writers wait while it is behind, and serves readers meanwhile', async () => {
    const { client, peers } = await cache('allkeys-lru');
    await setAll(client, keys('k', 500));
    expect(peers.gateway.sizeLimit?.isBehind).toBe(true);
    const [reader, writer] = [peers.connect(), peers.connect()];
    writer.send('SET a 1', 'DBSIZE');
    expect(await reader.ask('EXISTS a')).toBe('0');
    expect(Number((await writer.read(2)).slice('OK, '.length))).toBeLessThanOrEqual(107);
  });

  it('waits for the end of CLIENT PAUSE', async () => {
    const { client, peers, env } = await cache('allkeys-lru');
    await setAll(client, keys('k', 10));
    await client.ask('CLIENT PAUSE 10000 WRITE', 'CONFIG SET maxmemory 1');
    await env.clock.run(500);
    expect(await client.ask('DBSIZE', 'CLIENT UNPAUSE')).toBe('10, OK');
    await env.clock.run(100);
    await untilUsed(peers, (bytes) => bytes === 0);
    expect(await client.ask('DBSIZE')).toBe('0');
  });

  it('keeps counting keys whose eviction has failed, and tries again', async () => {
    const { client, peers, env } = await cache('allkeys-lru');
    await setAll(client, keys('k', 100));
    env.fs.setCapacity(env.fs.usedBytes);
    expect(await client.ask(`SET a ${VALUE.repeat(20_000)}`)).toMatch(/^MISCONF /);
    await client.ask('CONFIG SET maxmemory 50000');
    await env.clock.run(500);
    expect([await client.ask('DBSIZE'), peers.gateway.sizeLimit?.usedBytes]).toEqual(['100', 100_000]);
    env.fs.setCapacity(undefined);
    await env.clock.run(2000);
    await untilUsed(peers, (bytes) => bytes <= 50_000);
    expect(await client.ask('DBSIZE')).toBe('50');
  });
});

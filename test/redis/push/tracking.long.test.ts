/** Client-side caching on one gateway. Two gateways are in test/redis/backend/cluster/relay.long.test.ts. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { repetitions } from '../../support/depth.js';
import { KEYS } from '../commands/draws.js';
import { randomCommand } from '../commands/random-command.js';
import { request } from '../gateway-fixture.js';
import { embedded, type Peer } from './peers.js';

async function tracked(options = '') {
  const served = await embedded();
  const cache = await served.peers.after('HELLO 3', `CLIENT TRACKING ON ${options}`.trim());
  return { ...served, cache };
}

/** The invalidations that have come so far. */
async function heard(cache: Peer): Promise<string> {
  await cache.step();
  let keys = '';
  for (let reply = await cache.ask('PING'); reply !== 'PONG'; reply = await cache.read()) {
    keys += reply.slice('>[invalidate '.length, -1);
  }
  return keys;
}

it.each([
  ['', 'GET a,EXISTS b,INCR c', '[a][b]'],
  ['', "EVAL redis.call('ttl','b') 1 a", '[a][b]'],
  ['', 'GET a,CLIENT TRACKING OFF', ''],
  ['', 'BITFIELD_RO a GET u8 0,SORT_RO b,SINTER c', '[a][b][c]'],
  ['', 'GET a,RESET', ''],
  ['', 'SADD a m,GET a,XPENDING b group', '[a][b]'],
  ['OPTIN', 'GET a,CLIENT CACHING YES,GET b,GET c', '[b]'],
  ['OPTIN', 'CLIENT CACHING YES,MULTI,PTTL a,GET b,EXEC,GET c', '[a][b]'],
  ['OPTOUT', 'GET a,CLIENT CACHING NO,GET b,GET c', '[a][c]'],
  ['NOLOOP', 'MGET a b,SET a 1', '[b]'],
  ['BCAST NOLOOP', 'SET d 1', '[a b c]'],
  ['BCAST PREFIX c PREFIX a', 'GET b', '[a][c]'],
])('with "%s", %s tracks %s', async (options, commands, keys) => {
  const { cache, client } = await tracked(options);
  await cache.ask(...commands.split(/,(?=[A-Z])/));
  await client.ask('MSET a 1 b 1 c 1');
  expect(await heard(cache)).toBe(keys);
});

it('no random command changes a key without an invalidation', async () => {
  const { cache, client } = await tracked();
  const random = new Prng(1);
  const cached = new Map<string, string>();
  for (let i = 0; i < repetitions(500, 1500); i++) {
    const args = randomCommand(random);
    if (/^b[lrz]/i.test(String(args[0]))) continue;
    client.socket.send(request(...args));
    await client.read();
    const keys = await heard(cache);
    for (const key of KEYS.slice(0, -1)) {
      const state = await cache.ask(`DUMP ${key}`, `PEXPIRETIME ${key}`);
      const isValid = cached.has(key) && keys !== 'nil' && !keys.includes(`[${key}]`);
      if (isValid) expect(state, args.join(' ')).toBe(cached.get(key));
      cached.set(key, state);
    }
  }
});

it('an invalidation comes once, after the stale reply', async () => {
  const { cache } = await tracked();
  expect(await cache.ask('MULTI', 'GET a', 'SET a 1', 'EXEC')).toBe('OK, QUEUED, QUEUED, [nil OK]');
  expect(await heard(cache)).toBe('[a]');
  await cache.ask('SET a 2');
  expect(await heard(cache)).toBe('');
});

it.each(['NOLOOP', 'NOLOOP BCAST'])('expiry and FLUSHDB invalidate with %s', async (options) => {
  const { cache, client, env } = await tracked(options);
  await cache.ask('SET a 1 PX 500', 'EXISTS a');
  await env.clock.run(1000);
  expect(await heard(cache)).toBe('[a]');
  await client.ask('FLUSHDB');
  expect(await heard(cache)).toBe('nil');
});

it('a jump of the wall clock invalidates everything, once', async () => {
  const { cache, env } = await tracked();
  await cache.ask('SET a 1 EX 3600', 'GET a');
  env.clock.jumpWall(7_200_000);
  await env.clock.run(3000);
  expect(await heard(cache)).toBe('nil');
  expect(await cache.ask('GET a')).toBe('nil');
});

it('a RESP2 subscriber gets redirected messages, and its loss is reported', async () => {
  const { cache, client } = await tracked('REDIRECT 1');
  await client.ask('SUBSCRIBE __redis__:invalidate');
  await cache.ask('MGET a b', 'SET a 1');
  expect(await client.read()).toBe('[message __redis__:invalidate [a]]');
  await client.ask('QUIT');
  await cache.ask('SET b 1');
  expect(await cache.read()).toBe('>[tracking-redir-broken 1]');
});

it('a full table drops its oldest keys, and a client that leaves takes its keys along', async () => {
  const { cache, client } = await tracked();
  await cache.ask('CONFIG SET tracking-table-max-keys 2', 'MGET a b c');
  expect(await heard(cache)).toBe('[a]');
  await cache.ask('QUIT');
  expect(await client.ask('INFO')).toMatch(/tracking_clients:0.*total_keys:0.*total_items:0/s);
});

it.each([
  ['CLIENT TRACKING ON', "can't switch BCAST"],
  ['CLIENT TRACKING ON BCAST PREFIX ab', "'ab' overlaps with an existing prefix 'a'"],
  ['CLIENT TRACKING ON BCAST REDIRECT 99', 'does not exist'],
  [`CLIENT TRACKING ON BCAST${' PREFIX b'.repeat(1024)}`, 'may track 1024 prefixes'],
  ['CLIENT CACHING YES', 'only valid'],
  ['MULTI,CLIENT TRACKING ON BCAST,EXEC', 'must come before MULTI'],
])('refused options change nothing: %#', async (commands, error) => {
  const { cache } = await tracked('BCAST PREFIX a');
  expect(await cache.ask(...commands.split(','))).toContain(error);
  expect(await cache.ask('CLIENT TRACKINGINFO')).toBe('[flags [on bcast] redirect 0 prefixes [a]]');
});

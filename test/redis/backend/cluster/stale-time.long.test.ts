/**
 * When the TTLs of commands start that wait on the general path, or for Lua to load. The tests run in simulated time.
 */

import { expect, it, onTestFinished } from 'vitest';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import { SCRIPT_TOOLS } from '../../../../src/env/script-tools.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { RedisEvaluator } from '../../../../src/redis/backend/leader/redis-evaluator.js';
import { DATA_COMMANDS } from '../../../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../../../src/redis/config/config.js';
import { Gateway } from '../../../../src/redis/gateway.js';
import { intercept, isCommitOf } from '../../../library/client/support/intercept.js';
import { wrapMethod } from '../../../support/patch.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { FACTS, request } from '../../gateway-fixture.js';
import { MemClient } from '../../mem-net.js';
import { Peer } from '../../push/peers.js';

const DELAY_MS = 1500;
/** The DUMP of the string `v`. */
const PAYLOAD = Buffer.from('0001760c005a7efa72e3121487', 'hex');

const isReadOfZ = (call: Call): boolean => call.kind === 'get' && text(call.keys[0]) === 'z';

/** Starts a cluster that is cut at `n`, and a gateway with a client. */
async function start() {
  const world = await startCluster({ cuts: ['n'], stores: [1] });
  const env = world.clientEnv();
  const cluster = await world.settled(reachCluster(env, world.addresses));
  const gateway = new Gateway({
    ...env,
    backend: new ClusterBackend(env, cluster),
    commands: DATA_COMMANDS,
    scriptTools: SCRIPT_TOOLS,
    config: new GatewayConfig({}),
    facts: FACTS,
    onShutdown: () => undefined,
  });
  const connect = (): Peer =>
    new Peer(new MemClient('127.0.0.1:1', 'server', (one) => gateway.accept(one)), () =>
      world.settled(env.clock.sleep(1)),
    );
  const client = connect();
  await client.ask('MSET a old z 0', 'HSET h f 1');
  /** Delays the first `count` requests of a kind. The result counts all of them. */
  const delay = (isOfKind: (call: Call) => boolean, count: number) => {
    const seen = { requests: 0 };
    intercept(async (call, handle) => {
      if (isOfKind(call) && seen.requests++ < count) await env.clock.sleep(DELAY_MS);
      return handle();
    });
    return seen;
  };
  /** Runs a command in a transaction that also increments `z`, which is in the other region. */
  const acrossRegions = async (...args: (string | Buffer)[]): Promise<string> => {
    await client.ask('MULTI', 'INCR z');
    client.socket.send(request(...args));
    await client.read();
    return client.ask('EXEC');
  };
  const leftMs = async (command = 'PTTL a') => Number(/-?\d+/.exec(await client.ask(command)));
  return { world, connect, client, delay, acrossRegions, leftMs };
}

it.each([
  [['SET', 'a', 'v', 'PX', '1000']],
  [['SETEX', 'a', '1', 'v']],
  [['GETEX', 'a', 'EX', '1']],
  [['PEXPIRE', 'a', '1000']],
  [['RESTORE', 'a', '1000', PAYLOAD, 'REPLACE']],
  [['HPEXPIRE', 'h', '1000', 'FIELDS', '1', 'f']],
  [['EVAL', `return redis.call('SET', KEYS[1], 'v', 'PX', 1000)`, '1', 'a']],
])('starts the TTL after a slow read (%#)', async (args) => {
  const { delay, acrossRegions, leftMs } = await start();
  delay(isReadOfZ, 1);
  expect(await acrossRegions(...args)).toMatch(/^\[1 /);
  const query = args[0] === 'HPEXPIRE' ? 'HPTTL h FIELDS 1 f' : 'PTTL a';
  expect(await leftMs(query)).toBeGreaterThan(900);
});

it('starts the TTL after a slow prewrite, and has its other effects once', async () => {
  const { client, connect, delay, leftMs } = await start();
  const listener = connect();
  await listener.ask('SUBSCRIBE news');
  delay(({ kind }) => kind === 'prewrite', 1);
  await client.ask('MULTI', 'INCR z', 'SET a v PX 1000', 'PUBLISH news first');
  expect(await client.ask('EXEC')).toBe('[1 OK 1]');
  expect(await leftMs()).toBeGreaterThan(900);
  await client.ask('PUBLISH news second');
  expect(await listener.read(2)).toBe('[message news first], [message news second]');
});

it('starts the TTL of a blind write after its wait for a lock', async () => {
  const { world, client, connect, delay, leftMs } = await start();
  // A monitor keeps transactions in the gateway, although this one has a single region.
  await connect().ask('MONITOR');
  const rival = await world.connect();
  const seen = delay((call) => isCommitOf(call, 'a'), 1);
  const locking = rival.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'rival' })));
  while (seen.requests === 0) await client.step();
  expect(await client.ask('MULTI', 'SET a v PX 1000', 'EXEC')).toBe('OK, QUEUED, [OK]');
  expect(await leftMs()).toBeGreaterThan(900);
  await world.settled(locking);
});

it.each([
  ['after three repeats', ['PEXPIRE', 'a', '1000'], 4],
  ['at once if the delay is small beside the TTL', ['PEXPIRE', 'a', '60000'], 1],
  ['at once if its expiry is absolute', ['PEXPIREAT', 'a', `${2 ** 45}`], 1],
  ['at once if it writes no TTL', ['SET', 'a', 'v', 'NX', 'PX', '1000'], 1],
])('commits a command whose reads are all slow %s', async (_, args, attempts) => {
  const { client, delay, acrossRegions } = await start();
  const seen = delay(isReadOfZ, Infinity);
  expect(await acrossRegions(...args)).toMatch(/^\[1 /);
  expect(seen.requests).toBe(attempts);
  expect(await client.ask('GET z')).toBe('1');
});

it('starts no program at a leader in the call that loads Lua', async () => {
  const { client } = await start();
  const states: string[] = [];
  onTestFinished(
    wrapMethod(RedisEvaluator.prototype, 'evaluate', function (original, ...args) {
      const evaluation = original.apply(this, args);
      states.push(evaluation.state);
      return evaluation;
    }),
  );
  const sha = await client.ask(`SCRIPT LOAD return(redis.call('INCR',KEYS[1]))`);
  expect(await client.ask(`EVALSHA ${sha} 1 z`)).toBe('1');
  // The first call learns that the leader lacks the script, and the second one brings it.
  expect(states).toEqual(['declined', 'declined', 'decided']);
});

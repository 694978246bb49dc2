/**
 * Commands that compute for long without reading many rows. The clocks advance with each reading, so the machine's
 * speed does not matter.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import { type Clock, SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { CompiledSelector } from '../../src/redis/acl/rights.js';
import { READ, type Selector } from '../../src/redis/acl/rules.js';
import { Batch } from '../../src/redis/backend/cluster/batch.js';
import { ClusterBackend } from '../../src/redis/backend/cluster/cluster-backend.js';
import { SharedThread } from '../../src/redis/backend/cluster/shared-thread.js';
import type { Workers } from '../../src/redis/backend/worker/worker-call.js';
import { inlineWorkers } from '../../src/tools/sim/nodes/gateway.js';
import { patch } from '../support/patch.js';
import { OneNodeCluster } from './backend/cluster/cluster-fixture.js';
import { embedded, Peers } from './push/peers.js';

const env = createNodeEnv({ log: SILENT_LOG });
const TOO_SLOW = 'ERR the pattern takes too long to match';
const as = (count: number): string => 'a'.repeat(count);
/** Matching this against `as(60_000)` takes 900 million steps. */
const SLOW_PATTERN = `*${as(30_000)}b`;

function steppedEnv() {
  const time = { nowMs: 0, stepMs: 0, turns: 0 };
  const clock: Clock = {
    monotonicMs: () => (time.nowMs += time.stepMs),
    nowMs: () => env.clock.nowMs(),
    setTimer: (delayMs, callback) => env.clock.setTimer(delayMs, callback),
    sleep: (delayMs) => {
      time.nowMs += delayMs;
      return env.clock.nextTurn();
    },
    nextTurn: () => {
      time.turns++;
      return env.clock.nextTurn();
    },
  };
  return { time, env: { ...env, clock } };
}

/**
 * Records the rounds of a store's thread. The returned function checks that the thread rested for 250 ms after each of
 * at least two long rounds. The sum of the sleeps would not do, because every reading of the clock by other code uses
 * up a part of a rest.
 */
function watchRests() {
  const rounds: { startMs: number; endMs: number }[] = [];
  onTestFinished(
    patch(SharedThread.prototype, 'onRound', (onRound) => {
      return function (this: SharedThread, startMs: number, endMs: number) {
        rounds.push({ startMs, endMs });
        onRound.call(this, startMs, endMs);
      };
    }),
  );
  return () => {
    const rests = rounds.flatMap(({ startMs, endMs }, i) => {
      const next = rounds[i + 1];
      return next !== undefined && endMs - startMs >= 250 ? [next.startMs - endMs] : [];
    });
    expect(rests.length).toBeGreaterThanOrEqual(2);
    expect(Math.min(...rests)).toBeGreaterThanOrEqual(250);
  };
}

describe('on a cluster', () => {
  const [leader, gateway] = [steppedEnv(), steppedEnv()];
  const cluster = OneNodeCluster.forTests(undefined, [], leader.env);

  async function connect(hasWorker: boolean, isInStore = false) {
    await (await cluster.serve()).close();
    const reached = (await cluster.reach()).cluster;
    const inline = inlineWorkers(env, reached);
    const counts = { moved: 0, batches: 0 };
    const workers: Workers = {
      run: (input, isSlow) => {
        counts.moved++;
        return inline.run(input, isSlow);
      },
    };
    const backend = new ClusterBackend(gateway.env, reached, hasWorker ? { workers } : {});
    onTestFinished(() => void (leader.time.stepMs = gateway.time.stepMs = 0));
    onTestFinished(
      patch(Batch.prototype, 'run', (run) => {
        return function (this: Batch) {
          counts.batches++;
          return run.call(this);
        };
      }),
    );
    const peers = new Peers(isInStore ? gateway.env : env, backend, () => env.clock.sleep(1), {
      scriptMsMax: 400,
    });
    if (isInStore) backend.shareThread(peers.gateway.config);
    return { peers, client: peers.connect(), counts, calls: reached.calls };
  }

  const members = Array.from({ length: 100 }, (_, i) => i).join(' ');
  it.each([
    ['SSCAN', `SADD k ${as(2000)}`, `SSCAN k 0 MATCH *${as(1000)}b`],
    ['ZSCAN', `ZADD k 1 ${as(2000)}`, `ZSCAN k 0 MATCH *${as(1000)}`],
    ['HSCAN', `HSET k ${as(100)} v`, `HSCAN k 0 MATCH *[${'b'.repeat(10_000)}]`],
    ['LCS', `SET k ${as(1000)}`, 'LCS k k LEN'],
    ['SORT', `RPUSH k ${members}`, `SORT k BY ${as(20_000)}* LIMIT 0 1`],
    ['SINTERCARD', `SADD k ${members}`, `SINTERCARD 50${' k'.repeat(50)}`],
    ['ZINTERCARD', `SADD k ${members}`, `ZINTERCARD 50${' k'.repeat(50)}`],
    ['BITCOUNT', 'SETBIT k 4294967295 1', 'BITCOUNT k'],
    ['BITOP', 'SETBIT k 4294967295 1', 'BITOP AND to k missing'],
    ['BITFIELD', 'SET k v', `BITFIELD k${' GET i64 0'.repeat(200)}`],
    ['PFCOUNT', 'PFADD k a', `PFCOUNT${' k'.repeat(50)}`],
  ])('a slow %s leaves the leader and the thread of the gateway', async (_name, setUp, command) => {
    const { client, counts } = await connect(true);
    await client.ask(setUp);
    const reply = await client.ask(command);
    expect(reply).not.toMatch(/^[A-Z]+ /);
    expect(counts.moved).toBe(0);
    leader.time.stepMs = gateway.time.stepMs = 20;
    expect([await client.ask(command), counts.moved]).toEqual([reply, 1]);
  });

  it('a slow command moves although a client is monitoring', async () => {
    const { peers, client, counts } = await connect(true);
    await client.ask(`SET k ${as(1000)}`);
    const monitor = await peers.after('MONITOR');
    gateway.time.stepMs = 20;
    expect([await client.ask('LCS k k LEN'), counts.moved]).toEqual(['1000', 1]);
    expect(await monitor.read()).toContain('"LCS" "k" "k" "LEN"');
  });

  it('inside a store, a transaction that cannot move ends at the time limit of scripts', async () => {
    const { client } = await connect(true, true);
    await client.ask(`SET k ${as(2000)}`);
    gateway.time.stepMs = 20;
    const transaction = ['MULTI', 'INCR n', 'OBJECT REFCOUNT k', 'LCS k k LEN', 'EXEC'];
    expect(await client.ask(...transaction)).toMatch(/QUEUED, ERR command stopped.* 400 ms/);
    await client.ask('CONFIG SET nokv-script-time-limit 5000');
    expect(await client.ask(...transaction)).toMatch(/QUEUED, \[1 1 2000]$/);
  });

  it('inside a store, a script and a later command of its transaction share that limit', async () => {
    const { client } = await connect(true, true);
    await client.ask(`SET k ${as(2000)}`);
    gateway.time.stepMs = 2;
    const script = `EVAL ${"redis.call('PING');".repeat(180)} 0`;
    const pinned = (...commands: string[]) => client.ask('MULTI', 'OBJECT REFCOUNT k', ...commands, 'EXEC');
    for (const alone of [script, 'LCS k k LEN']) expect(await pinned(alone)).not.toContain('stopped');
    expect(await pinned(script, 'LCS k k LEN')).toContain('stopped');
    expect(await pinned('LCS k k LEN', script)).toContain('stopped');
  });

  it.each([
    ['KEYS', `*${as(2000)}b`],
    ['PUBSUB CHANNELS', `*${as(2000)}b`],
    ['CONFIG GET', `*[${'~'.repeat(10_000)}]`],
    ['COMMAND LIST FILTERBY PATTERN', `*[${'~'.repeat(1000)}]`],
  ])('inside a store, the pattern of %s has that limit too', async (name, pattern) => {
    const { peers, client } = await connect(true, true);
    await client.ask(`SET ${as(4000)} v`);
    await peers.after(`SUBSCRIBE ${as(4000)}`);
    expect(await client.ask(`${name} ${pattern}`)).toBe('[]');
    gateway.time.stepMs = 20;
    expect(await client.ask(`${name} ${pattern}`)).toBe(TOO_SLOW);
  });

  it('inside a store, the thread sleeps between the slow keys of KEYS', async () => {
    const { client } = await connect(true, true);
    await client.ask(`MSET ${as(2000)} v ${as(2001)} v ${as(2002)} v`);
    const expectRests = watchRests();
    gateway.time.stepMs = 20;
    expect(await client.ask(`KEYS *${as(1000)}b`)).toBe('[]');
    expectRests();
  });

  it('inside a store, the thread sleeps between the long runs of different clients', async () => {
    const { peers, client } = await connect(false, true);
    await client.ask(`SET k ${as(1000)}`);
    const expectRests = watchRests();
    gateway.time.stepMs = 20;
    const replies = await Promise.all([1, 2, 3].map(() => peers.connect().ask('LCS k k LEN')));
    expect(replies).toEqual(['1000', '1000', '1000']);
    expectRests();
  });

  it('the times of the commands of a batch do not add up', async () => {
    const { client, counts } = await connect(false);
    const commands = Array<string>(12).fill('LCS k k LEN');
    const batchesWith = async (stepMs: number): Promise<number> => {
      [gateway.time.stepMs, counts.batches] = [stepMs, 0];
      await client.ask(...commands);
      return counts.batches;
    };
    expect(await batchesWith(0)).toBeLessThan(3);
    expect(await batchesWith(20)).toBeGreaterThan(3);
  });

  it('KEYS lets other work run between the keys of one page', async () => {
    const { client } = await connect(true);
    await client.ask(`MSET ${Array.from({ length: 50 }, (_, i) => `${i} v`).join(' ')}`);
    [gateway.time.stepMs, gateway.time.turns] = [20, 0];
    expect(await client.ask('KEYS *49')).toBe('[49]');
    expect(gateway.time.turns).toBeGreaterThan(10);
  });

  it('a slow pattern is refused in a command that cannot move', async () => {
    const { client } = await connect(true);
    await client.ask(`SET ${as(60_000)} v`);
    const commands = [`SCAN 0 MATCH ${SLOW_PATTERN}`, `KEYS ${SLOW_PATTERN}`, 'KEYS *a?b'];
    expect(await client.ask(...commands)).toBe(`${TOO_SLOW}, ${TOO_SLOW}, []`);
  });
});

describe('a slow pattern', () => {
  it('costs its subscribers their connections, and no other client a message', async () => {
    const { peers, client } = await embedded();
    const slow = await peers.after(`PSUBSCRIBE ${SLOW_PATTERN}`);
    const other = await peers.after('PSUBSCRIBE *a');
    expect(await client.ask(`PUBLISH ${as(60_000)} m`)).toBe('1');
    expect(await other.read()).toBe(`[pmessage *a ${as(60_000)} m]`);
    expect(await slow.read()).toBe('closed');
  });

  it('is also one of many that together take too long for one channel', async () => {
    const { peers, client } = await embedded();
    const patterns = Array.from({ length: 40 }, (_, i) => `*x${i}`);
    const [many, prefixed] = [peers.connect(), await peers.after('PSUBSCRIBE a*')];
    many.send(`PSUBSCRIBE ${patterns.join(' ')}`);
    await many.read(patterns.length);
    expect(await client.ask(`PUBLISH ${as(5000)}x7 m`)).toBe('2');
    expect([await many.read(), await prefixed.read()].join()).toMatch(/^\[pmessage \*x7 .*a\* /);
    expect(await client.ask(`PUBLISH ${as(1_000_000)} m`)).toBe('1');
    expect(await prefixed.read()).toMatch(/^\[pmessage a\* /);
    expect(many.socket.isClosed).toBe(true);
  });

  it('gives no access', () => {
    const keys = new Map([[`*${as(1000)}`, READ]]);
    const selector = new CompiledSelector({
      commands: [],
      keys,
      channels: new Set(),
    } satisfies Selector);
    const mayRead = (length: number): boolean => selector.hasKey(Buffer.from(as(length)), 0, length, READ);
    expect([1010, 60_000, 1010].map(mayRead)).toEqual([true, false, true]);
  });
});

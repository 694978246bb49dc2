/** Commands that exceed one log entry, with small thresholds. The simulator's scenario `redis` adds faults. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { type Env, SILENT_LOG } from '../../../../src/base/env.js';
import { GIB } from '../../../../src/base/limits.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { Commit } from '../../../../src/library/client/write/two-phase-commit.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { reportMemory } from '../../../../src/redis/backend/worker/worker-slots.js';
import type { GatewayConfigInput } from '../../../../src/redis/config/config.js';
import type { KeyListener } from '../../../../src/redis/relay.js';
import { inlineWorkers } from '../../../../src/tools/sim/nodes/gateway.js';
import { patch } from '../../../support/patch.js';
import { Peers } from '../../push/peers.js';
import { OneNodeCluster } from './cluster-fixture.js';

const KNOBS: Readonly<Record<string, number>> = { largeWriteRows: 100, transactionStepRows: 50 };
const nothing = (): undefined => undefined;
const env: Env = {
  ...createNodeEnv({ log: SILENT_LOG }),
  simulation: {
    knob: (name, usual) => KNOBS[name] ?? usual,
    buggify: () => false,
    reach: nothing,
    hit: nothing,
  },
};
const words = (count: number, word: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => word(i)).join(' ');
/** OBJECT keeps a transaction in the gateway's thread. */
const LOCALLY = 'OBJECT REFCOUNT none';

/** Stops the next commit after it has locked its primary key. `isLocked` resolves then, and `goOn` lets it continue. */
function pauseCommit(): { isLocked: Promise<void>; goOn: () => void } {
  let [onLocked, goOn] = [nothing as () => void, nothing as () => void];
  const isLocked = new Promise<void>((resolve) => (onLocked = resolve));
  const gate = new Promise<void>((resolve) => (goOn = resolve));
  const steps = Commit.prototype as unknown as { prewrite(part: unknown): Promise<unknown> };
  let isFirst = true;
  const restore = patch(steps, 'prewrite', (prewrite) => {
    return async function (this: unknown, part) {
      const response = await prewrite.call(this, part);
      if (!isFirst) return response;
      isFirst = false;
      onLocked();
      await gate;
      return response;
    };
  });
  onTestFinished(() => {
    restore();
    goOn();
  });
  return { isLocked, goOn };
}

describe.each([
  ['one region without PD', []],
  ['three regions', ['f', 'p']],
])('on %s', (_name, cuts) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts);

  async function gateway(config?: GatewayConfigInput, usedMemoryShare?: () => number) {
    await cluster.serve();
    const { cluster: reached } = await cluster.reach(env);
    const workers = inlineWorkers(env, reached, usedMemoryShare);
    const backend = new ClusterBackend(env, reached, { workers });
    const peers = new Peers(env, backend, () => env.clock.sleep(1), config);
    return {
      backend,
      peers,
      client: peers.connect(),
      calls: reached.calls,
      moves: vi.spyOn(workers, 'run'),
    };
  }

  it('commits large commands of every type in batches', async () => {
    const { client, calls } = await gateway();
    const large = vi.spyOn(calls, 'writeLarge');
    const steps: [command: string, reply: string][] = [
      [`ZADD z ${words(300, (i) => `${i} m${i}`)}`, '300'],
      ['ZREMRANGEBYSCORE z 0 99', '100'],
      ['ZUNIONSTORE a 1 z', '200'],
      ['COPY a h', '1'],
      [`SADD s ${words(300, (i) => `m${i}`)}`, '300'],
      [`RPUSH l ${words(300, (i) => `${i}`.padStart(60, '0'))}`, '300'],
      ['LTRIM l 120 -1', 'OK'],
      [`MSET ${words(120, (i) => `${'aku'[i % 3]}${i} ${i}`)}`, 'OK'],
    ];
    for (const [command, reply] of steps) {
      large.mockClear();
      await client.ask('MULTI', command, LOCALLY);
      expect(await client.ask('EXEC'), command.slice(0, 20)).toBe(`[${reply} nil]`);
      expect(large, command.slice(0, 20)).toHaveBeenCalled();
    }
    expect(await client.ask('ZCARD h', 'ZRANGE h 0 0', 'SCARD s', 'LLEN l', 'GET u119')).toBe(
      '200, [m100], 300, 180, 119',
    );
  });

  it('runs a large script in a worker, and only its own client waits', async () => {
    const { client, peers, calls, moves } = await gateway();
    const other = peers.connect();
    const writeLarge = calls.writeLarge.bind(calls);
    vi.spyOn(calls, 'writeLarge').mockImplementation(async (write) => {
      expect(await other.ask('MULTI', 'INCR other', LOCALLY, 'EXEC')).toMatch(/\[1 nil\]$/);
      return writeLarge(write);
    });
    const script = "for/i=1,200/do/redis.call('SET','k'..i,i)end/return/7".replaceAll('/', '\t');
    expect(await client.ask(`EVAL ${script} 0`, 'DBSIZE', 'GET k200')).toBe('7, 201, 200');
    expect(moves).toHaveBeenCalledTimes(1);
  });

  it('tells the workers that a script is slow, and that a large write is not', async () => {
    const { client, peers, moves } = await gateway();
    const script = "for/i=1,200/do/redis.call('SET','k'..i,i)end".replaceAll('/', '\t');
    await client.ask(`EVAL ${script} 0`);
    // MONITOR keeps the write from running at the leader.
    await peers.after('MONITOR');
    await client.ask(`MSET ${words(120, (i) => `k${i}`)}`);
    expect(moves.mock.calls.map(([, isSlow]) => isSlow)).toEqual([true, false]);
  });

  it.each([
    ['WATCH a0', /^OK$/],
    ['DBSIZE', /^(1|121)$/],
    ['KEYS a0', /^\[(a0)?\]$/],
  ])('serves other clients while %s waits for a large write', async (command, reply) => {
    const { client, peers } = await gateway();
    const [waiting, other] = [peers.connect(), await peers.after('SET other 0')];
    const { isLocked, goOn } = pauseCommit();
    client.send('MULTI', `MSET ${words(120, (i) => `a${i} ${i}`)}`, LOCALLY, 'EXEC');
    await isLocked;
    // WATCH may take effect before the large write or after it, so the transaction must not depend on it.
    waiting.send(command, 'UNWATCH', 'MULTI', 'INCR other', LOCALLY, 'EXEC');
    await peers.step();
    expect(await other.ask('MULTI', 'INCR other', LOCALLY, 'EXEC')).toMatch(/\[1 nil\]$/);
    expect(waiting.take()).toBeUndefined();
    goOn();
    expect(await client.read(4)).toMatch(/\[OK nil\]$/);
    expect(await waiting.read()).toMatch(reply);
    expect(await waiting.read(5)).toMatch(/\[2 nil\]$/);
  });

  it('invalidates other keys while a large write holds its locks, and its own keys afterwards', async () => {
    const [{ client }, { peers }] = [await gateway(), await gateway()];
    const other = new Peers(env, (await cluster.reach()).backend, peers.step).connect();
    // A feed may begin early enough to report the writes of the preceding test, so no other test uses these keys.
    const cache = await peers.after('HELLO 3', 'CLIENT TRACKING ON', 'MGET c0 c5x qq zz');
    const { isLocked, goOn } = pauseCommit();
    client.send('MULTI', `MSET ${words(120, (i) => `c${i} ${i}`)}`, LOCALLY, 'EXEC');
    await isLocked;
    for (const write of ['SET c5x 1', 'SET qq 1', 'MSET b 1 zz 1']) {
      await other.ask(write);
      expect(await cache.read()).toBe(`>[invalidate [${write.split(' ').at(-2)}]]`);
    }
    goOn();
    expect(await cache.read()).toBe('>[invalidate [c0]]');
  });

  it('gives an ordered feed no change beyond a lock that an urgent feed has passed', async () => {
    const { client, backend, peers } = await gateway();
    const [ordered, urgent]: [string[], string[]] = [[], []];
    for (const keys of [ordered, urgent]) {
      // A feed may begin early enough to report the deletes of the preceding flush.
      const onWrite: KeyListener = (row, value) => {
        if (value !== undefined) keys.push(Buffer.from(row).toString());
      };
      backend.relay.watchKeys(onWrite, () => keys.push('gap'), keys === urgent);
    }
    const { isLocked, goOn } = pauseCommit();
    client.send('MULTI', `MSET ${words(120, (i) => `a${i} ${i}`)}`, LOCALLY, 'EXEC');
    await isLocked;
    await peers.after('SET b 1');
    while (!urgent.includes('b')) await peers.step();
    expect(ordered).not.toContain('b');
    goOn();
    while (!ordered.includes('a99') || !urgent.includes('a99')) await peers.step();
    const all = [
      'b',
      ...words(120, (i) => `a${i}`)
        .split(' ')
        .sort(),
    ];
    expect(ordered.slice(ordered.indexOf('b'))).toEqual(all);
    expect(new Set(urgent)).toEqual(new Set(ordered));
  });

  it('stops a script without an effect while the other workers use the memory', async () => {
    const slot = { index: 0, usedMib: Int32Array.of(0, 3072, 3072) };
    const { client } = await gateway(undefined, () => (reportMemory(slot, GIB, 9 * GIB), 0));
    const script = "for/i=1,200/do/redis.pcall('SET','k'..i,i)end".replaceAll('/', '\t');
    expect(await client.ask(`EVAL ${script} 0`, 'DBSIZE')).toMatch(/^OOM .*two thirds.*, 0$/);
    slot.usedMib[1] = 0;
    expect(await client.ask(`EVAL ${script} 0`, 'DBSIZE')).toBe('nil, 200');
  });

  it('needs no worker for a read that can run in steps', async () => {
    const { client, moves } = await gateway({ stepBytes: 4096 });
    await client.ask('SET k7 1');
    const values = words(120, (i) => (i === 7 ? '1' : 'nil'));
    expect(await client.ask(`MGET ${words(120, (i) => `k${i}`)}`)).toBe(`[${values}]`);
    expect(moves).not.toHaveBeenCalled();
  });

  it('returns a script to the gateway if the worker cannot run one of its commands', async () => {
    const { client, moves } = await gateway();
    const script = "for/i=1,200/do/redis.call('INCR','k'..i)end/return/redis.call('OBJECT','REFCOUNT','k1')";
    await client.ask(`EVAL ${script.replaceAll('/', '\t')} 0`);
    expect(await client.ask('GET k1', 'GET k200')).toBe('1, 1');
    expect(moves).toHaveBeenCalledTimes(1);
  });

  it('gives up a large transaction whose watched key has changed', async () => {
    const { client, peers } = await gateway();
    await client.ask('WATCH w');
    await peers.connect().ask('SET w 1');
    await client.ask('MULTI', `MSET ${words(120, (i) => `${'aku'[i % 3]}${i} ${i}`)}`);
    expect(await client.ask('EXEC', 'DBSIZE')).toBe('nil, 1');
  });

  it('follows a chain of keys in few runs', async () => {
    const backend = await cluster.serve();
    const length = 3000;
    const keyOf = (i: number): Buffer => Buffer.from(`k${(i * 1237) % length}`);
    await backend.update([], (view) => {
      for (let i = 0; i + 1 < length; i++) view.set(keyOf(i), keyOf(i + 1), 0);
    });
    let reads = 0;
    const hops = await backend.update([keyOf(0)], (view) => {
      let count = 0;
      for (let key: Uint8Array | undefined = keyOf(0); key !== undefined; count++, reads++) key = view.get(key)?.bytes;
      return count;
    });
    expect(hops).toBe(length);
    expect(reads).toBeLessThan(10 * length);
  });
});

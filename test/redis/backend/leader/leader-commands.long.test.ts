/**
 * Commands that run at the leader, as a client of the gateway sees them. The scenario `redis` of the simulator adds
 * faults.
 */

import { describe, expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { CallQueue } from '../../../../src/library/client/routing/call-queue.js';
import { Batch } from '../../../../src/redis/backend/cluster/batch.js';
import { patch } from '../../../support/patch.js';
import { checkPastExpiries } from '../../push/past-expiries.js';
import { Peers } from '../../push/peers.js';
import { OneNodeCluster } from '../cluster/cluster-fixture.js';

const env = createNodeEnv({ log: SILENT_LOG });
/** The leader's clock moves only as a test says, so that a busy machine cannot use up the time slice of a command. */
const time = { nowMs: 0, stepMs: 0, turn: undefined as Promise<void> | undefined };
const stoppedClock = Object.assign(Object.create(env.clock) as typeof env.clock, {
  monotonicMs: () => (time.nowMs += time.stepMs),
  nextTurn: () => time.turn ?? env.clock.nextTurn(),
});

describe.each([
  ['one region', []],
  ['two regions', ['m']],
])('on %s', (_name, cuts) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts, { ...env, clock: stoppedClock });

  /**
   * `paths` counts the batches of the general path. The next `repeats` calls are sent twice, and get the second
   * response.
   */
  async function gateway() {
    const peers = new Peers(env, await cluster.serve(), () => env.clock.sleep(1));
    const paths = { general: 0, repeats: 0 };
    onTestFinished(
      patch(Batch.prototype, 'run', (run) => {
        return function (this: Batch) {
          paths.general++;
          return run.call(this);
        };
      }),
    );
    onTestFinished(
      patch(CallQueue.prototype, 'run', (run) => {
        return async function (this: CallQueue, ...args) {
          if (args[1].kind === 'execute' && paths.repeats-- > 0) await run.apply(this, args);
          return run.apply(this, args);
        };
      }),
    );
    return { peers, client: peers.connect(), paths };
  }

  it('commands, errors and transactions of one region need no batch', async () => {
    const { client, paths } = await gateway();
    const commands = ['SET a 1 EX 100', 'INCR a', 'LPUSH a x', 'HSET h f 1', 'HGETALL h', 'TTL a'];
    expect(await client.ask(...commands)).toMatch(/^OK, 2, WRONGTYPE .*, 1, \[f 1\], (100|9\d)$/);
    await client.ask('MULTI', 'INCR a', 'PING', 'INCR h', 'GET a');
    expect(await client.ask('EXEC')).toMatch(/^\[3 PONG WRONGTYPE .* 3\]$/);
    expect(await client.ask('INFO stats')).toMatch(/keyspace_hits:[1-9]/);
    expect(paths.general).toBe(0);
  });

  it('an expiry in the past has the events that Redis sends', async () => {
    await checkPastExpiries((await gateway()).peers);
  });

  it('large collections are created, changed, expired and deleted without a batch', async () => {
    const { client, paths } = await gateway();
    const long = 'v'.repeat(1000);
    const create = [`HSET ah f ${long}`, `RPUSH al ${long} ${long}`, `ZADD az 1 ${long}`];
    expect(await client.ask(...create, `XADD ax 1-1 f ${long}`)).toBe('1, 2, 1, 1-1');
    const change = ['HEXPIRE ah 100 FIELDS 1 f', 'EXPIRE az 100', 'RENAME az ay', 'LPOP al 2'];
    expect(await client.ask(...change)).toBe(`[1], 1, OK, [${long} ${long}]`);
    expect(await client.ask('HSTRLEN ah f', 'ZCARD ay', 'DEL ah al ax ay')).toBe('1000, 1, 3');
    expect(paths.general).toBe(0);
  });

  it('a leader changes a sparse bitmap, but leaves it to the gateway to assemble much of it', async () => {
    const { client, paths } = await gateway();
    expect(await client.ask('SETBIT a 4294967295 1', 'STRLEN a', 'BITPOS a 1')).toBe('0, 536870912, 4294967295');
    expect(paths.general).toBe(0);
    expect((await client.ask('GETRANGE a 1 4200000')).length).toBe(4_200_000);
    expect(paths.general).toBeGreaterThan(0);
  });

  it('EXEC notices a write of a watched key, also one earlier in its own call', async () => {
    const { peers, client, paths } = await gateway();
    const exec = ['MULTI', 'INCR b', 'EXEC'];
    expect(await client.ask('WATCH a', ...exec)).toBe('OK, OK, QUEUED, [1]');
    expect(await client.ask('WATCH a', 'SET a 1', ...exec)).toBe('OK, OK, OK, QUEUED, nil');
    await client.ask('WATCH a');
    await peers.after('DEL a');
    expect(await client.ask(...exec, 'GET b')).toBe('OK, QUEUED, nil, 1');
    expect(paths.general).toBe(0);
  });

  it('a script runs in the gateway once, and then at the leader with the same statistics', async () => {
    const { peers, client, paths } = await gateway();
    await peers.after('PSUBSCRIBE c*');
    const script = "EVAL return{redis.call('INCR',KEYS[1]),redis.call('PUBLISH','c','x')} 1 a";
    expect(await client.ask(script)).toBe('[1 1]');
    expect(await client.ask(script, script)).toBe('[2 1], [3 1]');
    expect(await client.ask('INFO commandstats')).toContain('cmdstat_incr:calls=3,');
    expect(paths.general).toBe(1);
  });

  it('a script that needs the gateway leaves nothing at the leader', async () => {
    const { client } = await gateway();
    const script = "EVAL return{redis.call('INCR',KEYS[1]),redis.call('DBSIZE')} 1 a";
    await client.ask(script);
    expect(await client.ask('INCR a', script, 'INCR a')).toBe('2, [3 1], 4');
    expect(await client.ask('INFO commandstats')).toContain('cmdstat_incr:calls=4,');
  });

  it('a blocked client is served at the leader before the push is answered', async () => {
    const { peers, client, paths } = await gateway();
    // A pop needs a deadline in cluster time, which the gateway has learned from the reads of the fixture's flush.
    expect([await client.ask('RPUSH a 0'), await client.ask('BLPOP a 0')]).toEqual(['1', '[a 0]']);
    expect(paths.general).toBe(0);
    const [first, second] = [await peers.blocked('BLPOP a 0'), await peers.blocked('BLPOP b a 0')];
    expect([await client.ask('RPUSH a 1 2 3'), await client.ask('LLEN a')]).toEqual(['3', '1']);
    expect([await first.read(), await second.read()]).toEqual(['[a 1]', '[a 2]']);
    expect(paths.general).toBe(0);
  });

  it.each([[['LPUSH a 1']], [['MULTI', 'LPUSH a 1', 'EXEC']]])(
    'a blocking pop that is pipelined behind %j does not overtake a blocked client',
    async (push) => {
      const { peers, client } = await gateway();
      const first = await peers.blocked('BLPOP a 0');
      client.send(...push, 'BLPOP a 0');
      await client.read(push.length);
      await peers.after('LPUSH a 2');
      expect([await first.read(), await client.read()]).toEqual(['[a 1]', '[a 2]']);
    },
  );

  it('a repeated call returns the stored replies, and says which ones were too large', async () => {
    const { client, paths } = await gateway();
    await client.ask('SETRANGE big 200000 x');
    paths.repeats = Infinity;
    expect(await client.ask('GET a', 'INCR a', 'GET a', 'INCR a', 'GET a')).toBe('nil, 1, 1, 2, 2');
    expect(await client.ask('GETDEL big', 'INCR a', 'EXISTS big')).toMatch(
      /^UNKNOWN .*was executed, but its reply was lost.*, 3, 0$/,
    );
  });

  it('a repeated call loses no reply of ordinary size, however many it has', async () => {
    const { client, paths } = await gateway();
    const keys = Array.from({ length: 8 }, (_, i) => `job${i}`);
    await client.ask(...keys.map((key) => `SETRANGE ${key} 59999 x`), 'SETRANGE big 200000 x');
    paths.repeats = 4;
    const replies = await client.ask('GET big', ...keys.map((key) => `GETDEL ${key}`));
    const lengths = replies.split(', ').map(({ length }) => length);
    expect(lengths).toEqual([200_001, ...keys.map(() => 60_000)]);
  });

  it('a read is served in a turn whose time the writes have used up', async () => {
    const { client } = await gateway();
    const turn = { end: (): void => undefined };
    time.turn = new Promise((resolve) => (turn.end = resolve));
    onTestFinished(() => {
      Object.assign(time, { stepMs: 0, turn: undefined });
      turn.end();
    });
    time.stepMs = 40;
    expect(await client.ask('SET a 1')).toBe('OK');
    expect(await client.ask('GET a')).toBe('1');
  });
});

/** Short runs of the drivers that test the Redis gateway with real clients, and against a real Redis. */

import { describe, expect, it } from 'vitest';
import { hasRedis } from '../redis/commands/redis-process.js';
import { IS_FULL, repetitions } from '../support/depth.js';
import { hasOptional, hasProgram } from '../support/requires.js';
import { DRIVER_TIMEOUT, POSITIVE, reportOf, runDriver } from './run-driver.js';

const KILLED = { faults: { 'leader killed': { struck: POSITIVE } } };
const DONE = { acknowledged: POSITIVE };

describe('gateways on a cluster whose leaders are killed', DRIVER_TIMEOUT, () => {
  it.runIf(IS_FULL)('count and lock exactly for ioredis and node-redis', async () => {
    const report = await reportOf('cluster --redis --regions 4 --seconds 5 --kill-every 3');
    expect(report).toMatchObject({ ...KILLED, operations: { rounds: DONE, commands: DONE } });
  });

  it.runIf(IS_FULL)('relay every message and wake-up once', async () => {
    const report = await reportOf('redis-relay --regions 4 --seconds 4 --kill-every 2');
    expect(report).toMatchObject({ ...KILLED, operations: { messages: DONE, 'wake-ups': DONE } });
  });

  it('send Sentinel clients to a survivor of the primary', async () => {
    const flags = '--clients ioredis,node-redis --regions 1 --kills 1 --rest 0 --limit 120';
    const report = await reportOf(`redis-sentinel ${flags}`);
    expect(Object.keys(report['pauses_s']!)).toEqual([expect.stringContaining('the primary')]);
    expect(report).toMatchObject({
      operations: { 'Redis journals': DONE },
      clients: { ioredis: { writes: POSITIVE }, 'node-redis': { writes: POSITIVE } },
    });
  });

  it.runIf(IS_FULL)('lose and repeat no job of a queue', async () => {
    const report = await reportOf('redis-queues --seconds 5 --kill-every 3');
    expect(report).toMatchObject({ ...KILLED, operations: { 'list takes': DONE } });
  });
});

describe('nokv redis', DRIVER_TIMEOUT, () => {
  it.runIf(hasRedis())('answers random commands as Redis does', async () => {
    const seeds = repetitions(10, 30);
    expect(await runDriver(`redis-fuzz --seeds ${seeds}`)).toContain(`${seeds} seeds with equal answers`);
  });

  const suite = process.env['REDIS_SUITE'] ?? '';
  it.runIf(hasOptional('REDIS_SUITE', suite !== '') && hasProgram('tclsh'))(
    "passes units of Redis' own test suite",
    async () => {
      const units = '--unit unit/type/incr --unit unit/type/string --unit unit/keyspace';
      expect(await runDriver(`redis-suite --quick ${units}`)).toMatch(/^total +[1-9]\d+ +0 /m);
    },
  );
});

/**
 * Sends the same random commands to each backend and to a real redis-server, and compares every reply. SEED=n runs one seed, and
 * RUNS=n sets the number of seeds.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Backend } from '../../../src/redis/backend.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { type Answer, quoted, runCommand } from './command-runner.js';
import { comparable } from './comparable.js';
import { KEYS } from './draws.js';
import { commandsOfSeed } from './random-command.js';
import { hasRedis, RedisProcess } from './redis-process.js';

const FIRST = Number(process.env['SEED'] ?? '1');
const RUNS = Number(process.env['RUNS'] ?? (process.env['SEED'] === undefined ? '20' : '1'));
const COMMANDS = 400;

const TOUCH_ALL = ['TOUCH', ...KEYS].map((word) => Buffer.from(word, 'latin1'));

const cluster = OneNodeCluster.forTests();
const split = OneNodeCluster.forTests(undefined, ['b', 'dd', 'k']);
/** The backends, each with its number of seeds. The seeds of the last one are slow. */
const BACKENDS = [
  ['a database', async (): Promise<Backend> => (await serve()).backend, RUNS],
  ['a cluster', (): Promise<Backend> => cluster.serve(), RUNS],
  ['a cluster of four regions', (): Promise<Backend> => split.serve(), Math.ceil(RUNS / 4)],
] as const;

describe.runIf(hasRedis()).each(BACKENDS)('random commands on %s', (_, open, runs) => {
  let redis: RedisProcess;
  beforeAll(async () => {
    redis = await RedisProcess.start();
  });
  afterAll(() => redis.stop());

  it.each(Array.from({ length: runs }, (_, i) => FIRST + i))('seed %i', async (seed) => {
    const random = new Prng(seed);
    const randomCommand = commandsOfSeed(seed);
    const backend = await open();
    await redis.run([Buffer.from('FLUSHALL')]);
    const done: string[] = [];
    while (done.length < COMMANDS) {
      // The commands form one client's pipeline, so later ones see uncommitted writes.
      const pipeline = Array.from({ length: 1 + random.below(20) }, () => randomCommand(random));
      const answers = pipeline.map((args) => runCommand(backend, args));
      for (const [i, args] of pipeline.entries()) {
        done.push(args.map(quoted).join(' '));
        const answer = await (answers[i] as Promise<Answer>);
        // Redis counts expired keys until they are accessed.
        if (String(args[0]) === 'DBSIZE') await redis.run(TOUCH_ALL);
        const context = `seed ${seed}, after:\n${done.slice(-12).join('\n')}`;
        expect(comparable(args, answer), context).toBe(comparable(args, await redis.run(args)));
      }
    }
  });
});

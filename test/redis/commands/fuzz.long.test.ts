/** Sends the same random commands to each backend and to a real redis-server, and compares every reply. */

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { Backend } from '../../../src/redis/backend.js';
import { IS_FULL, seeds } from '../../support/depth.js';
import { OneNodeCluster } from '../backend/cluster/cluster-fixture.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { type Answer, quoted, runCommand } from './command-runner.js';
import { comparable } from './comparable.js';
import { KEYS } from './draws.js';
import { commandsOfSeed } from './random-command.js';
import { hasRedis, RedisProcess } from './redis-process.js';

const COMMANDS = IS_FULL ? 400 : 250;

const TOUCH_ALL = ['TOUCH', ...KEYS].map((word) => Buffer.from(word, 'latin1'));
/** Redis' SORT checks an errno that an earlier command may have left. Parsing a score clears it. */
const CLEAR_ERRNO = ['ZADD', 'none', 'XX', '1.5', 'm'].map((word) => Buffer.from(word));

const cluster = OneNodeCluster.forTests();
const split = OneNodeCluster.forTests(undefined, ['b', 'dd', 'k']);
/** The backends, each with its seeds. Only every fifth seed works on chunked strings, and the last backend is slow. */
const BACKENDS = [
  ['a database', async (): Promise<Backend> => (await serve()).backend, seeds(5, 20)],
  ['a cluster', (): Promise<Backend> => cluster.serve(), seeds(5, 20)],
  ['a cluster of four regions', (): Promise<Backend> => split.serve(), seeds(5, 5)],
] as const;

describe.runIf(hasRedis()).each(BACKENDS)('random commands on %s', (_, open, ownSeeds) => {
  let redis: RedisProcess;
  beforeAll(async () => {
    redis = await RedisProcess.start();
  });
  afterAll(() => redis.stop());

  it.each(ownSeeds)('seed %i', async (seed) => {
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
        if (/^sort/i.test(String(args[0]))) await redis.run(CLEAR_ERRNO);
        const context = `seed ${seed}, after:\n${done.slice(-12).join('\n')}`;
        expect(comparable(args, answer), context).toBe(comparable(args, await redis.run(args)));
      }
    }
  });
});

/**
 * Numbered jobs move through each kind of Redis queue, with a producer and a consumer at every gateway, while leaders
 * are killed.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { killLeaders, type KillSettings } from '../inject.js';
import { Ledger } from '../ledger.js';
import { Load, type Outcome } from '../load.js';
import { outcomeOf, RedisConnection } from '../redis.js';
import { check, checkEqual, padded, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

/** Such a job does not fit the row of its key, so collections get rows and drop them all the time. */
const JOB_BYTES = 1000;
const PUT_PAUSE_MS = 20;
/**
 * Producers wait at this length of a queue. Otherwise slow consumers would take most jobs only after the faults have
 * ended.
 */
const BACKLOG_MAX = 20;
const POP_SCRIPT = `local job = redis.call('spop', KEYS[1])
  if job then redis.call('rpush', KEYS[2], job) end
  return job`;
const READ_GROUP = 'GROUP g c COUNT 1 BLOCK 500 STREAMS k:stream >'.split(' ');

interface Queue {
  put(redis: Redis, job: string): Promise<unknown>;
  /** Returns the jobs that it has removed. */
  take(redis: Redis): Promise<string[]>;
  /** Lists all taken jobs, if the queue keeps them. */
  readonly done?: (redis: Redis) => Promise<string[]>;
}

const listOf = (job: unknown): string[] => (typeof job === 'string' ? [job] : []);

const QUEUES: Readonly<Record<string, Queue>> = {
  list: {
    put: (redis, job) => redis.lpush('0:list', job),
    async take(redis) {
      const move = ['0:list', 'z:list', 'RIGHT', 'LEFT'] as const;
      return listOf((await redis.lmove(...move)) ?? (await redis.blmove(...move, 0.5)));
    },
    done: (redis) => redis.lrange('z:list', 0, -1),
  },
  zset: {
    put: (redis, job) => redis.zadd('A:zset', Number(job) % 17, job),
    take: async (redis) => listOf((await redis.zpopmin('A:zset'))[0] ?? (await redis.bzpopmin('A:zset', 0.5))?.[1]),
  },
  stream: {
    put: (redis, job) => redis.xadd('k:stream', '*', 'job', job),
    async take(redis) {
      type Reply = [[key: string, [[id: string, fields: string[]]]]] | null;
      const reply = (await redis.call('xreadgroup', READ_GROUP)) as Reply;
      if (reply === null) return [];
      const [id, [, job]] = reply[0][1][0];
      const count = await untilDone(redis, () => redis.xack('k:stream', 'g', id));
      checkEqual(count ?? 1, 1, 'the reply to XACK');
      return [job!];
    },
    done: async (redis) => (await redis.xrange('k:stream', '-', '+')).map(([, [, job]]) => job!),
  },
  script: {
    put: (redis, job) => redis.sadd('t:set', job),
    take: async (redis) => listOf(await redis.eval(POP_SCRIPT, 2, 't:set', '1:popped')),
    done: (redis) => redis.lrange('1:popped', 0, -1),
  },
  rename: {
    put: (redis, job) => redis.hset('b:hash', Number(job), job),
    async take(redis) {
      const own = `y:hash:${redis.options.port}`;
      await redis.renamenx('b:hash', own).catch((error: unknown) => {
        if (!String(error).includes('no such key')) throw error;
      });
      // The reaper gets time to look at the renamed key.
      await sleep(1500);
      const jobs = await redis.hvals(own);
      await untilDone(redis, () => redis.del(own));
      return jobs;
    },
  },
};

/** Like `outcomeOf`, but a lost connection is a violation, because the gateways keep running. */
function outcomeAt(redis: Redis, error: unknown): Outcome {
  check(redis.status === 'ready', () => `a gateway has closed a connection: ${String(error)}`);
  return outcomeOf(error);
}

/**
 * Retries an idempotent command. Returns undefined if an earlier attempt may have taken effect, which makes the count
 * meaningless.
 */
async function untilDone(redis: Redis, send: () => Promise<number>): Promise<number | undefined> {
  for (let wasUnknown = false; ;) {
    try {
      const count = await send();
      return wasUnknown ? undefined : count;
    } catch (error) {
      if (outcomeAt(redis, error) === 'unknown') wasUnknown = true;
    }
  }
}

export function test(run: Run, settings: KillSettings & { regions: number }): Promise<void> {
  return Testbed.use(run, { regions: settings.regions, gateways: 3 }, async (bed) => {
    const connectAll = (): Redis[] => bed.cluster.gateways.map(({ port }) => bed.redis(port, { retryStrategy: null }));
    await connectAll()[0]!.xgroup('CREATE', 'k:stream', 'g', '0', 'MKSTREAM');
    const load = new Load(run, [], 0);
    const verifiers = Object.entries(QUEUES).map(([name, queue]) => startQueue(load, name, queue, connectAll));
    await killLeaders(bed, load, settings);
    await load.stop();
    run.note('emptying the queues');
    await Promise.all(verifiers.map((verify) => verify()));
  });
}

/** The returned function empties the queue and checks the jobs, once the load has stopped. */
function startQueue(load: Load, name: string, queue: Queue, connectAll: () => Redis[]) {
  const ledger = new Ledger(`queue ${name}`);
  const taken: string[] = [];
  /** Each take with an unknown outcome excuses one missing job. */
  let unknownTakes = 0;
  /** Returns undefined if the queue is empty. */
  const take = async (redis: Redis): Promise<Outcome | undefined> => {
    try {
      const jobs = await queue.take(redis);
      taken.push(...jobs);
      return jobs.length === 0 ? undefined : 'acknowledged';
    } catch (error) {
      const outcome = outcomeAt(redis, error);
      if (outcome === 'unknown') unknownTakes++;
      return outcome;
    }
  };
  const [producers, consumers] = [connectAll(), connectAll()];
  for (const redis of producers) {
    load.repeat(`${name} puts`, 'producers', async () => {
      await load.run.pause(PUT_PAUSE_MS);
      if (load.acknowledged(`${name} puts`) - taken.length - unknownTakes >= BACKLOG_MAX) return;
      const id = ledger.begin();
      const outcome = await queue.put(redis, padded(id, JOB_BYTES)).then(
        (): Outcome => 'acknowledged',
        (error: unknown) => outcomeAt(redis, error),
      );
      ledger.end(id, outcome);
      return outcome;
    });
  }
  for (const redis of consumers) load.repeat(`${name} takes`, 'consumers', () => take(redis));
  const verify = (jobs: readonly string[], excused: number, what: string): void => {
    const isWhole = jobs.every((job) => job.length === JOB_BYTES);
    check(isWhole, () => `queue ${name}: ${what} has a job of a wrong length`);
    ledger.verify(jobs.map(Number), ledger.committed, what, excused);
  };
  return async (): Promise<void> => {
    const drain = async (redis: Redis): Promise<void> => {
      while ((await take(redis)) !== undefined) await load.run.pause(0);
    };
    await Promise.all(consumers.map(drain));
    verify(taken, unknownTakes, 'the list of taken jobs');
    if (queue.done === undefined) return;
    const connection = new RedisConnection(load.run, producers[0]!.options.port!);
    verify(await connection.retry(queue.done), 0, 'the list in Redis');
  };
}

/**
 * Moves numbered jobs through lists, sorted sets, streams, scripts and renamed hashes, on three gateways of a cluster
 * whose leaders are killed with -9. No acknowledged job may be lost, and none may come twice. Build first.
 *
 *   node scripts/drivers/redis-queues.mjs [--seconds 60] [--regions 4] [--kill-every 8]
 */
import assert from 'node:assert/strict';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { register } from 'tsx/esm/api';
import { flagsOf } from '../lib/usage.mjs';

const values = flagsOf(import.meta.url, {
  seconds: { type: 'string', default: '60' },
  regions: { type: 'string', default: '4' },
  'kill-every': { type: 'string', default: '8' },
});

/** Such a job does not fit the row of its key, so collections get rows and drop them all the time. */
const JOB_BYTES = 1000;
const POP_SCRIPT = `local job = redis.call('spop', KEYS[1])
  if job then redis.call('rpush', KEYS[2], job) end
  return job`;
const listOf = (job) => (job ? [job] : []);

/** `take` returns the jobs that it has removed. `done` lists all taken jobs, where they are kept. */
const QUEUES = {
  list: {
    put: (redis, job) => redis.lpush('0:list', job),
    take: async (redis) => {
      const move = ['0:list', 'z:list', 'RIGHT', 'LEFT'];
      return listOf((await redis.lmove(...move)) ?? (await redis.blmove(...move, 0.5)));
    },
    done: (redis) => redis.lrange('z:list', 0, -1),
  },
  zset: {
    put: (redis, job) => redis.zadd('A:zset', parseInt(job) % 17, job),
    take: async (redis) =>
      listOf((await redis.zpopmin('A:zset'))[0] ?? (await redis.bzpopmin('A:zset', 0.5))?.[1]),
  },
  stream: {
    put: (redis, job) => redis.xadd('k:stream', '*', 'job', job),
    take: async (redis) => {
      const read = await redis.xreadgroup(
        'GROUP',
        'g',
        'c',
        'COUNT',
        1,
        'BLOCK',
        500,
        'STREAMS',
        'k:stream',
        '>',
      );
      if (read === null) return [];
      const [id, [, job]] = read[0][1][0];
      assert.equal(await untilDone(() => redis.xack('k:stream', 'g', id)), 1);
      return [job];
    },
    done: async (redis) => (await redis.xrange('k:stream', '-', '+')).map(([, [, job]]) => job),
  },
  script: {
    put: (redis, job) => redis.sadd('t:set', job),
    take: async (redis) => listOf(await redis.eval(POP_SCRIPT, 2, 't:set', '1:popped')),
    done: (redis) => redis.lrange('1:popped', 0, -1),
  },
  rename: {
    put: (redis, job) => redis.hset('b:hash', parseInt(job), job),
    take: async (redis) => {
      const own = `y:hash:${redis.options.port}`;
      await redis.renamenx('b:hash', own).catch((error) => {
        if (!error.message.includes('no such key')) throw error;
      });
      // The reaper gets time to look at the renamed key.
      await pause(1500);
      const jobs = await redis.hvals(own);
      await untilDone(() => redis.del(own));
      return jobs;
    },
  },
};

const isRefused = (error) => /^(CLUSTERDOWN|TRYAGAIN|BUSY)/.test(error.message);
const isUnknown = (error) => error.message.startsWith('UNKNOWN');

/** Retries an idempotent command. After an unknown outcome its count is meaningless, and is returned as 1. */
async function untilDone(send) {
  for (let wasUnknown = false; ;) {
    try {
      const count = await send();
      return wasUnknown ? 1 : count;
    } catch (error) {
      if (isUnknown(error)) wasUnknown = true;
      else if (!isRefused(error)) throw error;
    }
  }
}

/** Records the replies that the clients of one queue have received. */
class Ledger {
  sent = 0;
  acknowledged = [];
  refused = new Set();
  taken = [];
  unknownPuts = 0;
  unknownTakes = 0;
  isProducing = true;

  constructor(queue) {
    this.queue = queue;
  }

  async produce(redis, endMs) {
    while (performance.now() < endMs) {
      const job = String(this.sent++).padEnd(JOB_BYTES, '.');
      try {
        await this.queue.put(redis, job);
        this.acknowledged.push(job);
      } catch (error) {
        if (isRefused(error)) this.refused.add(job);
        else if (isUnknown(error)) this.unknownPuts++;
        else throw error;
      }
      await pause(20);
    }
  }

  async consume(redis) {
    for (;;) {
      const { isProducing } = this;
      try {
        const jobs = await this.queue.take(redis);
        this.taken.push(...jobs);
        if (jobs.length === 0 && !isProducing) return;
      } catch (error) {
        if (isUnknown(error)) this.unknownTakes++;
        else if (!isRefused(error)) throw error;
      }
    }
  }

  /** Checks the jobs. `excused` is the number of jobs that may be missing. */
  check(name, jobs, excused) {
    const found = new Set(jobs);
    const lost = this.acknowledged.filter((job) => !found.has(job)).length;
    assert.ok(lost <= excused, `${name}: ${lost} jobs are lost`);
    assert.equal(jobs.length, found.size, `${name}: jobs came twice`);
    assert.ok(!jobs.some((job) => this.refused.has(job)), `${name}: a refused job is there`);
  }
}

async function runQueue(name, queue, connectAll) {
  const ledger = new Ledger(queue);
  const endMs = performance.now() + 1000 * Number(values.seconds);
  const producers = connectAll();
  const producing = Promise.all(producers.map((redis) => ledger.produce(redis, endMs)));
  await Promise.all([
    producing.finally(() => (ledger.isProducing = false)),
    ...connectAll().map((redis) => ledger.consume(redis)),
  ]);
  const { acknowledged, taken, refused, unknownPuts, unknownTakes } = ledger;
  console.log(
    `${name}: ${acknowledged.length} acknowledged, ${taken.length} taken, ${refused.size} refused, ${unknownPuts + unknownTakes} unknown`,
  );
  assert.ok(taken.length > 0, `${name}: no job came through`);
  ledger.check(name, taken, unknownTakes);
  if (queue.done) ledger.check(name, await untilDone(() => queue.done(producers[0])), 0);
}

register();
const { withCluster } = await import('../lib/cluster.ts');
await withCluster({ regions: Number(values.regions), gateways: 3 }, async (cluster) => {
  const clients = [];
  const connectAll = () => {
    const added = cluster.gateways.map(
      ({ port }) => new Redis(port, '127.0.0.1', { retryStrategy: null }),
    );
    clients.push(...added);
    return added;
  };
  try {
    await connectAll()[0].xgroup('CREATE', 'k:stream', 'g', '0', 'MKSTREAM');
    cluster.killLeadersEvery(Number(values['kill-every']));
    await Promise.all(
      Object.entries(QUEUES).map(([name, queue]) => runQueue(name, queue, connectAll)),
    );
    console.log(`${cluster.kills} kills; no job was lost or doubled`);
  } finally {
    for (const client of clients) client.disconnect();
  }
});

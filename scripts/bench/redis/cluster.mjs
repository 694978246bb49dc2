/**
 * The `--cluster` form of scripts/bench/redis.mjs: three nodes with a gateway each, in turns with a redis-server that
 * has two replicas.
 */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { register } from 'tsx/esm/api';
import { startRedis, stopServer } from '../../lib/redis-servers.mjs';
import { median, printTable } from '../../lib/rounds.mjs';
import { LARGE_FIELDS, longestWait } from './large-read.mjs';
import { COMMANDS, commandRate, jobRate } from './loads.mjs';

const DURABLE = ['--appendonly', 'yes', '--appendfsync', 'always'];
/** V8 compiles the code of the nodes on the cores that also run it, which takes this long on a small machine. */
const WARM_UP_SECONDS = 20;

/** Calls `use` with the primary of a replicated redis-server, once both replicas follow it. */
async function withReplicatedRedis(home, use) {
  const servers = [];
  const start = async (...flags) => {
    const directory = join(home, `redis-${servers.length}`);
    mkdirSync(directory);
    servers.push(await startRedis(directory, ...DURABLE, ...flags));
  };
  try {
    await start('--repl-diskless-sync-delay', '0');
    const [{ port }] = servers;
    for (let i = 0; i < 2; i++) await start('--replicaof', '127.0.0.1', port);
    const client = new Redis(Number(port), '127.0.0.1');
    while ((await client.info('replication')).split('state=online').length < 3) await pause(100);
    client.disconnect();
    return await use({ ports: [Number(port)], hasReplicas: true });
  } finally {
    for (const { server } of servers) await stopServer(server);
  }
}

/** Returns the medians of both rates, and of their ratio within each round. */
async function paired(rounds, nokv, redis, measure) {
  const pairs = [];
  for (let round = 0; round < rounds; round++) pairs.push([await measure(nokv, round), await measure(redis, round)]);
  return {
    nokv: median(pairs.map(([ours]) => ours)),
    redis: median(pairs.map(([, theirs]) => theirs)),
    ratio: median(pairs.map(([ours, theirs]) => ours / theirs)),
  };
}

async function compare(nokv, redis, options) {
  const { rounds, tests, bullmq } = options;
  const rows = {};
  const names = Object.keys(COMMANDS).filter((one) => tests?.includes(one) ?? true);
  const warmUp = { ...options, seconds: Math.max(options.seconds, WARM_UP_SECONDS / names.length) };
  for (const name of names) await commandRate(nokv, name, warmUp);
  for (const name of names) {
    rows[name] = await paired(rounds, nokv, redis, (target) => commandRate(target, name, options));
  }
  const logs = Object.values(rows).map(({ ratio }) => Math.log(ratio));
  if (logs.length > 1) rows['geometric mean'] = { ratio: Math.exp(logs.reduce((a, b) => a + b) / logs.length) };
  if (bullmq !== undefined) {
    await jobRate(nokv, 'warm-up', { bullmq, seconds: WARM_UP_SECONDS });
    rows['BullMQ jobs'] = await paired(rounds, nokv, redis, (target, round) =>
      jobRate(target, `queue-${round}`, options),
    );
  }
  return rows;
}

/** Prints the tables for each number of regions in `options.regions`. */
export async function compareClusters(home, options) {
  register();
  const { withCluster } = await import('../../lib/cluster.ts');
  for (const regions of options.regions) {
    const own = join(home, `regions-${regions}`);
    mkdirSync(own);
    const shape = {
      regions,
      pdMembers: regions > 1 ? 1 : 0,
      hasRedisPorts: true,
      ...options.launch,
    };
    const where = regions === 1 ? 'one region' : `${regions} regions with PD`;
    await withCluster(shape, ({ stores }) => {
      const nokv = { ports: stores.map(({ redisPort }) => redisPort), hasReplicas: false };
      return withReplicatedRedis(own, async (redis) => {
        const rates = await compare(nokv, redis, options);
        if (Object.keys(rates).length > 0) printTable(`Per second, ${where}, every write synced`, rates);
        if (options.tests?.includes('hgetall') === false) return;
        const wait = await paired(options.rounds, nokv, redis, longestWait);
        printTable(`Longest wait of a GET in ms, ${where}`, {
          [`beside HGETALL of ${LARGE_FIELDS} fields`]: wait,
        });
      });
    });
  }
}

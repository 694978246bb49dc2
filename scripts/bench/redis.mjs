/**
 * Measures `nokv redis` in turns with redis-server, both with the same --appendfsync, by default everysec.
 * Needs redis-server, redis-benchmark, redis-cli and a build.
 *
 *   npm run bench:redis -- [--pipeline 1,16] [--requests 200000] [--rounds 5] [--random 100000] [--tests set,get]
 *   npm run bench:redis -- --appendfsync always
 *   npm run bench:redis -- --rival kvrocks --tests set,get,incr,lpush,hset,zadd
 *   npm run bench:redis -- --tests bullmq [--seconds 5]
 *   npm run bench:redis -- --elements 10000000
 *   npm run bench:redis -- --cluster [--regions 1,4] [--seconds 5] [--rounds 3] [--random KEYS]
 *       [--tests set,get] [--bullmq DIR]
 *                          [--pipeline 16]
 *   npm run bench:redis -- --access [--seconds 5] [--rounds 3] [--tests set,get,hset,eval,rpc-put,rpc-get]
 *
 * The first form runs redis-benchmark -c 50 -d 100 in paired rounds, and prints the medians of the rates and of the CPU
 * time per request. --pipeline, --random and --tests are its -P, -r and -t. With a pipeline, --requests is multiplied
 * by the square root of its depth. With --rival kvrocks, the other server is Kvrocks, from PATH or the variable
 * KVROCKS. Like NoKV it writes its log before each reply, but it does not sync the log each second. The test bullmq
 * counts the jobs of one BullMQ queue instead of requests. The form with --elements fills one set, and prints memory,
 * disk, and the speed of that set beside one of ten members. The form with --cluster compares three nodes, each with a
 * gateway, with a redis-server that has appendfsync always and two replicas. 50 clients send set, get, incr, lpush,
 * hset, zadd and eval on 10,000 keys, and follow each write or pipeline to Redis with WAIT 1. With --bullmq, it also
 * measures the jobs of one BullMQ queue; DIR is a folder in which "npm install bullmq ioredis" has run. --build DIR
 * runs the nodes from another built checkout, and --port N gives them the ports from N on. The test hgetall reports the
 * longest wait of an unrelated GET, at any gateway, beside an HGETALL of 100,000 fields.
 * The form with --access measures the cost of access checks, and needs no redis-server. It compares a user with four
 * prefixes to the default user of the same gateway, and for the RPC protocol to a client of a store without a secret.
 */

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Redis } from 'ioredis';
import { ROOT } from '../lib/nokv.mjs';
import { startKvrocks, startNokv, startRedis, stopServer } from '../lib/redis-servers.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { compareAccess } from './redis/access.mjs';
import { compareClusters } from './redis/cluster.mjs';
import { compareSpeed } from './redis/workdir.mjs';

const flags = flagsOf(import.meta.url, {
  pipeline: { type: 'string' },
  requests: { type: 'string', default: '200000' },
  rounds: { type: 'string' },
  random: { type: 'string' },
  tests: { type: 'string' },
  rival: { type: 'string', default: 'redis' },
  appendfsync: { type: 'string', default: 'everysec' },
  elements: { type: 'string' },
  cluster: { type: 'boolean', default: false },
  access: { type: 'boolean', default: false },
  regions: { type: 'string', default: '1,4' },
  seconds: { type: 'string', default: '5' },
  bullmq: { type: 'string' },
  build: { type: 'string' },
  port: { type: 'string' },
});
const MEMBERS_PER_CALL = 1000;
const RIVALS = {
  redis: (directory) => startRedis(directory, '--appendonly', 'yes', '--appendfsync', flags.appendfsync),
  kvrocks: async (directory) => {
    const started = await startKvrocks(directory);
    return {
      meteredPid: process.platform === 'linux' ? started.server.pid : undefined,
      ...started,
    };
  },
};

const output = async (program, ...args) => (await promisify(execFile)(program, args)).stdout;

/** Returns the requests per second of one command. */
async function rateOf({ port }, ...args) {
  const csv = await output('redis-benchmark', '-p', port, '-n', flags.requests, '--csv', ...args);
  return Number(JSON.parse(`[${csv.trim().split('\n').at(-1)}]`)[1]);
}

/** Fills a set with the members that redis-benchmark draws. */
async function fillSet(client, key, count) {
  for (let done = 0; done < count; done += MEMBERS_PER_CALL) {
    const length = Math.min(MEMBERS_PER_CALL, count - done);
    await client.sadd(
      key,
      Array.from({ length }, (_, i) => `member:${String(done + i).padStart(12, '0')}`),
    );
  }
}

async function measureSet(served, directory) {
  const client = new Redis(Number(served.port), '127.0.0.1');
  const startMs = performance.now();
  await fillSet(client, 'large', Number(flags.elements));
  const row = { 'fill, s': Math.round((performance.now() - startMs) / 1000) };
  await fillSet(client, 'small', 10);
  for (const [key, count] of [
    ['small', '10'],
    ['large', flags.elements],
  ]) {
    const rate = await rateOf(served, '-r', count, 'SISMEMBER', key, 'member:__rand_int__');
    row[`SISMEMBER/s, ${key}`] = Math.round(rate);
  }
  row['memory, MB'] = Math.round(/used_memory_rss:(\d+)/.exec(await client.info('memory'))[1] / 1e6);
  row['disk, MB'] = Math.round((parseInt(await output('du', '-sk', directory), 10) * 1024) / 1e6);
  const deleteMs = performance.now();
  await client.del('large');
  row['DEL, ms'] = Math.round(performance.now() - deleteMs);
  client.disconnect();
  return row;
}

async function compareOnWorkdir(home, servers) {
  const { rival } = workdirOptions;
  mkdirSync(join(home, rival));
  servers[rival] = await RIVALS[rival](join(home, rival));
  servers.nokv = await startNokv('--workdir', join(home, 'nokv'), '--appendfsync', flags.appendfsync);
  console.log(`appendfsync ${flags.appendfsync}${rival === 'kvrocks' ? '; Kvrocks does not sync' : ''}`);
  if (flags.elements === undefined) {
    await compareSpeed(servers, workdirOptions);
  } else {
    const other = await measureSet(servers[rival], join(home, rival));
    console.table({ nokv: await measureSet(servers.nokv, join(home, 'nokv')), [rival]: other });
  }
}

function rivalOf({ rival }) {
  if (!Object.hasOwn(RIVALS, rival)) throw new Error('--rival must be redis or kvrocks');
  return rival;
}

const workdirOptions = orUsage(import.meta.url, () => ({
  rival: rivalOf(flags),
  seconds: integerOf(flags, 'seconds', 1, 3600),
  bullmq: flags.bullmq ?? ROOT,
  pipelines: (flags.pipeline ?? '1,16').split(',').map((pipeline) => integerOf({ pipeline }, 'pipeline', 1, 10_000)),
  requests: integerOf(flags, 'requests', 1, 10_000_000),
  rounds: integerOf({ rounds: flags.rounds ?? '5' }, 'rounds', 1, 1000),
  keys: integerOf({ random: flags.random ?? '100000' }, 'random', 1, 2 ** 32),
  tests: (flags.tests ?? 'set,get').toLowerCase().split(','),
}));
const clusterOptions = orUsage(import.meta.url, () => ({
  regions: flags.regions.split(',').map((regions) => integerOf({ regions }, 'regions', 1, 36)),
  seconds: integerOf(flags, 'seconds', 1, 3600),
  rounds: integerOf({ rounds: flags.rounds ?? '3' }, 'rounds', 1, 1000),
  keys: integerOf({ random: flags.random ?? '10000' }, 'random', 1, 2 ** 32),
  pipeline: flags.cluster ? integerOf({ pipeline: flags.pipeline ?? '1' }, 'pipeline', 1, 10_000) : 1,
  tests: flags.tests?.toLowerCase().split(','),
  bullmq: flags.bullmq,
  launch: { build: flags.build, port: flags.port && integerOf(flags, 'port', 1024, 65_000) },
}));
const home = mkdtempSync(join(tmpdir(), 'nokv-redis-bench-'));
const servers = {};
try {
  if (flags.access) await compareAccess(home, servers, clusterOptions);
  else if (flags.cluster) await compareClusters(home, clusterOptions);
  else await compareOnWorkdir(home, servers);
} finally {
  for (const { server } of Object.values(servers)) await stopServer(server);
  rmSync(home, { recursive: true, force: true });
}

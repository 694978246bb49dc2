/**
 * Redis clients in Sentinel mode write to three nodes, each with a gateway, while the nodes are killed with SIGKILL. Every client must go
 * on within the limit, before the node returns, and every acknowledged write must be there in the end. Further clients, which never
 * resend a command, write every type through all gateways and check that no write is lost or applied twice. Needs a build.
 * docs/guides/redis-sentinel.md.
 *
 *   node scripts/drivers/redis-sentinel.mjs [--kills 6] [--regions 4] [--clients ioredis,jedis] [--limit 5] [--rest 5] [--bullmq DIR]
 *
 *   --clients   default: those that are installed; a client that is named here must be installed
 *   --limit     the longest pause of a client, in seconds
 *   --rest      seconds between the return of a node and the next kill; Jedis waits 5 before it listens to that node again
 *   --bullmq    also runs a BullMQ queue, which must lose no job; DIR is a folder in which "npm install bullmq ioredis" has run
 *
 *   ioredis, node-redis   come with `npm ci`
 *   redis-py              `python3` must be able to import redis
 *   go-redis              GO_REDIS_MODULE names the folder of a Go module that requires github.com/redis/go-redis/v9
 *   jedis                 CLASSPATH has the jars of Jedis and its dependencies
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { register } from 'tsx/esm/api';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { Jobs, loadBullmq } from './redis-sentinel/jobs.mjs';
import { CLIENTS, Writer } from './redis-sentinel/writers.mjs';

/** This only ends a run that hangs. */
const STUCK_MS = 120_000;
/** A client has recovered once this many of its writes were acknowledged after a kill. */
const WRITES = 5;
/** The mean pause between two rounds of writes of a journal client. */
const JOURNAL_PAUSE_MS = 50;

const flags = flagsOf(import.meta.url, {
  kills: { type: 'string', default: '6' },
  regions: { type: 'string', default: '4' },
  clients: { type: 'string' },
  limit: { type: 'string', default: '5' },
  rest: { type: 'string', default: '5' },
  bullmq: { type: 'string' },
});
const { kills, regions, limit, rest, wanted, bullmq } = orUsage(import.meta.url, () => {
  const names = flags.clients?.split(',') ?? Object.keys(CLIENTS);
  if (!names.every((name) => Object.hasOwn(CLIENTS, name))) {
    throw new RangeError(`--clients takes ${Object.keys(CLIENTS).join(', ')}`);
  }
  return {
    kills: integerOf(flags, 'kills', 1, 10_000),
    regions: integerOf(flags, 'regions', 1, 64),
    limit: integerOf(flags, 'limit', 1, 120),
    rest: integerOf(flags, 'rest', 0, 3600),
    wanted: names,
    bullmq: flags.bullmq === undefined ? undefined : loadBullmq(flags.bullmq),
  };
});

/** Runs `use` on a new connection to the gateway of a node. */
async function atGateway({ redisPort }, use) {
  const client = new Redis({ host: '127.0.0.1', port: redisPort, maxRetriesPerRequest: 30 });
  client.on('error', () => undefined);
  try {
    return await use(client);
  } finally {
    client.disconnect();
  }
}

async function untilAllWrite(writers) {
  const goals = writers.map(({ acknowledged }) => acknowledged.length + WRITES);
  const endMs = performance.now() + STUCK_MS;
  for (const [i, writer] of writers.entries()) {
    while (writer.acknowledged.length < goals[i]) {
      assert(
        writer.isRunning && performance.now() < endMs,
        `${writer.name} is stuck: ${writer.log}`,
      );
      await pause(20);
    }
  }
}

/** The kills take turns: the primary, the leader of most regions, and the node that has lived longest. */
async function chooseVictim(cluster, kill, byAge) {
  const [, port] = await atGateway(byAge[0], (client) =>
    client.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'),
  );
  const primary = cluster.stores.find(({ redisPort }) => redisPort === Number(port));
  const leader = await cluster.busiest(byAge);
  const victim = [primary, leader, byAge[0]][kill % 3];
  const roles = `${victim === leader ? ', a leader' : ''}${victim === primary ? ', the primary' : ''}`;
  return { victim, roles };
}

/** Returns the longest pause of a Writer in milliseconds. BullMQ has its own retry delays, so its pauses are only printed. */
async function killInTurn(cluster, writers, load) {
  let [byAge, longestMs] = [cluster.stores, 0];
  for (let kill = 0; kill < kills; kill++) {
    const { victim, roles } = await chooseVictim(cluster, kill, byAge);
    byAge = [...byAge.filter((node) => node !== victim), victim];
    for (const writer of writers) writer.longestPauseMs = 0;
    await cluster.end(victim, 'SIGKILL');
    await untilAllWrite(writers);
    // A client of a surviving gateway pauses only when it learns of the switch.
    await atGateway(
      cluster.stores.find((node) => node !== victim),
      (client) => client.call('SENTINEL', 'MASTERS'),
    );
    await untilAllWrite(writers);
    const pauses = writers.map((one) => `${one.name} ${(one.longestPauseMs / 1000).toFixed(1)} s`);
    console.log(`${victim.name}${roles}: ${pauses.join(', ')}`);
    const timed = writers.filter((one) => one instanceof Writer);
    longestMs = Math.max(longestMs, ...timed.map(({ longestPauseMs }) => longestPauseMs));
    cluster.run(victim);
    await cluster.untilReady();
    await load.untilProgress();
    await pause(1000 * rest);
  }
  return longestMs;
}

async function checkWrites(client, { name, acknowledged }) {
  for (let i = 0; i < acknowledged.length; i += 1000) {
    const numbers = acknowledged.slice(i, i + 1000);
    const values = await client.mget(numbers.map((number) => `${name}:${number}`));
    assert.deepEqual(values, numbers, `${name} has lost an acknowledged write`);
  }
}

const scratch = mkdtempSync(join(tmpdir(), 'nokv-sentinel-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));
const programs = wanted.flatMap((name) => {
  const command = CLIENTS[name](scratch);
  assert(command !== undefined || flags.clients === undefined, `${name} is not installed`);
  if (command === undefined) console.log(`${name} is not installed, and is left out`);
  return command === undefined ? [] : [{ name, command }];
});

register();
const { withCluster } = await import('../lib/cluster.ts');
const { Load } = await import('./chaos/load.ts');
const { startJournals } = await import('./chaos/redis-journals.ts');
const { Run } = await import('./chaos/run.ts');

async function drill(cluster, run) {
  for (const node of cluster.stores) await atGateway(node, (client) => client.del('ready'));
  const ports = cluster.stores.map(({ redisPort }) => redisPort);
  const writers = programs.map(({ name, command }) => new Writer(name, command, ports));
  const jobs = bullmq === undefined ? [] : [new Jobs(bullmq, ports)];
  const load = new Load(run, [], JOURNAL_PAUSE_MS);
  const verifyJournals = startJournals(load, ports);
  await untilAllWrite([...writers, ...jobs]);
  const longestMs = await killInTurn(cluster, [...writers, ...jobs], load);
  await Promise.all([load.stop(), ...writers.map((writer) => writer.stop())]);
  for (const queue of jobs) console.log(await queue.finish(run));
  await verifyJournals();
  const { acknowledged, none, unknown } = load.counts.get('Redis journals');
  console.log(
    `journals: ${acknowledged} acknowledged writes applied once, ${none} refused, ${unknown} unknown`,
  );
  for (const writer of writers) {
    await atGateway(cluster.stores[0], (client) => checkWrites(client, writer));
  }
  assert(longestMs <= 1000 * limit, `a client has paused for more than ${limit} seconds`);
  const writes = writers.reduce((sum, writer) => sum + writer.acknowledged.length, 0);
  console.log(`${kills} kills; all ${writes} acknowledged writes are there`);
}

await withCluster({ regions, hasRedisPorts: true }, async (cluster) => {
  const run = new Run(1, () => undefined);
  await Promise.race([run.failed, drill(cluster, run)]).catch((error) => {
    // The launcher keeps the logs and workdirs of a cluster that has a problem.
    cluster.problem ??= error.message;
    throw error;
  });
});

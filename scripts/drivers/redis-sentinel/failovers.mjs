/** The test of redis-sentinel.mjs: it kills the nodes in turn, and watches the client programs. */

import { Load } from '../chaos/load.ts';
import { startJournals } from '../chaos/redis-journals.ts';
import { check, checkEqual } from '../chaos/run.ts';
import { Testbed } from '../chaos/testbed.ts';
import { Jobs } from './jobs.mjs';
import { CLIENTS, Writer } from './writers.mjs';

/** A client has recovered once this many of its writes were acknowledged after a kill. */
const WRITES = 5;
/** The mean pause between two rounds of writes of a journal client. */
const JOURNAL_PAUSE_MS = 50;

export function test(run, settings) {
  const { clients, regions, limit, bullmq } = settings;
  const programs = (clients ?? Object.keys(CLIENTS)).flatMap((name) => {
    const command = CLIENTS[name](run.home);
    check(command !== undefined || clients === undefined, () => `${name} is not installed`);
    if (command === undefined) run.progress(`${name} is not installed, and is left out`);
    return command === undefined ? [] : [{ name, command }];
  });
  return Testbed.use(run, { regions, hasRedisPorts: true }, async (bed) => {
    const { stores } = bed.cluster;
    for (const node of stores) await atGateway(bed, node, (client) => client.del('ready'));
    const ports = stores.map(({ redisPort }) => redisPort);
    const writers = programs.map(({ name, command }) => new Writer(name, command, ports));
    const jobs = bullmq === undefined ? [] : [new Jobs(bullmq, ports)];
    const load = new Load(run, [], JOURNAL_PAUSE_MS);
    const verifyJournals = startJournals(load, ports);
    await untilAllWrite(run, [...writers, ...jobs]);
    const longestMs = await killInTurn(bed, [...writers, ...jobs], load, settings);
    await Promise.all([load.stop(), ...writers.map((writer) => writer.stop())]);
    for (const queue of jobs) run.progress(await queue.finish(run));
    await verifyJournals();
    for (const writer of writers) {
      await atGateway(bed, stores[0], (client) => checkWrites(client, writer));
      run.table('clients')[writer.name] = { writes: writer.acknowledged.length };
    }
    check(longestMs <= 1000 * limit, () => `a client has paused for more than ${limit} seconds`);
  });
}

/** Runs `use` on a new connection to the gateway of a node. */
function atGateway(bed, { redisPort }, use) {
  const client = bed.redis(redisPort, { maxRetriesPerRequest: 30 });
  return use(client).finally(() => client.disconnect());
}

async function untilAllWrite(run, writers) {
  const goals = writers.map(({ acknowledged }) => acknowledged.length + WRITES);
  for (const [i, writer] of writers.entries()) {
    await run.until(
      () => `${writer.name} writes: ${writer.log}`,
      () => {
        check(writer.isRunning, () => `${writer.name} has exited: ${writer.log}`);
        return writer.acknowledged.length >= goals[i];
      },
    );
  }
}

/** The kills take turns: the primary, the leader of most regions, and the node that has lived longest. */
async function chooseVictim(bed, kill, byAge) {
  const [, port] = await atGateway(bed, byAge[0], (client) =>
    client.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'),
  );
  const primary = byAge.find(({ redisPort }) => redisPort === Number(port));
  const leader = await bed.cluster.busiest(byAge);
  const victim = [primary, leader, byAge[0]][kill % 3];
  const roles = `${victim === leader ? ', a leader' : ''}${victim === primary ? ', the primary' : ''}`;
  return { victim, roles };
}

/**
 * Returns the longest pause of a Writer in milliseconds. BullMQ has its own retry delays, so its pauses are only
 * reported.
 */
async function killInTurn(bed, writers, load, { kills, rest }) {
  const { cluster, run } = bed;
  let [byAge, longestMs] = [cluster.stores, 0];
  for (let kill = 0; kill < kills; kill++) {
    const { victim, roles } = await chooseVictim(bed, kill, byAge);
    byAge = [...byAge.filter((node) => node !== victim), victim];
    for (const writer of writers) writer.longestPauseMs = 0;
    await cluster.end(victim, 'SIGKILL');
    await untilAllWrite(run, writers);
    // A client of a surviving gateway pauses only when it learns of the switch.
    const survivor = cluster.stores.find((node) => node !== victim);
    await atGateway(bed, survivor, (client) => client.call('SENTINEL', 'MASTERS'));
    await untilAllWrite(run, writers);
    const pauses = writers.map((one) => [one.name, (one.longestPauseMs / 1000).toFixed(1)]);
    run.table('pauses_s')[`${kill + 1}. ${victim.name}${roles}`] = Object.fromEntries(pauses);
    const timed = writers.filter((one) => one instanceof Writer);
    longestMs = Math.max(longestMs, ...timed.map(({ longestPauseMs }) => longestPauseMs));
    cluster.run(victim);
    await bed.untilReady();
    await load.untilProgress();
    await run.pause(1000 * rest);
  }
  return longestMs;
}

async function checkWrites(client, { name, acknowledged }) {
  for (let i = 0; i < acknowledged.length; i += 1000) {
    const numbers = acknowledged.slice(i, i + 1000);
    const values = await client.mget(numbers.map((number) => `${name}:${number}`));
    checkEqual(values, numbers, `the acknowledged writes of ${name}`);
  }
}

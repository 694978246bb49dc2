/**
 * Runs ioredis and node-redis clients against a cluster whose leaders are killed. Two kinds of gateways serve them:
 *
 * - Two standalone gateways keep running. Every INCR must be counted once, and exactly one of several SET NX must win.
 * - The gateways inside the nodes die with them, and clients reconnect as to a restarted Redis. No command may get a
 *   server error.
 *
 * By default, node-redis drops a command that it could not send for 5 seconds, and ioredis does so after 20 attempts to
 * reconnect. A restart can take longer on a busy machine, so both limits are off. The fault loop still requires
 * progress from every client.
 */

import { createClient } from 'redis';
import { HOST } from '../../../lib/proxy.js';
import { killLeaders, type KillSettings } from '../inject.js';
import { Load } from '../load.js';
import { check, checkEqual, range, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

/** The first bytes of keys, chosen so that the keys spread over all regions. */
const PLACES = ['0', '5', 'a', 'f', 'k', 'm', 'r', 'v', 'z'];
const INCREMENTS = 1000;
const LOCKERS = 50;
/** The errors that the client libraries create when their connection breaks. */
const BROKEN = /^Socket closed|ECONNRESET|ECONNREFUSED|^Command aborted due to connection close|waiting to be sent$/;

/** What the workloads need of a client library. */
interface Library {
  send(command: string, ...args: string[]): Promise<unknown>;
  transfer(from: string, to: string): Promise<unknown>;
}

function ioredis(bed: Testbed, port: number): Library {
  const client = bed.redis(port, { maxRetriesPerRequest: null });
  return {
    send: (command, ...args) => client.call(command, ...args),
    async transfer(from, to) {
      const replies = await client.multi().decr(from).incr(to).exec();
      for (const [error] of replies!) if (error !== null) throw error;
    },
  };
}

async function nodeRedis(port: number): Promise<Library> {
  const client = createClient({ url: `redis://${HOST}:${port}`, commandOptions: { timeout: 0 } });
  await client.on('error', () => undefined).connect();
  return {
    send: (...args) => client.sendCommand(args),
    transfer: (from, to) => client.multi().decr(from).incr(to).exec(),
  };
}

export function test(run: Run, settings: KillSettings & { regions: number }): Promise<void> {
  const { regions, seconds } = settings;
  return Testbed.use(run, { regions, gateways: 2, hasRedisPorts: true }, async (bed) => {
    const [first, second] = bed.cluster.gateways;
    const load = new Load(run, [], 0);
    const steady = [ioredis(bed, first!.port), await nodeRedis(second!.port)];
    load.repeat('rounds', 'standalone gateways', (round) => countAndLock(steady, round));
    for (const { name, redisPort } of bed.cluster.stores) {
      startCommands(load, `ioredis-${name}`, ioredis(bed, redisPort!));
      startCommands(load, `node-redis-${name}`, await nodeRedis(redisPort!));
    }
    const isDone = (): boolean => load.acknowledged('rounds') >= 2 && load.acknowledged('commands') >= 10 * seconds;
    await killLeaders(bed, load, settings, isDone);
    await load.stop();
  });
}

/** Increments a counter and takes a lock concurrently, through the gateways that keep running. */
async function countAndLock(clients: readonly Library[], round: number): Promise<'acknowledged'> {
  const place = PLACES[round % PLACES.length]!;
  const [count, lock] = [`${place}count-${round}`, `${place}lock-${round}`];
  const of = (i: number): Library => clients[i % clients.length]!;
  const [counts, locks] = await Promise.all([
    Promise.all(range(INCREMENTS).map((i) => of(i).send('INCR', count))),
    Promise.all(range(LOCKERS).map((i) => of(i).send('SET', lock, String(i), 'NX'))),
  ]);
  checkEqual(new Set(counts).size, INCREMENTS, 'the number of different replies to INCR');
  checkEqual(Math.max(...counts.map(Number)), INCREMENTS, 'the highest reply to INCR');
  checkEqual(locks.filter((reply) => reply === 'OK').length, 1, 'the winners of SET NX');
  checkEqual(await of(round).send('GET', count), String(INCREMENTS), 'the counter');
  return 'acknowledged';
}

/** Sends commands one at a time to a gateway that is killed occasionally. No other client writes these keys. */
function startCommands(load: Load, name: string, client: Library): void {
  const keys = PLACES.map((place) => `${place}-${name}`);
  let areEqual = false;
  const steps: ((key: string, value: string) => Promise<unknown>)[] = [
    async (_, value) => {
      areEqual = false;
      await client.send('MSET', ...keys.flatMap((key) => [key, value]));
      areEqual = true;
    },
    async () => {
      const values = (await client.send('MGET', ...keys)) as string[];
      check(!areEqual || new Set(values).size === 1, () => `after MSET: ${values.join(' ')}`);
    },
    (key, value) => client.send('SET', key, value),
    (key) => client.send('INCR', key),
    () => client.transfer(keys[0]!, keys.at(-1)!),
  ];
  load.repeat('commands', name, async (i) => {
    try {
      await steps[i % steps.length]!(keys[i % keys.length]!, String(i));
      return 'acknowledged';
    } catch (error) {
      if (!BROKEN.test((error as Error).message)) throw error;
      return 'unknown';
    }
  });
}

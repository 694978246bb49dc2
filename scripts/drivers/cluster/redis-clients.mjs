/**
 * Runs unmodified ioredis and node-redis clients against a cluster whose leaders are killed. Two kinds of gateways serve them:
 *
 * - Two standalone gateways keep running. Every INCR must be counted once, and exactly one of several SET NX must win.
 * - The gateways inside the nodes die with them, and clients reconnect as to a restarted Redis. No command may get a server error.
 */
import { Redis as IoRedis } from 'ioredis';
import { createClient } from 'redis';
import { withCluster } from '../../lib/cluster.ts';

/** The first bytes of keys, chosen so that the keys spread over all regions. */
const PLACES = '05afkmrvz';
const INCREMENTS = 1000;
const LOCKERS = 50;
/** On a slow machine, the run is extended by at most this long, until enough has happened. */
const EXTRA_MS_MAX = 60_000;

/** Adapts ioredis to the client interface that the workloads use. */
function ioredis(port) {
  const client = new IoRedis({ port });
  client.on('error', () => undefined);
  return {
    incr: (key) => client.incr(key),
    lock: (key, value) => client.set(key, value, 'NX'),
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    mset: (pairs) => client.mset(pairs),
    mget: (keys) => client.mget(keys),
    transfer: async (from, to) => {
      const answers = await client.multi().decr(from).incr(to).exec();
      for (const [error] of answers) if (error !== null) throw error;
    },
    end: () => client.disconnect(),
  };
}

async function nodeRedis(port) {
  const client = createClient({ url: `redis://127.0.0.1:${port}` });
  client.on('error', () => undefined);
  await client.connect();
  return {
    incr: (key) => client.incr(key),
    lock: (key, value) => client.set(key, value, { NX: true }),
    set: (key, value) => client.set(key, value),
    get: (key) => client.get(key),
    mset: (pairs) => client.mSet(pairs),
    mget: (keys) => client.mGet(keys),
    transfer: (from, to) => client.multi().decr(from).incr(to).exec(),
    end: () => client.destroy(),
  };
}

function mustBe(what, found, wanted) {
  if (found !== wanted) throw new Error(`${what}: ${found}, not ${wanted}`);
}

/** Increments counters and takes locks concurrently, through the gateways that keep running. */
async function countAndLock(clients, round) {
  const place = PLACES[round % PLACES.length];
  const [count, lock] = [`${place}count-${round}`, `${place}lock-${round}`];
  const of = (i) => clients[i % clients.length];
  const counting = Array.from({ length: INCREMENTS }, (_, i) => of(i).incr(count));
  const locking = Array.from({ length: LOCKERS }, (_, i) => of(i).lock(lock, String(i)));
  const answers = await Promise.all(counting);
  mustBe(`different answers to ${INCREMENTS} INCR`, new Set(answers).size, INCREMENTS);
  mustBe('the highest answer', Math.max(...answers), INCREMENTS);
  const won = (await Promise.all(locking)).filter((answer) => answer === 'OK').length;
  mustBe(`winners of ${LOCKERS} SET NX`, won, 1);
  mustBe('the counter', await of(round).get(count), String(INCREMENTS));
}

/** True if the client library created the error because its connection broke. */
const isOfConnection = ({ message }) =>
  /^Socket closed|ECONNRESET|ECONNREFUSED|^Command aborted due to connection close|waiting to be sent$/.test(
    message,
  );

/** Sends commands one at a time to a gateway that is killed occasionally. */
async function useAll(client, name, counts, isOver) {
  const keys = [...PLACES].map((place) => `${place}-${name}`);
  let isSame = false;
  const setAll = async (i) => {
    isSame = false;
    await client.mset(Object.fromEntries(keys.map((key) => [key, String(i)])));
    isSame = true;
  };
  for (let i = 0; !isOver(); i++) {
    const key = keys[i % keys.length];
    const steps = [
      () => setAll(i),
      async () => {
        // No other client writes these keys.
        const found = new Set(await client.mget(keys));
        if (isSame && found.size > 1) throw new Error(`behind MSET: ${[...found].join(' ')}`);
      },
      () => client.set(key, String(i)),
      () => client.incr(key),
      () => client.transfer(keys[0], keys.at(-1)),
    ];
    try {
      await steps[i % steps.length]();
      counts.commands++;
    } catch (error) {
      if (!isOfConnection(error)) throw error;
      counts.broken++;
    }
  }
}

export async function runRedisClients(seconds, regions, killSeconds) {
  const counts = { kills: 0, rounds: 0, commands: 0, broken: 0 };
  const clients = [];
  let problem;
  const note = (error) => {
    problem ??= error.message;
  };
  const isQuiet = () => counts.rounds < 2 || counts.commands < 10 * seconds;
  const use = async (cluster) => {
    const [first, second] = cluster.gateways;
    const living = [ioredis(first.port), await nodeRedis(second.port)];
    const mortal = [];
    for (const { redisPort } of cluster.stores) {
      mortal.push(ioredis(redisPort), await nodeRedis(redisPort));
    }
    clients.push(...living, ...mortal);
    const endMs = performance.now() + seconds * 1000;
    const isOver = () =>
      performance.now() > endMs + (isQuiet() ? EXTRA_MS_MAX : 0) || problem !== undefined;
    cluster.killLeadersEvery(killSeconds);
    const count = async () => {
      while (!isOver()) await countAndLock(living, counts.rounds++);
    };
    const using = mortal.map((client, i) => useAll(client, `c${i}`, counts, isOver));
    await Promise.all([count(), ...using].map((work) => work.catch(note)));
    counts.kills = cluster.kills;
  };
  await withCluster({ regions, gateways: 2, hasRedisPorts: true }, use).catch(note);
  for (const client of clients) client.end();
  if (isQuiet()) problem ??= 'too little happened';
  return { seconds, regions, ...counts, ...(problem && { problem }) };
}

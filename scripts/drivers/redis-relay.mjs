/**
 * Two gateways on a cluster of three nodes whose leaders are killed. A client of one gateway publishes numbers, and pushes one
 * element at a time. Clients of the other must get every number once and in order, and must be woken for every element.
 * Prints how long that takes. Needs a build. docs/guides/redis-pubsub.md.
 *
 *   node scripts/drivers/redis-relay.mjs [--seconds 30] [--regions 1] [--kill-every 5]
 *
 *   --kill-every   seconds between two kills with -9; 0: none
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { register } from 'tsx/esm/api';
import { flagsOf } from '../lib/usage.mjs';

/** A message that has not arrived after this time counts as lost. */
const LOST_MS = 30_000;
/** These keys are in different regions. */
const QUEUES = ['0jobs', 'Jobs', 'jobs', 'ÿjobs'];

const flags = flagsOf(import.meta.url, {
  seconds: { type: 'string', default: '30' },
  regions: { type: 'string', default: '1' },
  'kill-every': { type: 'string', default: '5' },
});

/** Repeats a step, which returns its milliseconds, until the time is over. */
async function repeat(name, step) {
  const times = [];
  const endMs = performance.now() + 1000 * Number(flags.seconds);
  while (performance.now() < endMs) times.push(await step(String(times.length)));
  times.sort((a, b) => a - b);
  const at = (share) => times[Math.floor(share * (times.length - 1))].toFixed(1);
  console.log(`${times.length} ${name}: median ${at(0.5)} ms, p99 ${at(0.99)}, most ${at(1)}`);
  return times.length;
}

async function checkMessages(publisher, subscriber) {
  let heard = 0;
  subscriber.on('message', () => heard++);
  await subscriber.subscribe('numbers');
  const sent = await repeat('messages', async (number) => {
    const startMs = performance.now();
    const arrival = once(subscriber, 'message', { signal: AbortSignal.timeout(LOST_MS) });
    const [[, message]] = await Promise.all([arrival, publisher.publish('numbers', number)]);
    assert.equal(message, number);
    return performance.now() - startMs;
  });
  assert.equal(heard, sent);
}

function checkWakeUps(producer, worker, observer) {
  const untilBlocked = async () => {
    while (!(await observer.info('clients')).includes('blocked_clients:1')) continue;
  };
  return repeat('wake-ups', async (number) => {
    const queue = QUEUES[number % QUEUES.length];
    const popped = worker.blpop(...QUEUES, 0);
    // Every third push races the worker.
    if (number % 3 > 0) await Promise.race([popped, untilBlocked()]);
    const startMs = performance.now();
    const [element] = await Promise.all([popped, producer.rpush(queue, number)]);
    assert.deepEqual(element, [queue, number]);
    return performance.now() - startMs;
  });
}

register();
const { withCluster } = await import('../lib/cluster.ts');
await withCluster({ regions: Number(flags.regions), gateways: 2 }, async (cluster) => {
  const clients = [];
  const [here, there] = cluster.gateways.map(({ port }) => () => {
    clients.push(new Redis({ host: '127.0.0.1', port, commandTimeout: LOST_MS }));
    return clients.at(-1);
  });
  try {
    cluster.killLeadersEvery(Number(flags['kill-every']));
    await Promise.all([checkMessages(here(), there()), checkWakeUps(here(), there(), there())]);
    console.log(`nothing lost or repeated, ${cluster.kills} kills`);
  } finally {
    for (const client of clients) client.disconnect();
  }
});

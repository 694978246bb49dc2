/** Messages and wake-ups travel from a client of one gateway to clients of another, while leaders are killed. */

import { once } from 'node:events';
import type { Redis } from 'ioredis';
import { killLeaders, type KillSettings } from '../inject.js';
import { Load } from '../load.js';
import { checkEqual, percentiles, type Run } from '../run.js';
import { Testbed } from '../testbed.js';

/** A message that has not arrived after this time counts as lost. */
const LOST_MS = 30_000;
/** These keys are in different regions. */
const QUEUES = ['0jobs', 'Jobs', 'jobs', 'ÿjobs'];

export function test(run: Run, settings: KillSettings & { regions: number }): Promise<void> {
  return Testbed.use(run, { regions: settings.regions, gateways: 2 }, async (bed) => {
    const at = (gateway: number): Redis => bed.redis(bed.cluster.gateways[gateway]!.port, { commandTimeout: LOST_MS });
    const [publisher, producer] = [at(0), at(0)];
    const [subscriber, worker, observer] = [at(1), at(1), at(1)];
    const [messages, wakeUps]: [number[], number[]] = [[], []];
    let received = 0;
    await subscriber.on('message', () => received++).subscribe('numbers');
    const load = new Load(run, [], 0);
    load.repeat('messages', 'subscriber', async (i) => {
      messages.push(await timeMessage(publisher, subscriber, i));
      return 'acknowledged';
    });
    load.repeat('wake-ups', 'worker', async (i) => {
      wakeUps.push(await timeWakeUp(producer, worker, observer, i));
      return 'acknowledged';
    });
    await killLeaders(bed, load, settings);
    await load.stop();
    run.report['latency'] = { messages: percentiles(messages), 'wake-ups': percentiles(wakeUps) };
    checkEqual(received, messages.length, 'the number of received messages');
  });
}

async function timeMessage(publisher: Redis, subscriber: Redis, i: number): Promise<number> {
  const startMs = performance.now();
  const arrival = once(subscriber, 'message', { signal: AbortSignal.timeout(LOST_MS) });
  const [[, message]] = await Promise.all([arrival, publisher.publish('numbers', String(i))]);
  checkEqual(message, String(i), 'the next message');
  return performance.now() - startMs;
}

async function timeWakeUp(producer: Redis, worker: Redis, observer: Redis, i: number) {
  const untilBlocked = async (): Promise<void> => {
    while (!(await observer.info('clients')).includes('blocked_clients:1')) continue;
  };
  const queue = QUEUES[i % QUEUES.length]!;
  const popped = worker.blpop(QUEUES, 0);
  // Every third push races the worker.
  if (i % 3 > 0) await Promise.race([popped, untilBlocked()]);
  const startMs = performance.now();
  const [element] = await Promise.all([popped, producer.rpush(queue, i)]);
  checkEqual(element, [queue, String(i)], 'the reply to BLPOP');
  return performance.now() - startMs;
}

/** A burst that makes progress succeeds, and so do the calls beside it. All times are simulated. */

import { expect, it } from 'vitest';
import type { ConnectOptions } from '../../../../src/library/client/index.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept, limitRate } from '../support/intercept.js';
import { OpenLoop } from '../support/open-loop.js';

const TIMEOUT_MS = 1000;

/** Connects to a store with two regions that delays its responses to writes. */
async function start(delayMs: number, options: ConnectOptions = {}) {
  const world = await startCluster({ cuts: ['p'], stores: [1] });
  await world.settled((await world.connect()).count());
  const db = await world.connect({ timeoutMs: TIMEOUT_MS, ...options });
  intercept(async ({ kind }, handle) => {
    const response = await handle();
    if (kind === 'write' || kind === 'prewrite') await world.nap(delayMs);
    return response;
  });
  return { world, db, load: new OpenLoop(world) };
}

it.each([{}, { strictTimeout: true }])(
  'completes a burst of adds that outlasts the timeout, unless that is strict: %o',
  async (options) => {
    const { world, db, load } = await start(0.4 * TIMEOUT_MS, options);
    const length = 2 * RUNNING_MAX;
    await world.settled(Promise.all(Array.from({ length }, () => load.track(db.add('hits', 1)))));
    expect(load.endedAs('done').length === length).toBe(options.strictTimeout !== true);
    expect(load.timesOf('done').at(-1)! > TIMEOUT_MS).toBe(options.strictTimeout !== true);
  },
);

it('completes an import whose batches add to a total in another region faster than they commit', async () => {
  const { world, db, load } = await start(150);
  const order = (id: number) =>
    db.batch([
      { type: 'put', key: `order:${id}`, value: '' },
      { type: 'add', key: 'total', value: 1 },
    ]);
  await load.offer(order, 1 / 50, 2500);
  expect(load.endedAs('done').length).toBe(50);
  expect(load.timesOf('done').at(-1)).toBeGreaterThan(2 * TIMEOUT_MS);
  expect(text(await world.settled(db.get('total')))).toBe('50');
});

it('serves the gets beside a burst of puts, although the node is slow at first', async () => {
  const { world, db, load } = await start(0, { timeoutMs: 10_000 });
  const slowUntilMs = load.nowMs + 1500;
  const writeMs = (beginMs: number): number => (beginMs < slowUntilMs ? 90 : 30);
  limitRate(world, writeMs, (call) => call.kind === 'write');
  const value = new Uint8Array(16_000);
  const calls = Array.from({ length: 200 }, (_, i) => load.track(db.put(`k${i}`, value)));
  for (let i = 1; i <= 39; i++) calls.push(world.nap(200 * i).then(() => load.track(db.get('a'))));
  await world.settled(Promise.all(calls));
  expect(load.endedAs('done').length).toBe(calls.length);
});

it('refuses a strictTimeout that is not a boolean', async () => {
  const world = await startCluster({ stores: [1], pdSize: 0 });
  await expect(world.connect({ strictTimeout: 'no' as never })).rejects.toThrow('true or false');
});

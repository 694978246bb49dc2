/** The order in which a SerialQueue runs its tasks, and how it treats their failures. */

import { expect, it } from 'vitest';
import { SerialQueue } from '../../src/base/serial-queue.js';

it('starts a task only after the call has returned and the earlier task has ended', async () => {
  const queue = new SerialQueue();
  const events: string[] = [];
  const first = queue.run(async () => {
    events.push('first starts');
    for (let tick = 0; tick < 10; tick++) await Promise.resolve();
    events.push('first ends');
    return 1;
  });
  const second = queue.run(() => {
    events.push('second starts');
    return 2;
  });
  expect(events).toEqual([]);
  expect(await Promise.all([first, second])).toEqual([1, 2]);
  expect(events).toEqual(['first starts', 'first ends', 'second starts']);
});

it('reports a failure only to the caller of the failed task', async () => {
  const queue = new SerialQueue();
  const reason = new Error('failed');
  const results = await Promise.allSettled([
    queue.run(() => Promise.reject(reason)),
    queue.run(() => {
      throw reason;
    }),
    queue.run(() => 3),
  ]);
  const rejected = { status: 'rejected', reason };
  expect(results).toEqual([rejected, rejected, { status: 'fulfilled', value: 3 }]);
});

/** The tasks that run before a flush of the outbox. */

import { expect, it } from 'vitest';
import type { Clock } from '../../../src/base/env.js';
import { type Sender, TurnOutbox } from '../../../src/cluster/rpc/net/turn-outbox.js';

/** Returns an outbox whose turns the test runs itself, so that the test also receives their errors. */
function outboxOf() {
  const turns: (() => void)[] = [];
  const events: string[] = [];
  const clock = { nextTurn: () => ({ then: (run: () => void) => turns.push(run) }) };
  const outbox = new TurnOutbox(clock as unknown as Clock);
  const send = (name: string): void => outbox.add({ compose: () => void events.push(name) } as unknown as Sender);
  return { outbox, turns, events, send };
}

it('sends the messages of a task in the same flush as the others', () => {
  const { outbox, turns, events, send } = outboxOf();
  outbox.beforeFlush(() => send('task'));
  send('other');
  turns.shift()!();
  expect([events, turns]).toEqual([['other', 'task'], []]);
});

it('reports a task that throws, and loses neither messages nor other tasks', () => {
  const { outbox, turns, events, send } = outboxOf();
  outbox.beforeFlush(() => {
    throw new Error('a bug');
  });
  outbox.beforeFlush(() => send('task'));
  send('other');
  expect(turns.shift()).toThrow('a bug');
  turns.shift()!();
  send('later');
  turns.shift()!();
  expect([events, turns]).toEqual([['other', 'task', 'later'], []]);
});

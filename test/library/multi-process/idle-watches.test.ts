/** The watches of a member while their ranges have no changes. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { RequestWriter } from '../../../src/library/multi-process/member/request-writer.js';
import { take } from '../../engine/watch/watch-fixture.js';
import { LocalMachine } from './local-machine.js';

/** Lets the owner report the progress of the watches. */
async function tick(machine: LocalMachine): Promise<void> {
  await machine.quiet();
  await machine.clock.run(250);
  await machine.quiet();
}

/** Returns a function that lists the arguments of all pulls from now on. */
function recordPulls(): () => unknown[] {
  const spy = vi.spyOn(RequestWriter.prototype, 'call');
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.filter(([name]) => name === 'pull').map(([, pull]) => pull);
}

test('idle watches advance without a request', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  const watches = Array.from({ length: 20 }, (_, i) => db.watch({ prefix: `inbox:${i}:` }));
  const pulls = recordPulls();
  for (let i = 0; i < 3; i++) {
    await db.put('other', 'x');
    await tick(machine);
  }
  expect(pulls()).toHaveLength(0);
  expect(new Set(watches.map(({ token }) => token))).toEqual(new Set([db.watch().token]));
});

test('a watch does not advance past a change that its consumer has yet to take', async () => {
  const machine = new LocalMachine();
  const { db } = await machine.open();
  const watch = db.watch({ prefix: 'a' });
  await db.put('a', '1');
  await db.put('other', 'x');
  await tick(machine);
  await db.put('a', '2');
  expect(await take(db.watch({ prefix: 'a', after: watch.token! }), 1)).toEqual(['a=1']);
});

test('an idle watch resumes at the next owner from its latest token', async () => {
  const machine = new LocalMachine();
  const [host, { db }] = [await machine.open(), await machine.open()];
  const watch = db.watch({ prefix: 'a' });
  await db.put('other', 'x');
  await tick(machine);
  const after = watch.token;
  const pulls = recordPulls();
  await host.db.close();
  await machine.settled(db.put('a', '1'));
  expect(pulls()).toMatchObject([{ after }]);
  expect(await take(watch, 1)).toEqual(['a=1']);
});

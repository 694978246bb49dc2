/**
 * A watch whose first request reaches a replica that started after the call either delivers every write since the call,
 * or fails.
 */

import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { SimulatedCluster, timesOf } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

const HISTORY_MS = 4_000;

function startWorld(): Promise<SimulatedCluster> {
  const times = timesOf(100);
  const world = new SimulatedCluster({ cuts: ['n'], stores: [1], times });
  world.world.simulation = new SeedHooks({ historyMs: HISTORY_MS }, new Prng(1));
  return world.start();
}

/**
 * Cuts a client off, lets it call `watch`, and returns the first change that it gets when the link heals after
 * `outageMs`.
 */
async function firstChangeAfter(outageMs: number, prefix: string): Promise<string | undefined> {
  const world = await startWorld();
  const [watcher, writer] = [await world.connect(), await world.connect()];
  world.net.link('10.0.2.1', '10.0.0.1').cut();
  const watch = watcher.watch({ prefix });
  for (let i = 0; i < outageMs / 1_000; i++) {
    await world.settled(writer.put('z', `write ${i}`));
    await world.pass(1_000);
  }
  world.kill(1);
  await world.restart(1);
  world.net.healAll();
  try {
    const { value: change } = await world.settled(watch.next());
    return change?.type === 'put' ? text(change.value) : 'no put';
  } finally {
    await world.settled(Promise.all([watcher.close(), writer.close()]));
  }
}

it.each(['z', ''])('does not skip the writes that the safe point has passed, with the prefix "%s"', async (prefix) => {
  expect(await firstChangeAfter(1_000, prefix)).toBe('write 0');
  await expect(firstChangeAfter(2 * HISTORY_MS, prefix)).rejects.toMatchObject({
    code: 'NOKV_HISTORY_GONE',
  });
});

it.each(['z', ''])('outlasts a step of the safe point before its first read, with the prefix "%s"', async (prefix) => {
  const world = await startWorld();
  const [watcher, writer] = [await world.connect(), await world.connect()];
  await world.pass(HISTORY_MS + 1_000);
  // This value fills the part of the Raft log that a changefeed reads, so older changes have to come from the engine.
  await world.settled(writer.put('z', new Uint8Array(3 << 20)));
  await world.settled(writer.del('z'));
  world.kill(1);
  const watch = watcher.watch({ prefix });
  await world.pass(100);
  await world.restart(1);
  await world.settled(writer.put('z', 'after the call'));
  // A consumer that copies the range scans it now.
  await world.pass(HISTORY_MS / 2);
  let last: string | undefined;
  while (last !== 'after the call') {
    const { done, value: change } = await world.settled(watch.next());
    expect(done).toBe(false);
    if (change?.type === 'put') last = text(change.value.subarray(0, 20));
  }
  await world.settled(Promise.all([watcher.close(), writer.close()]));
});

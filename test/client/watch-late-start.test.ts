/** A watch whose first request reaches a replica that started after the call either delivers every write since the call, or fails. */
import { expect, it } from 'vitest';
import { Prng } from '../../src/base/prng.js';
import { SeedHooks } from '../../src/sim/hooks.js';
import { text } from './intercept.js';
import { SplitWorld } from './split-world.js';

const HISTORY_MS = 4_000;

/** Cuts a client off, lets it call `watch`, and returns the first change that it gets when the link heals after `outageMs`. */
async function firstChangeAfter(outageMs: number, prefix: string): Promise<string | undefined> {
  const times = { tickMs: 100, electionTicks: 6, heartbeatTicks: 2 };
  const world = new SplitWorld(1, ['n'], { times }, [1]);
  world.world.simulation = new SeedHooks({ historyMs: HISTORY_MS }, new Prng(1));
  await world.start();
  const [watcher, writer] = [await world.connect(), await world.connect()];
  world.net.link('10.0.2.1', '10.0.0.1').cut();
  const watch = watcher.watch({ prefix });
  for (let i = 0; i < outageMs / 1_000; i++) {
    await world.settled(writer.put('z', `write ${i}`));
    await world.world.run(1_000);
  }
  world.kill(1);
  await world.settled(world.startStore(1));
  world.net.healAll();
  try {
    const { value: change } = await world.settled(watch.next());
    return change?.type === 'put' ? text(change.value) : 'no put';
  } finally {
    await world.settled(Promise.all([watcher.close(), writer.close()]));
  }
}

it.each(['z', ''])(
  'does not skip the writes that the safe point has passed, with the prefix "%s"',
  async (prefix) => {
    expect(await firstChangeAfter(1_000, prefix)).toBe('write 0');
    await expect(firstChangeAfter(2 * HISTORY_MS, prefix)).rejects.toMatchObject({
      code: 'NOKV_HISTORY_GONE',
    });
  },
);

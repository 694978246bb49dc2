/** A hold keeps a snapshot readable for many history windows, and the history goes when the holder does. */

import { expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import type { ReadSnapshot } from '../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { resultOf } from '../../../src/library/client/cluster-calls.js';
import { holdHistory, isHistoryGone } from '../../../src/library/client/history-hold.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';

/** PD keeps a hold for a tenth of this time, which must exceed the gap between the reports of two stores. */
const HISTORY_MS = 30_000;
const times = timesOf(250, 10);

it.each([
  ['a region that sets its own safe point', []],
  ['regions that follow the safe point of PD', ['n']],
])('holds the history of %s through leader changes', async (_, cuts) => {
  const world = new SimulatedCluster({ cuts, times });
  world.world.simulation = new SeedHooks({ historyMs: HISTORY_MS }, new Prng(1));
  await world.start();
  const [db, env] = [await world.connect(), world.clientEnv()];
  const { calls } = await world.settled(reachCluster(env, world.addresses));
  const read = async (at: ReadSnapshot): Promise<string | undefined> => {
    const keys = [Buffer.from('z')];
    const call = { kind: 'get', family: FAMILY_DEFAULT, keys, bytesMax: 100, at } as const;
    const [found] = resultOf('get', await world.settled(calls.run('get', call, 0))).values;
    return found && text(found.value);
  };
  const overwriteFor = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= HISTORY_MS) {
      await world.settled(db.put('z', 'later'));
      await world.pass(HISTORY_MS);
    }
  };
  await world.settled(db.put('z', 'first'));
  const hold = await world.settled(holdHistory(env, calls));
  const first = hold.at;
  await world.settled(db.put('z', 'second'));
  await world.pass(100);
  const second = await world.settled(holdHistory(env, calls, { asOf: env.clock.nowMs() - 50 }));
  second.release();
  expect(Math.abs(hold.wallMs - env.clock.nowMs())).toBeLessThan(1_000);

  for (const storeId of [1, 2, 3]) {
    world.kill(storeId);
    await world.settled(db.put('z', 'later'));
    await world.restart(storeId);
    await world.pass(2_000);
  }
  await overwriteFor(2 * HISTORY_MS);
  expect([await read(first), await read(second.at)]).toEqual(['first', 'second']);

  // The first snapshot goes once its holder has moved on, and a second holder has stopped renewing.
  const other = await world.settled(reachCluster(env, world.addresses));
  await world.settled(holdHistory(env, other.calls, { timestamp: first.version }));
  await world.settled(other.calls.close());
  const later = await world.settled(holdHistory(env, calls));
  later.release();
  hold.advance(later.at.version);
  await overwriteFor(3 * HISTORY_MS);
  expect(await read(first).catch(isHistoryGone)).toBe(true);
  expect(await read(later.at)).toBe('later');
});

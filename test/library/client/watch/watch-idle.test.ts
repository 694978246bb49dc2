/**
 * A watch that begins in an idle region has the whole history window ahead of it, however old the region's last version
 * is.
 */

import { expect, it } from 'vitest';
import { Prng } from '../../../../src/base/prng.js';
import type { ClusterWatch } from '../../../../src/library/client/index.js';
import { SeedHooks } from '../../../../src/tools/sim/hooks.js';
import { SimulatedCluster, timesOf } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

const HISTORY_MS = 40_000;

it('begins a watch in a region that the safe point has passed during hibernation', async () => {
  const times = timesOf(200, 10);
  const world = new SimulatedCluster({ cuts: ['n'], stores: [1], times });
  world.world.simulation = new SeedHooks({ historyMs: HISTORY_MS }, new Prng(1));
  await world.start();
  const db = await world.connect();
  await world.settled(db.put('z', 'old'));
  await world.pass(1_000);
  // After this read, the version of the region's next entry is far above that of its last row.
  await world.settled(db.view((txn) => txn.getMany(['a', 'z'])));
  await world.pass(1.5 * HISTORY_MS);
  const next = async (watch: ClusterWatch): Promise<string | undefined> => {
    const { value: change } = await world.settled(watch.next());
    return change?.type === 'put' ? text(change.value) : change?.type;
  };
  const [one, all] = [db.watch({ prefix: 'z' }), db.watch()];
  await world.pass(1_000);
  const after = one.token as string;
  expect(after).toBeDefined();
  await world.settled(db.put('z', 'new'));
  expect([await next(one), await next(all)]).toEqual(['new', 'new']);

  // The token outlives further steps of the safe point, and a restart, which empties the cache of recent changes.
  await world.pass(HISTORY_MS / 3);
  world.kill(1);
  await world.restart(1);
  expect(await next(db.watch({ prefix: 'z', after }))).toBe('new');
  await world.settled(db.close());
});

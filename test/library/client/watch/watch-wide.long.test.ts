/** A watch with as many regions as its client has slots for long polls. */

import { expect, it } from 'vitest';
import { startCluster, timesOf } from '../../../support/simulated-cluster.js';

it('delivers a change without waiting for the long polls of the other regions', async () => {
  const cuts = Array.from({ length: 2_999 }, (_, i) => `k${1_000 + i}`);
  const engine = { memtableBytes: 8 << 20 };
  const world = await startCluster({ cuts, stores: [1], times: timesOf(200, 10), engine });
  await world.pass(3_000);
  const db = await world.connect();
  const watch = db.watch();
  const { clock } = world.storeEnvs.get(1)!;
  await world.settled(Promise.all([watch.next(), db.put('a', 'first')]));
  for (let i = 0; i < 2; i++) {
    const next = watch.next();
    // The pause after a round ends, and the polls begin.
    await world.pass(7_000);
    await world.settled(db.put('a', 'value'));
    const writtenMs = clock.monotonicMs();
    expect(await world.settled(next.then(() => clock.monotonicMs() - writtenMs))).toBeLessThan(2_000);
  }
  await world.settled(db.close());
});

/** A cluster in which another leader has overwritten the last write of region 1, whose first leader now leads again. */

import { expect } from 'vitest';
import { startCluster } from '../../../support/simulated-cluster.js';

/** `after` is the watch token of the put `a=seen`. The put `z=wanted` follows it, and `a=lost` is overwritten. */
export async function loseLastWrite() {
  const world = await startCluster({ cuts: ['n'] });
  const admin = world.admin();
  const db = await world.connect();
  await world.pass(2_000);
  await world.settled(admin.transferLeader(1, 1));
  await world.settled(admin.transferLeader(2, 2));
  const hasty = await world.connect({ timeoutMs: 100 });
  const first = db.watch();
  await world.settled(hasty.put('a', 'seen'));
  const after = (await world.settled(first.next())).value?.token as string;
  await first.return();
  await world.settled(db.put('z', 'wanted'));

  world.partition(1, [2, 3]);
  await expect(world.settled(hasty.put('a', 'lost'))).rejects.toMatchObject({ outcome: 'unknown' });
  await world.pass(2_000);
  world.net.healAll();
  await world.pass(2_000);
  await world.settled(admin.transferLeader(1, 1));
  return { world, db, after };
}

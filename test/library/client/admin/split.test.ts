/** A manual split of a region whose leader cannot propose it at once. The test runs in simulated time. */

import { expect, it } from 'vitest';
import { FaultWorld, IDS } from '../../../cluster/raftstore/fitness/fault-world.js';

it.each([1, 2])('completes a split during a transfer of the leadership, with %i regions', async (regions) => {
  const world = new FaultWorld(1, 1, { cuts: regions === 1 ? [] : ['m'] });
  await world.begin();
  const leader = world.leader();
  const target = (leader % IDS.length) + 1;
  // The transfer cannot complete, so the leader drops all proposals until it gives the transfer up.
  world.partition(leader, [target]);
  await world.transferTo(target);
  const { newRegion } = await world.settled(world.admin().split(Buffer.from('c')));
  expect(world.leaders(newRegion)).toHaveLength(1);
});

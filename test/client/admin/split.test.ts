/** A manual split of a region whose leader cannot propose it at once. The test runs in simulated time. */
import { expect, it } from 'vitest';
import { FaultWorld, IDS } from '../../raftstore/fitness/fault-world.js';

it('completes a split that arrives while the leader is transferring its leadership', async () => {
  const world = new FaultWorld(1, 1);
  await world.begin();
  const leader = world.leader();
  const target = (leader % IDS.length) + 1;
  // The transfer cannot complete, so the leader drops all proposals until it gives the transfer up.
  world.partition(leader, [target]);
  await world.transferTo(target);
  const { newRegion } = await world.settled(world.admin().split(Buffer.from('c')));
  expect(world.leaders(newRegion)).toHaveLength(1);
});

import { expect, it } from 'vitest';
import { startCluster } from '../../../support/simulated-cluster.js';

it('transfers the leadership while another store hangs', async () => {
  const world = await startCluster();
  const admin = world.admin();
  await world.pass(2000);
  await world.settled(admin.transferLeader(1, 1));
  world.machine(3).process?.stall(600_000_000);
  expect(await world.settled(admin.transferLeader(1, 2))).toBe(1);
});

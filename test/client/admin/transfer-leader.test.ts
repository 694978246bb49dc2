import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.js';
import { SplitWorld } from '../split-world.js';

it('transfers the leadership while another store hangs', async () => {
  const world = await new SplitWorld(1, []).start();
  const admin = new ClusterAdmin(world.addresses, { env: world.clientEnv() });
  await world.world.run(2000);
  await world.settled(admin.transferLeader(1, 1));
  world.machineAt('10.0.0.3').process?.stall(600_000_000);
  expect(await world.settled(admin.transferLeader(1, 2))).toBe(1);
});

/** The refusals of a merge that only the leader of the source can give. */
import { expect, it } from 'vitest';
import { ClusterAdmin } from '../../../src/client/admin/cluster-admin.js';
import { SplitWorld } from '../split-world.js';

it('refuses to merge region 1 away with a hint about regions, not about connections', async () => {
  const world = await new SplitWorld(1, ['m']).start();
  const admin = new ClusterAdmin(world.addresses, { env: world.clientEnv() });
  await world.world.run(2000);
  await expect(world.settled(admin.merge(1))).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('Merge region 2 into it') as string,
    hint: expect.stringContaining('nokv regions') as string,
  });
});

/** The refusals of a merge that only the leader of the source can give. */
import { expect, it } from 'vitest';
import { startCluster } from '../../simulated-cluster.js';

it('refuses to merge region 1 away with a hint about regions, not about connections', async () => {
  const world = await startCluster({ cuts: ['m'] });
  const admin = world.admin();
  await world.pass(2000);
  await expect(world.settled(admin.merge(1))).rejects.toMatchObject({
    code: 'NOKV_REFUSED',
    message: expect.stringContaining('Merge region 2 into it') as string,
    hint: expect.stringContaining('nokv regions') as string,
  });
});

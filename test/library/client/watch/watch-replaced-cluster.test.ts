import { expect, it } from 'vitest';
import { DEFAULT_TIMES } from '../../../../src/server/store/node.js';
import { startCluster } from '../../../support/simulated-cluster.js';

it('ends a watch when a new cluster has replaced the old one at its address', async () => {
  const world = await startCluster({ stores: [1], pdSize: 0, times: DEFAULT_TIMES });
  const db = await world.connect();
  await world.settled(db.put('a', '1'));
  const next = db.watch().next();
  const ending = next.catch((error: unknown) => error);
  await world.pass(2000);
  world.kill(1);
  await world.settled(world.startStore(1, { workdir: '/new', isFirstStart: true }));
  expect(await world.settled(ending, 10_000)).toMatchObject({ code: 'NOKV_REFUSED' });
});

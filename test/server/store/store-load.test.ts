import { expect, it } from 'vitest';
import { loadReaderOf } from '../../../src/server/store/store-load.js';
import { startCluster } from '../../support/simulated-cluster.js';

it('reads the load after the database has closed, because a report may be sent again until the link to PD closes', async () => {
  const world = await startCluster({ stores: [1] });
  const node = world.nodes.get(1)!;
  const read = loadReaderOf(world.clientEnv().clock, node, node.server.times);
  const { diskBytes } = read();
  expect(diskBytes).toBeGreaterThan(0);
  await world.settled(node.close());
  expect(read().diskBytes).toBe(diskBytes);
});

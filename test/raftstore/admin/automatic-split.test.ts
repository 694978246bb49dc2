import { expect, it, vi } from 'vitest';
import type { ClusterDb } from '../../../src/engine/region/cluster-db.js';
import type { Store } from '../../../src/raftstore/store.js';
import { RegionSplitter } from '../../../src/node/store/region-splitter.js';
import { SplitWorld } from '../../client/split-world.js';
import { SimulatedWorld } from '../../simulated-world.js';

it('a node that is slow to stop does not ask its closed database for sizes', async () => {
  const world = await new SplitWorld(1).start();
  const node = world.nodes.get(1)!;
  const sizes = vi.spyOn(node.db, 'sizes');
  vi.spyOn(node.server, 'close').mockReturnValue(new Promise(() => undefined));
  void node.close();
  await world.world.run(15_000);
  expect(sizes).not.toHaveBeenCalled();
});

it('RegionSplitter goes on with other regions when one cannot be split', async () => {
  const world = new SimulatedWorld(1);
  const env = world.clientEnv();
  const told: string[] = [];
  const log = { write: (_: string, event: string) => void told.push(event) };
  const traffic = { rates: () => ({ reads: 0, writes: 0 }) };
  const peers = [1, 2, 3].map((regionId) => ({ row: {}, isLeader: true, regionId, traffic }));
  const splitter = new RegionSplitter({
    env: { ...env, log },
    store: { peers } as unknown as Store,
    db: {
      sizes: () => ({ bytesIn: () => 100, middleOf: () => Buffer.from('m') }),
    } as unknown as ClusterDb,
    // Nobody is there.
    addresses: ['10.0.0.1:20170'],
    credentials: { env, sharedSecret: undefined },
    regionBytes: 10,
    regionRows: Infinity,
  });
  await world.world.run(15_000);
  splitter.close();
  expect(told).toEqual(peers.map(() => 'a region is not split yet'));
});

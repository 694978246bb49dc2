/** A store finishes the destruction of a replica, so that the keys of that replica can return to the store. */

import { expect, it, onTestFinished } from 'vitest';
import { NokvError } from '../../../../src/base/errors.js';
import { Applier } from '../../../../src/cluster/raftstore/applier.js';
import { Regions } from '../../../../src/cluster/raftstore/regions.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { all, wrapMethod } from '../../../support/patch.js';
import { startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';

it('frees the keys of a merged region although the first write of its metadata fails', async () => {
  const world = await startCluster({ cuts: ['n'] });
  const admin = world.admin();
  const client = await world.connect();
  for (const region of [1, 2]) await world.settled(admin.transferLeader(region, 1));
  const { db, store } = world.nodes.get(3)!;
  const target = store.regions.peers.get(1);
  let failures = 0;
  onTestFinished(
    all(
      // The target on store 3 never applies the merge, so the source there learns of it from the other stores.
      wrapMethod(Applier.prototype, 'add', function (original, peer, ...rest) {
        if (peer !== target) original.call(this, peer, ...rest);
      }),
      wrapMethod(Regions.prototype, 'saveMetadata', async function (original, region) {
        if (this === store.regions && region.regionId === 2 && failures++ === 0) {
          throw new NokvError('NOKV_BUSY', 'Cannot write: no space', { retryable: true });
        }
        await original.call(this, region);
      }),
    ),
  );
  await world.settled(admin.merge(2, 1));
  await world.settled(admin.removePeer({ region: 1, store: 3, wait: 10_000 }));
  await world.until(() => failures > 0, 30_000);
  await world.settled(admin.addPeer({ region: 1, store: 3, wait: 20_000 }));
  await world.settled(client.put('z', 'new'));
  const stored = (): string | undefined => text(db.reader.get(FAMILY_DEFAULT, Buffer.from('z'), 1));
  await world.until(() => stored() === 'new', 30_000);
  expect(store.regions.leaving).toEqual([]);
  await world.settled(client.close());
});

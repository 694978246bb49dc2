/** Bootstraps an empty workdir as a store of a cluster without serving it, for `nokv config catalog`. */

import { openStore } from '../../cluster/raftstore/open-store.js';
import { silentTransport } from '../../cluster/rpc/net/silent-transport.js';
import { createNodeEnv } from '../../env/node-env.js';
import { DEFAULT_TIMES } from './node.js';
import type { StoreConfig } from './store-config.js';

/** Idempotent. @throws what openStore throws */
export async function bootstrapStore(storeId: number, place: StoreConfig): Promise<void> {
  const { workdir, clusterId, stores, regions } = place;
  const addresses = new Map(stores.map((store) => [store.storeId, store.address]));
  const options = {
    clusterId,
    storeId,
    addresses,
    members: [...addresses.keys()],
    regions,
    times: DEFAULT_TIMES,
    isFirstStart: true,
  };
  const { close } = await openStore(createNodeEnv(), workdir, options, silentTransport());
  await close();
}

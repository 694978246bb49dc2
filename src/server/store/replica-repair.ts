/** Runs the periodic repairs of raftstore/repair on a store or a PD member. */

import type { Env, Timer } from '../../base/env.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import { DuplicateStores } from '../../cluster/raftstore/repair/duplicate-stores.js';
import { LostReplicas } from '../../cluster/raftstore/repair/lost-replicas.js';
import { ObsoleteReplicas } from '../../cluster/raftstore/repair/obsolete-replicas.js';
import type { RepairHost } from '../../cluster/raftstore/repair/repair-host.js';
import { StarvedReplicas } from '../../cluster/raftstore/repair/starved-replicas.js';
import type { PeerTransport } from '../../cluster/rpc/net/peer-transport.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import { type NodeCredentials, storeCalls } from './store-calls.js';

const ROUND_TICKS = 10;

/** Returns the function that stops the repairs. */
export function startReplicaRepair(
  env: Env,
  opened: OpenedStore,
  transport: PeerTransport,
  credentials: NodeCredentials,
): () => void {
  const { store, regions } = opened;
  const { addressBook: book, admin, destroyer } = store;
  const { times } = store.options;
  const callStore = storeCalls(env, opened, credentials);
  let isStopped = false;
  const isRunning = (): boolean => !isStopped && store.failure === '';
  const host: RepairHost = {
    ...{ env, times, regions, book, admin, destroyer },
    requestSnapshot: (peer) => {
      store.repair.requestSnapshot(peer);
    },
    connectionTo: (storeId) => transport.connectionTo(storeId),
    call: async (storeId, call, regionId, address = book.addressOf(storeId)) => {
      const status = isRunning() ? await callStore(storeId, address, call, regionId) : undefined;
      return isRunning() ? status : undefined;
    },
  };
  // PD's region never merges, so it cannot become obsolete. Its replicas take entries even on a full disk, so they
  // cannot starve.
  const repairs = isPdStore(store.options.storeId)
    ? [new LostReplicas(host), new DuplicateStores(host)]
    : [new LostReplicas(host), new ObsoleteReplicas(host), new DuplicateStores(host), new StarvedReplicas(host)];
  const schedule = (): Timer =>
    env.clock.setTimer(ROUND_TICKS * times.tickMs, () => {
      timer = schedule();
      if (isRunning()) for (const repair of repairs) repair.round();
    });
  let timer = schedule();
  return () => {
    isStopped = true;
    timer.cancel();
  };
}

/**
 * Keeps a store from starting while another process runs under its id, such as a clone of its machine. Both would vote
 * and acknowledge entries under the same peer ids.
 *
 * The starting store asks other nodes for the address that they have for it, and calls that address. It does not listen
 * yet, so any answer comes from another process. After a restart or a move to a new address, nothing answers there.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import { type NodeCredentials, storeCalls } from './store-calls.js';

const ASKED_MAX = 4;
/**
 * Unreachable nodes delay the start by this many ticks. A missed duplicate raises an alarm
 * (raftstore/repair/duplicate-stores.ts).
 */
const WAIT_TICKS = 10;
const STATUS = { kind: 'status' } as const;

/** Call it before the node opens any connection under its store id. @throws NokvError NOKV_REFUSED */
export async function refuseDuplicate(
  env: Env,
  opened: OpenedStore,
  options: NodeCredentials & { readonly pd?: readonly string[] | undefined },
): Promise<void> {
  const { addressBook: book, bootstrap, options: own } = opened.store;
  // In a bootstrap the store has fresh peer ids, and the agreement on them rejects a second store.
  if (bootstrap.isRunning) return;
  const { storeId, times } = own;
  const call = storeCalls(env, opened, options);
  const stores = book.others.slice(0, ASKED_MAX).map((id) => book.addressOf(id));
  const asked = stores.length > 0 ? stores : (options.pd ?? []);
  const ask = async (node: string): Promise<void> => {
    const known = (await call(0, node, STATUS, 0))?.stores;
    const address = known?.find((store) => store.storeId === storeId)?.address;
    if (address === undefined) return;
    const running = await call(storeId, address, STATUS, 0);
    if (running === undefined || mayBeOfAnotherCluster(opened, running)) return;
    throw new NokvError('NOKV_REFUSED', `Cannot start: store ${storeId} already runs at ${address}`, {
      details: { storeId, address },
      hint: 'To move the store, stop that process first. To add a store, use an empty workdir, --join and a new store id',
    });
  };
  await new Promise<void>((resolve, reject) => {
    const timer = env.clock.setTimer(WAIT_TICKS * times.tickMs, resolve);
    void Promise.all(asked.map(ask))
      .then(() => resolve(), reject)
      .finally(() => timer.cancel());
  });
}

/**
 * A store of an upgraded cluster may not know the cluster's identity yet, so a wrong address can lead it to a store of
 * another cluster with the same id. Only a shared peer id then proves a clone.
 */
function mayBeOfAnotherCluster({ cluster, store }: OpenedStore, running: NodeStatus): boolean {
  const { peers } = store.regions;
  if (cluster.record.identity !== 0 || peers.size === 0) return false;
  return !running.regions.some(({ regionId, peerId }) => peers.get(regionId)?.region.peerId === peerId);
}

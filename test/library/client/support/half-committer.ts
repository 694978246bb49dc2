/**
 * Leaves transactions as a client does that dies during its two-phase commit. The regions must be cut at "g" and "t".
 */

import { expect } from 'vitest';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { requestFor } from '../../../cluster/rpc/request-for.js';
import type { SimulatedCluster } from '../../../support/simulated-cluster.js';

/**
 * Returns a function that prewrites keys, of which the first is the primary, commits in the regions of `committed`, and
 * returns the startTs. Key "i" is deleted, and every other key gets the value "new".
 */
export async function halfCommitter(world: SimulatedCluster, storeOf: (key: string) => number) {
  const { calls } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
  const row = (key: string) => ({ family: FAMILY_DEFAULT, key: Buffer.from(key) });
  const timestamp = () => world.settled(calls.timestamps.next(0, calls.nowMs() + 1000));
  const send = (key: string, call: Call) => {
    const regionId = key < 'g' ? 1 : key < 't' ? 2 : 3;
    const request = requestFor(call, { regionId });
    return world.settled(world.nodes.get(storeOf(key))!.store.handle(request, () => false));
  };
  return async (keys: string[], committed: string[]): Promise<number> => {
    const transaction = { startTs: await timestamp(), primary: row(keys[0]!) };
    for (const key of keys) {
      const put = {
        type: 'put',
        ...row(key),
        value: Buffer.from('new'),
        ttlMs: 0,
        expiresAt: 0,
      } as const;
      const operations = [key === 'i' ? ({ type: 'del', ...row(key) } as const) : put];
      expect((await send(key, { kind: 'prewrite', transaction, conditions: [], operations })).failure).toBeUndefined();
    }
    const commit = {
      kind: 'resolve',
      transaction,
      step: 'commit',
      commitTs: await timestamp(),
      isExpired: false,
    } as const;
    for (const key of committed) {
      expect((await send(key, { ...commit, key: Buffer.from(key) })).failure).toBeUndefined();
    }
    return transaction.startTs;
  };
}

/**
 * Join: how a store gets a replica of a region after the bootstrap.
 *
 * 1. A `join` request, which precedes an add-peer or a split, makes the store draw a random peer id and persist it as
 *    `waiting` metadata. The replica is now pending, and the caller reads its peer id from the status in the response.
 * 2. For an add-peer, the leader proposes a configuration change with that peer id. Its first Raft message to the id
 *    creates an uninitialized peer, which has no range, no data and no vote. A Raft snapshot initializes the peer
 *    (snapshot/install.ts). For a split, the store starts the peer when it applies the parent's split entry
 *    (applier.ts).
 * 3. If the split does not happen, `forget` deletes the pending replica.
 *
 * Unlike in TiKV, a Raft message alone never creates a peer: the message must name the id of a pending replica. Peer
 * ids are never reused, so a delayed message cannot bring back a replica that was removed.
 */

import { drawPeerId } from '../../../base/cluster-ids.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { emptyRegion, regionPut, waitingRegion } from '../cluster/initial-metadata.js';
import type { Peer } from '../peer.js';
import type { RegionDependency } from '../region/metadata.js';
import type { PendingReplica, Regions } from '../regions.js';
import type { Bootstrap } from './bootstrap.js';

export class Joiner {
  readonly #random: Env['random'];
  readonly #regions: Regions;
  readonly #bootstrap: Bootstrap;

  constructor(random: Env['random'], regions: Regions, bootstrap: Bootstrap) {
    this.#random = random;
    this.#regions = regions;
    this.#bootstrap = bootstrap;
  }

  /** The pending replicas that wait to be added, or to be created by a split. */
  waiting(): PendingReplica[] {
    return [...this.#regions.pending.values()].filter(({ agreement }) => agreement.mustBeAdded);
  }

  /**
   * Creates a pending replica of a region, unless one waits already. `parent` names the region whose split is to create
   * it. Resolves when the replica and the cluster id of the store are durable.
   * @throws (rejects) NokvError NOKV_BUSY if the store has a running replica of the region, NOKV_INVALID if it belongs
   * to another cluster; the errors of an engine commit
   */
  join(clusterId: string, regionId: number, parent?: RegionDependency): Promise<void> {
    return this.#regions.cluster.serialize(() => this.#join(clusterId, regionId, parent));
  }

  async #join(clusterId: string, regionId: number, parent?: RegionDependency): Promise<void> {
    const { store, cluster, pending } = this.#regions;
    const hasMetadata = store.regions.includes(regionId);
    if (hasMetadata && pending.get(regionId)?.agreement.mustBeAdded !== true) {
      throw new NokvError('NOKV_BUSY', 'Cannot join: the store already has a replica of the region', {
        hint: 'If the replica was just removed, try again when the store has learned of the removal',
        retryable: true,
      });
    }
    if (hasMetadata && clusterId !== '' && store.clusterId === clusterId) return;
    if (clusterId === '' || (store.clusterId !== '' && store.clusterId !== clusterId)) {
      const message = `Cannot join "${clusterId}": the store belongs to cluster "${store.clusterId}"`;
      throw new NokvError('NOKV_INVALID', message);
    }
    if (hasMetadata) {
      await cluster.saveStore({ ...store, clusterId });
      return;
    }
    const region = waitingRegion(regionId, drawPeerId(this.#random), 0, parent);
    const regions = [...store.regions, regionId];
    await cluster.saveStore({ ...store, clusterId, regions }, [regionPut(region)]);
    this.#bootstrap.addPending(region);
  }

  /** Deletes a pending replica whose region was never created. @throws (rejects) the errors of an engine commit */
  forget(regionId: number, peerId: number): Promise<void> {
    const regions = this.#regions;
    return regions.cluster.serialize(async () => {
      const replica = this.#waitingReplica(regionId, peerId);
      if (replica?.role !== 'waiting') return;
      replica.isWriting = true;
      try {
        await regions.deleteMetadata(regionId);
        regions.removePending(regionId);
      } finally {
        replica.isWriting = false;
      }
    });
  }

  /**
   * Starts an uninitialized peer for the first Raft message to a pending replica. Returns undefined if no replica has
   * that peer id.
   */
  createUninitializedPeer(regionId: number, peerId: number): Peer | undefined {
    if (this.#waitingReplica(regionId, peerId) === undefined) return undefined;
    this.#regions.removePending(regionId);
    return this.#regions.startPeer(emptyRegion(regionId, peerId, new Map()));
  }

  #waitingReplica(regionId: number, peerId: number): PendingReplica | undefined {
    const replica = this.#regions.pending.get(regionId);
    const isWaiting = replica?.peerId === peerId && replica.agreement.mustBeAdded && !replica.isWriting;
    return isWaiting ? replica : undefined;
  }
}

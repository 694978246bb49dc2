/**
 * Destroy: how a store gets rid of a replica that was removed from its region, or whose region was merged into another
 * one.
 *
 * Removal:
 *
 * 1. The peer learns of its removal by applying the configuration change. A peer that missed the change no longer hears
 *    from a leader, so it asks the other stores. A store that has applied a later configuration without that peer id
 *    confirms the removal.
 * 2. The store stops the peer, and waits until the applier has finished the peer's entries.
 * 3. The store replaces the metadata with a pending replica under a new peer id, so that the region can be added here
 *    again (join.ts).
 * 4. Only now does the data belong to no region, and orphaned-data.ts deletes it in the background.
 *
 * Merge:
 *
 * 1. The store stops the peer of the source, and marks its metadata `gone`. The data stays, because it now belongs to
 *    the target.
 * 2. The Raft log drops the region, and is synced.
 * 3. The store deletes the metadata. This comes last, because a restart could not tell what log entries without
 *    metadata are for.
 *
 * After a crash, `resume` continues either procedure from the `gone` metadata.
 */

import { drawPeerId } from '../../../base/cluster-ids.js';
import type { Env } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { Poller } from '../../../base/time/poll.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { PeerMessage, RemovalMessage } from '../../rpc/messages/peer.js';
import { waitingRegion } from '../cluster/initial-metadata.js';
import { isTransient } from '../fitness/write-stall.js';
import type { Peer, RaftTimes } from '../peer.js';
import { WAITS_TO_BE_ADDED } from '../region/bootstrap-agreement.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';
import type { Bootstrap } from './bootstrap.js';
import type { OrphanedDataCleaner } from './orphaned-data.js';

/** A peer that hears from no leader for this many election timeouts asks whether it was removed. */
const SILENT_ELECTIONS = 3;
/** The interval at which such a peer repeats the question. */
const QUERY_TICKS = 5;
const RETRY_MS = 1000;
/** In the answer to a removal query, this configuration version means that the region was merged into another one. */
const MERGED_CONF_VERSION = Number.MAX_SAFE_INTEGER;

export interface DestroyerHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'random'>;
  readonly times: RaftTimes;
  readonly raftLog: RaftLogStore;
  readonly regions: Regions;
  readonly bootstrap: Bootstrap;
  readonly orphanedData: OrphanedDataCleaner;
  /** Resolves when the applier has no more entries of the peer. */
  drained(peer: Peer): Promise<void>;
  send(storeId: number, message: PeerMessage): void;
  /** Sends a message to all other known stores. */
  broadcast(message: PeerMessage): void;
}

export class Destroyer {
  readonly #host: DestroyerHost;
  /** For each merged region whose metadata still exists: the number of the Raft log record that drops the region. */
  readonly #dropRecords = new Map<number, number>();

  constructor(host: DestroyerHost) {
    this.#host = host;
  }

  /** Continues the destruction of a replica whose metadata was `gone` when the store opened. */
  resume(region: RegionMeta): void {
    if (region.dependsOn === undefined) void this.#replaceWithPending(region);
    else this.#dropLog(region.regionId);
  }

  /**
   * Runs at every tick of a peer that is awake. If no leader has contacted the peer for a long time, a live peer asks
   * whether it was removed, and an uninitialized peer becomes a pending replica again.
   */
  checkStalePeer(peer: Peer): void {
    const { times, regions, bootstrap } = this.#host;
    const ticks = peer.countTickWithoutLeader();
    if (ticks <= SILENT_ELECTIONS * times.electionTicks || ticks % QUERY_TICKS !== 0) return;
    const { regionId, peerId, confVersion, state } = peer.region;
    if (state === 'live') {
      const payload = { regionId, peerId, confVersion, isRemoved: false };
      this.#host.broadcast({ kind: 'removal', payload });
      return;
    }
    regions.stopPeer(peer);
    bootstrap.addPending(waitingRegion(regionId, peerId, 0));
  }

  /** Handles a removal query of another store, or the answer to a query of this store. */
  receive(fromStore: number, message: RemovalMessage): void {
    if (message.isRemoved) this.#onRemovalConfirmed(message);
    else this.#answerQuery(fromStore, message);
  }

  /** Confirms the removal if this store has proof of it. A peer that may still be in its group gets no answer. */
  #answerQuery(fromStore: number, query: RemovalMessage): void {
    const { regions } = this.#host;
    const confirm = (confVersion: number): void => {
      const payload = { ...query, confVersion, isRemoved: true };
      this.#host.send(fromStore, { kind: 'removal', payload });
    };
    const region = regions.peers.get(query.regionId)?.region;
    if (region?.state !== 'live') {
      if (regions.mergeTargetOf(query.regionId) !== undefined) confirm(MERGED_CONF_VERSION);
    } else if (region.confVersion > query.confVersion && !region.stores.has(query.peerId)) {
      confirm(region.confVersion);
    }
  }

  #onRemovalConfirmed({ regionId, peerId, confVersion }: RemovalMessage): void {
    const peer = this.#host.regions.peers.get(regionId);
    if (peer?.region.state !== 'live' || peer.region.peerId !== peerId) return;
    // A prepared merge source must keep its data until the local target has applied the merge (admin/merge.ts).
    if (confVersion === MERGED_CONF_VERSION && peer.region.dependsOn !== undefined) return;
    if (confVersion > peer.region.confVersion) this.destroyRemoved(peer);
  }

  /** Destroys a peer that a configuration change has removed. */
  destroyRemoved(peer: Peer): void {
    const { regions, env } = this.#host;
    if (!regions.isCurrent(peer) || regions.isFrozen(peer)) return;
    const freeKeys = regions.retirePeer(peer);
    env.log.write('info', 'replica removed', {
      region: peer.regionId,
      peer: peer.region.peerId,
      message: WAITS_TO_BE_ADDED,
    });
    void this.#host.drained(peer).then(() => this.#replaceWithPending(peer.region, freeKeys));
  }

  /**
   * Destroys a peer that has lost acknowledged state. Its leader then finds the peer id missing, and adds the new one.
   */
  destroyLost(peer: Peer, loss: string): void {
    const message = `the disk of this store is older than the replica was: ${loss}`;
    this.#host.env.log.write('error', 'replica has lost data', { region: peer.regionId, message });
    this.destroyRemoved(peer);
  }

  async #replaceWithPending({ regionId, confVersion }: RegionMeta, freeKeys?: () => void): Promise<void> {
    const { env, bootstrap, orphanedData } = this.#host;
    const region = waitingRegion(regionId, drawPeerId(env.random), confVersion);
    if (!(await this.#save(region, 'cannot store a new peer id after a removal'))) return;
    freeKeys?.();
    bootstrap.addPending(region);
    orphanedData.scheduleScan();
  }

  /**
   * Writes the metadata, and retries after transient errors, because the replica owns its keys until then. Returns true
   * on success.
   */
  async #save(region: RegionMeta, warning: string): Promise<boolean> {
    const { env, regions } = this.#host;
    for (const poller = new Poller(env.clock, { delayMs: RETRY_MS }); ; await poller.sleep()) {
      try {
        await regions.saveMetadata(region);
        return true;
      } catch (error) {
        env.log.write('warn', warning, { message: String(error) });
        if (!mayRetry(error)) return false;
      }
    }
  }

  /**
   * Destroys the peer of a region that was merged into another one. `isPersisted` says that its stored metadata is
   * `gone` already.
   */
  destroyMerged(source: Peer, isPersisted: boolean): void {
    const { regions, env, orphanedData } = this.#host;
    if (!regions.isCurrent(source) || (regions.isFrozen(source) && !isPersisted)) return;
    const freeKeys = regions.retirePeer(source);
    // The local target has taken the keys over in the batch that persisted the state.
    if (isPersisted) freeKeys();
    source.markGone();
    const gone = source.region;
    env.log.write('info', 'region became part of another one', {
      region: gone.regionId,
      other: gone.dependsOn?.regionId,
    });
    void this.#host
      .drained(source)
      .then(() => isPersisted || this.#save(gone, 'cannot destroy the replica of a merged region'))
      .then((isSaved) => {
        if (!isSaved) return;
        freeKeys();
        this.#dropLog(gone.regionId);
        orphanedData.scheduleScan();
      });
  }

  /** Destroys a peer that a recovery has replaced. Its stored metadata is `gone` already, or it has no data. */
  destroyReplaced(peer: Peer): void {
    peer.markGone();
    this.#host.regions.stopPeer(peer);
    this.#dropLog(peer.regionId);
  }

  /** Destroys the pending replica of a region that was merged into another one, because no leader will ever add it. */
  destroyPending(regionId: number): void {
    const { regions } = this.#host;
    const replica = regions.pending.get(regionId);
    if (replica?.agreement.mustBeAdded !== true || replica.isWriting) return;
    regions.removePending(regionId);
    this.#dropLog(regionId);
  }

  #dropLog(regionId: number): void {
    const { raftLog } = this.#host;
    raftLog.forget(regionId);
    this.#dropRecords.set(regionId, raftLog.written + 1);
  }

  /** Deletes the metadata of the merged regions whose drop record has been written. */
  tick(): void {
    const { raftLog, regions } = this.#host;
    for (const [regionId, record] of this.#dropRecords) {
      if (raftLog.written < record) continue;
      this.#dropRecords.delete(regionId);
      raftLog
        .sync()
        .then(() => regions.cluster.serialize(() => regions.deleteMetadata(regionId)))
        .catch((error: unknown) => {
          // After any other error, the next start of the store deletes the metadata.
          if (mayRetry(error) && !hasCode(error, 'NOKV_CLOSED')) this.#dropRecords.set(regionId, record);
        });
    }
  }
}

/** The store survives every transient error, so a removal must outlast those too. */
const mayRetry = (error: unknown): boolean => isTransient(error) || (error instanceof NokvError && error.retryable);

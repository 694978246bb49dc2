/**
 * The table of the replicas on a store. A replica is in one of two parts of the table:
 *
 * - `peers` has the replicas that take part in Raft.
 * - `pending` has the replicas that have drawn a peer id but have no Raft participant yet. They wait for the bootstrap
 *   of a new cluster, for a leader to add them, or for a split to create their region.
 *
 * The operations that move a replica through the table have their own files:
 *
 *   lifecycle/bootstrap.ts  pending -> peer, at the first start of a cluster
 *   lifecycle/join.ts       nothing -> pending -> uninitialized peer, for a replica that is added later
 *   applier.ts              pending -> peer, when a split is applied
 *   snapshot/install.ts     replaces a peer with one that starts from a Raft snapshot
 *   lifecycle/destroy.ts    peer -> pending after a removal; peer -> nothing after a merge
 */

import { CorruptionError } from '../../base/errors.js';
import { hasFeature } from '../../base/features.js';
import { overlaps } from '../../base/key-range.js';
import { HardState, type Snapshot } from '../../raft/core/index.js';
import type { RaftLogStore } from '../../raft/log/raft-log-store.js';
import type { Witness } from '../rpc/messages/kv.js';
import type { ReplicaRole } from '../rpc/messages/status.js';
import type { SlowRequests } from '../rpc/slow/slow-requests.js';
import type { ClusterState } from './cluster/cluster-state.js';
import { storedFrozenPeers } from './cluster/frozen-row.js';
import { regionPut } from './cluster/initial-metadata.js';
import type { Fitness } from './fitness/fitness.js';
import type { LogBudget } from './fitness/log-budget.js';
import { Peer, type PeerHost } from './peer.js';
import { witnessReportOf } from './read/witness.js';
import type { BootstrapAgreement } from './region/bootstrap-agreement.js';
import { assignsOwnTimestamps, type RegionMeta, type RegionDependency } from './region/metadata.js';
import { regionKey, type StoreRow } from './region/store-rows.js';
import { Alarms } from './status/alarms.js';
import { LogLag } from './status/log-lag.js';
import { systemDelete } from './system-rows.js';
import type { StoreTimestamps } from './time/store-timestamps.js';

export interface RegionsHost extends PeerHost {
  readonly log: RaftLogStore;
  readonly fitness: Fitness;
  readonly slow: SlowRequests;
  /**
   * Starts a Raft snapshot for the peer `to` of this leader's region. Returns undefined if the store cannot send one
   * now.
   */
  createSnapshot(leader: Peer, to: number): Snapshot | undefined;
}

/** A replica that has a peer id on this store, but no Raft participant yet. */
export interface PendingReplica {
  readonly regionId: number;
  readonly peerId: number;
  /**
   * The bootstrap agreement. If its `isLate` is true, the replica takes no part in a bootstrap and waits to be added.
   */
  readonly agreement: BootstrapAgreement;
  /** The parent region, if a split is to create this region. */
  readonly dependsOn: RegionDependency | undefined;
  /** True while the metadata of the replica is being written or deleted. No other step may start meanwhile. */
  isWriting: boolean;
  /** Why the replica cannot start on its own. Empty while a bootstrap makes normal progress. */
  problem: string;
  role: ReplicaRole;
}

export class Regions {
  readonly alarms: Alarms;
  readonly slow: SlowRequests;
  readonly logLag: LogLag;
  readonly cluster: ClusterState;
  readonly fitness: Fitness;
  readonly space: PeerHost['space'];
  readonly logShare: LogBudget;
  readonly requestIds: PeerHost['requestIds'];
  readonly clocks: PeerHost['clocks'];
  readonly floor: PeerHost['floor'];
  /** The store's connection to PD. Undefined in a cluster without PD. */
  readonly timestamps: StoreTimestamps | undefined;
  /** The peer ids of the replicas that a recovery has taken out of Raft (recovery/recovery.ts). */
  readonly frozen: Set<number>;
  readonly #host: RegionsHost;
  readonly #peers = new Map<number, Peer>();
  readonly #pending = new Map<number, PendingReplica>();
  /** The stopped peers that still own their keys. */
  readonly #leaving = new Set<Peer>();

  constructor(host: RegionsHost) {
    this.#host = host;
    this.alarms = new Alarms(host.env);
    this.slow = host.slow;
    this.logLag = new LogLag(host.env.clock);
    this.cluster = host.cluster;
    this.fitness = host.fitness;
    this.space = host.space;
    this.logShare = host.logShare;
    this.requestIds = host.requestIds;
    this.clocks = host.clocks;
    this.floor = host.floor;
    this.timestamps = host.timestamps;
    this.frozen = storedFrozenPeers(host.db);
  }

  /** The replicas that take part in Raft, by region id. */
  get peers(): ReadonlyMap<number, Peer> {
    return this.#peers;
  }

  /** The replicas that have not started yet, by region id. */
  get pending(): ReadonlyMap<number, PendingReplica> {
    return this.#pending;
  }

  /** The regions of the stopped peers that still own their keys (see `retirePeer`). */
  get leaving(): RegionMeta[] {
    return Array.from(this.#leaving, ({ region }) => region);
  }

  /** The cluster id, store id and region ids of this store. */
  get store(): StoreRow {
    return this.cluster.store;
  }

  /** False if the peer has been destroyed, or if another Peer object has replaced it. */
  isCurrent(peer: Peer): boolean {
    return this.#peers.get(peer.regionId) === peer;
  }

  isFrozen({ region }: Peer): boolean {
    return this.frozen.size > 0 && region.state === 'live' && this.frozen.has(region.peerId);
  }

  /** Returns the report with which a client in this store's process accompanies its reads of a region. */
  witnessOf(regionId: number): Witness | undefined {
    if (!hasFeature('cluster', this.cluster.record.version, 'readWitness')) return undefined;
    const peer = this.peers.get(regionId);
    return peer === undefined || this.isFrozen(peer) ? undefined : witnessReportOf(peer);
  }

  /** Asks the store to process the peer in its next iteration. */
  schedule(peer: Peer): void {
    this.#host.onWork(peer);
  }

  /**
   * The oldest timestamp at which the region must stay readable. In a cluster with several regions, a transaction of
   * another region may still need a commit record here, so the region also keeps everything that PD has not released.
   */
  gcSafePointOf(region: RegionMeta): number {
    const { timestamps } = this.#host;
    if (assignsOwnTimestamps(region) || timestamps === undefined) return region.safePoint;
    const safePoint = Math.max(region.safePoint, this.floor.of(region));
    return Math.min(safePoint, timestamps.safePoints.released);
  }

  /**
   * The minimum of `historyOf` over all peers, which is the engine's limit for garbage collection. 0 keeps all
   * versions.
   */
  get gcSafePoint(): number {
    let version = Number.POSITIVE_INFINITY;
    for (const peer of this.#peers.values()) version = Math.min(version, this.gcSafePointOf(peer.region));
    return Number.isFinite(version) ? version : 0;
  }

  /** The peer id of this store's replica of a region if that replica has no data yet, or else 0. */
  waitingPeer(regionId: number): number {
    const peer = this.#peers.get(regionId);
    if (peer?.region.state === 'empty') return peer.region.peerId;
    return this.#pending.get(regionId)?.peerId ?? 0;
  }

  /** The local region into which the given region was merged, if there is one. */
  mergeTargetOf(regionId: number): RegionMeta | undefined {
    for (const peer of this.#peers.values()) {
      if (peer.region.merged.some((source) => source.regionId === regionId)) return peer.region;
    }
    return undefined;
  }

  /** The local peers of the regions that were merged into `target`. */
  mergeSourcesOf(target: RegionMeta): Peer[] {
    return target.merged.flatMap(({ regionId }) => this.#peers.get(regionId) ?? []);
  }

  /**
   * Another live region on this store that overlaps `region` and is not one of its merge sources. One of the two is
   * stale. The local one gives up the keys when it catches up with its log, or has been destroyed.
   */
  findOverlap(region: RegionMeta): RegionMeta | undefined {
    for (const peer of this.#peers.values()) {
      if (peer.regionId === region.regionId || peer.region.state !== 'live') continue;
      if (region.merged.some((source) => source.regionId === peer.regionId)) continue;
      if (overlaps(peer.region, region)) return peer.region;
    }
    return this.leaving.find((other) => overlaps(other, region));
  }

  addPending(replica: PendingReplica): void {
    this.#pending.set(replica.regionId, replica);
  }

  removePending(regionId: number): void {
    this.#pending.delete(regionId);
  }

  /**
   * Starts a peer from its metadata and its Raft log, and closes the earlier peer of the region if there is one.
   * `parent` is the peer from which a split has just created the region.
   * @throws CorruptionError if the Raft log lacks the applied entry
   */
  startPeer(region: RegionMeta, parent?: Peer): Peer {
    this.#peers.get(region.regionId)?.close();
    const log = this.#host.log.region(region.regionId);
    if (!log.matches(region.applied, region.appliedTerm)) this.#resetLog(region, log.hardState);
    // The log records the commit index only together with entries, so that index may lag behind the applied index.
    const { term, vote, commit } = log.hardState;
    const committed = Math.min(Math.max(commit, region.applied, log.offset), log.lastIndex());
    log.hardState = new HardState(term, vote, committed);
    log.confState = region.confState;
    const peer = new Peer(this.#host, log, region, parent);
    log.snapshotSource = (to) => this.#host.createSnapshot(peer, to);
    this.#peers.set(region.regionId, peer);
    return peer;
  }

  /**
   * Makes the Raft log start after the applied index. That is correct only if a bootstrap, a split or a snapshot
   * brought the region here at exactly that index. In any other case the log has lost entries that this replica
   * acknowledged.
   */
  #resetLog({ regionId, applied, appliedTerm, origin }: RegionMeta, { term, vote }: HardState): void {
    if (origin !== applied) {
      throw new CorruptionError(`raft log does not have the applied entry ${applied} of region ${regionId}`, {
        file: `${this.#host.db.db.workdir}/raft`,
        offset: 0,
      });
    }
    const state = term < appliedTerm ? new HardState(appliedTerm, 0, applied) : new HardState(term, vote, applied);
    this.#host.log.reset(regionId, applied, appliedTerm, state);
  }

  /** Starts the peer of the new region of an applied split. If the parent leads, the new peer campaigns at once. */
  createFromSplit(region: RegionMeta, parent: Peer): Peer {
    this.removePending(region.regionId);
    const peer = this.startPeer(region, parent);
    if (parent.isLeader) peer.campaign();
    this.#host.env.log.write('info', 'region was split', {
      region: parent.regionId,
      other: region.regionId,
    });
    return peer;
  }

  /** Takes the peer out of the table, and fails the requests that wait for it. */
  stopPeer(peer: Peer): void {
    this.#peers.delete(peer.regionId);
    peer.close();
  }

  /**
   * Stops a peer, but keeps its keys from other regions and from the deletion of orphaned data until the returned
   * function is called. The applier may still write the rows of the peer's entries, and its stored metadata is live
   * until the caller has replaced it.
   */
  retirePeer(peer: Peer): () => void {
    if (peer.region.state === 'live') this.#leaving.add(peer);
    this.stopPeer(peer);
    return () => void this.#leaving.delete(peer);
  }

  /** Writes the metadata of a region durably. */
  saveMetadata(region: RegionMeta): Promise<void> {
    return this.#host.db.db.commit([regionPut(region)], 'disk');
  }

  /**
   * Deletes the metadata of a region, and its id from the store row, durably. Call it only within `cluster.serialize`.
   */
  deleteMetadata(regionId: number): Promise<void> {
    const { store } = this;
    const regions = store.regions.filter((id) => id !== regionId);
    return this.cluster.saveStore({ ...store, regions }, [systemDelete(regionKey(regionId))]);
  }
}

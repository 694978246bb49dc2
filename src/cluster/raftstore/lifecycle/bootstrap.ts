/**
 * Bootstrap: how the first regions of a new cluster start.
 *
 * 1. `--init` makes each store draw a random peer id for each of its regions, and store it as `empty` metadata
 *    (initial-metadata.ts).
 * 2. The stores broadcast their peer ids every few ticks. A store that has heard the ids of all peers persists that
 *    set, and then broadcasts it too.
 * 3. When all peers have reported the same set, each writes the same `live` metadata and starts its peer at log
 *    index 1. The founding region also derives the identity of the cluster from the set.
 * 4. A store that has started answers late broadcasts with the ids in its metadata, so that slower peers can finish.
 *
 * region/bootstrap-agreement.ts has the rules of this agreement. Because peer ids are random, a store that lost its
 * disk comes back with a new id, and can never vote under the old one. A store that finds that the region started
 * without it waits to be added (join.ts). Every step is durable before the store tells others about it.
 */

import type { Log } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import { newClusterRecord } from '../../rpc/messages/cluster-record.js';
import type { BootstrapMessage, PeerMessage } from '../../rpc/messages/peer.js';
import { emptyRegion, BOOTSTRAP_CONF_VERSION, bootstrappedRegion } from '../cluster/initial-metadata.js';
import { BootstrapAgreement, WAITS_TO_BE_ADDED } from '../region/bootstrap-agreement.js';
import { identityOfFirstPeers } from '../region/cluster-identity.js';
import type { InitialRegion } from '../region/initial-regions.js';
import type { RegionMeta } from '../region/metadata.js';
import type { PendingReplica, Regions } from '../regions.js';
import { refused, type Reply } from '../responses.js';

/** The interval at which a bootstrapping replica repeats its broadcast. */
const BROADCAST_TICKS = 5;
/** Limits how many unknown peer ids are logged and remembered. */
const UNKNOWN_PEERS_MAX = 100;
const DISK_LOST = 'Cannot take part: this store has lost its disk, and must not vote in place of its earlier peer';
const DISK_LOST_HINT = 'Use another node until the leader of the region has replaced this replica';
const START_HINT = 'A new cluster starts only when all of its nodes are running; after that, a majority is enough';

export interface BootstrapHost {
  readonly log: Log;
  readonly raftLog: RaftLogStore;
  readonly regions: Regions;
  /** The regions with which the cluster starts. */
  readonly firstRegions: readonly InitialRegion[];
  /** The region whose bootstrap creates the cluster record. A PD member has none. */
  readonly foundingRegion: number | undefined;
  /** Sends a message to all other known stores. */
  broadcast(message: PeerMessage): void;
}

export class Bootstrap {
  readonly #host: BootstrapHost;
  /** The peer ids that `#logUnknownPeer` has logged. */
  readonly #unknownPeers = new Set<number>();
  #ticks = 0;

  constructor(host: BootstrapHost) {
    this.#host = host;
  }

  /** True while this store takes part in the bootstrap of any region. */
  get isRunning(): boolean {
    return [...this.#host.regions.pending.values()].some(isBootstrapping);
  }

  /**
   * True while this store takes part in the bootstrap of the founding region, from which it derives the cluster's
   * identity.
   */
  get isFounding(): boolean {
    const replica = this.#host.regions.pending.get(this.#host.foundingRegion ?? 0);
    return replica !== undefined && isBootstrapping(replica);
  }

  /**
   * Checks that the store is started with the same peers as at the bootstrap. Otherwise a store that was bootstrapped
   * alone would serve alone while the other stores wait for it, and acknowledge writes that are on one disk only.
   * @throws NokvError NOKV_REFUSED
   */
  checkStores({ regionId, state, stores, confVersion }: RegionMeta): void {
    const configured = this.#firstRegion(regionId)?.storeIds ?? [];
    if (!configured.includes(this.#host.regions.store.storeId)) return;
    if (state === 'gone' || stores.size === 0 || confVersion > BOOTSTRAP_CONF_VERSION) return;
    const storeIds = [...stores.values()].sort((a, b) => a - b);
    const wanted = [...new Set(configured)].sort((a, b) => a - b);
    if (storeIds.join() === wanted.join()) return;
    throw new NokvError(
      'NOKV_REFUSED',
      `Cannot start: the cluster was bootstrapped with ${storeNames(storeIds)}, not with ${storeNames(wanted)}`,
      {
        details: { members: storeIds.join(), wanted: wanted.join() },
        hint: 'Start the node with the original stores. If the cluster has no data yet, move the workdir aside and start again with --init',
      },
    );
  }

  /** Registers a pending replica. An `empty` one starts or resumes its bootstrap; a `waiting` one waits to be added. */
  addPending({ regionId, peerId, state, stores, confVersion, dependsOn: dependency }: RegionMeta): void {
    const { regions, raftLog } = this.#host;
    const isWaiting = state === 'waiting';
    const storeIds = isWaiting ? [] : (this.#firstRegion(regionId)?.storeIds ?? []);
    // The log may still have the entries of a replica that was removed from this store.
    if (isWaiting) raftLog.dropEntries(regionId);
    const persisted = stores.size === 0 ? undefined : peerIdsByStore(stores);
    const replica: PendingReplica = {
      regionId,
      peerId,
      agreement: new BootstrapAgreement(regions.store.storeId, peerId, storeIds, persisted),
      dependsOn: dependency,
      isWriting: false,
      problem: isWaiting ? WAITS_TO_BE_ADDED : '',
      role: isWaiting && confVersion > 0 ? 'removed' : 'waiting',
    };
    regions.addPending(replica);
    this.#advance(replica);
  }

  /** Handles the bootstrap broadcast of another store. */
  receive(message: BootstrapMessage): void {
    const { regions } = this.#host;
    const replica = regions.pending.get(message.regionId);
    if (replica !== undefined) {
      replica.agreement.receive(message.storeId, message.peerId, message.kept);
      if (replica.agreement.mustBeAdded) replica.problem = WAITS_TO_BE_ADDED;
      this.#advance(replica);
      return;
    }
    // The region runs here already, so tell the sender which peer ids it started with.
    const peer = regions.peers.get(message.regionId);
    if (peer === undefined || message.isStarted) return;
    if (!peer.region.stores.has(message.peerId)) this.#logUnknownPeer(message);
    this.#broadcastIds(peer.region, true);
  }

  tick(): void {
    if (++this.#ticks % BROADCAST_TICKS !== 1) return;
    for (const { regionId, agreement } of this.#host.regions.pending.values()) {
      if (agreement.mustBeAdded) continue;
      const { storeId, peerId, persisted } = agreement;
      const payload = { regionId, storeId, peerId, kept: persisted, isStarted: false };
      this.#host.broadcast({ kind: 'first-start', payload });
    }
  }

  /**
   * The reply to a request for which the store has no peer. It describes the first pending replica, if there is one.
   */
  notStartedReply(): Reply {
    const [replica] = this.#host.regions.pending.values();
    const problem = replica?.problem ?? '';
    // Another store may be able to serve the request.
    const isRetryable = true;
    const hint = problem === WAITS_TO_BE_ADDED ? 'Use another node' : DISK_LOST_HINT;
    if (problem !== '') return refused('NOKV_REFUSED', problem, { hint, isRetryable });
    const missing = replica?.agreement.missing ?? [];
    const message =
      missing.length === 0
        ? 'Cannot answer: the region is not running on this store'
        : `Cannot answer: the bootstrap is waiting for ${storeNames(missing)}`;
    return refused('NOKV_NOT_LEADER', message, { hint: START_HINT, isRetryable });
  }

  #firstRegion(id: number): InitialRegion | undefined {
    return this.#host.firstRegions.find(({ regionId }) => regionId === id);
  }

  /**
   * Logs each unknown peer id once. The sender may be unable to log the problem itself: if two stores have the same id,
   * the answer goes to the address of the other one.
   */
  #logUnknownPeer({ regionId, storeId, peerId }: BootstrapMessage): void {
    if (this.#unknownPeers.has(peerId) || this.#unknownPeers.size >= UNKNOWN_PEERS_MAX) return;
    this.#unknownPeers.add(peerId);
    const message = 'ignoring an unknown peer: its store has lost its disk, or two stores have the same id';
    this.#host.log.write('error', message, { region: regionId, store: storeId });
  }

  #broadcastIds({ regionId, peerId, stores, confVersion }: RegionMeta, isStarted: boolean): void {
    // After a configuration change the bootstrap is over for good. The empty set tells the receiver to wait until it is
    // added.
    const hasChanged = isStarted && confVersion !== BOOTSTRAP_CONF_VERSION;
    const kept = hasChanged ? new Map<number, number>() : peerIdsByStore(stores);
    const { storeId } = this.#host.regions.store;
    const payload = { regionId, storeId, peerId, kept, isStarted };
    this.#host.broadcast({ kind: 'first-start', payload });
  }

  /** Takes the next step of the agreement, unless the previous step is still being written. */
  #advance(replica: PendingReplica): void {
    if (replica.isWriting) return;
    const { regionId, peerId, agreement } = replica;
    const { regions, log } = this.#host;
    const step = agreement.next();
    if (step.kind === 'wait') return;
    if (step.kind === 'refused') {
      if (replica.problem !== '') return;
      replica.problem = DISK_LOST;
      replica.role = 'failed';
      log.write('error', 'store cannot rejoin its region', {
        region: regionId,
        message: DISK_LOST,
      });
      return;
    }
    replica.isWriting = true;
    const region =
      step.kind === 'keep'
        ? emptyRegion(regionId, peerId, step.ids)
        : bootstrappedRegion(regionId, peerId, step.ids, this.#firstRegion(regionId));
    this.#persist(region).then(
      () => {
        replica.isWriting = false;
        if (step.kind === 'keep') {
          agreement.markPersisted(step.ids);
          this.#broadcastIds(region, false);
          this.#advance(replica);
          return;
        }
        regions.removePending(regionId);
        this.#broadcastIds(region, true);
        regions.startPeer(region);
      },
      (error: unknown) => {
        replica.isWriting = false;
        if (hasCode(error, 'NOKV_CLOSED')) return;
        log.write('warn', 'cannot persist the bootstrap state', { message: String(error) });
      },
    );
  }

  /**
   * The cluster record is durable before the founding region serves. After a crash in between, the same ids give the
   * same record.
   */
  async #persist(region: RegionMeta): Promise<void> {
    const { regions, foundingRegion } = this.#host;
    if (region.state === 'live' && region.regionId === foundingRegion) {
      await regions.cluster.merge(newClusterRecord(identityOfFirstPeers(region.stores.keys())));
    }
    await regions.saveMetadata(region);
  }
}

const isBootstrapping = ({ problem, agreement }: PendingReplica): boolean => problem === '' && !agreement.mustBeAdded;

const peerIdsByStore = (stores: RegionMeta['stores']): Map<number, number> =>
  new Map([...stores].map(([peerId, storeId]) => [storeId, peerId]));

const storeNames = (ids: readonly number[]): string => `${ids.length === 1 ? 'store' : 'stores'} ${ids.join(', ')}`;

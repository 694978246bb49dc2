/**
 * A store runs the replicas of many regions on one engine and one Raft log, in one thread. This file is the store's
 * interface to its node:
 * it accepts requests and messages, ticks the components (store-components.ts), and stops them. raft-loop.ts has the
 * event loop.
 */

import { AssertionError, checksInvariants } from '../../base/assert.js';
import type { Env } from '../../base/env.js';
import { CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import type { Request, RpcResponse } from '../rpc/messages/calls.js';
import type { PeerMessage } from '../rpc/messages/peer.js';
import { activeSteering, evictionLeftMs } from '../rpc/messages/steering.js';
import type { StoreService } from '../rpc/services.js';
import type { AdminCommands } from './admin/admin-commands.js';
import { drainLeaders } from './admin/transfer-leader.js';
import type { AddressBook } from './cluster/address-book.js';
import type { WriteStall } from './fitness/write-stall.js';
import type { Bootstrap } from './lifecycle/bootstrap.js';
import type { Destroyer } from './lifecycle/destroy.js';
import type { LogSyncer } from './lifecycle/log-syncer.js';
import { receivePeerMessage } from './peer-messages.js';
import type { Peer } from './peer.js';
import type { StoreState } from './raft-loop.js';
import { WAITS_TO_BE_ADDED } from './region/bootstrap-agreement.js';
import { assertDisjoint } from './region/invariants.js';
import type { Regions } from './regions.js';
import { REJOIN_HINT } from './repair/corrupt-store.js';
import type { Repair } from './repair/repair.js';
import { refused, type Reply, STOPPING } from './responses.js';
import { StoreComponents, type StoreOptions, type StoreParts } from './store-components.js';

const RESTART_HINT = 'Check the disk and the log of the node, and start the node again';

export class Store implements StoreService {
  #onFailed: (reason: NokvError) => void = () => undefined;
  readonly options: StoreOptions;
  readonly regions: Regions;
  readonly addressBook: AddressBook;
  readonly bootstrap: Bootstrap;
  readonly syncer: LogSyncer;
  readonly repair: Repair;
  /** Counters for the metrics. */
  readonly counters = { turns: 0, records: 0, requests: 0 };
  /**
   * Resolves with the reason when the store has stopped for good. Its process should then exit, to be started again.
   */
  readonly failed = new Promise<NokvError>((resolve) => (this.#onFailed = resolve));
  readonly #env: Env;
  readonly #components: StoreComponents;
  #isStarted = false;
  #isClosed = false;
  #failure = '';

  /**
   * Loads the replicas in the engine. They take no part in Raft before `start`.
   * @throws CorruptionError if the Raft log does not match the metadata; NokvError NOKV_REFUSED if the configured
   * members are wrong
   */
  constructor(parts: StoreParts, options: StoreOptions) {
    const state: StoreState = {
      counters: this.counters,
      isClosed: () => this.#isClosed,
      isRunning: () => this.#isStarted && !this.#isClosed && this.#failure === '',
      stoppedReply: () => this.#stoppedReply(),
      fail: (error) => {
        this.#fail(error);
      },
    };
    const components = (this.#components = new StoreComponents(parts, options, state));
    this.options = options;
    this.#env = parts.env;
    this.regions = components.regions;
    this.addressBook = components.addressBook;
    this.bootstrap = components.bootstrap;
    this.syncer = components.syncer;
    this.repair = components.repair;
  }

  /** Starts the ticks and the Raft loop. */
  start(): void {
    this.#isStarted = true;
    this.#scheduleTick();
    this.#components.loop.wake();
  }

  /** The error that has stopped the store until its next start. Empty while the store runs. */
  get failure(): string {
    return this.#failure;
  }

  get clusterId(): string {
    return this.regions.store.clusterId;
  }

  onStoreConnected(storeId: number, address: string): void {
    this.#components.clocks.onStoreConnected(storeId);
    if (address !== '') this.addressBook.learn(storeId, address);
    // The replicas of a restarted store all campaign unless their leaders reach them within an election timeout.
    this.#components.transport.hurry?.(storeId);
  }

  get admin(): AdminCommands {
    return this.#components.admin;
  }

  get destroyer(): Destroyer {
    return this.#components.destroyer;
  }

  get peers(): Iterable<Peer> {
    return this.regions.peers.values();
  }

  /**
   * Why the store temporarily cannot write, such as a full disk. Empty if it can. The store recovers without a restart.
   */
  get trouble(): string {
    return this.#components.stall.reason;
  }

  /**
   * The state of a pending replica that fails the health check, or ''. A replica that waits to be added is only a
   * placeholder, which stays for as long as its region lives on other stores. It counts only in a store that has no
   * replica, and has given none away.
   */
  get pendingStatus(): string {
    const pending = [...this.regions.pending.values()];
    const isUnused = this.regions.peers.size === 0 && pending.every(({ role }) => role !== 'removed');
    const replica = pending.find(({ problem }) => isUnused || problem !== WAITS_TO_BE_ADDED);
    return replica === undefined ? '' : `${replica.role}: ${replica.problem}`;
  }

  receive(fromStore: number, notes: readonly PeerMessage[]): void {
    // The connection of a store that was just banned may stay open for another second.
    if (this.#isClosed || this.regions.cluster.record.bannedStores.includes(fromStore)) return;
    this.#components.hibernation.recordMessageFrom(fromStore);
    for (const message of notes) receivePeerMessage(this.#components, fromStore, message);
    this.#components.loop.wake();
  }

  handle(request: Request, isGone: () => boolean): Promise<RpcResponse> {
    this.counters.requests++;
    return this.#components.router.handle(request, isGone);
  }

  #stoppedReply(): Reply | undefined {
    if (this.#isClosed) return STOPPING;
    if (this.#failure === '') return undefined;
    return refused('NOKV_READ_ONLY', this.#failure, { isRetryable: true });
  }

  /** Transfers the leadership of all regions to other stores, before a graceful shutdown. */
  handOver(): Promise<void> {
    return drainLeaders({
      clock: this.#env.clock,
      times: this.options.times,
      leading: () => {
        if (this.#failure !== '' || this.#isClosed) return [];
        return [...this.peers].filter((peer) => peer.isLeader && this.#reachesOtherReplica(peer));
      },
      wake: (peers) => {
        for (const peer of peers) this.#components.loop.wakeFor(peer);
      },
    });
  }

  #reachesOtherReplica(peer: Peer): boolean {
    return [...peer.region.stores.values()].some((id) => this.addressBook.isConnected(id));
  }

  #scheduleTick(): void {
    this.regions.slow.thread.tick(this.options.times.tickMs);
    this.#env.clock.setTimer(this.options.times.tickMs, () => {
      if (this.#isClosed) return;
      this.#scheduleTick();
      this.#tick();
    });
  }

  #tick(): void {
    const { applier, destroyer, sender, receiver, stall, hibernation } = this.#components;
    const { clocks, db, handover, loop, merges, orphanedData, truncator } = this.#components;
    this.#components.awakeClock.tick();
    if (checksInvariants(this.#env)) this.#checkInvariants();
    if (this.#failure !== '') return;
    this.addressBook.ban(this.regions.cluster.record.bannedStores);
    applier.flush();
    destroyer.tick();
    this.bootstrap.tick();
    sender.tick();
    receiver.tick();
    checkSelf(this.regions, this.syncer, stall, db.db.parts.background().lastingFailure);
    if (this.#failure !== '') return;
    hibernation.tick();
    clocks.tick();
    handover.tick();
    const nowMs = this.#env.clock.monotonicMs();
    for (const peer of this.peers) if (!loop.isPaused(peer)) this.#tickPeer(peer, nowMs);
    merges.tick();
    this.repair.tick();
    orphanedData.tick();
    this.#components.compaction.tick();
    this.regions.requestIds.expire(this.#env.clock.monotonicMs());
    this.#runMaintenance();
    loop.wakeAfter(truncator.truncate(this.peers));
    loop.wake();
  }

  #tickPeer(peer: Peer, nowMs: number): void {
    const { truncator, stall, handover, hibernation, destroyer, loop } = this.#components;
    truncator.evictFinished(peer);
    // A Raft core that could not read its log has lost its state, and only a restart rebuilds it.
    if (peer.problem !== '' && hasCode(peer.node.failure, 'NOKV_IO')) this.#fail(peer.node.failure);
    handover.visit(peer);
    peer.traffic.tick(nowMs);
    if (hibernation.shouldSkipTick(peer)) return;
    hibernation.wakeSilentLeader(peer);
    destroyer.checkStalePeer(peer);
    peer.tick(stall.preventsElections ? Infinity : handover.electionDelayOf(peer));
    if (peer.hasWork) loop.markDue(peer);
  }

  /** Runs the costly assertions. A failure stops the store, as it does when a cheap assertion fails in an iteration. */
  #checkInvariants(): void {
    const all = Array.from(this.peers, (peer) => peer.region);
    try {
      assertDisjoint(all.filter(({ state }) => state === 'live'));
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Lets leaders advance configuration changes and safe points, reports to PD, and passes the garbage collection limit
   * to the engine.
   */
  #runMaintenance(): void {
    const { admin, db } = this.#components;
    this.regions.floor.tick(this.regions.timestamps?.safePoints.safePoint ?? 0);
    let fingerprint = 0;
    for (const peer of this.peers) {
      if (!peer.isLeader) continue;
      admin.tick(peer);
      peer.maintenance.tick();
      fingerprint += peer.term + peer.region.confVersion;
    }
    this.regions.timestamps?.tick(() => admin.nodeStatus(), fingerprint);
    const version = this.regions.gcSafePoint;
    if (version > 0) db.keepHistoryFrom({ version, wallMs: wallMsOf(version) });
  }

  /** Stops the store until its next start, because the state of the disk is unknown or an invariant is broken. */
  #fail(error: unknown): void {
    if (this.#isClosed || this.#failure !== '') return;
    // The name of a failed assertion stays in the text, so that a reader can tell a bug from a disk error.
    const isPlain = error instanceof Error && !(error instanceof AssertionError);
    const message = isPlain ? error.message : String(error);
    this.#failure = `Cannot go on until the node is started again: ${message}`;
    if (error instanceof CorruptionError) {
      this.#failure = `Cannot go on: ${message}. ${REJOIN_HINT}`;
      this.regions.alarms.raise('corrupt-store', message);
    }
    const code = hasCode(error, 'NOKV_CORRUPTION') ? 'NOKV_CORRUPTION' : 'NOKV_READ_ONLY';
    this.#stop(new NokvError(code, this.#failure, { cause: error, hint: RESTART_HINT }), message);
  }

  /** Stops the store for good, because it has learned that the cluster does not admit it. */
  stopRefused(reason: NokvError): void {
    if (this.#isClosed || this.#failure !== '') return;
    this.#failure = reason.message;
    this.#stop(reason, reason.message);
  }

  #stop(reason: NokvError, message: string): void {
    this.#env.log.write('error', 'store stopped', { message });
    this.#onFailed(reason);
    this.#components.compaction.stop('the store has failed');
    this.#components.orphanedData.values.stop();
    this.#components.applier.stop();
    for (const peer of this.peers) peer.close();
  }

  /** Resolves when all background work has ended. Call it after `close`. */
  async idle(): Promise<void> {
    const { truncator, applier, receiver, orphanedData, sender } = this.#components;
    const isBusy = (): boolean =>
      this.syncer.isSyncing || truncator.isBusy || !applier.isIdle || receiver.isInstalling || orphanedData.isClearing;
    while (isBusy()) await this.#env.clock.nextTurn();
    await receiver.close();
    await this.repair.idle();
    await this.regions.floor.saving;
    await sender.close();
  }

  /** Stops the store and answers all waiting requests. The engine and the Raft log stay open. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.syncer.close();
    this.#components.compaction.stop('the store is shutting down');
    this.#components.orphanedData.values.stop();
    // Offline tools read only the engine, which should have the writes that this store has answered.
    this.#components.applier.flush();
    this.#components.applier.stop();
    for (const peer of this.peers) peer.close();
  }
}

/**
 * Measures a store at every tick, raises the alarms of its disk, and passes the results to fitness.ts. `jobFailure` is
 * the error with which its flushes or compactions keep failing.
 */
function checkSelf(
  { alarms, clocks, cluster, fitness, space, timestamps }: Regions,
  syncer: LogSyncer,
  stall: WriteStall,
  jobFailure: Error | undefined,
): void {
  syncer.checkHung();
  stall.tick(alarms);
  space.tick();
  // A quota refuses writes although the file system reports free space.
  const isFull = space.isFull || stall.isOutOfSpace;
  if (isFull) alarms.raise('disk-full', space.isFull ? space.description : stall.reason);
  else alarms.clear('disk-full');
  // A store that is full or stalled has an alarm that names the cause already.
  if (jobFailure === undefined || isFull || stall.reason !== '') alarms.clear('background-failed');
  else alarms.raise('background-failed', jobFailure.message);
  const { steering } = cluster.record;
  const active = steering && activeSteering(steering, clocks.confirmedWallMs);
  const vitals = {
    // A brimful store that took over would depose the leader, and then fail to store its own vote.
    isStalled: stall.reason !== '' || stall.cannotOpenFiles || space.isBrimful,
    isFull,
    isEvicted: evictionLeftMs(active, cluster.store.storeId) > 0,
    spareBytes: isFull ? 0 : space.spareBytes,
    syncs: syncer.recent,
    pdSilentMs: timestamps?.silentMs ?? 0,
    hasReachedPd: (timestamps?.latest ?? 0) > 0,
  };
  fitness.tick(vitals, alarms);
}

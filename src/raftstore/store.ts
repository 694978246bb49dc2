/**
 * A store runs the replicas of many regions on one engine and one Raft log, in one thread. This file is its event loop.
 *
 * Client requests (request-router.ts), peer messages and ticks only queue work on a peer and mark the peer as due. The store then runs
 * a turn, which batches everything that has arrived since the previous turn:
 *
 * 1. Each due peer proposes its queued writes, and issues one ReadIndex for all its queued reads.
 * 2. The store takes each peer's Ready. It sends the Raft messages, and collects the log entries of all peers in one log record.
 * 3. The store writes that record and starts a sync (lifecycle/log-syncer.ts).
 * 4. The applier writes the committed entries of all peers to the engine as one batch (applier.ts), concurrently with later turns.
 *
 * A peer acknowledges a vote or an entry only after its record is synced, and applies an entry only when it is durable in the local log.
 */
import { AssertionError, INVARIANTS } from '../base/assert.js';
import type { Env } from '../base/env.js';
import { CorruptionError, hasCode, NokvError } from '../base/errors.js';
import { FAMILY_SYSTEM } from '../engine/key.js';
import { type ClusterDb, INCOMING_DIRECTORY } from '../engine/region/cluster-db.js';
import type { Request, RpcResponse } from '../rpc/messages/calls.js';
import { bannedError } from '../rpc/messages/cluster-record.js';
import type { Pd } from '../rpc/messages/pd.js';
import type { PeerMessage, RaftEnvelope } from '../rpc/messages/peer.js';
import type { StoreService, Transport } from '../rpc/services.js';
import { hostOf } from '../rpc/address.js';
import {
  HardState,
  isLocalTarget,
  LOCAL_APPEND_THREAD,
  type Message,
  MSG_APP,
  MSG_HEARTBEAT,
  MSG_SNAP,
  MSG_TIMEOUT_NOW,
} from '../raft/core/index.js';
import type { RaftLog } from '../raft/log/raft-log.js';
import { AdminCommands } from './admin/admin-commands.js';
import { FollowerActivity } from './admin/follower-activity.js';
import { Merges } from './admin/merge.js';
import { drainLeaders } from './admin/transfer-leader.js';
import { Applier } from './applier.js';
import { StoredChanges } from './changefeed/stored-changes.js';
import { AddressBook } from './cluster/address-book.js';
import type { ClusterState } from './cluster/cluster-state.js';
import type { Evaluators } from './execute/evaluator.js';
import { DiskSpace } from './fitness/disk-space.js';
import { Fitness } from './fitness/fitness.js';
import { Handover } from './fitness/handover.js';
import { checkSelf } from './fitness/self-check.js';
import { DISK_SILENT, WriteStall } from './fitness/write-stall.js';
import { Bootstrap, type BootstrapHost } from './lifecycle/bootstrap.js';
import { Destroyer } from './lifecycle/destroy.js';
import { Hibernation } from './lifecycle/hibernate.js';
import { Joiner } from './lifecycle/join.js';
import { type LogLimits, LogBudget, logLimitsFor } from './lifecycle/log-budget.js';
import { LogSyncer } from './lifecycle/log-syncer.js';
import { LogTruncator } from './lifecycle/log-truncation.js';
import { OrphanedDataCleaner } from './lifecycle/orphaned-data.js';
import type { Peer, RaftTimes } from './peer.js';
import { Recovery } from './recovery/recovery.js';
import { assertDisjoint } from './region/invariants.js';
import { decodeRegionMeta } from './region/metadata.js';
import { regionKey } from './region/store-rows.js';
import { wallMsOf } from './region/timestamp.js';
import { Regions } from './regions.js';
import { LostLogDetector } from './repair/lost-log.js';
import { REJOIN_HINT } from './repair/corrupt-store.js';
import { Repair } from './repair/repair.js';
import { RequestRouter } from './request-router.js';
import { refused, type Reply, STOPPING } from './responses.js';
import { SnapshotInstaller } from './snapshot/install.js';
import { SnapshotReceiver } from './snapshot/receive.js';
import { SnapshotSender } from './snapshot/send.js';
import { StoreSizes } from './status/store-sizes.js';
import { ClockExchange, storedTimeOffset } from './time/clock-exchange.js';
import { NodeClocks } from './time/node-clocks.js';
import { StoreTimestamps } from './time/store-timestamps.js';
import { SafePointFloor } from './txn/safe-point-floor.js';
import { RequestIds } from './write/request-ids.js';

export interface StoreOptions {
  /** If empty, the store uses the cluster id in its workdir. */
  readonly clusterId: string;
  readonly storeId: number;
  /** The configured addresses of all stores, including this one, by store id. */
  readonly addresses: ReadonlyMap<number, string>;
  /** The name of the machine, for replica placement. Defaults to the host of the store's address. */
  readonly host?: string | undefined;
  readonly times: RaftTimes;
  readonly limits?: LogLimits | undefined;
  /** The bytes of Raft snapshots that the store sends per second at most. Default: 100 MiB. */
  readonly snapshotRate?: number | undefined;
  /** The PD client. A cluster with several regions needs PD for its timestamps. */
  readonly pd?: Pd | undefined;
  /** The code behind `execute` calls. A store refuses a call whose evaluator it lacks. */
  readonly evaluators?: Evaluators | undefined;
}

/** What `openStore` has opened for the store. The caller remains the owner of the engine and the Raft log. */
export interface StoreParts extends Pick<BootstrapHost, 'firstRegions' | 'foundingRegion'> {
  readonly env: Env;
  readonly db: ClusterDb;
  readonly log: RaftLog;
  readonly transport: Transport;
  readonly cluster: ClusterState;
}

const RESTART_HINT = 'Check the disk and the log of the node, and start the node again';
/** Message types that only a leader sends, and only to peers that it counts as part of its group. */
const LEADER_MESSAGES: readonly number[] = [MSG_APP, MSG_HEARTBEAT, MSG_SNAP];
/** Handling a Ready can produce the next one. This limit per peer and turn keeps one peer from starving the others. */
const READYS_MAX = 8;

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
  /** Resolves with the reason when the store has stopped for good. Its process should then exit, to be started again. */
  readonly failed = new Promise<NokvError>((resolve) => (this.#onFailed = resolve));
  readonly #env: Env;
  readonly #db: ClusterDb;
  readonly #log: RaftLog;
  readonly #transport: Transport;
  readonly #sizes: StoreSizes;
  readonly #joiner: Joiner;
  readonly #destroyer: Destroyer;
  readonly #orphanedData: OrphanedDataCleaner;
  readonly #admin: AdminCommands;
  readonly #activity: FollowerActivity;
  readonly #truncator: LogTruncator;
  readonly #applier: Applier;
  readonly #sender: SnapshotSender;
  readonly #receiver: SnapshotReceiver;
  readonly #installer: SnapshotInstaller;
  readonly #merges: Merges;
  readonly #hibernation: Hibernation;
  readonly #clocks: ClockExchange;
  readonly #recovery: Recovery;
  readonly #router: RequestRouter;
  readonly #lostLog = new LostLogDetector();
  readonly #stall: WriteStall;
  readonly #handover: Handover;
  /** The peers that the next turn processes. */
  #due = new Set<Peer>();
  #isTurnScheduled = false;
  #isClosed = false;
  #failure = '';

  /**
   * Loads the replicas in the engine and starts to tick.
   * @throws CorruptionError if the Raft log does not match the metadata; NokvError NOKV_REFUSED if the configured members are wrong
   */
  constructor(parts: StoreParts, options: StoreOptions) {
    const { env, db, log, transport } = parts;
    const { clock } = env;
    const { times } = options;
    this.options = options;
    this.#env = env;
    this.#db = db;
    this.#log = log;
    this.#transport = transport;
    this.#sizes = new StoreSizes(env, db);
    const book = (this.addressBook = new AddressBook(
      transport,
      options.storeId,
      options.addresses,
    ));
    const regions = (this.regions = this.#newRegions(parts.cluster));

    const broadcast = (message: PeerMessage): void => {
      for (const storeId of book.others) transport.send(storeId, message);
    };
    const isInstalling = (): boolean => this.#installer.isBusy || this.#recovery.isRebuilding;
    this.#orphanedData = new OrphanedDataCleaner({ db, log: env.log, regions, isInstalling });
    this.bootstrap = new Bootstrap({ ...parts, log: env.log, raftLog: log, regions, broadcast });
    const joiner = (this.#joiner = new Joiner(env.random, regions, this.bootstrap));
    const destroyer = (this.#destroyer = this.#newDestroyer(broadcast));
    this.#loadReplicas();

    this.#clocks = new ClockExchange({ env, db, regions, book, transport });
    this.#activity = new FollowerActivity(times.electionTicks);
    this.#admin = this.#newAdmin();
    // A repair snapshot lowers the applied index and replaces the peer, possibly while a truncation waits for its sync.
    this.#truncator = new LogTruncator(db, log, regions.logShare, (peer) =>
      this.#installer.isInstallingFor(peer) || !regions.isCurrent(peer)
        ? 0
        : Math.min(this.#sender.catchUps.truncationLimitOf(peer), this.#receiver.indexFor(peer)),
    );
    this.#sender = new SnapshotSender({ env, db, transport, regions, options });
    this.#installer = this.#newInstaller();
    this.#receiver = new SnapshotReceiver({
      env,
      transport,
      directory: env.fs.join(db.db.workdir, INCOMING_DIRECTORY),
      installer: this.#installer,
      space: regions.space,
      floor: regions.floor,
    });
    this.#hibernation = new Hibernation({ clock, times, transport, floor: regions.floor });
    this.#merges = new Merges({ clock, regions, joiner, destroyer, book, transport });
    this.#applier = this.#newApplier();
    this.syncer = this.#newSyncer();
    this.#stall = this.#newStall();
    this.#handover = new Handover({
      env,
      times,
      fitness: regions.fitness,
      activity: this.#activity,
    });
    this.repair = this.#newRepair();
    this.#recovery = this.#newRecovery();
    this.#router = this.#newRouter();
    this.#scheduleTick();
  }

  #newRegions(cluster: ClusterState): Regions {
    const [env, db] = [this.#env, this.#db];
    const { storeId, times, pd, limits = logLimitsFor(env.host.memory) } = this.options;
    const [log, transport, logShare] = [this.#log, this.#transport, new LogBudget(limits)];
    const fitness = new Fitness({
      clock: env.clock,
      transport,
      others: () => this.addressBook.others,
    });
    const sizes = this.#sizes;
    const space = new DiskSpace({ storeId, db, log, logShare, fitness, transport, sizes });
    return new Regions({
      env,
      db,
      log,
      cluster,
      times,
      timestamps: pd === undefined ? undefined : new StoreTimestamps(pd, env.clock),
      requestIds: new RequestIds(env),
      evaluators: this.options.evaluators,
      logShare,
      fitness,
      space,
      stalledReply: () => this.#stall.writeReply,
      stored: new StoredChanges(db, env.clock),
      floor: new SafePointFloor({ env, db, cluster }),
      clocks: new NodeClocks(env.clock, storeId, storedTimeOffset(db)),
      createSnapshot: (leader, to) =>
        space.maySendSnapshot(leader.region, leader.storeOf(to))
          ? this.#sender.offer(leader, to)
          : undefined,
      onWork: (peer) => {
        this.#wakeFor(peer);
      },
    });
  }

  #newDestroyer(broadcast: (message: PeerMessage) => void): Destroyer {
    return new Destroyer({
      env: this.#env,
      times: this.options.times,
      raftLog: this.#log,
      regions: this.regions,
      bootstrap: this.bootstrap,
      orphanedData: this.#orphanedData,
      drained: (peer) => this.#drained(peer),
      send: (storeId, message) => {
        this.#transport.send(storeId, message);
      },
      broadcast,
    });
  }

  /** Resumes each replica in the state that its stored metadata records. */
  #loadReplicas(): void {
    for (const regionId of this.regions.store.regions) {
      const bytes = this.#db.reader.get(FAMILY_SYSTEM, regionKey(regionId), 1);
      const file = `${this.#db.db.workdir} (row of region ${regionId})`;
      if (bytes === undefined)
        throw new CorruptionError('region metadata is missing', { file, offset: 0 });
      const region = decodeRegionMeta(bytes, file);
      this.bootstrap.checkMembers(region);
      if (region.state === 'live') this.regions.startPeer(region);
      else if (region.state === 'gone') this.#destroyer.resume(region);
      else this.bootstrap.addPending(region);
    }
    for (const peer of this.peers) this.addressBook.fill(peer.region.addresses);
  }

  #newAdmin(): AdminCommands {
    const { options, regions, addressBook } = this;
    const { clock } = this.#env;
    return new AdminCommands({
      clock,
      times: options.times,
      activity: this.#activity,
      nodeClock: () => this.#clocks.status,
      regions,
      joiner: this.#joiner,
      book: addressBook,
      transport: this.#transport,
      sizes: this.#sizes,
      host: options.host ?? hostOf(addressBook.addressOf(options.storeId)),
      nowMs: () => clock.monotonicMs(),
      trouble: () => this.trouble,
    });
  }

  #newApplier(): Applier {
    return new Applier({
      clock: this.#env.clock,
      log: this.#env.log,
      db: this.#db,
      failpoints: this.#env.failpoints,
      position: () => this.#log.position,
      waitingPeer: (regionId) => this.regions.waitingPeer(regionId),
      peerOf: (regionId) => this.regions.peers.get(regionId),
      onMerged: (source) => {
        this.#destroyer.destroyMerged(source, true);
      },
      onSplit: (region, parent) => {
        this.#wakeFor(this.regions.createFromSplit(region, parent));
      },
      onApplied: (peer, message) => {
        if (peer.region.state === 'gone') {
          this.#destroyer.destroyRemoved(peer);
          return;
        }
        this.addressBook.fill(peer.region.addresses);
        this.#respond(peer, message.responses);
        if (peer.region.dependsOn !== undefined) this.#merges.report(peer);
        this.#wake();
      },
      onUnreadable: (peer, error) => {
        this.repair.onFailedRequest(peer, error);
      },
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newInstaller(): SnapshotInstaller {
    return new SnapshotInstaller({
      failpoints: this.#env.failpoints,
      db: this.#db,
      regions: this.regions,
      destroyer: this.#destroyer,
      orphanedData: this.#orphanedData,
      isRunning: () => !this.#isClosed && this.#failure === '',
      isRebuilding: () => this.#recovery.isRebuilding,
      drained: (peer) => this.#drained(peer),
      pieceWaitOf: (peer) => this.#applier.pieceWaitOf(peer),
      skipUnreadable: (peer, snapshot) => {
        this.#applier.skipUnreadable(peer, snapshot);
      },
      onVerified: (snapshot, origin, files) => {
        this.repair.proofs.add(snapshot, origin, files);
      },
      onEnd: () => {
        for (const peer of this.peers) this.addressBook.fill(peer.region.addresses);
        this.#wake();
      },
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newSyncer(): LogSyncer {
    return new LogSyncer({
      clock: this.#env.clock,
      log: this.#log,
      respond: (peer, responses) => {
        this.#respond(peer, responses);
      },
      wake: () => {
        this.#wake();
      },
      onFailure: (error) => {
        this.#fail(error);
      },
      onHung: (ms) => {
        this.#env.log.write('warn', DISK_SILENT, { ms });
      },
    });
  }

  #newStall(): WriteStall {
    return new WriteStall({
      env: this.#env,
      isSyncHung: () => this.syncer.isHung,
      isRotating: () => this.#truncator.isRotating,
      placeError: () => this.#log.checkPlace(),
      applyError: () => this.#applier.stuckBy,
      engineFailure: () => this.#db.db.parts.failure(),
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newRepair(): Repair {
    return new Repair({
      ...{ env: this.#env, db: this.#db, regions: this.regions },
      ...{ transport: this.#transport, sender: this.#sender, installer: this.#installer },
      send: (leader, message) => {
        this.#send(leader, message);
      },
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newRecovery(): Recovery {
    return new Recovery({
      ...{ env: this.#env, db: this.#db, log: this.#log, regions: this.regions },
      ...{ book: this.addressBook, destroyer: this.#destroyer, orphanedData: this.#orphanedData },
      stoppedReply: () => this.#stoppedReply(),
      isBusy: () => this.#installer.isBusy || this.#truncator.isRotating,
      drained: (peer) => this.#drained(peer),
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newRouter(): RequestRouter {
    return new RequestRouter({
      clock: this.#env.clock,
      db: this.#db,
      transport: this.#transport,
      regions: this.regions,
      book: this.addressBook,
      bootstrap: this.bootstrap,
      admin: this.#admin,
      clockExchange: this.#clocks,
      installer: this.#installer,
      repair: this.repair,
      recovery: this.#recovery,
      stoppedReply: () => this.#stoppedReply(),
      blockedReply: () => this.#stall.blockedReply,
      onUnopenedFile: (path) => {
        this.#stall.onUnopenedFile(path);
      },
    });
  }

  /** The error that has stopped the store until its next start. Empty while the store runs. */
  get failure(): string {
    return this.#failure;
  }

  get clusterId(): string {
    return this.regions.store.clusterId;
  }

  onStoreConnected(storeId: number, address: string): void {
    this.#clocks.onStoreConnected(storeId);
    if (address !== '') this.addressBook.learn(storeId, address);
  }

  get admin(): AdminCommands {
    return this.#admin;
  }

  get destroyer(): Destroyer {
    return this.#destroyer;
  }

  get peers(): Iterable<Peer> {
    return this.regions.peers.values();
  }

  /** Why the store temporarily cannot write, such as a full disk. Empty if it can. The store recovers without a restart. */
  get trouble(): string {
    return this.#stall.reason;
  }

  /** The state of the first pending replica, for the health check. Empty if no replica is pending. */
  get pendingStatus(): string {
    const [waiting] = this.regions.pending.values();
    return waiting === undefined ? '' : `${waiting.role}: ${waiting.problem}`;
  }

  receive(fromStore: number, notes: readonly PeerMessage[]): void {
    // The connection of a store that was just banned may stay open for another second.
    if (this.#isClosed || this.regions.cluster.record.bannedStores.includes(fromStore)) return;
    this.#hibernation.recordMessageFrom(fromStore);
    for (const message of notes) this.#receiveOne(fromStore, message);
    this.#wake();
  }

  #receiveOne(fromStore: number, message: PeerMessage): void {
    switch (message.kind) {
      case 'raft':
        this.#stepFrom(fromStore, message.envelope);
        return;
      case 'first-start':
        this.bootstrap.receive(message.note);
        return;
      case 'pull':
        this.#sender.pull(fromStore, message.note);
        return;
      case 'piece':
        this.#receiver.receiveChunk(fromStore, message.note);
        return;
      case 'removal':
        this.#destroyer.receive(fromStore, message.note);
        return;
      case 'repair':
        this.repair.receive(fromStore, message.note);
        return;
      case 'rest':
        this.#hibernation.receive(
          fromStore,
          message.note,
          this.regions.peers.get(message.note.regionId),
        );
        return;
      case 'identity': // The node's IdentitySearch has handled it.
        return;
      case 'fitness':
        this.regions.fitness.receive(fromStore, message.note);
        return;
      case 'clock':
        this.#clocks.receive(fromStore, message.note);
        return;
      case 'merge':
        this.#merges.receive(fromStore, message.note);
    }
  }

  #stepFrom(fromStore: number, { regionId, memberVersion, message }: RaftEnvelope): void {
    const peer =
      this.regions.peers.get(regionId) ??
      this.#joiner.createUninitializedPeer(regionId, message.to);
    // Drop messages to an earlier replica on this store. Messages from a removed peer fail the check of the sender below.
    if (peer?.region.peerId !== message.to) return;
    // The sender may have joined through a configuration change that this replica has not applied yet.
    if (memberVersion > peer.region.memberVersion) peer.rememberPeerStore(message.from, fromStore);
    if (peer.storeOf(message.from) !== fromStore) return;
    if (LEADER_MESSAGES.includes(message.type)) peer.recordLeaderContact();
    if (this.#isPaused(peer)) return;
    if (message.type === MSG_SNAP) {
      if (!peer.isLeader) this.#receiver.receiveOffer(fromStore, peer, message);
      return;
    }
    const loss = this.#lostLog.inspect(peer, message);
    if (loss !== '') {
      this.#destroyer.destroyLost(peer, loss);
      return;
    }
    if (
      message.entries.length > 0 &&
      (this.#stall.isLogFailing || !this.regions.space.takesEntries(peer.region))
    )
      return;
    if (message.type === MSG_TIMEOUT_NOW && this.#stall.preventsElections) return;
    this.#due.add(peer);
    this.#activity.receive(peer, message);
    peer.step(message);
  }

  handle(request: Request, isGone: () => boolean): Promise<RpcResponse> {
    this.counters.requests++;
    return this.#router.handle(request, isGone);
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
        for (const peer of peers) this.#wakeFor(peer);
      },
    });
  }

  #reachesOtherReplica(peer: Peer): boolean {
    return [...peer.region.stores.values()].some((id) => this.addressBook.isConnected(id));
  }

  #wakeFor(peer: Peer): void {
    this.#due.add(peer);
    this.#wake();
  }

  /** Schedules a turn for the next iteration of the event loop, unless one is scheduled already. */
  #wake(): void {
    if (this.#isTurnScheduled || this.#isClosed) return;
    this.#isTurnScheduled = true;
    void this.#env.clock.nextTurn().then(() => {
      this.#isTurnScheduled = false;
      this.#turn();
    });
  }

  #turn(): void {
    if (this.#isClosed || this.#failure !== '' || this.#truncator.isRotating) return;
    this.counters.turns++;
    const due = this.#due;
    this.#due = new Set();
    try {
      for (const peer of due) this.#turnOf(peer);
      if (this.#log.hasRecord) this.counters.records++;
      this.#stall.writeRecord(this.#log);
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.syncer.sync();
    this.#applier.kick();
    if (this.#truncator.mustRotate) this.#background(this.#truncator.rotate());
  }

  #turnOf(peer: Peer): void {
    if (!this.#isActive(peer)) return;
    peer.propose();
    const { node } = peer;
    if (peer.problem !== '') return;
    for (let i = 0; node.hasReady(); i++) {
      if (i === READYS_MAX) {
        this.#due.add(peer);
        this.#wake();
        return;
      }
      const ready = peer.takeReady();
      // No client waits for a follower's apply. While entries keep arriving, it applies them in fewer and larger batches.
      const mayWait = !peer.isLeader && ready.entries.length > 0;
      for (const message of ready.messages) this.#dispatch(peer, message, mayWait);
      if (ready.readStates.length > 0) peer.onReadStates(ready.readStates);
    }
  }

  /** False if the peer has been destroyed or replaced, or is paused. */
  #isActive(peer: Peer): boolean {
    return !this.#isPaused(peer) && this.regions.isCurrent(peer);
  }

  /** A paused peer gets no ticks, messages or turns. */
  #isPaused(peer: Peer): boolean {
    return this.#installer.isInstallingFor(peer) || this.regions.isFrozen(peer);
  }

  /** Resolves when the applier has no more entries of the peer, or the store has closed. */
  async #drained(peer: Peer): Promise<void> {
    this.#applier.drain(peer);
    while (this.#applier.hasWorkFor(peer) && !this.#isClosed) await this.#env.clock.nextTurn();
  }

  #dispatch(peer: Peer, message: Message, mayApplyLater: boolean): void {
    if (message.to === LOCAL_APPEND_THREAD) this.#append(peer, message);
    else if (isLocalTarget(message.to)) this.#applier.add(peer, message, mayApplyLater);
    else this.#send(peer, message);
  }

  #send(peer: Peer, message: Message): void {
    const { regionId, rangeVersion, memberVersion } = peer.region;
    const storeId = peer.storeOf(message.to);
    if (storeId === 0) return;
    if (message.type === MSG_SNAP) this.#sender.sentTo(peer, message.to);
    const envelope = { regionId, rangeVersion, memberVersion, message };
    this.#transport.send(storeId, { kind: 'raft', envelope });
  }

  /** Adds entries and hard state to the log record of this turn. The responses wait until that record is synced. */
  #append(peer: Peer, message: Message): void {
    const { log } = peer;
    const { entries, term, vote, commit, responses } = message;
    const hardState = term + vote + commit === 0 ? undefined : new HardState(term, vote, commit);
    const isVoteNew =
      hardState !== undefined && (term !== log.hardState.term || vote !== log.hardState.vote);
    if (entries.length > 0 || hardState !== undefined) {
      this.#log.append(peer.regionId, entries, hardState);
      peer.onAppended(entries);
    }
    this.syncer.expect(peer, responses, entries.length > 0 || isVoteNew);
  }

  #respond(peer: Peer, responses: readonly Message[]): void {
    if (!this.#isActive(peer)) return;
    this.#due.add(peer);
    for (const message of responses) {
      if (message.to === peer.region.peerId) peer.step(message);
      else this.#send(peer, message);
    }
  }

  #scheduleTick(): void {
    this.#env.clock.setTimer(this.options.times.tickMs, () => {
      if (this.#isClosed) return;
      this.#scheduleTick();
      this.#tick();
    });
  }

  #tick(): void {
    if (INVARIANTS || this.#env.simulation !== undefined) this.#checkInvariants();
    if (this.#failure !== '') return;
    this.addressBook.ban(this.regions.cluster.record.bannedStores);
    this.#applier.flush();
    this.#destroyer.tick();
    this.bootstrap.tick();
    this.#sender.tick();
    this.#receiver.tick();
    checkSelf(this.regions, this.syncer, this.#stall);
    if (this.#failure !== '') return;
    this.#hibernation.tick();
    this.#clocks.tick();
    this.#handover.tick();
    for (const peer of this.peers) if (!this.#isPaused(peer)) this.#tickPeer(peer);
    this.#merges.tick();
    this.repair.tick();
    this.#orphanedData.tick();
    this.regions.requestIds.expire(this.#env.clock.monotonicMs());
    this.#runMaintenance();
    this.#background(this.#truncator.truncate(this.peers));
    this.#wake();
  }

  #tickPeer(peer: Peer): void {
    this.#truncator.evictFinished(peer);
    if (this.#stall.isBlocked) {
      peer.giveUpLeadership();
      return;
    }
    // A Raft core that could not read its log has lost its state, and only a restart rebuilds it.
    if (peer.problem !== '' && hasCode(peer.node.failure, 'NOKV_IO')) this.#fail(peer.node.failure);
    this.#handover.visit(peer);
    if (this.#hibernation.shouldSkipTick(peer)) return;
    this.#destroyer.checkStalePeer(peer);
    peer.tick(this.#stall.preventsElections ? Infinity : this.#handover.electionDelayOf(peer));
    if (peer.hasWork) this.#due.add(peer);
  }

  /** Runs the costly assertions. A failure stops the store, as it does when a cheap assertion fails in a turn. */
  #checkInvariants(): void {
    const all = Array.from(this.peers, (peer) => peer.region);
    try {
      assertDisjoint(all.filter(({ state }) => state === 'live'));
    } catch (error) {
      this.#fail(error);
    }
  }

  /**
   * Lets leaders advance configuration changes and safe points, reports to PD, and passes the garbage collection limit to the
   * engine.
   */
  #runMaintenance(): void {
    this.regions.floor.tick(this.regions.timestamps?.safePoints.safePoint ?? 0);
    let fingerprint = 0;
    for (const peer of this.peers) {
      if (!peer.isLeader) continue;
      this.#admin.tick(peer);
      peer.proposeMaintenance();
      fingerprint += peer.term + peer.region.memberVersion;
    }
    this.regions.timestamps?.tick(() => this.#admin.nodeStatus(), fingerprint);
    const version = this.regions.gcSafePoint;
    if (version > 0) this.#db.keepHistoryFrom({ version, wallMs: wallMsOf(version) });
  }

  #background(work: Promise<void>): void {
    work.then(
      () => {
        this.#wake();
      },
      (error: unknown) => {
        this.#stall.onUpkeepError(error);
        this.#wake();
      },
    );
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

  /** Stops the store for good, because it has learned that a recovery has banned it. */
  stopBanned(): void {
    if (this.#isClosed || this.#failure !== '') return;
    const reason = bannedError('Cannot go on', this.options.storeId);
    this.#failure = reason.message;
    this.#stop(reason, reason.message);
  }

  #stop(reason: NokvError, message: string): void {
    this.#env.log.write('error', 'store stopped', { message });
    this.#onFailed(reason);
    this.#applier.stop();
    for (const peer of this.peers) peer.close();
  }

  /** Resolves when all background work has ended. Call it after `close`. */
  async idle(): Promise<void> {
    const isBusy = (): boolean =>
      this.syncer.isSyncing ||
      this.#truncator.isBusy ||
      !this.#applier.isIdle ||
      this.#receiver.isInstalling ||
      this.#orphanedData.isClearing;
    while (isBusy()) await this.#env.clock.nextTurn();
    this.#receiver.close();
    await this.regions.floor.saving;
    await this.#sender.close();
  }

  /** Stops the store and answers all waiting requests. The engine and the Raft log stay open. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.syncer.close();
    this.#applier.stop();
    for (const peer of this.peers) peer.close();
  }
}

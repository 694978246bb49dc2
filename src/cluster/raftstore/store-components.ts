/**
 * Creates the components of a store and connects them. Many of them depend on each other, so a component reaches those
 * that are created after it through callbacks, which it must not call from its constructor.
 */

import type { Env } from '../../base/env.js';
import { type ClusterDb, INCOMING_DIRECTORY } from '../../engine/region/cluster-db.js';
import type { RaftLogStore } from '../../raft/log/raft-log-store.js';
import { hostOf } from '../rpc/address.js';
import type { Pd } from '../rpc/messages/pd.js';
import type { PeerMessage } from '../rpc/messages/peer.js';
import { isPdStore } from '../rpc/pd-region.js';
import type { Transport } from '../rpc/services.js';
import { SlowRequests } from '../rpc/slow/slow-requests.js';
import { AdminCommands } from './admin/admin-commands.js';
import { Handover } from './admin/handover.js';
import { Merges } from './admin/merge.js';
import { Applier } from './applier.js';
import { StoredChanges } from './changefeed/stored-changes.js';
import { ClockExchange, storedTimeOffset } from './clock-exchange.js';
import { AddressBook } from './cluster/address-book.js';
import type { ClusterState } from './cluster/cluster-state.js';
import type { Evaluators } from './execute/evaluator.js';
import { AwakeClock } from './fitness/awake-clock.js';
import { DiskSpace } from './fitness/disk-space.js';
import { Fitness } from './fitness/fitness.js';
import { type LogLimits, LogBudget, logLimitsFor } from './fitness/log-budget.js';
import { DISK_SILENT, WriteStall } from './fitness/write-stall.js';
import { FollowerActivity } from './inspect/follower-activity.js';
import { Bootstrap, type BootstrapHost } from './lifecycle/bootstrap.js';
import { Destroyer } from './lifecycle/destroy.js';
import { Hibernation } from './lifecycle/hibernate.js';
import { Joiner } from './lifecycle/join.js';
import { LogSyncer } from './lifecycle/log-syncer.js';
import { LogTruncator } from './lifecycle/log-truncation.js';
import { OrphanedDataCleaner } from './lifecycle/orphaned-data.js';
import type { RunHistory } from './lifecycle/run-history.js';
import { StoreCompaction } from './lifecycle/store-compaction.js';
import type { RaftTimes } from './peer.js';
import { type StoreState, RaftLoop } from './raft-loop.js';
import { Recovery } from './recovery/recovery.js';
import { Regions } from './regions.js';
import { LostLogDetector } from './repair/lost-log.js';
import { Repair } from './repair/repair.js';
import { RequestRouter } from './request-router.js';
import type { Reply } from './responses.js';
import { SnapshotInstaller } from './snapshot/install.js';
import { SnapshotReceiver } from './snapshot/receive.js';
import { SnapshotSender } from './snapshot/send.js';
import { StoreSizes } from './status/store-sizes.js';
import { storedRegionOf } from './stored-region.js';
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
  readonly log: RaftLogStore;
  readonly runs: RunHistory;
  readonly transport: Transport;
  readonly cluster: ClusterState;
}

export class StoreComponents {
  readonly options: StoreOptions;
  readonly regions: Regions;
  readonly addressBook: AddressBook;
  readonly bootstrap: Bootstrap;
  readonly awakeClock: AwakeClock;
  readonly syncer: LogSyncer;
  readonly repair: Repair;
  readonly env: Env;
  readonly db: ClusterDb;
  readonly log: RaftLogStore;
  readonly transport: Transport;
  readonly #sizes: StoreSizes;
  readonly joiner: Joiner;
  readonly destroyer: Destroyer;
  readonly orphanedData: OrphanedDataCleaner;
  readonly admin: AdminCommands;
  readonly activity: FollowerActivity;
  readonly truncator: LogTruncator;
  readonly compaction: StoreCompaction;
  readonly applier: Applier;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
  readonly installer: SnapshotInstaller;
  readonly merges: Merges;
  readonly hibernation: Hibernation;
  readonly clocks: ClockExchange;
  readonly #recovery: Recovery;
  readonly router: RequestRouter;
  readonly lostLog = new LostLogDetector();
  readonly stall: WriteStall;
  readonly handover: Handover;
  readonly loop: RaftLoop;
  readonly #state: StoreState;

  /**
   * Loads the replicas in the engine.
   * @throws CorruptionError if the Raft log does not match the metadata; NokvError NOKV_REFUSED if the configured
   * members are wrong
   */
  constructor(parts: StoreParts, options: StoreOptions, state: StoreState) {
    const { env, db, log, transport } = parts;
    const { clock } = env;
    const { times } = options;
    this.options = options;
    this.env = env;
    this.db = db;
    this.log = log;
    this.transport = transport;
    this.#state = state;
    this.loop = new RaftLoop(this, state);
    this.#sizes = new StoreSizes(env, db);
    const book = (this.addressBook = new AddressBook(transport, options.storeId, options.addresses));
    const regions = (this.regions = this.#newRegions(parts.cluster));

    const broadcast = (message: PeerMessage): void => {
      for (const storeId of book.others) transport.send(storeId, message);
    };
    const isInstalling = (): boolean => this.installer.isBusy || this.#recovery.isRebuilding;
    this.orphanedData = new OrphanedDataCleaner({ db, log: env.log, regions, isInstalling });
    this.bootstrap = new Bootstrap({ ...parts, log: env.log, raftLog: log, regions, broadcast });
    const joiner = (this.joiner = new Joiner(env.random, regions, this.bootstrap));
    const destroyer = (this.destroyer = this.#newDestroyer(broadcast));
    this.#loadReplicas();

    this.clocks = new ClockExchange({ env, db, regions, book, transport });
    this.activity = new FollowerActivity(clock, times.electionTicks);
    this.admin = this.#newAdmin();
    // A repair snapshot lowers the applied index and replaces the peer, possibly while a truncation waits for its sync.
    this.truncator = new LogTruncator(db, log, regions.logShare, (peer) =>
      this.installer.isInstallingFor(peer) || !regions.isCurrent(peer)
        ? 0
        : Math.min(this.sender.catchUps.truncationLimitOf(peer), this.receiver.indexFor(peer)),
    );
    this.sender = new SnapshotSender({
      env,
      db,
      transport,
      regions,
      options,
      visibleRegionOf: (peer) => this.applier.visibleRegionOf(peer),
    });
    this.installer = this.#newInstaller();
    this.receiver = new SnapshotReceiver({
      env,
      transport,
      directory: env.fs.join(db.db.workdir, INCOMING_DIRECTORY),
      installer: this.installer,
      space: regions.space,
      floor: regions.floor,
    });
    this.hibernation = this.#newHibernation();
    this.merges = new Merges({ clock, regions, joiner, destroyer, book, transport });
    this.applier = this.#newApplier();
    this.awakeClock = new AwakeClock(clock, times.tickMs);
    this.syncer = this.#newSyncer();
    this.stall = this.#newStall();
    this.handover = new Handover({
      env,
      times,
      fitness: regions.fitness,
      activity: this.activity,
    });
    this.repair = this.#newRepair();
    this.#recovery = this.#newRecovery();
    this.compaction = this.#newCompaction();
    this.router = this.#newRouter(parts.runs);
  }

  #newCompaction(): StoreCompaction {
    const { env, db, log, regions, truncator } = this;
    const stoppedReply = (): Reply | undefined => this.#state.stoppedReply();
    return new StoreCompaction({ env, db, log, regions, truncator, stoppedReply });
  }

  #newRegions(cluster: ClusterState): Regions {
    const [env, db] = [this.env, this.db];
    const { storeId, times, pd, limits = logLimitsFor(env.host.memory) } = this.options;
    const [log, transport, logShare] = [this.log, this.transport, new LogBudget(limits)];
    const fitness = new Fitness({
      clock: env.clock,
      transport,
      others: () => this.addressBook.others,
    });
    const sizes = this.#sizes;
    const space = new DiskSpace({ storeId, db, log, logShare, fitness, transport, sizes });
    const engine = db.db.parts.writeQueueOrThrow('open').counters.slow;
    return new Regions({
      env,
      slow: new SlowRequests(env, { engine, isKeyless: isPdStore(storeId) }),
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
      stalledReply: () => this.stall.writeReply,
      stored: new StoredChanges(db, env.clock),
      floor: new SafePointFloor({ env, db, cluster }),
      clocks: new NodeClocks(env.clock, storeId, storedTimeOffset(db)),
      createSnapshot: (leader, to) => {
        const toStore = leader.storeOf(to);
        if (space.maySendSnapshot(leader.region, toStore)) return this.sender.offer(leader, to);
        this.sender.recordRefusal(leader, toStore, `store ${toStore} has too little disk space`);
        return undefined;
      },
      onWork: (peer) => {
        this.loop.wakeFor(peer);
      },
    });
  }

  #newDestroyer(broadcast: (message: PeerMessage) => void): Destroyer {
    return new Destroyer({
      env: this.env,
      times: this.options.times,
      raftLog: this.log,
      regions: this.regions,
      bootstrap: this.bootstrap,
      orphanedData: this.orphanedData,
      drained: (peer) => this.loop.drained(peer),
      send: (storeId, message) => {
        this.transport.send(storeId, message);
      },
      broadcast,
    });
  }

  /** Resumes each replica in the state that its stored metadata records. */
  #loadReplicas(): void {
    for (const regionId of this.regions.store.regions) {
      const region = storedRegionOf(this.db, regionId);
      this.bootstrap.checkStores(region);
      if (region.state === 'live') this.regions.startPeer(region);
      else if (region.state === 'gone') this.destroyer.resume(region);
      else this.bootstrap.addPending(region);
    }
    for (const peer of this.regions.peers.values()) this.addressBook.fill(peer.region.addresses);
  }

  #newAdmin(): AdminCommands {
    const { options, regions, addressBook } = this;
    const { clock } = this.env;
    return new AdminCommands({
      clock,
      times: options.times,
      activity: this.activity,
      isEncrypted: this.env.encryption !== undefined,
      nodeClock: () => this.clocks.status,
      regions,
      joiner: this.joiner,
      book: addressBook,
      transport: this.transport,
      sizes: this.#sizes,
      host: options.host ?? hostOf(addressBook.addressOf(options.storeId)),
      nowMs: () => clock.monotonicMs(),
      trouble: () => this.stall.reason,
      snapshots: () => this.sender.status(),
    });
  }

  #newHibernation(): Hibernation {
    const { env, transport, regions } = this;
    const { times } = this.options;
    return new Hibernation({
      env,
      times,
      transport,
      floor: regions.floor,
      peers: regions.peers,
      activity: this.activity,
      sendRaftMessage: (peer, message) => {
        this.loop.send(peer, message);
      },
    });
  }

  #newApplier(): Applier {
    return new Applier({
      clock: this.env.clock,
      log: this.env.log,
      db: this.db,
      failpoints: this.env.failpoints,
      simulation: this.env.simulation,
      position: () => this.log.position,
      waitingPeer: (regionId) => this.regions.waitingPeer(regionId),
      peerOf: (regionId) => this.regions.peers.get(regionId),
      onMerged: (source) => {
        this.destroyer.destroyMerged(source, true);
      },
      onSplit: (region, parent) => {
        this.loop.wakeFor(this.regions.createFromSplit(region, parent));
      },
      onApplied: (peer, message) => {
        if (peer.region.state === 'gone') {
          this.destroyer.destroyRemoved(peer);
          return;
        }
        this.addressBook.fill(peer.region.addresses);
        this.loop.respond(peer, message.responses);
        if (peer.region.dependsOn !== undefined) this.merges.report(peer);
        this.loop.wake();
      },
      onUnreadable: (peer, error) => {
        this.repair.onFailedRequest(peer, error);
      },
      onFailure: (error) => {
        this.#state.fail(error);
      },
    });
  }

  #newInstaller(): SnapshotInstaller {
    return new SnapshotInstaller({
      failpoints: this.env.failpoints,
      db: this.db,
      regions: this.regions,
      destroyer: this.destroyer,
      orphanedData: this.orphanedData,
      isRunning: () => this.#state.isRunning(),
      isRebuilding: () => this.#recovery.isRebuilding,
      drained: (peer) => this.loop.drained(peer),
      pieceWaitOf: (peer) => this.applier.pieceWaitOf(peer),
      skipUnreadable: (peer, snapshot) => {
        this.applier.skipUnreadable(peer, snapshot);
      },
      onVerified: (snapshot, origin, files) => {
        this.repair.proofs.add(snapshot, origin, files);
      },
      onEnd: () => {
        for (const peer of this.regions.peers.values()) this.addressBook.fill(peer.region.addresses);
        this.loop.wake();
      },
      onFailure: (error) => {
        this.#state.fail(error);
      },
    });
  }

  #newSyncer(): LogSyncer {
    return new LogSyncer({
      clock: this.env.clock,
      awakeClock: this.awakeClock,
      slow: this.regions.slow,
      log: this.log,
      respond: (peer, responses) => {
        this.loop.respond(peer, responses);
      },
      wake: () => {
        this.loop.wake();
      },
      onFailure: (error) => {
        this.#state.fail(error);
      },
      onHung: (ms) => {
        this.env.log.write('warn', DISK_SILENT, { ms });
      },
    });
  }

  #newStall(): WriteStall {
    return new WriteStall({
      env: this.env,
      awakeClock: this.awakeClock,
      isSyncHung: () => this.syncer.isHung,
      isRotating: () => this.log.isRotating,
      placeError: () => this.log.checkPlace(),
      applyError: () => this.applier.stuckBy,
      engineFailure: () => this.db.db.parts.failure(),
      onFailure: (error) => {
        this.#state.fail(error);
      },
    });
  }

  #newRepair(): Repair {
    return new Repair({
      ...{ env: this.env, db: this.db, regions: this.regions },
      ...{ transport: this.transport, sender: this.sender, installer: this.installer },
      send: (leader, message) => {
        this.loop.send(leader, message);
      },
      onFailure: (error) => {
        this.#state.fail(error);
      },
    });
  }

  #newRecovery(): Recovery {
    return new Recovery({
      ...{ env: this.env, db: this.db, log: this.log, regions: this.regions },
      ...{ book: this.addressBook, destroyer: this.destroyer, orphanedData: this.orphanedData },
      stoppedReply: () => this.#state.stoppedReply(),
      isBusy: () => this.installer.isBusy || this.log.isRotating,
      drained: (peer) => this.loop.drained(peer),
      onFailure: (error) => {
        this.#state.fail(error);
      },
    });
  }

  #newRouter(runs: RunHistory): RequestRouter {
    return new RequestRouter({
      runs,
      clock: this.env.clock,
      db: this.db,
      regions: this.regions,
      book: this.addressBook,
      bootstrap: this.bootstrap,
      admin: this.admin,
      clockExchange: this.clocks,
      installer: this.installer,
      repair: this.repair,
      recovery: this.#recovery,
      compaction: this.compaction,
      stoppedReply: () => this.#state.stoppedReply(),
      onUnopenedFile: (path) => {
        this.stall.onUnopenedFile(path);
      },
    });
  }
}

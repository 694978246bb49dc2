/**
 * A store: the replicas of many regions on one engine and one raft log, in one thread.
 *
 * A turn takes what came since the last one: it proposes the writes that wait, asks once for all reads of a region, sends the messages of
 * all replicas, writes one record, and syncs it. What is committed is applied as one batch, beside the next turns.
 *
 * Nothing is acknowledged before its record is synced here: neither a vote nor an entry; and an entry is applied only when it is durable
 * in this log.
 */
import type { Env } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { type ClusterDb, INCOMING_DIRECTORY } from '../engine/region/cluster-db.js';
import type { Answer, Request } from '../rpc/messages/calls.js';
import type { StoreService, Transport } from '../rpc/services.js';
import type { PeerNote, RaftEnvelope } from '../rpc/messages/peer.js';
import { hostOf } from '../rpc/address.js';
import {
  HardState,
  isLocalTarget,
  LOCAL_APPEND_THREAD,
  type Message,
  MSG_SNAP,
} from '../raft/core/index.js';
import type { RaftLog } from '../raft/log/raft-log.js';
import { WHOLE_REGION } from './region/first-region.js';
import type { RegionRow } from './region/metadata.js';
import { wallMsOf } from './region/timestamp.js';
import { NO_LEADER, NOT_LEADER, OVERLOADED, refused, type Reply, STOPPING } from './responses.js';
import type { AddressBook } from './cluster/address-book.js';
import { Applier } from './applier.js';
import { findPeer } from './find-peer.js';
import { FollowerActivity } from './admin/follower-activity.js';
import { handOver } from './admin/transfer-leader.js';
import { giveNumbers, passOn } from './time/store-timestamps.js';
import { ClockExchange } from './time/clock-exchange.js';
import { CopyInstaller } from './snapshot/install.js';
import { CopyReceiver } from './snapshot/receive.js';
import { CopySender } from './snapshot/send.js';
import { LogKeeper } from './lifecycle/log-truncation.js';
import { LogSyncer } from './lifecycle/log-syncer.js';
import { Merges } from './admin/merge.js';
import { Resting } from './lifecycle/hibernate.js';
import { olderMemberRefusal } from './admin/upgrade-guard.js';
import { isOrder, Orders } from './admin/admin-commands.js';
import { LEADERS_SAY, type Peer } from './peer.js';
import type { PendingRequest } from './write/write-queue.js';
import { digestPage } from './read/digest.js';
import { estimateRegion } from './read/estimate.js';
import { NO_ROWS } from './read/region-reader.js';
import type { Regions } from './regions.js';
import { futureTimestampRefusal } from './request-checks.js';
import type { StoreOptions } from './store-options.js';
import { UnownedRows } from './lifecycle/orphaned-data.js';
import { StoreSizes } from './status/store-sizes.js';
import { toClusterTime, toWallTime } from './time/wall-times.js';

const DISK_SILENT = 'the disk does not answer';

export class Store implements StoreService {
  readonly options: StoreOptions;
  readonly #env: Env;
  readonly #db: ClusterDb;
  readonly #log: RaftLog;
  readonly #transport: Transport;
  readonly #regions: Regions;
  readonly book: AddressBook;
  readonly #orders: Orders;
  readonly #activity: FollowerActivity;
  readonly #keeper: LogKeeper;
  readonly #applier: Applier;
  readonly #sender: CopySender;
  readonly #receiver: CopyReceiver;
  readonly #installer: CopyInstaller;
  readonly #unowned: UnownedRows;
  readonly #merges: Merges;
  readonly #resting: Resting;
  readonly #clocks: ClockExchange;
  readonly syncer: LogSyncer;
  /** Replicas that something happened to since the last turn. */
  #due: Set<Peer>;
  #isTurnDue: boolean;
  #isClosed: boolean;
  /** A record finds no room since then, by the monotonic clock. */
  #stuckSinceMs: number | undefined;
  #stuckBy: string;
  /** What stopped the store for good; '' while it runs. */
  failure: string;
  /** For those who want to know how it is doing. */
  readonly counters = { turns: 0, records: 0, requests: 0 };

  constructor(
    env: Env,
    db: ClusterDb,
    log: RaftLog,
    regions: Regions,
    book: AddressBook,
    transport: Transport,
    options: StoreOptions,
  ) {
    this.options = options;
    this.#env = env;
    this.#db = db;
    this.#log = log;
    this.#regions = regions;
    this.book = book;
    for (const { row } of regions.peers.values()) book.fill(row.addresses);
    this.#transport = transport;
    this.#clocks = new ClockExchange({ env, db, regions, book, transport });
    this.#activity = new FollowerActivity(options.times.electionTicks);
    this.#orders = new Orders({
      ...{ clock: env.clock, times: options.times, activity: this.#activity },
      nodeClock: () => this.#clocks.status,
      regions,
      book,
      transport,
      sizes: new StoreSizes(env, db),
      host: options.host ?? hostOf(book.addressOf(options.storeId)),
      nowMs: () => env.clock.monotonicMs(),
      trouble: () => this.trouble,
    });
    this.#keeper = new LogKeeper(
      db,
      log,
      regions.logShare,
      (peer) => this.#sender.isCopying(peer) || this.#installer.replaces(peer),
    );
    const historyOf = (row: RegionRow): number => regions.historyOf(row);
    this.#sender = new CopySender({ env, db, transport, historyOf });
    this.#receiver = new CopyReceiver({
      env,
      transport,
      directory: env.fs.join(db.db.workdir, INCOMING_DIRECTORY),
      install: (peer, row, paths) => this.#installer.install(peer, row, paths),
      isFree: (row) => regions.isFree(row),
    });
    this.#installer = this.#newInstaller();
    const isInstalling = (): boolean => this.#installer.isBusy;
    this.#unowned = new UnownedRows({ db, log: env.log, regions, isInstalling });
    regions.onLeft = () => this.#unowned.look();
    regions.isCleared = (row) => this.#unowned.holds(row);
    this.#resting = new Resting({ clock: env.clock, times: options.times, transport });
    this.#merges = new Merges({ clock: env.clock, regions, book, transport });
    regions.copyOf = (peer) => this.#sender.offer(peer);
    regions.settled = (peer) => this.#settled(peer);
    regions.onWork = (peer) => {
      this.#wakeFor(peer);
    };
    this.#applier = this.#newApplier();
    this.syncer = this.#newSyncer();
    this.#due = new Set();
    this.#isTurnDue = false;
    this.#isClosed = false;
    this.#stuckSinceMs = undefined;
    this.#stuckBy = '';
    this.failure = '';
    this.#scheduleTick();
  }

  #newApplier(): Applier {
    return new Applier({
      clock: this.#env.clock,
      log: this.#env.log,
      db: this.#db,
      position: () => this.#log.position,
      waitingPeer: (regionId) => this.#regions.waitingPeer(regionId),
      peerOf: (regionId) => this.#regions.peers.get(regionId),
      onTaken: (peer) => {
        this.#regions.dissolve(peer, true);
      },
      onBorn: (row, from) => {
        this.#due.add(this.#regions.bear(row, from));
        this.#wake();
      },
      onApplied: (peer, message) => {
        if (peer.row.state === 'gone') {
          this.#regions.leave(peer);
          return;
        }
        this.book.fill(peer.row.addresses);
        this.#respond(peer, message.responses);
        if (peer.row.tie !== undefined) this.#merges.report(peer);
        this.#wake();
      },
      onFailure: (error) => {
        this.#fail(error);
      },
    });
  }

  #newInstaller(): CopyInstaller {
    return new CopyInstaller({
      db: this.#db,
      regions: this.#regions,
      isRunning: () => !this.#isClosed && this.failure === '',
      settled: (peer) => this.#settled(peer),
      onEnd: () => {
        for (const { row } of this.peers) this.book.fill(row.addresses);
        this.#wake();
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
      onSilence: (ms) => {
        this.#env.log.write('warn', DISK_SILENT, { ms });
      },
    });
  }

  get clusterId(): string {
    return this.#regions.store.clusterId;
  }

  greeted(storeId: number, address: string): void {
    this.#clocks.greeted(storeId);
    if (address !== '') this.book.learn(storeId, address);
  }

  get peers(): Iterable<Peer> {
    return this.#regions.peers.values();
  }

  /** Why it cannot write at the moment; '' when it can. It goes on by itself. */
  get trouble(): string {
    if (this.syncer.isSilent) return DISK_SILENT;
    if (this.#stuckSinceMs !== undefined) return this.#stuckBy;
    return this.#applier.stuckSinceMs === undefined ? '' : this.#applier.stuckBy;
  }

  /** Why it has no replica; '' when it has one. */
  get idleness(): string {
    const [waiting] = this.#regions.starting;
    return waiting === undefined ? '' : `${waiting.role}: ${waiting.problem}`;
  }

  receive(fromStore: number, notes: readonly PeerNote[]): void {
    if (this.#isClosed) return;
    this.#resting.heard(fromStore);
    for (const note of notes) this.#receiveOne(fromStore, note);
    this.#wake();
  }

  #receiveOne(fromStore: number, note: PeerNote): void {
    switch (note.kind) {
      case 'raft':
        this.#stepFrom(fromStore, note.envelope);
        return;
      case 'first-start':
        this.#regions.hear(note.note);
        return;
      case 'pull':
        this.#sender.pull(fromStore, note.note);
        return;
      case 'piece':
        this.#receiver.piece(fromStore, note.note);
        return;
      case 'removal':
        this.#regions.hearRemoval(fromStore, note.note);
        return;
      case 'rest':
        this.#resting.hear(fromStore, note.note, this.#regions.peers.get(note.note.regionId));
        return;
      case 'identity': // The node's IdentitySearch has handled it.
        return;
      case 'clock':
        this.#clocks.hear(fromStore, note.note);
        return;
      case 'merge':
        this.#merges.hear(fromStore, note.note);
    }
  }

  #stepFrom(fromStore: number, { regionId, memberVersion, message }: RaftEnvelope): void {
    const peer = this.#regions.peers.get(regionId) ?? this.#regions.welcome(regionId, message.to);
    // For a former replica, or of one: an old message must not bring it back.
    if (peer?.row.peerId !== message.to) return;
    // It may have joined behind what is applied here.
    if (memberVersion > peer.row.memberVersion) peer.meet(message.from, fromStore);
    if (peer.storeOf(message.from) !== fromStore) return;
    if (LEADERS_SAY.includes(message.type)) peer.silentTicks = 0;
    if (this.#installer.replaces(peer)) return;
    if (message.type === MSG_SNAP) {
      if (!peer.isLeader) this.#receiver.offered(fromStore, peer, message);
      return;
    }
    this.#due.add(peer);
    this.#activity.receive(peer, message);
    peer.step(message);
  }

  async handle(asked: Request, isGone: () => boolean): Promise<Answer> {
    this.counters.requests++;
    // How the leader of a term is doing is read like a row: one that was overruled does not know it.
    const isOfLeader = asked.call.kind === 'status' && asked.term !== 0;
    const { offsetMs } = this.#regions.clocks;
    const request = isOfLeader ? { ...asked, call: NO_ROWS } : toClusterTime(asked, offsetMs);
    const { clock } = this.#env;
    const { call, regionId } = request;
    const peer = findPeer(this.#regions.peers, request);
    let reply = await new Promise<Reply>((resolve) => {
      const early =
        call.kind === 'join' || call.kind === 'forget'
          ? this.#orders.enter(call, regionId || WHOLE_REGION)
          : call.kind === 'timestamp' || call.kind === 'ids'
            ? giveNumbers(this.#regions.timestamps, call)
            : call.kind === 'stores' || call.kind === 'view'
              ? passOn(this.#regions.timestamps, call)
              : this.#refusalOf(request, peer);
      if (early !== undefined) {
        resolve(early);
        return;
      }
      const untilMs = clock.monotonicMs() + request.leftMs;
      const pending: PendingRequest = { request, untilMs, isGone, resolve };
      (peer as Peer).handle(pending);
      this.#wakeFor(peer as Peer);
    });
    if (isOfLeader && reply.outcome === 'done') reply = this.#orders.status();
    const leaderStore = peer?.storeOf(peer.leader) ?? 0;
    const said = reply === NOT_LEADER && leaderStore === 0 ? NO_LEADER : reply;
    // Field by field: a spread took 5 % of a leader's time.
    const { outcome, result, failure } = toWallTime(said, offsetMs);
    const [clockMs, term] = [clock.monotonicMs(), peer?.term ?? 0];
    return { outcome, result, failure, clockMs, leaderStore, term };
  }

  /** What needs no replica, or finds none. */
  #refusalOf(request: Request, peer: Peer | undefined): Reply | Promise<Reply> | undefined {
    const { call, regionId, rangeVersion } = request;
    if (call.kind === 'status') return this.#orders.status();
    if (this.#isClosed) return STOPPING;
    if (this.failure !== '') return refused('NOKV_READ_ONLY', this.failure, { isRetryable: true });
    if (call.kind === 'realign-time') return this.#clocks.realign(() => this.#orders.status());
    if (peer === undefined) return this.#regions.refusal(regionId);
    if (isOrder(call)) {
      this.#wakeFor(peer);
      return this.#orders.take(peer, call, rangeVersion);
    }
    if (call.kind === 'estimate') return estimateRegion(this.#db, peer, call);
    if (call.kind === 'digest') {
      return this.#installer.replaces(peer)
        ? OVERLOADED
        : digestPage(this.#env.clock, this.#db, peer, call, rangeVersion);
    }
    if (this.#stuckSinceMs !== undefined || this.syncer.isSilent) return OVERLOADED;
    const wallMs = this.#env.clock.nowMs();
    const refusal = futureTimestampRefusal(call, peer, wallMs, this.#regions.timestamps);
    return refusal ?? olderMemberRefusal(call, peer, this.#transport);
  }

  /** Before it stops. */
  handOver(): Promise<void> {
    return handOver({
      clock: this.#env.clock,
      times: this.options.times,
      leading: () => {
        if (this.failure !== '' || this.#isClosed) return [];
        return [...this.peers].filter((peer) => peer.isLeader && this.#hasCompany(peer));
      },
      wake: (peers) => {
        for (const peer of peers) this.#wakeFor(peer);
      },
    });
  }

  #hasCompany({ row }: Peer): boolean {
    return [...row.stores.values()].some((id) => this.book.isConnected(id));
  }

  #wakeFor(peer: Peer): void {
    this.#due.add(peer);
    this.#wake();
  }

  /** A turn of the store comes with the next one of the event loop. */
  #wake(): void {
    if (this.#isTurnDue || this.#isClosed) return;
    this.#isTurnDue = true;
    void this.#env.clock.nextTurn().then(() => {
      this.#isTurnDue = false;
      this.#turn();
    });
  }

  #turn(): void {
    if (this.#isClosed || this.failure !== '' || this.#keeper.isRotating) return;
    this.counters.turns++;
    try {
      // What found no room comes before anything else.
      this.#log.write();
      const due = this.#due;
      this.#due = new Set();
      for (const peer of due) this.#turnOf(peer);
      if (this.#log.hasRecord) this.counters.records++;
      this.#log.write();
      this.#stuckSinceMs = undefined;
    } catch (error) {
      for (const peer of this.peers) this.#due.add(peer);
      this.#onStuck(error);
      return;
    }
    this.syncer.sync();
    this.#applier.kick();
    if (this.#keeper.mustRotate) this.#background(this.#keeper.rotate());
  }

  #turnOf(peer: Peer): void {
    if (!this.#isAtWork(peer)) return;
    peer.propose();
    const { node } = peer;
    if (peer.problem !== '') return;
    for (let i = 0; node.hasReady(); i++) {
      if (i === READYS_MAX) {
        this.#due.add(peer);
        this.#wake();
        return;
      }
      const ready = node.ready();
      if (ready.hardState !== undefined) peer.term = ready.hardState.term;
      if (ready.softState !== undefined) {
        peer.role = ready.softState.raftState;
        peer.leader = ready.softState.lead;
        this.#logLeader(peer);
      }
      for (const message of ready.messages) this.#handOn(peer, message);
      if (ready.readStates.length > 0) peer.confirm(ready.readStates);
    }
  }

  /** Another one has taken its place, or is about to. */
  #isAtWork(peer: Peer): boolean {
    return !this.#installer.replaces(peer) && this.#regions.peers.get(peer.regionId) === peer;
  }

  /** Nothing of it is on its way into the engine any more. */
  async #settled(peer: Peer): Promise<void> {
    while (this.#applier.holds(peer) && !this.#isClosed) await this.#env.clock.nextTurn();
  }

  #logLeader(about: Peer): void {
    const { regionId: region, leader: peer, term, isLeader: isHere } = about;
    if (peer === 0) return;
    const store = about.storeOf(peer);
    this.#env.log.write('info', 'region has a leader', { region, term, store, isHere, peer });
  }

  #handOn(peer: Peer, message: Message): void {
    if (message.to === LOCAL_APPEND_THREAD) this.#append(peer, message);
    else if (isLocalTarget(message.to)) this.#applier.add(peer, message);
    else this.#send(peer, message);
  }

  #send(peer: Peer, message: Message): void {
    const { regionId, rangeVersion, memberVersion } = peer.row;
    const storeId = peer.storeOf(message.to);
    if (storeId === 0) return;
    if (message.type === MSG_SNAP) this.#sender.sentTo(message.to);
    const envelope = { regionId, rangeVersion, memberVersion, message };
    this.#transport.send(storeId, { kind: 'raft', envelope });
  }

  /** Entries, term and vote go into the record of this turn; what follows from them waits for its sync. */
  #append(peer: Peer, message: Message): void {
    const { log } = peer;
    const { entries, term, vote, commit, responses } = message;
    const hardState = term + vote + commit === 0 ? undefined : new HardState(term, vote, commit);
    const isVoteNew =
      hardState !== undefined && (term !== log.hardState.term || vote !== log.hardState.vote);
    if (entries.length > 0 || hardState !== undefined) {
      this.#log.append(peer.regionId, entries, hardState);
      peer.place(entries);
    }
    this.syncer.expect(peer, responses, entries.length > 0 || isVoteNew);
  }

  #respond(peer: Peer, responses: readonly Message[]): void {
    if (!this.#isAtWork(peer)) return;
    this.#due.add(peer);
    for (const message of responses) {
      if (message.to === peer.row.peerId) peer.step(message);
      else this.#send(peer, message);
    }
  }

  /** The log takes nothing: it is tried again; meanwhile others must be able to lead. */
  #onStuck(error: unknown): void {
    if (!(error instanceof NokvError) || !error.retryable) {
      this.#fail(error);
      return;
    }
    const nowMs = this.#env.clock.monotonicMs();
    if (this.#stuckSinceMs === undefined) {
      this.#stuckSinceMs = nowMs;
      this.#stuckBy = error.message;
      this.#env.log.write('warn', 'raft log finds no room', { message: error.message });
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
    if (this.failure !== '') return;
    this.#regions.tick();
    this.#sender.tick();
    this.#receiver.tick();
    this.syncer.watch();
    // Who cannot write neither campaigns nor leads.
    const isStuck = this.trouble !== '';
    this.#resting.tick();
    this.#clocks.tick();
    for (const peer of this.peers) {
      if (this.#installer.replaces(peer) || (!isStuck && this.#resting.keeps(peer))) continue;
      this.#regions.watch(peer);
      if (!isStuck) peer.tick();
      else if (peer.isLeader) peer.stepAside();
      if (peer.hasWork) this.#due.add(peer);
    }
    this.#merges.tick();
    this.#unowned.tick();
    this.#tellNews();
    this.#background(this.#keeper.tidy(this.peers));
    this.#wake();
  }

  /** Leaders tell what may go: versions that are old, and entries that every member has. */
  #tellNews(): void {
    for (const peer of this.peers) {
      if (!peer.isLeader) continue;
      this.#orders.goOn(peer);
      peer.tellNews();
    }
    this.#regions.timestamps?.tick(() => this.#orders.nodeStatus());
    const version = this.#regions.historyOfAll;
    if (version > 0) this.#db.keepHistoryFrom({ version, wallMs: wallMsOf(version) });
  }

  #background(work: Promise<void>): void {
    work.then(
      () => {
        this.#wake();
      },
      (error: unknown) => {
        this.#onStuck(error);
      },
    );
  }

  /** Nobody can say what the disk holds, or a replica met what cannot be: nothing more is acknowledged until the next start. */
  #fail(error: unknown): void {
    if (this.#isClosed || this.failure !== '') return;
    const message = error instanceof Error ? error.message : String(error);
    this.failure = `Cannot go on until the node is started again: ${message}`;
    this.#env.log.write('error', 'store stopped', { message });
    this.#applier.stop();
    for (const peer of this.peers) peer.close();
  }

  /** After `close`: what was under way has come to its end. */
  async idle(): Promise<void> {
    const isBusy = (): boolean =>
      this.syncer.isSyncing ||
      this.#keeper.isBusy ||
      !this.#applier.isIdle ||
      this.#receiver.isInstalling ||
      this.#unowned.isClearing;
    while (isBusy()) await this.#env.clock.nextTurn();
    this.#receiver.close();
    await this.#sender.close();
  }

  /** Answers everybody, and leaves engine and log to their owner. Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.syncer.close();
    this.#applier.stop();
    for (const peer of this.peers) peer.close();
  }
}

/** Of one replica in a turn: what a Ready leads to may make the next one. */
const READYS_MAX = 8;

/**
 * A peer is the Raft participant of one replica: the Raft core, the region metadata, and the queues of requests that wait for
 * them. All its methods are synchronous, and the store calls them in turns (store.ts).
 *
 * The leader evaluates a write only after it has applied an entry of its own term, because only then are the entries of earlier
 * leaders known to be committed or lost. It replies when it has applied the write's entry (write/).
 *
 * The leader answers a read through ReadIndex: a quorum confirms its leadership after the read has arrived, and all entries that
 * were committed by then are applied (read/).
 */
import { assert } from '../base/assert.js';
import type { Env } from '../base/env.js';
import { CorruptionError, ProposalDroppedError, RaftError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import type { ClusterDb } from '../engine/region/cluster-db.js';
import type { ClusterState } from './cluster/cluster-state.js';
import {
  type Entries,
  type Entry,
  type Message,
  MSG_HEARTBEAT_RESP,
  type Progress,
  RaftNode,
  type ReadState,
  type Ready,
  STATE_LEADER,
  type StateType,
} from '../raft/core/index.js';
import type { RegionLog } from '../raft/log/region-log.js';
import { encodeRegionEntry, type RegionEntry } from './region/entry.js';
import { assertAdvances } from './region/invariants.js';
import {
  assignsOwnTimestamps,
  type RefusedTimestamps,
  type RegionMeta,
} from './region/metadata.js';
import { wallMsOf } from './region/timestamp.js';
import { isRepairedBy } from './repair/lost-rows.js';
import type { SafePoints } from '../rpc/messages/pd.js';
import {
  EXPIRED,
  EXPIRED_UNKNOWN,
  NOT_LEADER,
  OVERLOADED,
  refused,
  type Reply,
} from './responses.js';
import { loadDeduplicationTable, type DeduplicationTable } from './write/deduplication.js';
import type { RequestIds } from './write/request-ids.js';
import type { ExecutionHost } from './execute/call-rows.js';
import type { Evaluators } from './execute/evaluator.js';
import type { DiskSpace } from './fitness/disk-space.js';
import type { LogBudget } from './lifecycle/log-budget.js';
import { HeldHistory } from './txn/held-history.js';
import { LockView } from './txn/lock-view.js';
import type { NodeClocks } from './time/node-clocks.js';
import { Proposals } from './write/proposals.js';
import { ReadRules } from './read/read-rules.js';
import { RegionChanges } from './changefeed/region-changes.js';
import { RegionClock } from './time/region-clock.js';
import { LockTable } from './txn/lock-table.js';
import { TimestampAssigner } from './write/timestamp-assignment.js';
import { RegionReader } from './read/region-reader.js';
import { ReadQueue } from './read/read-queue.js';
import { regionTime } from './time/region-time.js';
import {
  type AdminProposer,
  PENDING_BYTES_MAX,
  PENDING_REQUESTS_MAX,
  WriteQueue,
} from './write/write-queue.js';
import { isForWriteQueue, type PendingRequest } from './write/write-requests.js';
import { txnLimitsOf } from './txn/limits.js';
import { SafePoint } from './txn/safe-point.js';
import type { SafePointFloor } from './txn/safe-point-floor.js';
import type { StoredChanges } from './changefeed/stored-changes.js';
import type { StoreTimestamps } from './time/store-timestamps.js';
import { raftLoggerOf } from './status/raft-logger.js';
import { TrafficMeter } from './status/traffic-meter.js';
import { WriteEvaluator } from './write/write-evaluator.js';

export interface RaftTimes {
  /** Milliseconds from one tick to the next. */
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** A region hibernates after this many idle ticks (lifecycle/hibernate.ts). 0 or absent disables hibernation. */
  readonly hibernateTicks?: number | undefined;
}

export interface PeerHost {
  readonly env: Pick<Env, 'clock' | 'random' | 'log' | 'raftDebugLog' | 'simulation'> &
    Partial<Pick<Env, 'host'>>;
  readonly db: ClusterDb;
  readonly cluster: ClusterState;
  readonly times: RaftTimes;
  /** The store's size budget for Raft logs. */
  readonly logShare: LogBudget;
  readonly requestIds: RequestIds;
  readonly evaluators: Evaluators | undefined;
  /** Reads older changes from the engine, for changefeeds that have to catch up. */
  readonly stored: StoredChanges;
  readonly clocks: NodeClocks;
  readonly floor: SafePointFloor;
  readonly space: DiskSpace;
  /** The store's connection to PD. Undefined in a cluster without PD. */
  readonly timestamps: StoreTimestamps | undefined;
  /** Why the store cannot append to its Raft log now. Undefined while it can. */
  readonly stalledReply: () => Reply | undefined;
  /** Asks the store to process the peer in its next turn. */
  readonly onWork: (peer: Peer) => void;
}

/** Returns a test for the requests whose deadline has passed at a monotonic time, or whose caller has gone. */
function expiredAt(nowMs: number): (request: PendingRequest) => boolean {
  return ({ untilMs, isGone }) => untilMs <= nowMs || isGone();
}

/**
 * True if followers should apply the entry as soon as it is committed. A split or merge waits for them, a closed timestamp lets them
 * serve stale reads, and an ingest takes them long. They learn of other commits from the next entry, or at the leader's next tick.
 */
function isUrgent({ split, merge, closed, ingest }: RegionEntry): boolean {
  return (split ?? merge ?? closed ?? ingest) !== undefined;
}

const MAINTENANCE_MS = 1000;
/**
 * A deposed leader waits this many ticks to learn the fate of its entries. It may be cut off, so it then answers their writes as in doubt.
 * The clients send the same request ids to the new leader, whose deduplication table knows which writes were applied.
 */
const DEPOSED_TICKS = 2;
/**
 * `keepFrom` is the first log index that the slowest follower lacks. Replicas keep their logs from there on, unless the store
 * exceeds its log budget (lifecycle/log-truncation.ts). The leader proposes a new value only after an advance of this many
 * entries.
 */
const KEEP_FROM_STEP = 100;

/** Why the last Raft snapshot could not be installed, and the applied index of the replica at that time. */
export interface SnapshotFailure {
  readonly applied: number;
  readonly reason: string;
}

export class Peer {
  readonly regionId: number;
  readonly node: RaftNode;
  readonly log: RegionLog;
  readonly clock: RegionClock;
  readonly locks: LockTable;
  readonly traffic: TrafficMeter;
  readonly changes: RegionChanges;
  /** The error that makes this replica corrupt, or ''. The store's Repair sets it (repair/repair.ts). */
  corruption = '';
  /** The store ids, by peer id, of peers that joined through a configuration change that this replica has not applied yet. */
  readonly #newPeerStores: Map<number, number>;
  readonly #host: PeerHost;
  readonly #deduplication: DeduplicationTable;
  readonly #proposals: Proposals;
  /** Assigns the MVCC version and the time of each entry that this peer proposes. */
  readonly #order: TimestampAssigner;
  readonly #safePoint: SafePoint;
  readonly #held: HeldHistory;
  readonly #writes: WriteQueue;
  readonly #reads: ReadQueue;
  #region: RegionMeta;
  #role: StateType;
  #term: number;
  #leader: number;
  #problem: string;
  #snapshotFailure: SnapshotFailure | undefined;
  #stalledMergeTarget: number;
  #isInstallingSnapshot: boolean;
  #ticksWithoutLeader: number;
  #ticksAsFollower = 0;
  #hibernateUntilMs: number;
  /** Ticks since the last request, proposal or message. */
  #idleTicks: number;
  /** The engine's visible sequence number when `#region` was applied, or 0 if the engine also shows later entries. */
  #appliedSeq: number;
  /** The monotonic time before which `proposeMaintenance` does nothing. */
  #nextMaintenanceMs: number;

  /**
   * `parent` is the peer from which a split is creating this region. The new peer inherits its deduplication table and recent
   * changes.
   */
  constructor(host: PeerHost, log: RegionLog, region: RegionMeta, parent?: Peer) {
    const { env, db, times } = host;
    this.#host = host;
    this.regionId = region.regionId;
    this.log = log;
    this.#region = region;
    this.#appliedSeq = 0;
    this.clock = new RegionClock(
      regionTime(host, () => this.#region),
      region.nowMs,
    );
    this.#deduplication =
      parent === undefined
        ? loadDeduplicationTable(host.requestIds, log, region, env.clock)
        : parent.#deduplication.split();
    this.#proposals = new Proposals();
    this.#order = new TimestampAssigner(this.clock);
    this.#safePoint = new SafePoint(host.cluster, env.simulation);
    this.locks = new LockTable(db, region);
    this.traffic = new TrafficMeter(env.clock.monotonicMs());
    const reader = new RegionReader(db, region.regionId, this.traffic, env.simulation);
    this.#writes = this.#newWrites(reader);
    this.#reads = this.#newReads(reader);
    this.changes = this.#newChanges(parent);
    this.#held = new HeldHistory(env.simulation);
    this.#newPeerStores = new Map();
    this.#nextMaintenanceMs = 0;
    this.#problem = '';
    this.#snapshotFailure = undefined;
    this.#stalledMergeTarget = 0;
    this.#ticksWithoutLeader = 0;
    this.#isInstallingSnapshot = false;
    this.#hibernateUntilMs = 0;
    this.#idleTicks = 0;
    this.node = new RaftNode({
      id: region.peerId,
      storage: log,
      random: env.random,
      logger: raftLoggerOf(env.raftDebugLog, region.regionId),
      electionTicks: times.electionTicks,
      heartbeatTicks: times.heartbeatTicks,
      applied: region.applied,
      asyncStorageWrites: true,
      preVote: true,
      checkQuorum: true,
      disableProposalForwarding: true,
      stepDownOnRemoval: true,
      lazyCommitBroadcast: true,
      messageBytesMax: MIB,
      inflightMessagesMax: 256,
      inflightBytesMax: 32 * MIB,
      uncommittedBytesMax: PENDING_BYTES_MAX,
    });
    const status = this.node.basicStatus();
    this.#role = status.softState.raftState;
    this.#leader = status.softState.lead;
    this.#term = status.hardState.term;
  }

  /** The source of timestamps for writes, or undefined if the region assigns its own. */
  get #timestamps(): StoreTimestamps | undefined {
    return assignsOwnTimestamps(this.#region) ? undefined : this.#host.timestamps;
  }

  get #execution(): ExecutionHost {
    const { db, evaluators, clocks } = this.#host;
    return { db, evaluators, clocks, traffic: this.traffic };
  }

  #newWrites(reader: RegionReader): WriteQueue {
    const locks = new LockView(this.locks, this.#proposals);
    const writes = new WriteEvaluator(reader, this.#proposals, locks);
    const region = (): RegionMeta => this.#region;
    const timestamps = (): StoreTimestamps | undefined => this.#timestamps;
    const term = (): number => (this.isLeader ? this.#term : 0);
    return new WriteQueue({
      get term() {
        return term();
      },
      get row() {
        return region();
      },
      get timestamps() {
        return timestamps();
      },
      proposals: this.#proposals,
      deduplication: this.#deduplication,
      simulation: this.#host.env.simulation,
      traffic: this.traffic,
      order: this.#order,
      writes,
      locks,
      txnLimits: txnLimitsOf(this.#host.env, this.#host.cluster),
      reader,
      execution: this.#execution,
      clock: this.#host.env.clock,
      db: this.#host.db,
      space: this.#host.space,
      propose: (entry) => this.#propose(entry),
      wake: () => {
        this.#host.onWork(this);
      },
    });
  }

  #newReads(reader: RegionReader): ReadQueue {
    const [region, rowSeq] = [(): RegionMeta => this.#region, (): number => this.#appliedSeq];
    const isOrdered = (): boolean => this.#timestamps !== undefined;
    return new ReadQueue({
      db: this.#host.db,
      get row() {
        return region();
      },
      get rowSeq() {
        return rowSeq();
      },
      clock: this.clock,
      order: this.#order,
      reader,
      rules: new ReadRules(this.locks, this.#proposals, this.#order, () => this.#timestamps),
      execution: this.#execution,
      proposals: this.#proposals,
      get usesPdTimestamps() {
        return isOrdered();
      },
      env: this.#host.env,
      leaderTerm: () => (this.isLeader && this.#problem === '' ? this.#term : 0),
      mayServeStaleReads: () =>
        !this.isLeader && !this.#isInstallingSnapshot && !this.#host.floor.isAbove(this.#region),
      wantTurn: () => {
        this.wake();
        this.#host.onWork(this);
      },
      readIndex: (context) => {
        this.callRaft(() => {
          this.node.readIndex(context);
        });
      },
      replicateTime: () => {
        if (this.#order.hasNewTime) this.proposeSafePoint(0, 0);
      },
      wantTimestamp: () => {
        this.#writes.wantTimestamp();
      },
      catchUp: () => {
        this.#writes.catchUp();
      },
      hold: (version) => {
        this.#held.record(this.#term, this.#host.env.clock.monotonicMs(), version);
        this.#host.timestamps?.recordOldestRead(version);
      },
      timestamp: () => this.#timestamps?.next(1, 0) ?? Promise.resolve(0),
      retry: (read) => {
        this.handle(read);
        this.#host.onWork(this);
      },
    });
  }

  #newChanges(parent: Peer | undefined): RegionChanges {
    const { env, stored, logShare } = this.#host;
    const host = {
      ...{ clock: env.clock, peer: this, stored, logShare },
      nowMs: () => this.clock.nowMs(),
      lost: this.#host.db.lost,
      latestTimestamp: () => this.#timestamps?.latest ?? 0,
      isGiven: (ts: number) => this.#timestamps?.isIssued(ts, this.clock.nowMs()) !== false,
      writes: this.#writes,
      wake: () => {
        this.#host.onWork(this);
      },
    };
    return new RegionChanges(host, parent && parent.changes);
  }

  /** The region metadata and apply state as of the last applied entry. */
  get region(): RegionMeta {
    return this.#region;
  }

  /** The version below which this replica may have lost its history. */
  get safePoint(): number {
    return Math.max(this.#region.safePoint, this.#host.floor.of(this.#region));
  }

  get role(): StateType {
    return this.#role;
  }

  get term(): number {
    return this.#term;
  }

  /** The peer id of the leader, or 0 if this peer knows of none. */
  get leader(): number {
    return this.#leader;
  }

  /** The error that stopped this peer. Empty while it runs. */
  get problem(): string {
    return this.#problem;
  }

  get snapshotFailure(): SnapshotFailure | undefined {
    return this.#snapshotFailure;
  }

  /** The id of the merge target if this source has waited too long for the target's decision, or else 0. */
  get stalledMergeTarget(): number {
    return this.#stalledMergeTarget;
  }

  /** The monotonic time at which hibernation must be renewed, or 0 if the peer is awake. */
  get hibernateUntilMs(): number {
    return this.#hibernateUntilMs;
  }

  get isLeader(): boolean {
    return this.#role === STATE_LEADER;
  }

  /** True if this peer leads and has applied an entry of its own term, and with it all that earlier leaders have committed. */
  get leadsWithWholeLog(): boolean {
    return this.isLeader && this.#problem === '' && this.#region.appliedTerm === this.#term;
  }

  /** Returns a test that holds once the writes that have a timestamp by now are applied or lost. */
  writeBarrier(): () => boolean {
    return this.#writes.barrier();
  }

  /** The timestamps that this leader refuses, including changes of the interval that no entry has recorded yet. */
  get refused(): RefusedTimestamps {
    return this.#order.refused;
  }

  /** True if the peer needs a turn. */
  get hasWork(): boolean {
    if (this.#problem !== '') return false;
    if (this.#writes.hasWork || this.#reads.count > 0 || this.node.hasReady()) return true;
    return !this.isLeader && this.changes.count > 0;
  }

  /** Ends hibernation, and restarts the count of idle ticks. */
  wake(): void {
    this.#hibernateUntilMs = 0;
    this.#idleTicks = 0;
  }

  /** Hibernates until a monotonic time, or until a request or message wakes the peer. */
  hibernateUntil(untilMs: number): void {
    this.#hibernateUntilMs = untilMs;
  }

  /** Counts a tick towards hibernation, and returns the number of idle ticks so far. */
  countIdleTick(): number {
    return ++this.#idleTicks;
  }

  /** Takes back some idle ticks, so that the store tries to hibernate the peer again after that many ticks. */
  postponeHibernation(ticks: number): void {
    this.#idleTicks = Math.max(0, this.#idleTicks - ticks);
  }

  /** Counts a tick, and returns the number of ticks since the last message from a leader. Returns 0 on a leader. */
  countTickWithoutLeader(): number {
    this.#ticksWithoutLeader = this.isLeader ? 0 : this.#ticksWithoutLeader + 1;
    return this.#ticksWithoutLeader;
  }

  get ticksWithoutLeader(): number {
    return this.#ticksWithoutLeader;
  }

  /** Records a message that proves that a leader still counts this peer as part of its group. */
  recordLeaderContact(): void {
    this.#ticksWithoutLeader = 0;
  }

  /** Records, for the status report, whether this merge source has waited too long for its target. */
  setMergeStalled(isStalled: boolean): void {
    this.#stalledMergeTarget = isStalled ? (this.#region.dependsOn?.regionId ?? 0) : 0;
  }

  /** Records, for the status report, why a Raft snapshot could not be installed. The leader will send another one. */
  recordSnapshotFailure(reason: string): void {
    this.#snapshotFailure = { applied: this.#region.applied, reason };
  }

  /** Stops stale reads, because a snapshot is about to replace the data. This is final: a new Peer takes over after the installation. */
  beginSnapshotInstall(): void {
    this.#isInstallingSnapshot = true;
  }

  /** Marks the replica of a merged region as destroyed, so that the applier skips its remaining entries. */
  markGone(): void {
    this.#region = { ...this.#region, state: 'gone' };
  }

  /** Takes the next Ready from the Raft core, and adopts its term, role and leader. The caller handles its messages and read states. */
  takeReady(): Ready {
    const ready = this.node.ready();
    if (ready.hardState !== undefined) {
      assert(ready.hardState.term >= this.#term, 'peer: the term only grows');
      this.#term = ready.hardState.term;
    }
    if (ready.softState !== undefined) {
      this.#role = ready.softState.raftState;
      this.#leader = ready.softState.lead;
      if (this.#leader !== 0) this.#logLeader();
    }
    return ready;
  }

  #logLeader(): void {
    const { regionId: region, leader: peer, term, isLeader: isHere } = this;
    const store = this.storeOf(peer);
    this.#host.env.log.write('info', 'region has a leader', { region, term, store, isHere, peer });
  }

  /** True if the log ends at `index`, and the peer has applied all of it. */
  hasAllUpTo(index: number): boolean {
    return this.#problem === '' && this.#region.applied === index && this.log.lastIndex() === index;
  }

  /** True if this leader may hibernate: all followers have caught up, and no request, lock or admin command is pending. */
  get canHibernate(): boolean {
    const [region, log] = [this.#region, this.log];
    const { learners, votersOutgoing } = region.members;
    if (learners.length + votersOutgoing.length + region.leaving.size > 0 || this.isChangingRange)
      return false;
    if (this.hasWork || this.#proposals.count > 0 || this.#order.isLocalOrder) return false;
    if (!this.locks.isEmpty || this.#writes.hasReservations) return false;
    if (region.appliedTerm !== this.#term) return false;
    if (!this.hasAllUpTo(log.lastIndex())) return false;
    const { progress, leadTransferee } = this.node.status();
    // A follower hibernates only if it has applied the whole log, so it must have been sent the last commit index.
    const isInformed = ({ id, match, sentCommit }: Progress): boolean =>
      match === region.applied && (id === region.peerId || sentCommit >= match);
    return leadTransferee === 0 && progress.all.every(isInformed);
  }

  /**
   * Queues a client request, or answers it at once with a stale read or a rejection. A `term` or `rangeVersion` of 0 in the
   * request skips that check. A `lock` call is a prewrite; a `settle` call is a transaction's commit, rollback, status check or
   * heartbeat.
   */
  handle(pending: PendingRequest): void {
    const { term, rangeVersion, call } = pending.request;
    // A changefeed polls all the time, so it must not keep the region from hibernating.
    if (call.kind !== 'changes') this.wake();
    if (this.#reads.serveStaleRead(pending)) return;
    if (!this.isLeader || (term !== 0 && term !== this.#term) || this.#problem !== '') {
      pending.resolve(NOT_LEADER);
    } else if (rangeVersion !== 0 && rangeVersion !== this.#region.rangeVersion) {
      pending.resolve(refused('NOKV_EPOCH', 'Cannot answer: the range of the region has changed'));
    } else if (isForWriteQueue(call)) {
      this.#writes.take(pending);
    } else if (call.kind === 'changes') {
      if (this.#host.floor.isAbove(this.#region)) pending.resolve(OVERLOADED);
      else this.changes.take(pending);
    } else if (this.#reads.count >= PENDING_REQUESTS_MAX) {
      pending.resolve(OVERLOADED);
    } else {
      this.#reads.take(pending);
    }
  }

  /** Passes a Raft message to the core. */
  step(message: Message): void {
    // A heartbeat response may answer the last heartbeat before hibernation, so it does not wake the leader.
    if (message.type !== MSG_HEARTBEAT_RESP) this.wake();
    this.#attempt(() => {
      this.node.step(message);
    });
  }

  /** `electionDelayTicks` extends the election timeout, so that fitter peers campaign first. */
  tick(electionDelayTicks = 0): void {
    this.#attempt(() => {
      this.node.tick(electionDelayTicks);
    });
    const nowMs = this.#host.env.clock.monotonicMs();
    this.traffic.tick(nowMs);
    this.#writes.expireReservations(nowMs);
    this.#ticksAsFollower = this.isLeader ? 0 : this.#ticksAsFollower + 1;
    this.#expire(this.#ticksAsFollower > DEPOSED_TICKS ? Number.POSITIVE_INFINITY : nowMs);
    for (const { resolve } of this.#reads.removeStaleIf(expiredAt(nowMs))) resolve(EXPIRED);
    // A region that fell back to local timestamps rejects cross-region transactions until it gets one from PD again.
    if (this.#order.isLocalOrder && this.isLeader) this.#writes.wantTimestamp();
  }

  /**
   * Transfers leadership away, because this store is shutting down or hangs. Waiting requests time out at once. Their clients retry at the
   * next leader, whose deduplication table knows which writes were applied.
   */
  giveUpLeadership(): void {
    if (!this.isLeader) return;
    this.#expire(Number.POSITIVE_INFINITY);
    const { progress, leadTransferee } = this.node.status();
    if (leadTransferee !== 0) return;
    const { voters } = this.#region.members;
    // Prefer an active follower, and among those the one with the longest log.
    const [next] = progress.all
      .filter(({ id }) => id !== this.#region.peerId && voters.includes(id))
      .sort((a, b) => Number(b.recentActive) - Number(a.recentActive) || b.match - a.match);
    if (next === undefined) return;
    this.callRaft(() => {
      this.node.transferLeader(next.id);
    });
  }

  /** True if the log or the engine already has everything that a snapshot with this metadata would bring. */
  coversSnapshot(snapshot: RegionMeta): boolean {
    if (isRepairedBy(this.#host.db, this, snapshot)) return false;
    const { applied, appliedTerm, dependsOn: dependency } = snapshot;
    // A merge source (a live region with `dependsOn`) does not change after its prepare entry. Once this store has reported the
    // source as ready, the target may take over the data at any moment, so a snapshot must not replace it.
    if (dependency !== undefined && dependency.index === this.#region.dependsOn?.index) return true;
    return this.#region.applied >= applied || this.log.matches(applied, appliedTerm);
  }

  /** Tells the core of a leader whether a follower has installed the Raft snapshot that was sent to it. */
  reportSnapshot(peerId: number, isDone: boolean): void {
    if (!this.isLeader) return;
    this.callRaft(() => {
      this.node.reportSnapshot(peerId, isDone);
    });
  }

  /**
   * Remembers the store of a peer whose message carries a newer conf version, so that this peer can reply. The region metadata is
   * not touched, because only applied entries may change it.
   */
  rememberPeerStore(peerId: number, storeId: number): void {
    this.#newPeerStores.set(peerId, storeId);
  }

  /** The store id of a peer, or 0 if that peer is unknown. */
  storeOf(peerId: number): number {
    return this.#region.stores.get(peerId) ?? this.#newPeerStores.get(peerId) ?? 0;
  }

  /** Hands the queued requests to the core: all writes as one or a few entries, and all reads as one ReadIndex. */
  propose(): void {
    if (this.#problem !== '') return;
    if (!this.isLeader) {
      this.#refuseAll();
      return;
    }
    // After a restart, requests wait until the clocks of other nodes have confirmed the wall time (time/node-clocks.ts). Until
    // then the region's clock is behind by the downtime, and expired rows would look alive.
    if (!this.clock.isSet) return;
    // A region that slept while the safe point advanced records it before it serves anything. A merge source refuses everything.
    if (this.#host.floor.isAbove(this.#region) && this.#region.dependsOn === undefined) {
      if (this.#proposals.count === 0) this.proposeSafePoint(this.safePoint, 0);
      return;
    }
    // The fate of the entries of earlier leaders is unknown until an entry of this term is applied.
    if (this.#region.appliedTerm === this.#term) {
      this.#writes.propose();
      this.changes.closeAwaitedVersions();
    }
    this.#reads.requestReadIndex();
  }

  /**
   * Runs on a leader at every tick, and acts at most once a second. When they are due, it proposes a new GC safe point, a new
   * `keepFrom`, and a closed timestamp: the promise that later entries have higher versions, which lets followers serve stale
   * reads.
   */
  proposeMaintenance(): void {
    const nowMs = this.#host.env.clock.monotonicMs();
    if (nowMs < this.#nextMaintenanceMs) return;
    this.#nextMaintenanceMs = nowMs + MAINTENANCE_MS;
    const [region, log] = [this.#region, this.log];
    const safePoint =
      this.#timestamps === undefined
        ? this.#held.limit(
            this.#term,
            nowMs,
            this.#safePoint.next(region, nowMs, this.clock.nowMs(), this.locks.oldest),
          )
        : this.#safePointFromPd(this.#timestamps.safePoints);
    let keepFrom = 0;
    if (this.#host.logShare.isLong(log)) {
      const { progress } = this.node.status();
      // A leader that has just been deposed tracks no progress, and the minimum is then Infinity.
      const slowest = Math.min(...progress.all.map(({ match }) => match));
      if (Number.isFinite(slowest) && slowest >= region.keepFrom + KEEP_FROM_STEP)
        keepFrom = slowest + 1;
    }
    if (safePoint > region.safePoint || keepFrom > 0) this.proposeSafePoint(safePoint, keepFrom);
    if (this.#reads.hasRecentStaleRead(nowMs) && region.appliedTerm === this.#term)
      this.#writes.closeUpToNow();
  }

  /**
   * PD's safe point, or 0 if the region need not record it. PD may not have heard yet that a region keeps its history. A region with
   * watchers records every safe point, because their positions advance with its entries.
   */
  #safePointFromPd({ safePoint }: SafePoints): number {
    const isSpared = this.changes.count === 0 && this.#host.floor.spares(this);
    return this.#region.keepsHistory || isSpared ? 0 : safePoint;
  }

  /**
   * Turns on garbage collection in a region that was migrated from an embedded database whose application chose its own versions.
   * Such a region keeps all versions until an operator asks for this. Returns a rejection, or undefined.
   */
  dropHistory(): Reply | undefined {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return NOT_LEADER;
    // Any safe point clears `keepsHistory`. The value 1 does so without releasing a version yet.
    if (this.#region.keepsHistory) this.proposeSafePoint(1, 0);
    return undefined;
  }

  /** Proposes the entries of splits and merges. It is undefined unless this peer leads and has applied an entry of its own term. */
  get adminProposer(): AdminProposer | undefined {
    return this.isLeader && this.#region.appliedTerm === this.#term ? this.#writes : undefined;
  }

  /** True while a split is in flight or the region is a prepared merge source. The leader proposes nothing else meanwhile. */
  get isChangingRange(): boolean {
    return this.#writes.isChangingRange || this.#region.dependsOn !== undefined;
  }

  /** Starts an election without waiting for the election timeout. */
  campaign(): void {
    this.callRaft(() => {
      this.node.campaign();
    });
  }

  /** Proposes an entry that carries the leader's time, a safe point and a bound for log truncation. 0 leaves a value unchanged. */
  proposeSafePoint(safePoint: number, keepFrom: number): void {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return;
    // Compaction drops rows that expired before the floor or PD's safe point, so the entry's time must expire them on all replicas.
    // The clock may be behind both, because PD answers reports even while it hands out no timestamps.
    const fromPd = Math.min(safePoint, this.#timestamps?.safePoints.safePoint ?? 0);
    const collected = Math.max(fromPd, this.#host.floor.unrecordedBy(this.#region));
    if (collected > 0) this.clock.advanceTo(wallMsOf(collected));
    this.#writes.proposeSafePoint(safePoint, keepFrom);
  }

  #propose(entry: RegionEntry): Uint8Array | Reply {
    const refusal = this.#host.stalledReply();
    if (refusal !== undefined) return refusal;
    this.wake();
    const data = encodeRegionEntry(entry);
    try {
      this.node.propose(data, isUrgent(entry));
      return data;
    } catch (error) {
      return error instanceof ProposalDroppedError ? OVERLOADED : this.#fail(error);
    }
  }

  /** Records the log indexes and terms that the core has assigned to the proposals. */
  onAppended(entries: Entries): void {
    this.#proposals.place(entries);
  }

  /** Records the read indexes that a quorum has confirmed. */
  onReadStates(states: readonly ReadState[]): void {
    this.#reads.confirm(states);
  }

  /**
   * Called by the applier when `entries` and the resulting metadata `region` are visible in the engine. Updates the in-memory
   * state, and answers the requests that waited for these entries.
   *
   * `sources` has the peers of the regions that the entries merged into this one, by region id. `isLast` is false if the same
   * engine batch also contains later entries of this region.
   */
  onApplied(
    entries: readonly Entry[],
    region: RegionMeta,
    decoded: readonly RegionEntry[],
    sources: ReadonlyMap<number, Peer>,
    isLast: boolean,
  ): void {
    assertAdvances(this.#region, region);
    const { rangeVersion, memberVersion, appliedTerm } = this.#region;
    this.#region = region;
    // The new metadata is the authority on membership again.
    if (region.memberVersion !== memberVersion) this.#newPeerStores.clear();
    this.#appliedSeq = isLast ? this.#host.db.reader.visibleSeq : 0;
    this.clock.advanceTo(region.nowMs);
    const nowMs = this.#host.env.clock.monotonicMs();
    for (const { commands, operations, merge } of decoded) {
      const source = merge?.kind === 'commit' ? sources.get(merge.source.regionId) : undefined;
      if (source !== undefined) this.#absorb(source);
      for (const command of commands) this.#deduplication.add(command, nowMs);
      for (const operation of operations) this.locks.apply(operation);
    }
    if (region.rangeVersion !== rangeVersion) this.locks.keepWithin(region);
    if (region.dependsOn === undefined) this.#stalledMergeTarget = 0;
    if (entries.length === 0) return;
    // Reads are answered below, and must not use the timestamp state of an earlier term.
    if (region.appliedTerm !== appliedTerm) this.#order.reset(region);
    this.#writes.onApplied(entries, region, rangeVersion);
    this.#reads.answer();
    this.changes.applied(decoded, region.rangeVersion !== rangeVersion);
  }

  /** Takes over the in-memory state of a merge source, so that this region keeps the promises that the source made to its clients. */
  #absorb(source: Peer): void {
    this.#deduplication.absorb(source.#deduplication);
    this.locks.absorb(source.locks);
    this.changes.absorb(source.changes);
    this.#order.reset(this.#region);
    this.#writes.discardTimestamps();
  }

  /** Rejects all queued requests. The queued writes were never proposed, so clients can safely retry them. */
  #refuseAll(): void {
    this.#writes.refuseAll();
    this.#reads.refuseAll();
    this.changes.refuseAll();
  }

  #expire(nowMs: number): void {
    const isExpired = expiredAt(nowMs);
    const expired = [...this.#writes.removeIf(isExpired), ...this.#reads.removeIf(isExpired)];
    for (const { resolve } of expired) resolve(EXPIRED);
    this.#proposals.expire(nowMs, (waiter) => {
      waiter.resolve?.(EXPIRED_UNKNOWN);
      waiter.resolve = undefined;
    });
  }

  /** Stops the peer, which becomes a follower (role 0), and answers every request that still waits. */
  close(): void {
    this.#role = 0;
    this.#writes.refuseAll();
    this.#expire(Number.POSITIVE_INFINITY);
    this.#reads.close();
    this.changes.refuseAll();
  }

  /** Wakes the peer and runs a call into the Raft core. A rejection by the core is ignored; any other error stops the peer. */
  callRaft(call: () => void): void {
    this.wake();
    this.#attempt(call);
  }

  #attempt(call: () => void): void {
    if (this.#problem !== '') return;
    try {
      call();
    } catch (error) {
      if (error instanceof ProposalDroppedError) return;
      if (error instanceof RaftError && error.reason !== 'failed') return;
      this.#fail(error);
    }
  }

  #fail(error: unknown): Reply {
    this.#problem = error instanceof Error ? error.message : String(error);
    this.#host.env.log.write('error', 'replica failed', {
      region: this.regionId,
      message: this.#problem,
    });
    this.#refuseAll();
    if (error instanceof CorruptionError) this.#host.db.salvager.report(error);
    return refused('NOKV_RAFT', 'Cannot write: the replica failed', {
      outcome: 'unknown',
      isRetryable: true,
    });
  }
}

/**
 * A peer is the Raft participant of one replica: the Raft core, its role and term, and the region metadata. The
 * requests that wait for them are in peer-requests.ts. All methods of both are synchronous, and the store calls them in
 * iterations (raft-loop.ts).
 */

import { assert } from '../../base/assert.js';
import { CorruptionError, ProposalDroppedError, RaftError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import {
  type Entry,
  isLocalTarget,
  type Message,
  MSG_HEARTBEAT_RESP,
  MSG_PRE_VOTE_RESP,
  type Progress,
  RaftNode,
  type Ready,
  STATE_LEADER,
  type StateType,
} from '../../raft/core/index.js';
import type { RegionLog } from '../../raft/log/region-log.js';
import type { RegionChanges } from './changefeed/region-changes.js';
import type { Fitness } from './fitness/fitness.js';
import { isRepairedBy } from './fitness/lost-rows.js';
import { LockTable } from './mvcc/lock-table.js';
import { PeerMaintenance } from './peer-maintenance.js';
import { PeerRequests, type RequestsHost } from './peer-requests.js';
import { encodeRegionEntry, type RegionEntry } from './region/entry.js';
import { assertAdvances } from './region/invariants.js';
import type { RegionMeta } from './region/metadata.js';
import { OVERLOADED, refused, type Reply } from './responses.js';
import { raftLoggerOf } from './status/raft-logger.js';
import { TrafficMeter } from './status/traffic-meter.js';
import { RegionClock } from './time/region-clock.js';
import { regionTime } from './time/region-time.js';
import { PENDING_BYTES_MAX } from './write/region-write-queue.js';

export interface RaftTimes {
  /** Milliseconds from one tick to the next. */
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** A region hibernates after this many idle ticks (lifecycle/hibernate.ts). 0 or absent disables hibernation. */
  readonly hibernateTicks?: number | undefined;
}

export interface PeerHost extends RequestsHost {
  readonly times: RaftTimes;
  readonly fitness: Pick<Fitness, 'isEvicted'>;
  /** Why the store cannot append to its Raft log now. Undefined while it can. */
  readonly stalledReply: () => Reply | undefined;
  /** Asks the store to process the peer in its next iteration. */
  readonly onWork: (peer: Peer) => void;
}

/**
 * True if followers should apply the entry as soon as it is committed. A split or merge waits for them, a closed
 * timestamp lets them serve stale reads, and an ingest takes them long. They learn of other commits from the next
 * entry, or at the leader's next tick.
 */
function isUrgent({ split, merge, closed, ingest }: RegionEntry): boolean {
  return (split ?? merge ?? closed ?? ingest) !== undefined;
}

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
  readonly requests: PeerRequests;
  readonly maintenance: PeerMaintenance;
  /** The error that makes this replica corrupt, or ''. The store's Repair sets it (repair/repair.ts). */
  corruption = '';
  /**
   * The store ids, by peer id, of peers that joined through a configuration change that this replica has not applied
   * yet.
   */
  readonly #newPeerStores = new Map<number, number>();
  readonly #host: PeerHost;
  #region: RegionMeta;
  #role: StateType;
  #term: number;
  #leader: number;
  #problem = '';
  #snapshotFailure: SnapshotFailure | undefined = undefined;
  #stalledMergeTarget = 0;
  #ticksWithoutLeader = 0;
  #hibernateUntilMs = 0;
  #hibernatesUnder = 0;
  /** Ticks since the last request, proposal or message. */
  #idleTicks = 0;

  /**
   * `parent` is the peer from which a split is creating this region. The new peer inherits its deduplication table and
   * recent changes.
   */
  constructor(host: PeerHost, log: RegionLog, region: RegionMeta, parent?: Peer) {
    const { env, db, times } = host;
    this.#host = host;
    this.regionId = region.regionId;
    this.log = log;
    this.#region = region;
    this.clock = new RegionClock(
      regionTime(host, () => this.#region),
      region.nowMs,
    );
    this.locks = new LockTable(db, region);
    this.traffic = new TrafficMeter(env.clock.monotonicMs());
    this.requests = new PeerRequests(host, this, parent?.requests);
    this.changes = this.requests.changes;
    this.maintenance = new PeerMaintenance(host, this, this.requests);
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

  /** The store whose keepalives let this follower hibernate. */
  get hibernatesUnder(): number {
    return this.#hibernatesUnder;
  }

  get isLeader(): boolean {
    return this.#role === STATE_LEADER;
  }

  /**
   * True if this peer leads and has applied an entry of its own term, and with it all that earlier leaders have
   * committed.
   */
  get leadsWithWholeLog(): boolean {
    return this.isLeader && this.#problem === '' && this.#region.appliedTerm === this.#term;
  }

  /** True if the peer needs an iteration. */
  get hasWork(): boolean {
    return this.#problem === '' && (this.requests.hasWork || this.node.hasReady());
  }

  /** Asks the store to process this peer in its next iteration. */
  schedule(): void {
    this.#host.onWork(this);
  }

  /** Ends hibernation, and restarts the count of idle ticks. */
  wake(): void {
    this.#hibernateUntilMs = 0;
    this.#idleTicks = 0;
  }

  /**
   * Hibernates until a monotonic time, or until a request or message wakes the peer. A follower names the store of its
   * leader.
   */
  hibernateUntil(untilMs: number, leaderStore = 0): void {
    this.#hibernatesUnder = leaderStore;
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

  /** Marks the replica of a merged region as destroyed, so that the applier skips its remaining entries. */
  markGone(): void {
    this.#region = { ...this.#region, state: 'gone' };
  }

  /**
   * Takes the next Ready from the Raft core, and adopts its term, role and leader. The caller handles its messages and
   * read states.
   */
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

  /** True if the log ends at `index`, and the peer knows that all of it is committed. */
  hasCommittedAllUpTo(index: number): boolean {
    return this.#problem === '' && this.node.committed === index && this.log.lastIndex() === index;
  }

  /**
   * True if this leader may hibernate: all but the `excused` peers have caught up, and no request, lock or admin
   * command is pending.
   */
  canHibernateWithout(excused: readonly number[]): boolean {
    const [region, log] = [this.#region, this.log];
    const { learners, votersOutgoing } = region.confState;
    if (learners.length + votersOutgoing.length + region.leaving.size > 0 || this.requests.isChangingRange) {
      return false;
    }
    if (this.hasWork || this.requests.isBusy || !this.locks.isEmpty) return false;
    if (region.appliedTerm !== this.#term) return false;
    if (!this.hasAllUpTo(log.lastIndex())) return false;
    const { progress, leadTransferee } = this.node.status();
    // A follower hibernates only if its whole log is committed, so it must have been sent the last commit index.
    const isInformed = ({ id, match, sentCommit }: Progress): boolean =>
      excused.includes(id) || (match === region.applied && (id === region.peerId || sentCommit >= match));
    return leadTransferee === 0 && progress.all.every(isInformed);
  }

  /** Passes a Raft message to the core. */
  step(message: Message): void {
    // A heartbeat response may answer the last heartbeat before hibernation, so it does not wake the leader.
    // Likewise, a follower may finish its apply after it has begun to hibernate.
    const isLate = message.type === MSG_HEARTBEAT_RESP || (!this.isLeader && isLocalTarget(message.from));
    // A follower that wakes its leader is about to campaign, so the heartbeat does not wait for a tick. See
    // `wakeSilentLeader`.
    const isWakeUp = message.type === MSG_PRE_VOTE_RESP && this.#hibernateUntilMs > 0;
    if (!isLate) this.wake();
    this.#attempt(() => {
      this.node.step(message);
      if (isWakeUp) this.node.ping();
    });
  }

  /** `electionDelayTicks` extends the election timeout, so that fitter peers campaign first. */
  tick(electionDelayTicks = 0): void {
    this.#attempt(() => {
      this.node.tick(electionDelayTicks);
    });
    this.requests.tick(this.#host.env.clock.monotonicMs());
  }

  /**
   * Transfers leadership away, because this store is shutting down or hangs. Waiting requests time out at once. Their
   * clients retry at the next leader, whose deduplication table knows which writes were applied.
   */
  giveUpLeadership(): void {
    if (!this.isLeader) return;
    this.requests.expire(Number.POSITIVE_INFINITY);
    const { progress, leadTransferee } = this.node.status();
    if (leadTransferee !== 0) return;
    const { voters } = this.#region.confState;
    const evicted = (id: number): number => Number(this.#host.fitness.isEvicted(this.storeOf(id)));
    // Prefer an active follower, then one whose store may have leaders, and then the one with the longest log.
    const [next] = progress.all
      .filter(({ id }) => id !== this.#region.peerId && voters.includes(id))
      .sort(
        (a, b) => Number(b.recentActive) - Number(a.recentActive) || evicted(a.id) - evicted(b.id) || b.match - a.match,
      );
    if (next === undefined) return;
    this.callRaft(() => {
      this.node.transferLeader(next.id);
    });
  }

  /** True if the log or the engine already has everything that a snapshot with this metadata would bring. */
  coversSnapshot(snapshot: RegionMeta): boolean {
    if (isRepairedBy(this.#host.db, this, snapshot)) return false;
    const { applied, appliedTerm, dependsOn: dependency } = snapshot;
    // A merge source (a live region with `dependsOn`) does not change after its prepare entry. Once this store has
    // reported the source as ready, the target may take over the data at any moment, so a snapshot must not replace it.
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
   * Remembers the store of a peer whose message carries a newer conf version, so that this peer can reply. The region
   * metadata is not touched, because only applied entries may change it.
   */
  rememberPeerStore(peerId: number, storeId: number): void {
    this.#newPeerStores.set(peerId, storeId);
  }

  /** The store id of a peer, or 0 if that peer is unknown. */
  storeOf(peerId: number): number {
    return this.#region.stores.get(peerId) ?? this.#newPeerStores.get(peerId) ?? 0;
  }

  /** Starts an election without waiting for the election timeout. */
  campaign(): void {
    this.callRaft(() => {
      this.node.campaign();
    });
  }

  /** Hands an entry to the Raft core. Returns its encoding, or the reply to its requests if it was not accepted. */
  proposeEntry(entry: RegionEntry): Uint8Array | Reply {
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

  /**
   * Called by the applier when `entries` and the resulting metadata `region` are visible in the engine. Updates the
   * in-memory state, and answers the requests that waited for these entries.
   *
   * `sources` has the peers of the regions that the entries merged into this one, by region id. `isLast` is false if
   * the same engine batch also contains later entries of this region.
   */
  onApplied(
    entries: readonly Entry[],
    region: RegionMeta,
    decoded: readonly RegionEntry[],
    sources: ReadonlyMap<number, Peer>,
    isLast: boolean,
  ): void {
    assertAdvances(this.#region, region);
    const before = this.#region;
    this.#region = region;
    // The new metadata is the authority on membership again.
    if (region.confVersion !== before.confVersion) this.#newPeerStores.clear();
    if (region.dependsOn === undefined) this.#stalledMergeTarget = 0;
    this.requests.onApplied(entries, before, decoded, sources, isLast);
  }

  /** Stops the peer, which becomes a follower (role 0), and answers every request that still waits. */
  close(): void {
    this.#role = 0;
    this.requests.close();
  }

  /**
   * Wakes the peer and runs a call into the Raft core. A rejection by the core is ignored; any other error stops the
   * peer.
   */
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
    this.requests.refuseAll();
    if (error instanceof CorruptionError) this.#host.db.salvager.report(error);
    return refused('NOKV_RAFT', 'Cannot write: the replica failed', {
      outcome: 'unknown',
      isRetryable: true,
    });
  }
}

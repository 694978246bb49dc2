/**
 * A replica of one region: the consensus core with the requests that wait for it. Synchronous; the store calls it in turns.
 *
 * A write is decided by the leader, behind an applied entry of its own term: what earlier leaders left is decided then. It is answered
 * when its entry is applied here. A read is answered when a quorum has confirmed the leadership after it came, and everything that was
 * committed by then is applied.
 */
import { assert } from '../base/assert.js';
import type { Env } from '../base/env.js';
import { ProposalDroppedError, RaftError } from '../base/errors.js';
import { MIB } from '../base/limits.js';
import type { ClusterDb } from '../engine/region/cluster-db.js';
import {
  type Entries,
  type Entry,
  type Message,
  MSG_HEARTBEAT_RESP,
  RaftNode,
  type ReadState,
  type Ready,
  STATE_LEADER,
  type StateType,
} from '../raft/core/index.js';
import type { RegionLog } from '../raft/log/region-log.js';
import { encodeRegionEntry, type RegionEntry } from './region/entry.js';
import { assertAdvances } from './region/invariants.js';
import type { MergeStep } from './region/merge.js';
import { isOrderedAlone, type RegionRow } from './region/metadata.js';
import type { SafePoints } from '../rpc/messages/calls.js';
import type { Split } from './region/split.js';
import {
  EXPIRED,
  EXPIRED_UNKNOWN,
  NOT_LEADER,
  OVERLOADED,
  refused,
  type Reply,
} from './responses.js';
import { knownFrom, type KnownCommands } from './write/deduplication.js';
import type { LogShare } from './lifecycle/log-share.js';
import { LockView } from './txn/lock-view.js';
import type { NodeClocks } from './time/node-clocks.js';
import { Proposals } from './write/proposals.js';
import { ReadRules } from './read/read-rules.js';
import { RegionChanges } from './changefeed/region-changes.js';
import { RegionClock } from './time/region-clock.js';
import { RegionLocks } from './txn/lock-table.js';
import { RegionOrder } from './write/timestamp-assignment.js';
import { RegionReader } from './read/region-reader.js';
import { RegionReads } from './read/read-queue.js';
import { regionTime } from './time/region-time.js';
import {
  PENDING_BYTES_MAX,
  PENDING_REQUESTS_MAX,
  type PendingRequest,
  RegionWrites,
} from './write/write-queue.js';
import { SafePoint } from './txn/safe-point.js';
import type { StoredChanges } from './changefeed/stored-changes.js';
import type { StoreTimestamps } from './time/store-timestamps.js';
import { TrafficMeter } from './status/traffic-meter.js';
import { TransactionDecider } from './txn/transaction-decider.js';
import { WriteDecider } from './write/write-decider.js';

export interface RaftTimes {
  /** Milliseconds from one tick to the next. */
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** A region that nobody uses for so long rests (resting.ts); 0 or absent: none does. */
  readonly restTicks?: number | undefined;
}

export interface PeerHost {
  readonly env: Pick<Env, 'clock' | 'random' | 'log' | 'simulation'>;
  readonly db: ClusterDb;
  readonly times: RaftTimes;
  readonly logShare: LogShare;
  readonly stored: StoredChanges;
  readonly clocks: NodeClocks;
  /** Of a cluster with a control plane. */
  readonly timestamps: StoreTimestamps | undefined;
  /** Something has come for a replica outside of its turn. */
  readonly onWork: (peer: Peer) => void;
}

const NEWS_MS = 1000;
/** From so much data in the log on it matters which entries somebody may need. */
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
  readonly locks: RegionLocks;
  readonly traffic: TrafficMeter;
  /** Store ids of members that the row does not know yet, by peer id. */
  readonly #joined: Map<number, number>;
  readonly #host: PeerHost;
  readonly #known: KnownCommands;
  readonly #proposals: Proposals;
  readonly #order: RegionOrder;
  readonly #safePoint: SafePoint;
  readonly #writes: RegionWrites;
  readonly #reads: RegionReads;
  readonly #changes: RegionChanges;
  #region: RegionRow;
  #role: StateType;
  #term: number;
  #leader: number;
  #problem: string;
  #snapshotFailure: SnapshotFailure | undefined;
  #stalledMergeTarget: number;
  #isInstallingSnapshot: boolean;
  #ticksWithoutLeader: number;
  #hibernateUntilMs: number;
  /** Ticks since the last request, proposal or message. */
  #idleTicks: number;
  /** As RegionReadsHost has it. */
  #rowSeq: number;
  /** When there may be news again, monotonic. */
  #newsMs: number;

  /** `from`: the replica of the region from which this one is split off now. */
  constructor(host: PeerHost, log: RegionLog, row: RegionRow, from?: Peer) {
    const { env, db, times } = host;
    this.#host = host;
    this.regionId = row.regionId;
    this.log = log;
    this.#region = row;
    this.#rowSeq = 0;
    this.clock = new RegionClock(regionTime(host, this), row.nowMs);
    this.#known = from === undefined ? knownFrom(log, row, env) : from.#known.copy();
    this.#proposals = new Proposals();
    this.#order = new RegionOrder(this.clock);
    this.#safePoint = new SafePoint(env.simulation);
    this.locks = new RegionLocks(db, row);
    this.traffic = new TrafficMeter(env.clock.monotonicMs());
    const reader = new RegionReader(db, row.regionId, this.traffic, env.simulation);
    this.#writes = this.#newWrites(reader);
    this.#reads = this.#newReads(reader);
    this.#changes = this.#newChanges(from);
    this.#joined = new Map();
    this.#newsMs = 0;
    this.#problem = '';
    this.#snapshotFailure = undefined;
    this.#stalledMergeTarget = 0;
    this.#ticksWithoutLeader = 0;
    this.#isInstallingSnapshot = false;
    this.#hibernateUntilMs = 0;
    this.#idleTicks = 0;
    this.node = new RaftNode({
      id: row.peerId,
      storage: log,
      random: env.random,
      electionTicks: times.electionTicks,
      heartbeatTicks: times.heartbeatTicks,
      applied: row.applied,
      asyncStorageWrites: true,
      preVote: true,
      checkQuorum: true,
      disableProposalForwarding: true,
      stepDownOnRemoval: true,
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

  /** Who says the order of writes; undefined: the region itself. */
  get #timestamps(): StoreTimestamps | undefined {
    return isOrderedAlone(this.#region) ? undefined : this.#host.timestamps;
  }

  #newWrites(reader: RegionReader): RegionWrites {
    const locks = new LockView(this.locks, this.#proposals);
    const writes = new WriteDecider(reader, this.#proposals, locks);
    const row = (): RegionRow => this.#region;
    const timestamps = (): StoreTimestamps | undefined => this.#timestamps;
    const term = (): number => (this.isLeader ? this.#term : 0);
    return new RegionWrites({
      get term() {
        return term();
      },
      common: this.#host.timestamps,
      clock: this.#host.env.clock,
      get row() {
        return row();
      },
      get timestamps() {
        return timestamps();
      },
      proposals: this.#proposals,
      known: this.#known,
      traffic: this.traffic,
      order: this.#order,
      writes,
      transactions: new TransactionDecider(this.#host.db, locks, writes),
      propose: (entry) => this.#propose(entry),
      wake: () => {
        this.#host.onWork(this);
      },
    });
  }

  #newReads(reader: RegionReader): RegionReads {
    const [row, rowSeq] = [(): RegionRow => this.#region, (): number => this.#rowSeq];
    const isOrdered = (): boolean => this.#timestamps !== undefined;
    return new RegionReads({
      db: this.#host.db,
      get row() {
        return row();
      },
      get rowSeq() {
        return rowSeq();
      },
      clock: this.clock,
      order: this.#order,
      reader,
      rules: new ReadRules(this.locks, this.#proposals, this.#order, () => this.#timestamps),
      proposals: this.#proposals,
      get isOrdered() {
        return isOrdered();
      },
      env: this.#host.env,
      readIndex: (context) => {
        this.attempt(() => {
          this.node.readIndex(context);
        });
      },
      tellTime: () => {
        if (this.#order.hasNewTime) this.proposeNews(0, 0);
      },
      wantTimestamp: () => {
        this.#writes.wantTimestamp();
      },
      catchUp: () => {
        this.#writes.catchUp();
      },
      timestamp: () => this.#timestamps?.next(1, 0) ?? Promise.resolve(0),
      retry: (read) => {
        this.handle(read);
        this.#host.onWork(this);
      },
    });
  }

  #newChanges(from: Peer | undefined): RegionChanges {
    const { env, stored, logShare } = this.#host;
    const host = {
      ...{ clock: env.clock, peer: this, stored, logShare },
      nowMs: () => this.clock.nowMs(),
      isGiven: (ts: number) => this.#timestamps?.isGiven(ts, this.clock.nowMs()) !== false,
      writes: this.#writes,
      wake: () => {
        this.#host.onWork(this);
      },
    };
    return new RegionChanges(host, from && from.#changes);
  }

  /** The region metadata and apply state as of the last applied entry. */
  get row(): RegionRow {
    return this.#region;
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
  get restUntilMs(): number {
    return this.#hibernateUntilMs;
  }

  get isLeader(): boolean {
    return this.#role === STATE_LEADER;
  }

  /** Is there something for the next turn? */
  get hasWork(): boolean {
    if (this.#problem !== '') return false;
    if (this.#writes.hasWork || this.#reads.count > 0 || this.node.hasReady()) return true;
    return !this.isLeader && this.#changes.count > 0;
  }

  /** It takes part in everything from now on. */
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

  /** Records a message that proves that a leader still counts this peer as part of its group. */
  recordLeaderContact(): void {
    this.#ticksWithoutLeader = 0;
  }

  /** Records, for the status report, whether this merge source has waited too long for its target. */
  setMergeStalled(isStalled: boolean): void {
    this.#stalledMergeTarget = isStalled ? (this.#region.tie?.regionId ?? 0) : 0;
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

  /** Has it applied the last entry of its log, which is this one? */
  hasAllUpTo(index: number): boolean {
    return this.#problem === '' && this.#region.applied === index && this.log.lastIndex() === index;
  }

  /** Of a leader: has every member all that it has, and does nobody wait for anything? */
  get isAtRest(): boolean {
    const { row, log } = this;
    const { learners, votersOutgoing } = row.members;
    if (learners.length + votersOutgoing.length + row.leaving.size > 0 || this.isHeld) return false;
    if (this.hasWork || this.#proposals.count > 0 || this.#order.isAlone) return false;
    if (!this.locks.isEmpty || row.appliedTerm !== this.#term) return false;
    if (!this.hasAllUpTo(log.lastIndex())) return false;
    const { progress, leadTransferee } = this.node.status();
    return leadTransferee === 0 && progress.all.every(({ match }) => match === row.applied);
  }

  /** Takes a request; it is answered later, or at once. */
  handle(pending: PendingRequest): void {
    const { term, rangeVersion, call } = pending.request;
    // Who only waits for changes does not keep it awake.
    if (call.kind !== 'changes') this.wake();
    if (!this.isLeader && !this.#isInstallingSnapshot && this.#reads.answerPast(pending)) return;
    if (!this.isLeader || (term !== 0 && term !== this.#term) || this.#problem !== '') {
      pending.resolve(NOT_LEADER);
    } else if (rangeVersion !== 0 && rangeVersion !== this.#region.rangeVersion) {
      pending.resolve(refused('NOKV_EPOCH', 'Cannot answer: the region has another range by now'));
    } else if (call.kind === 'write' || call.kind === 'lock' || call.kind === 'settle') {
      this.#writes.take(pending);
    } else if (call.kind === 'changes') {
      this.#changes.take(pending);
    } else if (this.#reads.count >= PENDING_REQUESTS_MAX) {
      pending.resolve(OVERLOADED);
    } else {
      this.#reads.take(pending);
    }
  }

  /** Takes a message of another member. */
  step(message: Message): void {
    // That one answers what was said before it went to rest.
    if (message.type !== MSG_HEARTBEAT_RESP) this.wake();
    this.#attempt(() => {
      this.node.step(message);
    });
  }

  tick(): void {
    this.#attempt(() => {
      this.node.tick();
    });
    const nowMs = this.#host.env.clock.monotonicMs();
    this.traffic.tick(nowMs);
    this.#expire(nowMs);
    // Transactions can come back when the order is that of all again.
    if (this.#order.isAlone && this.isLeader) this.#writes.wantTimestamp();
  }

  /** Hands leadership over: this store cannot write. Who waits here asks the next leader, which knows what was done. */
  stepAside(): void {
    if (!this.isLeader) return;
    this.#expire(Number.POSITIVE_INFINITY);
    const { progress, leadTransferee } = this.node.status();
    if (leadTransferee !== 0) return;
    const { voters } = this.#region.members;
    // Who answers, and needs the least.
    const [next] = progress.all
      .filter(({ id }) => id !== this.#region.peerId && voters.includes(id))
      .sort((a, b) => Number(b.recentActive) - Number(a.recentActive) || b.match - a.match);
    if (next === undefined) return;
    this.attempt(() => {
      this.node.transferLeader(next.id);
    });
  }

  /** Is what `row` tells of in the log or in the engine already? */
  has({ applied, appliedTerm, tie }: RegionRow): boolean {
    // Behind the same tie nothing has changed; and once it has told others of it, its rows may be taken in at any moment.
    if (tie !== undefined && tie.index === this.#region.tie?.index) return true;
    return this.#region.applied >= applied || this.log.matches(applied, appliedTerm);
  }

  /** Of a leader: a member has a whole copy now, or not. */
  reportCopy(peerId: number, isDone: boolean): void {
    if (!this.isLeader) return;
    this.attempt(() => {
      this.node.reportSnapshot(peerId, isDone);
    });
  }

  /** Where a member is that joined behind what is applied here, as its messages show. The row stays as its entries make it. */
  meet(peerId: number, storeId: number): void {
    this.#joined.set(peerId, storeId);
  }

  /** Where a member is; 0: it is none, or nobody has said so yet. */
  storeOf(peerId: number): number {
    return this.#region.stores.get(peerId) ?? this.#joined.get(peerId) ?? 0;
  }

  /** What waits goes to the core: one entry, or a few, for all writes; one ReadIndex for all reads. */
  propose(): void {
    if (this.#problem !== '') return;
    if (!this.isLeader) {
      this.#refuseAll();
      return;
    }
    // After a restart, requests wait until other nodes have confirmed the time.
    if (!this.clock.isSet) return;
    // What earlier leaders left is not decided before that.
    if (this.#region.appliedTerm === this.#term) {
      this.#writes.propose();
      this.#changes.goOn();
    }
    this.#reads.askIndex();
  }

  /** Of a leader, at every tick: has something come about that the others should know? At most once a second. */
  tellNews(): void {
    const nowMs = this.#host.env.clock.monotonicMs();
    if (nowMs < this.#newsMs) return;
    this.#newsMs = nowMs + NEWS_MS;
    const { row, log } = this;
    const safePoint =
      this.#timestamps === undefined
        ? this.#safePoint.next(row, nowMs, this.clock.nowMs())
        : toldSafePoint(row, this.#timestamps.safePoints);
    let keepFrom = 0;
    if (this.#host.logShare.isLong(log)) {
      const { progress } = this.node.status();
      // Nobody is followed by a leader that has just been overruled.
      const behind = Math.min(...progress.all.map(({ match }) => match));
      if (Number.isFinite(behind) && behind >= row.keepFrom + KEEP_FROM_STEP) keepFrom = behind + 1;
    }
    if (safePoint > row.safePoint || keepFrom > 0) this.proposeNews(safePoint, keepFrom);
    if (this.#reads.hasPast(nowMs) && row.appliedTerm === this.#term) this.#writes.closePast();
  }

  /** Of a leader: versions that an application wrote before a migration may go. Returns why not. */
  dropHistory(): Reply | undefined {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return NOT_LEADER;
    // The first safe point that a region has says it, and leaves all versions for now.
    if (this.#region.keepsHistory) this.proposeNews(1, 0);
    return undefined;
  }

  /** Of a leader: the region becomes two. Returns why not. */
  split(split: Split): Reply | undefined {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return NOT_LEADER;
    return this.#writes.split(split);
  }

  /** Of a leader: a step of a merge. False: it is none, or cannot propose it now. */
  merge(step: MergeStep): boolean {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return false;
    return this.#writes.merge(step);
  }

  /** Its range is about to change, or another region decides about it: until then nothing else is proposed. */
  get isHeld(): boolean {
    return this.#writes.isSplitting || this.#region.tie !== undefined;
  }

  /** Tries to lead at once. */
  campaign(): void {
    this.attempt(() => {
      this.node.campaign();
    });
  }

  /** Lets all replicas know of a time, and of what may go. */
  proposeNews(safePoint: number, keepFrom: number): void {
    if (!this.isLeader || this.#region.appliedTerm !== this.#term) return;
    this.#writes.proposeNews(safePoint, keepFrom);
  }

  #propose(entry: RegionEntry): Uint8Array | Reply {
    this.wake();
    const data = encodeRegionEntry(entry);
    try {
      this.node.propose(data);
      return data;
    } catch (error) {
      return error instanceof ProposalDroppedError ? OVERLOADED : this.#failed(error);
    }
  }

  /** The core wrote these into the log. */
  place(entries: Entries): void {
    this.#proposals.place(entries);
  }

  /** A quorum has confirmed reads. */
  confirm(states: readonly ReadState[]): void {
    this.#reads.confirm(states);
  }

  /**
   * `entries` are applied, and `row` says so: both are visible in the engine. `taken`: replicas of regions that it has taken in, by their
   * regions. `isLast`: and nothing later.
   */
  applied(
    entries: readonly Entry[],
    row: RegionRow,
    decoded: readonly RegionEntry[],
    taken: ReadonlyMap<number, Peer>,
    isLast: boolean,
  ): void {
    assertAdvances(this.#region, row);
    const { rangeVersion, memberVersion, appliedTerm } = this.#region;
    this.#region = row;
    // It knows by now who is none any more.
    if (row.memberVersion !== memberVersion) this.#joined.clear();
    this.#rowSeq = isLast ? this.#host.db.reader.visibleSeq : 0;
    this.clock.hear(row.nowMs);
    const nowMs = this.#host.env.clock.monotonicMs();
    for (const { commands, operations, merge } of decoded) {
      const source = merge?.kind === 'take' ? taken.get(merge.source.regionId) : undefined;
      if (source !== undefined) this.#takeIn(source);
      for (const command of commands) this.#known.add(command, nowMs);
      for (const operation of operations) this.locks.apply(operation);
    }
    if (row.rangeVersion !== rangeVersion) this.locks.keepWithin(row);
    if (row.tie === undefined) this.#stalledMergeTarget = 0;
    if (entries.length === 0) return;
    // Reads are answered below, and must not use the timestamp state of an earlier term.
    if (row.appliedTerm !== appliedTerm) this.#order.begin(row);
    this.#writes.settle(entries, row, rangeVersion);
    this.#reads.answer();
    this.#changes.applied(decoded, row.rangeVersion !== rangeVersion);
  }

  /** What the other region has told its clients holds here from now on, too. */
  #takeIn(source: Peer): void {
    this.#known.takeIn(source.#known);
    this.locks.takeIn(source.locks);
    this.#changes.takeIn(source.#changes);
    this.#order.begin(this.#region);
    this.#writes.beginAnew();
  }

  /** Leadership is gone: what was not proposed is not done. */
  #refuseAll(): void {
    this.#writes.refuseAll();
    this.#reads.refuseAll();
    this.#changes.refuseAll();
  }

  #expire(nowMs: number): void {
    const isOver = ({ untilMs, isGone }: PendingRequest): boolean => untilMs <= nowMs || isGone();
    const over = [...this.#writes.takeOut(isOver), ...this.#reads.takeOut(isOver)];
    for (const { resolve } of over) resolve(EXPIRED);
    this.#proposals.expire(nowMs, (waiter) => {
      waiter.resolve?.(EXPIRED_UNKNOWN);
      waiter.resolve = undefined;
    });
  }

  /** The store stops: nobody is left without an answer. */
  close(): void {
    this.#role = 0;
    this.#writes.refuseAll();
    this.#expire(Number.POSITIVE_INFINITY);
    this.#reads.close();
    this.#changes.refuseAll();
  }

  /** Calls the core. Anything else than a refusal makes the replica stop. */
  attempt(call: () => void): void {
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
      this.#failed(error);
    }
  }

  #failed(error: unknown): Reply {
    this.#problem = error instanceof Error ? error.message : String(error);
    this.#host.env.log.write('error', 'replica failed', {
      region: this.regionId,
      message: this.#problem,
    });
    this.#refuseAll();
    return refused('NOKV_RAFT', 'Cannot write: the replica failed', {
      outcome: 'unknown',
      isRetryable: true,
    });
  }
}

/** The control plane may not know yet that an operator has to agree first. */
function toldSafePoint({ keepsHistory }: RegionRow, { safePoint }: SafePoints): number {
  return keepsHistory ? 0 : safePoint;
}

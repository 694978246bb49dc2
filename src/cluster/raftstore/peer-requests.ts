/**
 * The client requests of one replica: the queues of its writes, reads and changefeeds, and the rules for when the
 * leader serves them.
 *
 * The leader evaluates a write only after it has applied an entry of its own term, because only then are the entries of
 * earlier leaders known to be committed or lost. It replies when the write's entry is committed or applied (write/).
 *
 * The leader answers a read through ReadIndex: a quorum confirms its leadership after the read has arrived, and all
 * entries that were committed by then are applied (read/).
 */

import type { Env } from '../../base/env.js';
import { wallMsOf } from '../../base/time/timestamp.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { Entries, Entry, RaftNode, ReadState } from '../../raft/core/index.js';
import type { RegionLog } from '../../raft/log/region-log.js';
import { RegionChanges } from './changefeed/region-changes.js';
import type { StoredChanges } from './changefeed/stored-changes.js';
import type { ClusterState } from './cluster/cluster-state.js';
import type { ExecutionHost } from './execute/call-rows.js';
import type { Evaluators } from './execute/evaluator.js';
import type { DiskSpace } from './fitness/disk-space.js';
import type { LogBudget } from './fitness/log-budget.js';
import type { LockTable } from './mvcc/lock-table.js';
import { LockView } from './mvcc/lock-view.js';
import { Proposals } from './mvcc/proposals.js';
import { RegionReader } from './mvcc/region-reader.js';
import { TimestampAssigner } from './mvcc/timestamp-assignment.js';
import { WriteEvaluator } from './mvcc/write-evaluator.js';
import { ReadQueue } from './read/read-queue.js';
import { formsQuorum } from './read/witness.js';
import type { RegionEntry } from './region/entry.js';
import { assignsOwnTimestamps, type RefusedTimestamps, type RegionMeta } from './region/metadata.js';
import { EXPIRED, EXPIRED_UNKNOWN, NOT_LEADER, OVERLOADED, refused, type Reply, written } from './responses.js';
import type { TrafficMeter } from './status/traffic-meter.js';
import type { NodeClocks } from './time/node-clocks.js';
import type { RegionClock } from './time/region-clock.js';
import type { StoreTimestamps } from './time/store-timestamps.js';
import { HeldHistory } from './txn/held-history.js';
import { txnLimitsOf } from './txn/limits.js';
import { ReadRules } from './txn/read-rules.js';
import type { SafePointFloor } from './txn/safe-point-floor.js';
import { loadDeduplicationTable, type DeduplicationTable } from './write/deduplication.js';
import { type AdminProposer, PENDING_REQUESTS_MAX, RegionWriteQueue } from './write/region-write-queue.js';
import type { RequestIds } from './write/request-ids.js';
import { isForWriteQueue, type PendingRequest } from './write/write-requests.js';

export interface RequestsHost {
  readonly env: Pick<Env, 'clock' | 'random' | 'log' | 'raftDebugLog' | 'simulation'> & Partial<Pick<Env, 'host'>>;
  readonly db: ClusterDb;
  readonly cluster: ClusterState;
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
}

/** The part of a Peer that its requests use. */
export interface RaftParticipant {
  readonly node: RaftNode;
  readonly log: RegionLog;
  readonly clock: RegionClock;
  readonly locks: LockTable;
  readonly traffic: TrafficMeter;
  readonly region: RegionMeta;
  readonly safePoint: number;
  readonly term: number;
  readonly isLeader: boolean;
  readonly leadsWithWholeLog: boolean;
  readonly problem: string;
  readonly hibernateUntilMs: number;
  wake(): void;
  schedule(): void;
  callRaft(call: () => void): void;
  proposeEntry(entry: RegionEntry): Uint8Array | Reply;
}

/** Returns a test for the requests whose deadline has passed at a monotonic time, or whose caller has gone. */
function expiredAt(nowMs: number): (request: PendingRequest) => boolean {
  return ({ untilMs, isGone }) => untilMs <= nowMs || isGone();
}

/**
 * A deposed leader waits this many ticks to learn the fate of its entries. It may be cut off, so it then answers their
 * writes as in doubt. The clients send the same request ids to the new leader, whose deduplication table knows which
 * writes were applied.
 */
const DEPOSED_TICKS = 2;

/**
 * A leader defers the apply of this many answered entries at most, because each new write is evaluated on top of them.
 */
const DEFERRED_ENTRIES_MAX = 16;

export class PeerRequests {
  readonly changes: RegionChanges;
  /** The snapshots that clients hold in this region. */
  readonly held: HeldHistory;
  readonly #host: RequestsHost;
  readonly #peer: RaftParticipant;
  readonly #deduplication: DeduplicationTable;
  readonly #proposals = new Proposals();
  /** Assigns the MVCC version and the time of each entry that this peer proposes. */
  readonly #order: TimestampAssigner;
  readonly #writes: RegionWriteQueue;
  readonly #reads: ReadQueue;
  #isInstallingSnapshot = false;
  #ticksAsFollower = 0;
  /** True from `untilApplied` until no answered entry is left. */
  #isApplyAwaited = false;
  /**
   * The engine's visible sequence number when the peer's metadata was applied, or 0 if the engine also shows later
   * entries.
   */
  #appliedSeq = 0;

  /** After a split, the new region inherits the deduplication table and the recent changes of `parent`. */
  constructor(host: RequestsHost, peer: RaftParticipant, parent?: PeerRequests) {
    const { env, db } = host;
    const { log, region } = peer;
    this.#host = host;
    this.#peer = peer;
    this.#deduplication =
      parent === undefined
        ? loadDeduplicationTable(host.requestIds, log, region, env.clock)
        : parent.#deduplication.split();
    this.#order = new TimestampAssigner(this.#peer.clock);
    const reader = new RegionReader(db, region.regionId, this.#peer.traffic, env.simulation);
    this.#writes = this.#newWrites(reader);
    this.#reads = this.#newReads(reader);
    this.changes = this.#newChanges(parent);
    this.held = new HeldHistory(env.simulation);
  }

  /** The source of timestamps for writes, or undefined if the region assigns its own. */
  get timestamps(): StoreTimestamps | undefined {
    return assignsOwnTimestamps(this.#peer.region) ? undefined : this.#host.timestamps;
  }

  get #execution(): ExecutionHost {
    const { db, evaluators, clocks } = this.#host;
    return { db, evaluators, clocks, traffic: this.#peer.traffic };
  }

  #newWrites(reader: RegionReader): RegionWriteQueue {
    const locks = new LockView(this.#peer.locks, this.#proposals);
    const writes = new WriteEvaluator(reader, this.#proposals, locks);
    const region = (): RegionMeta => this.#peer.region;
    const timestamps = (): StoreTimestamps | undefined => this.timestamps;
    const term = (): number => (this.#peer.isLeader ? this.#peer.term : 0);
    return new RegionWriteQueue({
      get term() {
        return term();
      },
      get region() {
        return region();
      },
      get timestamps() {
        return timestamps();
      },
      proposals: this.#proposals,
      deduplication: this.#deduplication,
      simulation: this.#host.env.simulation,
      traffic: this.#peer.traffic,
      order: this.#order,
      writes,
      locks,
      txnLimits: txnLimitsOf(this.#host.env),
      reader,
      execution: this.#execution,
      clock: this.#host.env.clock,
      clocks: this.#host.clocks,
      db: this.#host.db,
      space: this.#host.space,
      propose: (entry) => this.#peer.proposeEntry(entry),
      wake: () => {
        this.#peer.schedule();
      },
    });
  }

  #newReads(reader: RegionReader): ReadQueue {
    const [region, rowSeq] = [(): RegionMeta => this.#peer.region, (): number => this.#appliedSeq];
    const isOrdered = (): boolean => this.timestamps !== undefined;
    return new ReadQueue({
      db: this.#host.db,
      cluster: this.#host.cluster,
      get region() {
        return region();
      },
      get rowSeq() {
        return rowSeq();
      },
      clock: this.#peer.clock,
      order: this.#order,
      reader,
      rules: new ReadRules(this.#peer.locks, this.#proposals, this.#order, () => this.timestamps),
      execution: this.#execution,
      proposals: this.#proposals,
      get usesPdTimestamps() {
        return isOrdered();
      },
      issuedUpTo: () => this.timestamps?.issuedUpTo ?? 0,
      env: this.#host.env,
      witnessedIndex: (witness) => (formsQuorum(this.#peer, witness) ? this.#peer.node.committed : 0),
      leaderTerm: () => (this.#peer.isLeader && this.#peer.problem === '' ? this.#peer.term : 0),
      mayServeStaleReads: () =>
        !this.#peer.isLeader && !this.#isInstallingSnapshot && !this.#host.floor.isAbove(this.#peer.region),
      wantTurn: () => {
        this.#peer.wake();
        this.#peer.schedule();
      },
      readIndex: (context) => {
        this.#peer.callRaft(() => {
          this.#peer.node.readIndex(context);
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
        this.held.record(this.#peer.term, this.#host.env.clock.monotonicMs(), version);
        this.#host.timestamps?.recordOldestRead(version);
      },
      timestamp: () => this.timestamps?.next(1, 0) ?? Promise.resolve(0),
      retry: (read) => {
        this.handle(read);
        this.#peer.schedule();
      },
    });
  }

  #newChanges(parent: PeerRequests | undefined): RegionChanges {
    const { env, stored, logShare } = this.#host;
    const host = {
      ...{ clock: env.clock, peer: this.#peer, stored, logShare },
      nowMs: () => this.#peer.clock.nowMs(),
      lost: this.#host.db.lost,
      latestTimestamp: () => this.timestamps?.latest ?? 0,
      isGiven: (ts: number) => this.timestamps?.isIssued(ts, this.#peer.clock.nowMs()) !== false,
      writes: this.#writes,
      wake: () => {
        this.#peer.schedule();
      },
    };
    return new RegionChanges(host, parent && parent.changes);
  }

  /** Returns a test that holds once the writes that have a timestamp by now are applied or lost. */
  writeBarrier(): () => boolean {
    return this.#writes.barrier();
  }

  /**
   * Like `writeBarrier`, but the test already holds when the writes are committed, or when this peer no longer leads.
   */
  commitBarrier(): () => boolean {
    const peer = this.#peer;
    const isOver = this.#writes.barrier(({ index }) => index > 0 && index <= peer.node.committed);
    return () => !peer.isLeader || isOver();
  }

  get hasUnstartedWrites(): boolean {
    return this.#writes.hasUnstarted;
  }

  /** True if the apply of answered entries must not be deferred any longer. */
  get needsApply(): boolean {
    const { answered, lastAnswered } = this.#proposals;
    if (lastAnswered === undefined) return false;
    if (answered >= DEFERRED_ENTRIES_MAX || this.#isApplyAwaited) return true;
    return this.#reads.waitsForApply || this.changes.count > 0;
  }

  /**
   * Resolves when the engine has all writes that this leader has answered, for a request that reads it without
   * ReadIndex. It resolves to a refusal if that does not happen by the monotonic time `untilMs`. Returns undefined if
   * there is nothing to wait for.
   */
  untilApplied(untilMs: number): Promise<Reply> | undefined {
    const { lastAnswered } = this.#proposals;
    if (lastAnswered === undefined) return undefined;
    this.#isApplyAwaited = true;
    this.#peer.schedule();
    return new Promise((resolve) => {
      const reply = written(-1);
      lastAnswered.waiters.push({ client: 0, number: 0, unmet: -1, untilMs, reply, resolve });
    });
  }

  /** The timestamps that this leader refuses, including changes of the interval that no entry has recorded yet. */
  get refused(): RefusedTimestamps {
    return this.#order.refused;
  }

  get hasWork(): boolean {
    if (this.#writes.hasWork || this.#reads.count > 0) return true;
    return !this.#peer.isLeader && this.changes.count > 0;
  }

  /** True if a request is under way. Only ticks repeat a lost message, and end the requests whose time is over. */
  get needsTicks(): boolean {
    return this.#proposals.count > 0 || this.#reads.hasStarted || this.#writes.awaitsTimestamp;
  }

  /** True if a request is under way, a row is reserved, or the region has lost PD. The leader must stay awake then. */
  get isBusy(): boolean {
    return this.needsTicks || this.#order.isLocalOrder || this.#writes.hasReservations;
  }

  /**
   * Stops stale reads, because a snapshot is about to replace the data. This is final: a new Peer takes over after the
   * installation.
   */
  beginSnapshotInstall(): void {
    this.#isInstallingSnapshot = true;
  }

  /**
   * Queues a client request, or answers it at once with a stale read or a rejection. A `term` or `rangeVersion` of 0 in
   * the request skips that check.
   */
  handle(pending: PendingRequest): void {
    const { term, rangeVersion: epochVersion, call } = pending.request;
    if (this.#reads.serveStaleRead(pending)) {
      // Only ticks expire a read that waits for the disk.
      if (this.needsTicks) this.#peer.wake();
      return;
    }
    // A changefeed polls all the time, so it must not keep the region from hibernating.
    if (call.kind !== 'changes') this.#peer.wake();
    if (!this.#peer.isLeader || (term !== 0 && term !== this.#peer.term) || this.#peer.problem !== '') {
      pending.resolve(NOT_LEADER);
    } else if (epochVersion !== 0 && epochVersion !== this.#peer.region.epochVersion) {
      pending.resolve(refused('NOKV_EPOCH', 'Cannot answer: the range of the region has changed'));
    } else if (isForWriteQueue(call)) {
      this.#writes.take(pending);
    } else if (call.kind === 'changes') {
      if (this.#host.floor.isAbove(this.#peer.region)) pending.resolve(OVERLOADED);
      else this.changes.take(pending);
    } else if (this.#reads.count >= PENDING_REQUESTS_MAX) {
      pending.resolve(OVERLOADED);
    } else {
      this.#reads.take(pending);
    }
  }

  /** Ends the requests and reservations whose time is over. */
  tick(nowMs: number): void {
    this.#writes.expireReservations(nowMs);
    this.#ticksAsFollower = this.#peer.isLeader ? 0 : this.#ticksAsFollower + 1;
    this.expire(this.#ticksAsFollower > DEPOSED_TICKS ? Number.POSITIVE_INFINITY : nowMs);
    for (const { resolve } of this.#reads.removeStaleIf(expiredAt(nowMs))) resolve(EXPIRED);
    // A region that fell back to local timestamps rejects cross-region transactions until it gets one from PD again.
    if (this.#order.isLocalOrder && this.#peer.isLeader) this.#writes.wantTimestamp();
  }

  /**
   * Hands the queued requests to the core: all writes as one or a few entries, and all reads as one ReadIndex. See
   * rounds.ts.
   */
  propose(mayStartRound: boolean): void {
    if (this.#peer.problem !== '') return;
    if (!this.#peer.isLeader) {
      this.refuseAll();
      return;
    }
    // After a restart, requests wait until the clocks of other nodes have confirmed the wall time
    // (time/node-clocks.ts). Until then the region's clock is behind by the downtime, and expired rows would look
    // alive.
    if (!this.#peer.clock.isSet) return;
    // A region that slept while the safe point advanced records it before it serves anything. A merge source refuses
    // everything.
    if (this.#host.floor.isAbove(this.#peer.region) && this.#peer.region.dependsOn === undefined) {
      if (this.#proposals.count === 0) this.proposeSafePoint(this.#peer.safePoint, 0);
      return;
    }
    // The fate of the entries of earlier leaders is unknown until an entry of this term is applied.
    if (this.#peer.region.appliedTerm === this.#peer.term) {
      this.#writes.propose(mayStartRound);
      this.changes.closeAwaitedVersions();
    }
    this.#reads.requestReadIndex();
  }

  /**
   * Proposes the entries of splits and merges. It is undefined unless this peer leads and has applied an entry of its
   * own term.
   */
  get adminProposer(): AdminProposer | undefined {
    return this.#peer.isLeader && this.#peer.region.appliedTerm === this.#peer.term ? this.#writes : undefined;
  }

  /**
   * True while a split is in flight or the region is a prepared merge source. The leader proposes nothing else
   * meanwhile.
   */
  get isChangingRange(): boolean {
    return this.#writes.isChangingRange || this.#peer.region.dependsOn !== undefined;
  }

  /**
   * Proposes an entry that carries the leader's time, a safe point and a bound for log truncation. 0 leaves a value
   * unchanged.
   */
  proposeSafePoint(safePoint: number, keepFrom: number): void {
    if (!this.#peer.isLeader || this.#peer.region.appliedTerm !== this.#peer.term) return;
    // Compaction drops rows that expired before the floor or PD's safe point, so the entry's time must expire them on
    // all replicas. The clock may be behind both, because PD answers reports even while it hands out no timestamps.
    const fromPd = Math.min(safePoint, this.timestamps?.safePoints.safePoint ?? 0);
    const collected = Math.max(fromPd, this.#host.floor.unrecordedBy(this.#peer.region));
    if (collected > 0) this.#peer.clock.advanceTo(wallMsOf(collected));
    this.#writes.proposeSafePoint(safePoint, keepFrom);
  }

  /** Proposes a closed timestamp if the region has recently served a stale read. */
  closeForStaleReads(nowMs: number): void {
    if (this.#reads.hasRecentStaleRead(nowMs) && this.#peer.region.appliedTerm === this.#peer.term) {
      this.#writes.closeUpToNow();
    }
  }

  /** Records the log indexes and terms that the core has assigned to the proposals. */
  onAppended(entries: Entries): void {
    this.#proposals.place(entries);
  }

  /**
   * Answers the writes of entries that are committed and locally durable, if their effect is certain. Returns true if
   * it has done so.
   */
  onCommitted(entries: Entries): boolean {
    const answered = this.#proposals.answer(entries, this.#peer.region);
    for (const { entry } of answered) this.changes.answered(entry);
    return answered.length > 0;
  }

  /** Tells the traces of requests that the entries up to `index` have become durable on this store, or committed. */
  onProgress(step: 'durableMs' | 'committedMs', index: number): void {
    this.#proposals.markProgress(step, index);
  }

  /** Records the read indexes that a quorum has confirmed. */
  onReadStates(states: readonly ReadState[]): void {
    this.#reads.confirm(states);
  }

  /** See `Peer.onApplied`. The second argument is the earlier metadata, which the peer has already replaced. */
  onApplied(
    entries: readonly Entry[],
    { epochVersion, appliedTerm }: RegionMeta,
    decoded: readonly RegionEntry[],
    sources: ReadonlyMap<number, { readonly requests: PeerRequests }>,
    isLast: boolean,
  ): void {
    const { region } = this.#peer;
    this.#appliedSeq = isLast ? this.#host.db.reader.visibleSeq : 0;
    this.#peer.clock.advanceTo(region.nowMs);
    const nowMs = this.#host.env.clock.monotonicMs();
    for (const { commands, operations, merge } of decoded) {
      const source = merge?.kind === 'commit' ? sources.get(merge.source.regionId) : undefined;
      if (source !== undefined) this.#absorb(source.requests);
      for (const command of commands) this.#deduplication.add(command, nowMs);
      for (const operation of operations) this.#peer.locks.apply(operation);
    }
    if (region.epochVersion !== epochVersion) this.#peer.locks.keepWithin(region);
    if (entries.length === 0) return;
    // Reads are answered below, and must not use the timestamp state of an earlier term.
    if (region.appliedTerm !== appliedTerm) this.#order.reset(region);
    this.#writes.onApplied(entries, region, epochVersion);
    if (this.#proposals.answered === 0) this.#isApplyAwaited = false;
    this.#reads.answer();
    this.changes.applied(decoded, region.epochVersion !== epochVersion);
  }

  /**
   * Takes over the in-memory state of a merge source, so that this region keeps the promises that the source made to
   * its clients.
   */
  #absorb(source: PeerRequests): void {
    this.#deduplication.absorb(source.#deduplication);
    this.#peer.locks.absorb(source.#peer.locks);
    this.changes.absorb(source.changes);
    this.#order.reset(this.#peer.region);
    this.#writes.discardTimestamps();
  }

  /** Rejects all queued requests. The queued writes were never proposed, so clients can safely retry them. */
  refuseAll(): void {
    this.#writes.refuseAll();
    this.#reads.refuseAll();
    this.changes.refuseAll();
  }

  /** Times out the requests whose deadline is not after the monotonic time `nowMs`. */
  expire(nowMs: number): void {
    const isExpired = expiredAt(nowMs);
    const expired = [...this.#writes.removeIf(isExpired), ...this.#reads.removeIf(isExpired)];
    for (const { resolve } of expired) resolve(EXPIRED);
    this.#proposals.expire(nowMs, (waiter) => {
      waiter.resolve?.(EXPIRED_UNKNOWN);
      waiter.resolve = undefined;
    });
  }

  /** Answers every request that still waits. */
  close(): void {
    this.#writes.refuseAll();
    this.expire(Number.POSITIVE_INFINITY);
    this.#reads.close();
    this.changes.refuseAll();
  }
}

/**
 * The read queue of a leader. A read must see every write that was acknowledged before it began. The local rows do not
 * guarantee that: this peer may have been deposed without knowing it, and its apply may lag behind the commit index.
 *
 *   take   +---------+  1   +------------+ quorum +----------+  2   +-----------+  3, 4
 *   ------>| waiting |----->| confirming |------->| readable |----->| evaluated |------> answered or refused
 *          +---------+      +------------+        +----------+      +-----------+
 *            ^     |              |                                   |   |   ^
 *            |     +--------------+--> refused when the               |   v   |
 *            |                         leadership ends                |  held, or waiting for the disk
 *            +--- the read needs a replicated time or a timestamp ----+
 *
 * A quorum confirms the leader after the read has arrived, so no newer leader had committed a write by that arrival,
 * and the returned commit index covers all acknowledged writes. This needs no lease and no clock. Two kinds of read
 * need no confirmation of their own, as explained below. The stages are:
 *
 * 1. All reads of one iteration share one ReadIndex request, by which a quorum confirms that this peer still leads.
 * 2. The reads wait until the store has applied the commit index that ReadIndex returned.
 * 3. read-rules.ts checks the snapshot and the locks. A read also waits for entries in flight that will write into its
 *    snapshot.
 * 4. region-reader.ts reads the rows from the engine. While the disk is slow, a read that misses the caches waits for
 *    its bytes, and then starts again at stage 3 (disk-waits.ts).
 *
 * A read at a timestamp from PD shares an earlier ReadIndex request of the same term, if this store knew before that
 * request that PD had issued the timestamp. Every lock that can commit into the snapshot was committed by then, and any
 * later leader first gets a higher timestamp from PD or refuses this one. The read is therefore served exactly as if it
 * had arrived just before that request. A read at a later timestamp needs a new request, because another leader may
 * have acknowledged a write before PD issued that timestamp.
 *
 * A get at a timestamp from PD may also carry the report of a follower in its sender's process, taken after PD had
 * issued that timestamp. If that witness and this leader form a quorum in this term, they replace stage 1 (witness.ts).
 * The report confirms only that read, because it may be older than any other read that has arrived.
 *
 * The field `at` of a read selects its snapshot:
 *
 * - Undefined: the newest state.
 * - `version` is 0: a stale read as of the wall time `timeMs`. A follower can serve it without the stages above if no
 *   later entry can write at or below that time, which is then called closed (`serveStaleRead`).
 * - Otherwise the version is a timestamp that is valid in all regions if `regionId` is 0, or else a version of that one
 *   region.
 *
 * A read without a snapshot gets the region's newest version as one, and the client may go on reading at that version.
 * Such a snapshot contains every acknowledged write only for rows that were not locked then, because a lock may belong
 * to an acknowledged transaction with a later commitTs. A scan that will go on into locked rows therefore takes a
 * timestamp from PD instead, and any other read of a row that was locked and has been committed since is refused. The
 * client keeps a snapshot within the region's range (snapshot-scopes.ts).
 */

import { putVarint, VarintReader } from '../../../base/bytes/codec.js';
import type { Env } from '../../../base/env.js';
import { NokvError, RaftError } from '../../../base/errors.js';
import { containsRead } from '../../../base/key-range.js';
import { SEQ_MAX } from '../../../base/limits.js';
import { timestampOf, wallMsOf } from '../../../base/time/timestamp.js';
import { TransientMap } from '../../../base/transient-map.js';
import { READ_DEFERRED } from '../../../engine/async/read-gate.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { ReadState } from '../../../raft/core/index.js';
import type { BackupCall } from '../../rpc/messages/backup.js';
import type { Call, Result } from '../../rpc/messages/calls.js';
import type { ExecuteCall } from '../../rpc/messages/execute.js';
import type { GetCall, ReadSnapshot, ScanCall, Witness } from '../../rpc/messages/kv.js';
import type { ValidateCall } from '../../rpc/messages/txn.js';
import { RequestTrace } from '../../rpc/slow/request-trace.js';
import type { ClusterState } from '../cluster/cluster-state.js';
import type { ExecutionHost } from '../execute/call-rows.js';
import { ReadRows } from '../execute/read-rows.js';
import { checkNotLost } from '../fitness/lost-rows.js';
import type { HeldLock } from '../mvcc/lock-table.js';
import { keyLocked } from '../mvcc/lock-view.js';
import type { Proposal, Proposals } from '../mvcc/proposals.js';
import { type ReadTimes, type RegionReader, TIME_UNKNOWN } from '../mvcc/region-reader.js';
import { isRefused, type TimestampAssigner } from '../mvcc/timestamp-assignment.js';
import {
  checkNotMerging,
  checkEpoch,
  checkReadInRegion,
  checkReadSetInRegion,
  checkSnapshotRegion,
} from '../region-checks.js';
import { spannedSeveralRegions } from '../region/merge.js';
import type { RegionMeta } from '../region/metadata.js';
import { EXPIRED, found, NO_RESPONSE_ROOM, NOT_LEADER, refusedFor, type Reply } from '../responses.js';
import { CLOCK_LAG_MS_MAX, type RegionClock } from '../time/region-clock.js';
import { heldBy } from '../txn/held-history.js';
import { IS_BEHIND, NEEDS_TIMESTAMP, rangeRead, type ReadRules } from '../txn/read-rules.js';
import type { PendingRequest } from '../write/write-requests.js';
import { readBackupTable, scanOf } from './backup-read.js';
import { DiskWaits } from './disk-waits.js';
import { staleSnapshotAt } from './stale-read.js';

export interface ReadQueueHost {
  readonly db: ClusterDb;
  readonly cluster: Pick<ClusterState, 'restore'>;
  /** The region metadata as of the last applied entry. */
  readonly region: RegionMeta;
  /**
   * The engine's visible sequence number when `region` was applied, or 0 if unknown. A higher one means that the engine
   * may be ahead of `region`.
   */
  readonly rowSeq: number;
  readonly clock: RegionClock;
  readonly order: TimestampAssigner;
  readonly reader: RegionReader;
  readonly rules: ReadRules;
  readonly execution: ExecutionHost;
  readonly proposals: Proposals;
  /** True if the region's versions follow the timestamps of PD. */
  readonly usesPdTimestamps: boolean;
  /** The highest timestamp that this store has seen PD issue, or 0 if the region assigns its own versions. */
  issuedUpTo(): number;
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  /** The term in which this peer leads, or 0 if it does not lead. */
  leaderTerm(): number;
  /** Returns the commit index if this peer leads and forms a quorum with a witness, and otherwise 0. */
  witnessedIndex(witness: Witness): number;
  /** True if this peer is a follower whose rows are fit for stale reads. */
  mayServeStaleReads(): boolean;
  /** Requests an iteration of the store's Raft loop. */
  wantTurn(): void;
  /** Starts a ReadIndex request. `confirm` later receives the same context. */
  readIndex(context: Uint8Array): void;
  /** Proposes an entry that replicates the leader's time. */
  replicateTime(): void;
  /** Makes the write queue request a timestamp from PD in the next iteration, even if it has no writes. */
  wantTimestamp(): void;
  /** Proposes an entry that advances the region's version to the present. */
  catchUp(): void;
  /** Keeps the safe point below a version for the next minute. */
  hold(version: number): void;
  /** Returns a new timestamp from PD, or 0 if PD does not answer. */
  timestamp(): Promise<number>;
  /** Handles a read as if it had just arrived. */
  retry(read: PendingRequest): void;
}

interface PendingRead extends PendingRequest {
  /**
   * The leader's time when the read first had to wait for an expiry. The read keeps it, because more rows may expire
   * meanwhile.
   */
  readonly firstMs?: number;
}

interface ConfirmedReads {
  readonly index: number;
  readonly reads: readonly PendingRequest[];
}

/** The latest ReadIndex request. */
interface Confirmation {
  readonly number: number;
  readonly term: number;
  /** PD had issued the timestamps up to this one before the request began. */
  readonly issuedUpTo: number;
  /** The commit index that the request has returned, or 0 while it is in flight. */
  index: number;
}

/** A read that is evaluated again when `proposal` has been applied or overwritten. */
interface HeldRead {
  readonly read: PendingRequest;
  readonly proposal: Proposal;
}

/** The context of a ReadIndex request has room for the varint of any number. */
const CONTEXT_BYTES = 8;
/**
 * A stale read of at most this age makes the leader close versions regularly, so that followers can serve the next such
 * reads.
 */
const RECENT_MS = 60_000;
/** How long the leader keeps closing versions after such a read. */
const CLOSE_VERSIONS_MS = 10_000;

/** The error for a read across regions at a time when PD was down, and each region wrote in its own local order. */
const noConsistentSnapshot = (): NokvError =>
  new NokvError('NOKV_CHANGED', 'Cannot read several regions as of that time: they have no consistent snapshot', {
    hint: 'PD was unavailable at that time. Choose another time, or read region by region',
  });

/**
 * The reasons for which a read is queued again, and goes through another ReadIndex:
 *
 * - TIME_UNKNOWN: the result depends on a time that no applied entry has replicated yet, such as the expiry of a row.
 * - NEEDS_TIMESTAMP: the leader first needs a new timestamp from PD.
 * - IS_BEHIND: the region's newest version is too old to serve as a snapshot, or lies in the refused interval.
 */
type NotYet = typeof TIME_UNKNOWN | typeof NEEDS_TIMESTAMP | typeof IS_BEHIND;
/** The result of a scan whose range has a lock beyond its first page. */
interface LockAhead {
  readonly lockAhead: HeldLock;
}
/** A read that has been admitted, and that a worker completes. */
interface InWorker {
  readonly reply: Promise<Reply>;
}
type Found = Result | Proposal | NotYet | LockAhead | InWorker;

/** Tells the trace of a read what it waits for after an evaluation. */
function traceNextWait(trace: RequestTrace, result: Found): void {
  if (typeof result === 'symbol') trace.enter(result === NEEDS_TIMESTAMP ? 'timestamp' : 'replication');
  else if ('kind' in result) return;
  else if ('entry' in result) trace.enter(result.progress ?? 'replication');
  else trace.enter('lockAhead' in result ? 'timestamp' : 'disk');
}

const staleSnapshot = (reason: string): NokvError =>
  new NokvError('NOKV_CHANGED', `Cannot read at this snapshot: ${reason}`, {
    hint: 'Start the read again',
  });

/** Returns the timestamp from PD at which a call reads, or Infinity if it reads at none. */
function timestampOfRead(call: Call): number {
  if (call.kind !== 'get' && call.kind !== 'scan') return Infinity;
  // A get without keys is meant to confirm the leadership, or to hold a snapshot at the current leader.
  if (call.kind === 'get' && call.keys.length === 0) return Infinity;
  return call.at?.regionId === 0 && call.at.version > 0 ? call.at.version : Infinity;
}

/** Returns the witness of a get at a timestamp from PD, if it has one. */
function witnessOfRead(call: Call): Witness | undefined {
  return call.kind === 'get' && timestampOfRead(call) < Infinity ? call.witness : undefined;
}

export class ReadQueue {
  readonly #host: ReadQueueHost;
  /** The reads that the next ReadIndex request will cover. */
  #waiting: PendingRead[] = [];
  /** The reads whose ReadIndex request is in flight, by the number in its context. */
  readonly #confirming = new TransientMap<number, PendingRequest[]>();
  #lastNumber = 0;
  #latest: Confirmation | undefined = undefined;
  /**
   * The new reads that `#latest` or a witness may cover. A read that is queued again always waits for a new request,
   * which paces its attempts.
   */
  #arrived: PendingRead[] = [];
  /** The reads that are confirmed and wait for their index to be applied. */
  #readable: ConfirmedReads[] = [];
  #held: HeldRead[] = [];
  /** The reads that wait for the disk: those of a leader, and the stale reads of a follower. */
  readonly #onDisk: DiskWaits;
  readonly #staleOnDisk: DiskWaits;
  /** The monotonic time until which the leader closes versions for stale reads. */
  #closeUntilMs = 0;

  constructor(host: ReadQueueHost) {
    this.#host = host;
    this.#onDisk = new DiskWaits(host.db.diskReads, host.env.simulation);
    this.#staleOnDisk = new DiskWaits(host.db.diskReads, host.env.simulation);
  }

  /** The number of reads that wait for the next ReadIndex request. Reads in later stages are not counted. */
  get count(): number {
    return this.#waiting.length + this.#arrived.length;
  }

  /** True if a read waits for its ReadIndex, for an apply or for the disk. */
  get hasStarted(): boolean {
    return this.#confirming.size > 0 || this.waitsForApply || !this.#onDisk.isEmpty || !this.#staleOnDisk.isEmpty;
  }

  /** True if a confirmed read waits for an entry to be applied. */
  get waitsForApply(): boolean {
    return this.#readable.length + this.#held.length > 0;
  }

  take(pending: PendingRequest): void {
    const { call } = pending.request;
    if (this.#isCovered(call) || witnessOfRead(call) !== undefined) this.#arrived.push(pending);
    else this.#waiting.push(pending);
  }

  #isCovered(call: Call): boolean {
    return timestampOfRead(call) <= (this.#latest?.issuedUpTo ?? 0);
  }

  /** Confirms the new reads that need no ReadIndex request of their own, and queues the others for the next one. */
  #confirmArrived(): void {
    const arrived = this.#arrived;
    const covered: PendingRead[] = [];
    this.#arrived = [];
    for (const read of arrived) {
      const { call } = read.request;
      const witness = witnessOfRead(call);
      const index = witness === undefined ? 0 : this.#host.witnessedIndex(witness);
      if (index === 0) {
        (this.#isCovered(call) ? covered : this.#waiting).push(read);
        continue;
      }
      this.#host.env.simulation?.reach('witness confirms a read');
      this.#addReadable(index, [read]);
    }
    if (covered.length > 0) this.#shareConfirmation(covered);
    this.answer();
  }

  /** Adds reads to the latest ReadIndex request, or else to the next one. */
  #shareConfirmation(reads: readonly PendingRead[]): void {
    const latest = this.#latest;
    const isValid = latest !== undefined && latest.term === this.#host.leaderTerm();
    if (isValid && latest.index > 0) {
      this.#host.env.simulation?.reach('read shares an earlier confirmation');
      this.#addReadable(latest.index, reads);
      return;
    }
    const group = (isValid ? this.#confirming.get(latest.number) : undefined) ?? this.#waiting;
    RequestTrace.enterAll(reads, 'replication');
    for (const read of reads) group.push(read);
  }

  /**
   * Serves a stale read on a follower, if no later entry can write into its snapshot. Returns false if the peer has to
   * handle the request in another way. A read that the follower cannot serve goes to the leader, which then closes
   * versions regularly so that followers can serve the next ones.
   */
  serveStaleRead(read: PendingRequest): boolean {
    if (!this.#host.mayServeStaleReads()) return false;
    if (!this.#staleOnDisk.isUsedFor(read)) return this.#serveStaleNow(read);
    this.#staleOnDisk.serve(read, () => {
      if (!this.#host.mayServeStaleReads() || !this.#serveStaleNow(read)) read.resolve(NOT_LEADER);
    });
    return true;
  }

  /** @throws READ_DEFERRED */
  #serveStaleNow({ request, resolve }: PendingRequest): boolean {
    const { call } = request;
    if ((call.kind !== 'get' && call.kind !== 'scan') || call.at?.version !== 0) return false;
    const { region, usesPdTimestamps } = this.#host;
    if (!containsRead(region, call)) return false;
    const times = { regionMs: region.nowMs, leaderMs: region.nowMs };
    if (call.at.timeMs >= region.nowMs || region.state !== 'live' || region.dependsOn !== undefined) return false;
    try {
      checkNotLost(this.#host.db.lost, region, call);
      const at = staleSnapshotAt(call.at, times, region.safePoint, this.#host.cluster.restore);
      if (at === TIME_UNKNOWN || (usesPdTimestamps && at.version > region.maxVersion)) return false;
      // A snapshot that spans several regions, now or at that time, is inconsistent if PD was down then. The client
      // gets the reason for this refusal from the leader.
      const isCommon = call.at.regionId === 0 || spannedSeveralRegions(region, at.version);
      if (isCommon && isRefused(region.refused, at.version)) return false;
      const result = this.#readAt(call, at, times);
      if (typeof result === 'symbol' || !('kind' in result)) return false;
      resolve(found(result));
    } catch (error) {
      if (error === READ_DEFERRED) throw error;
      resolve(refusedFor(error));
    }
    return true;
  }

  /** True if a client has recently made a stale read that followers could serve if the leader closed its versions. */
  hasRecentStaleRead(nowMs: number): boolean {
    return nowMs < this.#closeUntilMs;
  }

  /** Starts one ReadIndex request for all queued reads. The peer calls this once per iteration. */
  requestReadIndex(): void {
    if (this.#arrived.length > 0) this.#confirmArrived();
    if (this.#waiting.length === 0) return;
    const number = ++this.#lastNumber;
    const term = this.#host.leaderTerm();
    this.#latest = term === 0 ? undefined : { number, term, issuedUpTo: this.#host.issuedUpTo(), index: 0 };
    const context = new Uint8Array(CONTEXT_BYTES);
    putVarint(context, 0, number);
    const reads = this.#waiting;
    this.#waiting = [];
    this.#confirming.set(number, reads);
    // A read that is queued again keeps the wait for which it was held back.
    RequestTrace.enterAll(reads, 'replication', 'queue');
    this.#host.readIndex(context);
  }

  /** Takes the results of ReadIndex requests that a quorum has confirmed. */
  confirm(states: readonly ReadState[]): void {
    for (const { index, requestContext } of states) {
      const number = new VarintReader(requestContext, 0, requestContext.length).read();
      const reads = this.#confirming.get(number);
      if (reads === undefined) continue;
      this.#confirming.delete(number);
      if (this.#latest?.number === number) this.#latest.index = index;
      this.#addReadable(index, reads);
    }
    this.answer();
  }

  #addReadable(index: number, reads: readonly PendingRequest[]): void {
    const { region, proposals } = this.#host;
    this.#readable.push({ index, reads });
    // Followers can commit an entry that is not durable on this store yet. The reads then wait for its disk.
    if (index > region.applied) RequestTrace.enterAll(reads, proposals.progressUpTo(index) ?? 'queue');
  }

  /** Answers the reads whose index has been applied, and those whose blocking entry is no longer in flight. */
  answer(): void {
    const { proposals } = this.#host;
    const due = this.#held.filter(({ proposal }) => !proposals.has(proposal));
    if (due.length > 0) {
      this.#held = this.#held.filter(({ proposal }) => proposals.has(proposal));
      for (const { read } of due) this.#answer(read);
    }
    while (this.#readable.length > 0) {
      const { index, reads } = this.#readable[0] as ConfirmedReads;
      if (index > this.#host.region.applied) return;
      this.#readable.shift();
      for (const read of reads) this.#answer(read);
    }
  }

  #answer(read: PendingRead): void {
    const term = this.#onDisk.isUsedFor(read) ? this.#host.leaderTerm() : 0;
    if (term === 0) this.#answerNow(read);
    else this.#answerWithoutBlocking(read, term);
  }

  /**
   * The ReadIndex of the read stays valid however long the disk takes. A deposed leader still refuses the read, because
   * a Raft snapshot may be replacing its rows by then.
   */
  #answerWithoutBlocking(read: PendingRead, term: number): void {
    this.#onDisk.serve(read, (hasWaited) => {
      if (this.#host.leaderTerm() !== term) {
        read.resolve(NOT_LEADER);
        return;
      }
      this.#answerNow(read);
      // The read may be queued again, and no iteration is under way that would see it.
      if (hasWaited && this.count > 0) this.#host.wantTurn();
    });
  }

  /** @throws READ_DEFERRED */
  #answerNow(read: PendingRead): void {
    if (read.isGone() || read.request.room?.isFull === true) {
      read.resolve(read.isGone() ? EXPIRED : NO_RESPONSE_ROOM);
      return;
    }
    try {
      const { call, rangeVersion: epochVersion, trace } = read.request;
      // The range may have changed while the read waited.
      checkEpoch(this.#host.region, epochVersion);
      const result = this.#read(call, read.firstMs);
      this.#host.db.diskReads.gate.endAttempt();
      if (trace !== undefined) traceNextWait(trace, result);
      if (result === TIME_UNKNOWN) {
        this.#mustReachTimeSoon(call);
        // The read is repeated after an entry has replicated the leader's time.
        this.#host.replicateTime();
        if (this.#settledMs() < this.#host.region.nowMs) this.#host.wantTimestamp();
        this.#waiting.push({ firstMs: this.#host.clock.nowMs(), ...read });
      } else if (result === NEEDS_TIMESTAMP) {
        this.#host.wantTimestamp();
        this.#waiting.push(read);
      } else if (result === IS_BEHIND) {
        this.#host.catchUp();
        this.#waiting.push(read);
      } else if ('entry' in result) {
        this.#held.push({ read, proposal: result });
      } else if ('lockAhead' in result) {
        void this.#retryAtTimestamp(read, result.lockAhead);
      } else if ('reply' in result) {
        void result.reply.then(read.resolve);
      } else {
        read.resolve(found(result));
      }
    } catch (error) {
      if (error === READ_DEFERRED) throw error;
      read.resolve(refusedFor(error));
    }
  }

  /** Refuses a snapshot that an earlier leader took with a clock that was far ahead. @throws NokvError NOKV_CHANGED */
  #mustReachTimeSoon(call: Call): void {
    const at = call.kind === 'get' || call.kind === 'scan' ? call.at : undefined;
    if (at === undefined || at.regionId === 0) return;
    if (at.timeMs <= this.#host.clock.nowMs() + CLOCK_LAG_MS_MAX) return;
    throw staleSnapshot("its time is ahead of the leader's clock");
  }

  /**
   * The read goes through ReadIndex again, after the timestamp was given out. Without PD the client has to resolve the
   * lock first.
   */
  async #retryAtTimestamp(read: PendingRequest, lock: HeldLock): Promise<void> {
    const host = this.#host;
    host.env.simulation?.reach('scan moves to a timestamp');
    const version = await host.timestamp();
    if (version === 0) {
      read.resolve(refusedFor(keyLocked(lock, host.clock.nowMs())));
      return;
    }
    read.request.trace?.enter('queue');
    const at = { version, timeMs: wallMsOf(version), regionId: 0 };
    const call = { ...(read.request.call as ScanCall), at };
    host.retry({ ...read, request: { ...read.request, call } });
  }

  /** Evaluates a read. Returns its result, or what it has to wait for. @throws the refusal of the read */
  #read(call: Call, firstMs: number | undefined): Found {
    if (call.kind === 'backup') return this.#backup(call);
    checkNotLost(this.#host.db.lost, this.#host.region, call);
    if (call.kind === 'validate') return this.#validate(call);
    if (call.kind === 'execute') return this.#execute(call, firstMs);
    if (call.kind !== 'get' && call.kind !== 'scan') throw new RaftError('invalid', 'no such read');
    const { region, clock } = this.#host;
    // A get without keys reads no rows and only confirms the leadership, for example for a status request. A merge
    // source allows it.
    if (call.kind === 'scan' || call.keys.length > 0) checkNotMerging(region);
    checkReadInRegion(region, call);
    const times = { regionMs: region.nowMs, leaderMs: clock.nowMs() };
    if (call.at?.version === 0 && call.at.timeMs > times.leaderMs - RECENT_MS) {
      this.#closeUntilMs = this.#host.env.clock.monotonicMs() + CLOSE_VERSIONS_MS;
    }
    const at = this.#snapshotOf(call.at, times);
    if (typeof at === 'symbol') return at;
    const held = call.kind === 'get' ? heldBy(call) : undefined;
    if (held !== undefined && !this.#hold(held)) return IS_BEHIND;
    if (at?.regionId === 0) return this.#readAt(call, at, times);
    return this.#readAt(call, at, this.#settledTimes(firstMs ?? times.leaderMs));
  }

  #settledTimes(leaderMs: number): ReadTimes {
    const regionMs = this.#settledMs();
    return { regionMs, leaderMs: Math.max(regionMs, leaderMs) };
  }

  /** Runs read-only commands on the newest state. */
  #execute(call: ExecuteCall, firstMs: number | undefined): Found {
    const { region, clock, reader, rules, db, rowSeq, execution } = this.#host;
    checkNotMerging(region);
    const times = this.#settledTimes(firstMs ?? clock.nowMs());
    const versionMax = db.reader.visibleSeq === rowSeq ? SEQ_MAX : Math.max(1, region.maxVersion);
    const rows = new ReadRows(execution, { region, reader, rules, times, versionMax });
    const { output } = rows.evaluate(call);
    return rows.waitsFor ?? { kind: 'execute', output };
  }

  /**
   * Records a client's hold on a snapshot. Returns false if a region that assigns its own versions must first close the
   * snapshot with an entry. After a split, its versions follow PD's timestamps, which stay above its versions but may
   * be behind its clock.
   */
  #hold({ version }: ReadSnapshot): boolean {
    const { region, usesPdTimestamps } = this.#host;
    this.#host.hold(version);
    return usesPdTimestamps || version <= region.maxVersion || version > timestampOf(region.nowMs);
  }

  /**
   * The time up to which rows have expired for every later read. A later transaction judges expiry by its timestamp,
   * and the region's time can be slightly ahead of PD's. So the time must be replicated, and PD must have issued a
   * timestamp for it.
   */
  #settledMs(): number {
    const { region, order, usesPdTimestamps } = this.#host;
    if (!usesPdTimestamps || order.isLocalOrder) return region.nowMs;
    const issuedMs = Math.min(region.nowMs, wallMsOf(order.highest(region)));
    // The lead over PD is bounded only after this leader has received a timestamp (leader-timestamps.ts).
    return order.isSyncedWithPd ? Math.max(issuedMs, region.nowMs - CLOCK_LAG_MS_MAX) : issuedMs;
  }

  #readAt(call: GetCall | ScanCall, at: ReadSnapshot | undefined, times: ReadTimes): Found {
    const own = at === call.at ? call : { ...call, at };
    return own.kind === 'get' ? this.#get(own, times) : this.#scan(own, times);
  }

  #snapshotOf(at: ReadSnapshot | undefined, times: ReadTimes): ReadSnapshot | undefined | NotYet {
    const { region, rules, order, usesPdTimestamps } = this.#host;
    if (at === undefined) return usesPdTimestamps ? rules.admitNewest(region) : undefined;
    if (at.version === 0) {
      const past = staleSnapshotAt(at, times, region.safePoint, this.#host.cluster.restore);
      // In the refused interval the region ordered its writes without PD, so only a read within that one region is
      // consistent.
      const hadNoOrder = past !== TIME_UNKNOWN && order.refuses(past.version);
      if (hadNoOrder && (at.regionId === 0 || spannedSeveralRegions(region, past.version))) {
        throw noConsistentSnapshot();
      }
      // In local order, versions follow the region's own clock, so the read needs no timestamp from PD.
      const follows = usesPdTimestamps && !order.isLocalOrder;
      // The snapshot is open if a later write could still get a version within it. A newer timestamp from PD closes it.
      const isOpen = past !== TIME_UNKNOWN && follows && !order.isPast(past.version, region);
      return isOpen ? NEEDS_TIMESTAMP : past;
    }
    if (at.regionId !== 0 || !usesPdTimestamps) {
      checkSnapshotRegion(region, at);
      return staleSnapshotAt(at, times, region.safePoint, this.#host.cluster.restore);
    }
    return rules.admit(at.version, region) ?? at;
  }

  #get(call: GetCall, times: ReadTimes): Found {
    const { reader, rules, region, db, rowSeq } = this.#host;
    const blocker = rules.blockerOfGet(call, call.at, times.leaderMs);
    if (blocker !== undefined) return blocker;
    if (this.#isRegionSnapshot(call.at)) this.#mustNotMissCommit(call.family, call.keys, call.at);
    // The last argument makes the reader hide writes that are already visible in the engine, but that `region` does not
    // include yet.
    return reader.get(call, times, region.maxVersion, db.reader.visibleSeq !== rowSeq);
  }

  #scan(call: ScanCall, times: ReadTimes): Found {
    const { reader, rules, region } = this.#host;
    const page = reader.scan(call, times, region.maxVersion);
    if (page === TIME_UNKNOWN || page.kind !== 'scan') return page;
    const last = page.isEnd ? undefined : page.rows.at(-1)?.key;
    const blocker = rules.blockerOfScan(call, last, times.leaderMs);
    if (blocker !== undefined) return blocker;
    if (this.#isRegionSnapshot(call.at)) {
      const keys = reader.keysLockedAt(rangeRead(call, last), call.at.version);
      this.#mustNotMissCommit(call.family, keys, call.at);
    }
    // A region that assigns its own versions also issues the commitTs, so its snapshot has every acknowledged
    // transaction.
    const mayMissCommit = call.at === undefined && !page.isEnd && this.#host.usesPdTimestamps;
    const lockAhead = mayMissCommit ? rules.lockIn(call) : undefined;
    return lockAhead === undefined ? page : { lockAhead };
  }

  /**
   * Admits a backup's read like a scan. The end of its table is not known yet, so the whole range must be free of
   * blockers.
   */
  #backup(call: BackupCall): Found {
    const { region, rules, clock, db } = this.#host;
    checkNotMerging(region);
    const scan = scanOf(region, call);
    checkNotLost(db.lost, region, scan);
    const times = { regionMs: region.nowMs, leaderMs: clock.nowMs() };
    const at = this.#snapshotOf(call.at, times);
    if (typeof at === 'symbol') return at;
    return (
      rules.blockerOfScan(scan, undefined, times.leaderMs) ?? {
        reply: readBackupTable(db, call, scan),
      }
    );
  }

  /**
   * True for a snapshot that is a region's version and not a timestamp from PD, in a cluster whose transactions take
   * locks.
   */
  #isRegionSnapshot(at: ReadSnapshot | undefined): at is ReadSnapshot {
    return at !== undefined && at.regionId !== 0 && this.#host.usesPdTimestamps;
  }

  /**
   * Refuses the read if one of the keys was locked at the snapshot and has been committed since. @throws NokvError
   * NOKV_CHANGED
   */
  #mustNotMissCommit(family: number, keys: readonly Uint8Array[], at: ReadSnapshot): void {
    if (!this.#host.reader.hasCommitAfterLock(family, keys, at.version)) return;
    throw staleSnapshot('a transaction was being committed when it was taken');
  }

  /**
   * Checks that the read set of a serializable transaction is unchanged at its commitTs. The result has the form of a
   * write's result: `unmet` is the index of the first read that fails the check, or -1.
   */
  #validate(call: ValidateCall): Found {
    const { region, rules, reader, clock, order } = this.#host;
    const { startTs, commitTs, unchanged } = call;
    checkNotMerging(region);
    checkReadSetInRegion(region, unchanged);
    const unknown = rules.admit(startTs, region) ?? rules.admit(commitTs, region);
    if (unknown !== undefined) return unknown;
    const atMs = wallMsOf(commitTs);
    const blocker = rules.blockerOfValidation(call, clock.nowMs(), (read, lock) =>
      reader.isUpdate(read, lock.key, lock.putExpiresAt, atMs),
    );
    if (blocker !== undefined) return blocker;
    const unmet = unchanged.findIndex((read) => {
      const isLive = read.expiresAt === 0 || read.expiresAt > atMs;
      // Compaction may have dropped a delete below the safe point, and a write without PD may lie below a refused
      // timestamp.
      const isCheckable = read.since >= region.safePoint && !order.refuses(read.since);
      return !isLive || !isCheckable || !reader.isUnchanged(read, atMs);
    });
    return { kind: 'write', unmet };
  }

  /** Refuses the unconfirmed reads when the leadership ends. Confirmed reads stay valid and are still answered. */
  refuseAll(): void {
    for (const { resolve } of [...this.#arrived, ...this.#waiting]) resolve(NOT_LEADER);
    for (const reads of this.#confirming.values()) {
      for (const { resolve } of reads) resolve(NOT_LEADER);
    }
    this.#arrived = [];
    this.#waiting = [];
    this.#latest = undefined;
    this.#confirming.clear();
  }

  /**
   * Removes and returns the reads for which `isOver` is true. Reads that share a ReadIndex request in flight are
   * removed only when it is true for all of them. The same holds for confirmed reads that wait for one index to be
   * applied.
   */
  removeIf(isOver: (read: PendingRequest) => boolean): PendingRequest[] {
    const held = this.#held.map(({ read }) => read);
    const over = [...this.#arrived, ...this.#waiting, ...held].filter(isOver);
    if (over.length > 0) {
      this.#arrived = this.#arrived.filter((read) => !isOver(read));
      this.#waiting = this.#waiting.filter((read) => !isOver(read));
      this.#held = this.#held.filter(({ read }) => !isOver(read));
    }
    for (const read of this.#onDisk.removeIf(isOver)) over.push(read);
    for (const [number, reads] of this.#confirming) {
      if (!reads.every(isOver)) continue;
      for (const read of reads) over.push(read);
      this.#confirming.delete(number);
    }
    if (this.#readable.length === 0) return over;
    const stalled = this.#readable;
    this.#readable = [];
    for (const confirmed of stalled) {
      if (confirmed.reads.every(isOver)) for (const read of confirmed.reads) over.push(read);
      else this.#readable.push(confirmed);
    }
    return over;
  }

  /**
   * Like `removeIf`, for the stale reads that wait for the disk. They do not depend on the leadership, so `removeIf`
   * leaves them.
   */
  removeStaleIf(isOver: (read: PendingRequest) => boolean): PendingRequest[] {
    return this.#staleOnDisk.removeIf(isOver);
  }

  /** Refuses all reads, including confirmed ones, because the peer is stopping. */
  close(): void {
    this.refuseAll();
    const left = [
      ...this.#readable.flatMap(({ reads }) => reads),
      ...this.#held.map(({ read }) => read),
      ...this.#onDisk.removeIf(() => true),
      ...this.#staleOnDisk.removeIf(() => true),
    ];
    for (const { resolve } of left) resolve(NOT_LEADER);
    this.#readable = [];
    this.#held = [];
  }
}

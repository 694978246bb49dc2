/**
 * The write queue of a leader. A timestamp request, a sync and a round of replication cost about the same for one write
 * as for many, so concurrent writes share them, and usually share one Raft entry. Only the leader evaluates conditions
 * and updates. An entry holds the resulting row changes, so every replica applies the same rows without deciding again.
 *
 * A write, or a step of a transaction, goes through these stages:
 *
 * 1. `take` validates the request and queues it, or refuses it if too much is pending. Some writes wait for the next
 *    round (rounds.ts).
 * 2. In a region that uses PD, all writes of a round wait for one timestamp request (timestamp-assignment.ts). The
 *    steps of a transaction carry their own timestamps and normally skip this stage.
 * 3. The leader looks up the request id (deduplication.ts), and answers a repeated request with the first result.
 * 4. The leader evaluates the request into plain row changes (request-evaluator.ts), and adds them to a draft entry,
 *    which many requests share. A write to a reserved row waits instead (reservations.ts), and returns to stage 2.
 * 5. The leader proposes the entry to Raft and tracks it (proposals.ts), so that later requests are evaluated on top of
 *    it and need not wait for its commit.
 * 6. The leader responds when a plain entry is committed (proposals.ts). Otherwise `onApplied` responds when the entry
 *    has been applied on this store, or has been overwritten by another leader.
 *
 * Stages 3 to 5 run on one thread without any await, and the queue keeps these invariants:
 *
 * - A request is evaluated against everything that precedes its entry in the log. The leader proposes writes only after
 *   it has applied an entry of its own term, so the engine holds all entries of earlier leaders, and its own are
 *   tracked.
 * - Each entry gets a version above every version that the region has written or closed, even in an entry in flight.
 *   Batches are proposed in the order in which they were formed, even if PD answers them in another order.
 * - A batch requests its timestamp after its writes have arrived, and its versions do not pass the next timestamp of
 *   PD. A transaction that begins after the response therefore sees those writes. If PD does not answer, the region
 *   goes on in local order, and refuses the timestamps that could miss a write.
 * - A write is acknowledged only when its entry is committed and certain to take effect. `refuseAll` rejects only
 *   writes that were never proposed, so a client may safely retry those. A proposed write waits for the fate of its
 *   entry, even after the leadership has ended, and reports an unknown outcome if its deadline comes first.
 * - The queue proposes nothing while a split or a merge is in flight. An entry after it would carry the old epoch, and
 *   have no effect.
 * - A full queue still takes the commits and rollbacks of transactions, because they release locks that others wait
 *   for.
 *
 * An entry can also close a version (its field `closed`), which promises all replicas that later entries have higher
 * versions. Stale reads on followers and changefeeds rely on this promise, which is known elsewhere as a closed
 * timestamp.
 */

import { assert, AssertionError, checksInvariants } from '../../../base/assert.js';
import { KIB, MIB } from '../../../base/limits.js';
import type { Entry } from '../../../raft/core/index.js';
import type { Call } from '../../rpc/messages/calls.js';
import { isBulkCall } from '../../rpc/messages/ingest.js';
import { STILL_WAITING } from '../../rpc/messages/txn.js';
import { isKeepAlive } from '../../rpc/request-cost.js';
import { RequestTrace } from '../../rpc/slow/request-trace.js';
import { holderOfIngest, Reservations } from '../execute/reservations.js';
import type { Proposal, Waiter } from '../mvcc/proposals.js';
import { EntryDraft } from '../mvcc/write-evaluator.js';
import { mergingError } from '../region-checks.js';
import type { RegionEntry } from '../region/entry.js';
import { assertProposable } from '../region/invariants.js';
import type { RegionMeta } from '../region/metadata.js';
import { EXPIRED, NOT_LEADER, OVERLOADED, refused, refusedFor, type Reply, written } from '../responses.js';
import { leaderTimestamps } from '../time/leader-timestamps.js';
import type { NodeClocks } from '../time/node-clocks.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import { type Evaluation, type EvaluatorHost, RequestEvaluator } from './request-evaluator.js';
import {
  checkCommand,
  type PendingRequest,
  type PendingWrite,
  timestampsOf,
  versionFloorOf,
} from './write-requests.js';

/** A batch of writes that share one timestamp request to PD. */
interface TimestampBatch {
  writes: readonly PendingWrite[];
  /** The number of timestamps requested. Each entry uses one. */
  count: number;
  isAnswered: boolean;
  /** The first of the timestamps, or 0 if PD did not answer. */
  timestamp: number;
}

export interface WriteQueueHost extends EvaluatorHost {
  /** The term in which this peer leads, or 0 if it is not the leader. */
  readonly term: number;
  readonly clocks: NodeClocks;
  /** Proposes an entry to the Raft core. Returns the encoded entry, or the refusal. */
  propose(entry: RegionEntry): Uint8Array | Reply;
  /** Schedules an iteration of the Raft loop for this peer. */
  wake(): void;
}

type RangeChange = Partial<Pick<RegionEntry, 'split' | 'merge' | 'closed'>>;

/** The part of a leader's write queue through which admin/split.ts and admin/merge.ts propose their entries. */
export interface AdminProposer {
  /** True while an entry that changes the epoch version is in flight. Any entry after it would have no effect. */
  readonly isChangingRange: boolean;
  /** True while the leader proposes nothing, because it is changing its range or waiting in `afterPdCatchesUp`. */
  readonly isBlocked: boolean;
  /** The highest MVCC version that the region has applied or proposed. */
  readonly lastVersion: number;
  proposeRangeChange(change: RangeChange): void;
  /**
   * Pauses all writes until PD has issued a timestamp above every version of the region, and then calls `propose`.
   * The call is skipped if PD does not answer or the leadership has ended.
   */
  afterPdCatchesUp(pd: StoreTimestamps, propose: () => void): Promise<void>;
}

/** The leader starts a new entry when the rows of the current one reach this size. */
const ENTRY_BYTES = MIB;
/** A batch of this size does not wait for the next round, because a larger one would save little. */
const FULL_BATCH = { bytes: 256 * KIB, writes: 256 };
/** New writes are refused while the queued writes and the entries in flight exceed this size. */
export const PENDING_BYTES_MAX = 64 * MIB;
export const PENDING_REQUESTS_MAX = 100_000;
/** The limit on timestamp requests in flight. */
const TIMESTAMP_REQUESTS_MAX = 16;

export class RegionWriteQueue implements AdminProposer {
  readonly #host: WriteQueueHost;
  #waiting: PendingWrite[] = [];
  readonly #reservations = new Reservations<PendingWrite>();
  readonly #evaluator: RequestEvaluator;
  /** The size of all writes in `#waiting`, `#batches` and `#reservations`. */
  #bytes = 0;
  /** The batches that have requested a timestamp and are not proposed yet, oldest first. */
  #batches: TimestampBatch[] = [];
  /** True if the next iteration must request a timestamp even without a write, for example for a read. */
  #wantsTimestamp = false;
  /** The last proposed entry of a split or a merge. */
  #rangeChange: Proposal | undefined = undefined;
  /** True during `afterPdCatchesUp`. */
  #isPaused = false;

  constructor(host: WriteQueueHost) {
    this.#host = host;
    this.#evaluator = new RequestEvaluator(host, this.#reservations, (holder) => this.#release(holder));
  }

  /** True if the next iteration has something to do here. */
  get hasWork(): boolean {
    return this.#waiting.length > 0 || this.#wantsTimestamp || this.#batches[0]?.isAnswered === true;
  }

  /** True if some requests have neither asked for a timestamp nor been proposed. */
  get hasUnstarted(): boolean {
    return this.#waiting.length > 0;
  }

  /**
   * Returns a test that holds once every write that has requested its timestamp by now is applied or lost, or earlier
   * if `isPassed` accepts the last proposal. Later writes do not delay the test, so it also comes to hold in a region
   * that is never idle.
   */
  barrier(isPassed: (proposal: Proposal) => boolean = () => false): () => boolean {
    const { proposals } = this.#host;
    const batch = this.#batches.at(-1);
    let last: { readonly proposal: Proposal | undefined } | undefined;
    return () => {
      if (batch !== undefined && this.#batches.includes(batch)) return false;
      last ??= { proposal: proposals.newest };
      const { proposal } = last;
      return proposal === undefined || isPassed(proposal) || !proposals.has(proposal);
    };
  }

  get awaitsTimestamp(): boolean {
    return this.#batches.length > 0;
  }

  get hasReservations(): boolean {
    return !this.#reservations.isEmpty;
  }

  /**
   * Ends the reservations whose lease is over at a monotonic time. It also answers the calls of `reserve` that have
   * waited for half of their time, so that their callers can tell a long line from an outage.
   */
  expireReservations(nowMs: number): void {
    if (!this.hasReservations) return;
    if (checksInvariants(this.#host)) this.#reservations.checkInvariants();
    for (const [{ request }, holder] of this.#reservations.blockers()) request.trace?.sampleBlocker(holder);
    const isDue = ({ request: { call, leftMs }, untilMs }: PendingWrite): boolean =>
      call.kind === 'reserve' && nowMs >= untilMs - leftMs / 2;
    for (const { bytes, resolve } of this.#reservations.removeIf(isDue)) {
      this.#bytes -= bytes;
      resolve(written(STILL_WAITING));
    }
    this.#resume(this.#reservations.expire(nowMs));
  }

  #release(holder: number): void {
    this.#resume(this.#reservations.release(holder, this.#host.clock.monotonicMs()));
  }

  /** Queues writes that have waited for a reservation. They go first, and need a new timestamp. */
  #resume(writes: readonly PendingWrite[]): void {
    if (writes.length === 0) return;
    RequestTrace.enterAll(writes, 'queue');
    this.#waiting = [...writes, ...this.#waiting];
    this.#host.wake();
  }

  take(pending: PendingRequest): void {
    const { call } = pending.request;
    if (call.kind === 'reserve' && call.reads.length === 0) {
      this.#release(call.holder);
      pending.resolve(written(-1));
      return;
    }
    let bytes: number;
    try {
      bytes = checkCommand(pending.request);
    } catch (error) {
      pending.resolve(refusedFor(error));
      return;
    }
    const isFull =
      this.#bytes + this.#host.proposals.bytes > PENDING_BYTES_MAX || this.#waiting.length >= PENDING_REQUESTS_MAX;
    // A commit or rollback releases locks, so refusing it would only make more requests wait.
    if (isFull && call.kind !== 'resolve') {
      pending.resolve(OVERLOADED);
      return;
    }
    const { request, untilMs, isGone, resolve } = pending;
    this.#waiting.push({ bytes, request, untilMs, isGone, resolve });
    this.#bytes += bytes;
  }

  /** Schedules an iteration that requests a timestamp from PD. */
  wantTimestamp(): void {
    // The answer to a request in flight schedules that iteration. While PD is down, requests fail at once, so the ticks
    // pace them.
    if (!this.#wantsTimestamp && !this.awaitsTimestamp && !this.#host.order.isLocalOrder) this.#host.wake();
    this.#wantsTimestamp = true;
  }

  get isChangingRange(): boolean {
    return this.#rangeChange !== undefined && this.#host.proposals.has(this.#rangeChange);
  }

  get isBlocked(): boolean {
    return this.isChangingRange || this.#isPaused;
  }

  get lastVersion(): number {
    return this.#host.order.lastVersion(this.#host.region);
  }

  proposeRangeChange(change: RangeChange): void {
    this.#proposeEntry(this.newDraft(), [], change);
  }

  async afterPdCatchesUp(pd: StoreTimestamps, propose: () => void): Promise<void> {
    const { wake, term } = this.#host;
    this.#isPaused = true;
    const timestamp = await leaderTimestamps(pd, this.#host, 1);
    this.#isPaused = false;
    if (timestamp > 0 && this.#host.term === term) propose();
    wake();
  }

  /**
   * Discards the timestamps of all batches after a merge. They may be lower than timestamps at which the source region
   * has served reads.
   */
  discardTimestamps(): void {
    this.#waiting = [...this.#batches.flatMap(({ writes }) => writes), ...this.#waiting];
    this.#batches = [];
  }

  /**
   * Requests timestamps, and proposes the writes that have one. Without `mayStartRound`, new writes stay queued if all
   * of them may wait. Requires a leader that has applied an entry of its own term.
   */
  propose(mayStartRound: boolean): void {
    if (this.isBlocked) return;
    const { timestamps, order, region } = this.#host;
    if (checksInvariants(this.#host)) {
      assert(region.appliedTerm === this.#host.term, 'write-queue: the leader has applied its own term');
    }
    if (region.dependsOn !== undefined) {
      this.refuseAll(refusedFor(mergingError(region.dependsOn)));
      return;
    }
    if (timestamps === undefined) {
      if (this.#isBatchDue(mayStartRound)) this.#proposeAll(this.#takeWaiting(), Infinity);
      return;
    }
    this.#proposeTxnSteps();
    const isDue = this.#isBatchDue(mayStartRound) || this.#wantsTimestamp;
    if (isDue && this.#batches.length < TIMESTAMP_REQUESTS_MAX) {
      this.#wantsTimestamp = false;
      this.#enqueueBatch({
        writes: this.#takeWaiting(),
        count: 0,
        isAnswered: false,
        timestamp: 0,
      });
    }
    for (;;) {
      const [next] = this.#batches;
      if (next?.isAnswered !== true) return;
      if (next.timestamp === 0) {
        order.switchToLocalOrder(region, timestamps.latest);
      } else if (!order.acceptFromPd(next.timestamp, region)) {
        this.#requestTimestamps(next);
        return;
      }
      this.#batches.shift();
      const left = this.#proposeAll(next.writes, entriesMaxOf(next, order.highest(region)));
      if (left.length === 0) continue;
      const again = { writes: left, count: 0, isAnswered: false, timestamp: 0 };
      this.#batches.unshift(again);
      this.#requestTimestamps(again);
      return;
    }
  }

  #isBatchDue(mayStartRound: boolean): boolean {
    const waiting = this.#waiting;
    if (mayStartRound || waiting.length === 0) return waiting.length > 0;
    if (waiting.length >= FULL_BATCH.writes) return true;
    const usesPd = this.#host.timestamps !== undefined;
    if (!waiting.every(({ request }) => mayWaitForRound(request.call, usesPd))) return true;
    return waiting.reduce((sum, { bytes }) => sum + bytes, 0) >= FULL_BATCH.bytes;
  }

  /**
   * Proposes the steps of transactions ahead of the queue. They carry timestamps from PD already, so the region only
   * has to observe those. A reservation needs no timestamp either, but it must not overtake the writes that pass
   * between two holders.
   */
  #proposeTxnSteps(): void {
    const { order, timestamps } = this.#host;
    if (!order.isSyncedWithPd || order.isLocalOrder) return;
    let isWriteAhead = this.#batches.some(({ writes }) => writes.length > 0);
    const [steps, others]: [PendingWrite[], PendingWrite[]] = [[], []];
    for (const write of this.#waiting) {
      const isStep: boolean = isTxnStep(write) || (!isWriteAhead && write.request.call.kind === 'reserve');
      isWriteAhead ||= !isStep;
      (isStep ? steps : others).push(write);
    }
    if (steps.length === 0) return;
    this.#waiting = others;
    for (const { request } of steps) {
      for (const timestamp of timestampsOf(request.call)) {
        if (timestamps?.isPlausible(timestamp, order.nowMs()) === true) order.observe(timestamp);
      }
    }
    this.#proposeAll(steps, Infinity);
  }

  #enqueueBatch(batch: TimestampBatch): void {
    this.#batches.push(batch);
    this.#requestTimestamps(batch);
  }

  #requestTimestamps(batch: TimestampBatch): void {
    const { timestamps, wake } = this.#host;
    batch.isAnswered = false;
    if (timestamps === undefined) return;
    RequestTrace.enterAll(batch.writes, 'timestamp');
    const bytes = batch.writes.reduce((sum, write) => sum + write.bytes, 0);
    // Each entry needs its own timestamp, and this is an upper estimate of the number of entries.
    batch.count = 1 + 2 * Math.ceil(bytes / ENTRY_BYTES);
    void leaderTimestamps(timestamps, this.#host, batch.count).then((timestamp) => {
      batch.timestamp = timestamp;
      batch.isAnswered = true;
      wake();
    });
  }

  #takeWaiting(): readonly PendingWrite[] {
    const writes = this.#waiting;
    this.#waiting = [];
    return writes;
  }

  /** Evaluates and proposes writes in at most `entriesMax` entries. Returns the writes that did not fit. */
  #proposeAll(writes: readonly PendingWrite[], entriesMax: number): readonly PendingWrite[] {
    if (writes.length === 0) return writes;
    const [{ order }, evaluator] = [this.#host, this.#evaluator];
    let draft = this.newDraft();
    let waiters: Waiter[] = [];
    let entries = 0;
    for (const [i, write] of writes.entries()) {
      const { call, trace } = write.request;
      if (isAbandoned(write) || evaluator.deduplicate(write) || evaluator.refuseTimestamps(write)) {
        // Only a repeated request goes on waiting, for the entry of its first attempt.
        trace?.enter('replication');
        this.#bytes -= write.bytes;
        continue;
      }
      const floor = versionFloorOf(call);
      if (isFull(draft, call) || floor >= draft.version) {
        if (waiters.length > 0) {
          this.#proposeEntry(draft, waiters);
          if (++entries >= entriesMax) return writes.slice(i);
        }
        order.observe(floor);
        [draft, waiters] = [this.newDraft(), []];
      }
      this.#bytes -= write.bytes;
      try {
        const waiter = evaluator.evaluate(write, draft);
        if (waiter === 'queued') this.#bytes += write.bytes;
        else if (waiter !== undefined) waiters.push(waiter);
        traceEvaluation(trace, waiter, draft);
      } catch (error) {
        // The draft may hold a part of the write, so it must not be proposed.
        if (error instanceof AssertionError) throw error;
        const waiter = evaluator.refuse(write, draft, error);
        if (waiter !== undefined) waiters.push(waiter);
        traceEvaluation(trace, waiter, draft);
      }
    }
    if (waiters.length > 0) this.#proposeEntry(draft, waiters);
    return [];
  }

  /** Starts an empty entry with the next version and the current region time. */
  newDraft(): EntryDraft {
    const { order, region, timestamps } = this.#host;
    const { version, timeMs } = order.next(region, timestamps !== undefined);
    return new EntryDraft(version, timeMs);
  }

  /** Closes all versions up to now, so that followers can serve stale reads of the recent past. */
  closeUpToNow(): void {
    const { order, region, timestamps } = this.#host;
    if (timestamps !== undefined) {
      if (!order.isSyncedWithPd || order.isPast(timestamps.latest, region)) return;
      order.observe(timestamps.latest);
    }
    const draft = this.newDraft();
    this.#proposeEntry(draft, [], { closed: timestamps?.latest ?? draft.version });
  }

  /** Advances the version of an idle region to the present, so that a read gets a recent snapshot. */
  catchUp(): void {
    const { order, region, timestamps, proposals } = this.#host;
    if (proposals.reaches(region.maxVersion + 1)) return;
    if (timestamps === undefined) this.closeUpToNow();
    if (timestamps === undefined || !order.isSyncedWithPd) return;
    order.observe(timestamps.latest);
    const closed = order.highest(region);
    if (closed > region.maxVersion) this.#proposeEntry(this.newDraft(), [], { closed });
  }

  /**
   * Closes all versions up to `version`. If the leader first needs a timestamp from PD, it requests one, and the caller
   * has to call again.
   */
  closeUpTo(version: number): void {
    const { order, region, timestamps, proposals } = this.#host;
    // The last proposed version proves nothing, because another leader may have overwritten its entry.
    if (version <= region.maxVersion || proposals.reaches(version)) return;
    if (timestamps === undefined || order.isSyncedWithPd || order.isLocalOrder) {
      this.#proposeEntry(this.newDraft(), [], { closed: version });
      return;
    }
    this.wantTimestamp();
  }

  /**
   * Proposes an entry without rows that replicates the region time, the GC safe point, and the log index `keepFrom`
   * below which all replicas may truncate. A value of 0 changes nothing. The entry also closes the safe point, so that
   * no later write lands below it.
   */
  proposeSafePoint(safePoint: number, keepFrom: number): void {
    this.#proposeEntry(this.newDraft(), [], { safePoint, keepFrom, closed: safePoint });
  }

  #proposeEntry(
    draft: EntryDraft,
    waiters: Waiter[],
    more: Partial<Pick<RegionEntry, 'safePoint' | 'keepFrom' | 'closed' | 'split' | 'merge'>> = {},
  ): void {
    const { proposals, order, region } = this.#host;
    // An entry after a range change has no effect, and a prepared merge source takes only the entries of its merge.
    if (this.isChangingRange || (region.dependsOn !== undefined && more.merge === undefined)) return;
    const { version, timeMs, commands, operations, changes, names, ingest, progress } = draft;
    const { from, to } = order.refused;
    const isNew = from !== region.refused.from || to !== region.refused.to;
    const entry: RegionEntry = {
      epochVersion: region.epochVersion,
      version,
      timeMs,
      safePoint: 0,
      keepFrom: 0,
      commands,
      operations,
      ...(isNew ? { refused: order.refused } : {}),
      ...(ingest === undefined ? {} : { ingest }),
      ...(draft.isTimestamp ? { closed: version } : {}),
      ...more,
    };
    if (checksInvariants(this.#host)) {
      assertProposable(region, entry, !changes.isEmpty);
      assert(!order.isLocalOrder || version >= from, 'write-queue: local order starts in the refused interval');
    }
    const data = this.#tryToPropose(entry);
    if (!(data instanceof Uint8Array)) {
      for (const waiter of waiters) {
        proposals.forget(waiter);
        waiter.resolve?.(data);
      }
      return;
    }
    assert(version > order.lastVersion(region), 'write-queue: assigned timestamps only grow');
    const proposal = { data, entry, waiters, changes, names, progress, index: 0, term: this.#host.term };
    proposals.add(proposal);
    this.#host.traffic.addWrites(operations.length, draft.bytes);
    if (more.split !== undefined || more.merge !== undefined) this.#rangeChange = proposal;
    const hasRows = operations.length > 0 || ingest !== undefined;
    order.proposed(hasRows ? version : (entry.closed ?? 0), timeMs);
  }

  /** An entry that cannot be encoded has reached no log. Its writes are refused, and the store goes on. */
  #tryToPropose(entry: RegionEntry): Uint8Array | Reply {
    try {
      return this.#host.propose(entry);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      return refused('NOKV_INVALID', `Cannot encode the log entry: ${error.message}`);
    }
  }

  /**
   * Responds to the requests whose fate is known now that `entries` are applied. `epochVersion` is the epoch version
   * before these entries.
   */
  onApplied(entries: readonly Entry[], { applied, appliedTerm }: RegionMeta, epochVersion: number): void {
    const first = (entries[0] as Entry).index;
    const termAt = (index: number): number => (entries[index - first] as Entry).term;
    const { proposals } = this.#host;
    const answeredIndex = checksInvariants(this.#host) ? (proposals.lastAnswered?.index ?? 0) : 0;
    for (const { proposal, isApplied } of proposals.settle(applied, appliedTerm, termAt)) {
      if (proposal.entry.ingest !== undefined) this.#release(holderOfIngest(proposal.entry.version));
      const isKept = proposal.entry.epochVersion === epochVersion;
      if (proposal.index > 0 && proposal.index <= answeredIndex) {
        assert(isApplied && isKept, 'write-queue: an entry that was answered takes effect');
      }
      for (const { reply, resolve } of proposal.waiters) {
        if (!isApplied) resolve?.(NOT_LEADER);
        else if (isKept) resolve?.(reply);
        else resolve?.(refused('NOKV_EPOCH', 'Cannot write: the range of the region has changed'));
      }
    }
  }

  /** Refuses all writes that have not been proposed, by default because the leadership has ended. */
  refuseAll(reply = NOT_LEADER): void {
    for (const { resolve } of this.#all()) resolve(reply);
    this.#reservations.clear();
    this.#waiting = [];
    this.#batches = [];
    this.#wantsTimestamp = false;
    this.#bytes = 0;
  }

  *#all(): Iterable<PendingWrite> {
    for (const { writes } of this.#batches) yield* writes;
    yield* this.#waiting;
    yield* this.#reservations.waiting;
  }

  /** Removes and returns the queued writes for which `isOver` is true. */
  removeIf(isOver: (write: PendingRequest) => boolean): PendingRequest[] {
    const over = [...this.#all()].filter(isOver);
    if (over.length === 0) return over;
    this.#waiting = this.#waiting.filter((write) => !isOver(write));
    this.#reservations.removeIf(isOver);
    for (const batch of this.#batches) {
      batch.writes = batch.writes.filter((write) => !isOver(write));
    }
    this.#bytes = [...this.#all()].reduce((sum, { bytes }) => sum + bytes, 0);
    return over;
  }
}

/**
 * How many entries a batch may propose. Their versions count up from `highest`, and must not pass the next timestamp of
 * PD, or a later transaction would miss them. A read that has overtaken the batch raises `highest`, and only the
 * version just above it is then safe.
 */
function entriesMaxOf({ timestamp, count }: TimestampBatch, highest: number): number {
  return timestamp === 0 ? Infinity : Math.max(1, timestamp + count - highest);
}

/** A request without a waiter has been answered, or waits for the entries that are already in flight. */
function traceEvaluation(trace: RequestTrace | undefined, evaluation: Evaluation, draft: EntryDraft): void {
  if (trace === undefined) return;
  if (typeof evaluation === 'object') draft.progress = trace.enterEntry(draft.progress);
  else trace.enter(evaluation === 'queued' ? 'lock' : 'replication');
}

/** Answers a write whose caller has stopped waiting, so that the server releases it. Returns true if it did. */
function isAbandoned({ isGone, resolve }: PendingWrite): boolean {
  if (!isGone()) return false;
  resolve(EXPIRED);
  return true;
}

const isTxnStep = ({ request: { call } }: PendingWrite): boolean => call.kind === 'prewrite' || call.kind === 'resolve';

/**
 * False for the requests that claim rows, or that keep or end a lock or a reservation, because their delay would pass
 * on to other calls.
 *
 * It is also false for the plain writes of a region that uses PD. A client sends such writes to all stores in bursts,
 * so that a store syncs its own entries together with those of other leaders. Waiting would separate these syncs, and
 * cost more than it saves.
 */
function mayWaitForRound(call: Call, usesPd: boolean): boolean {
  if (call.kind !== 'write') return call.kind === 'execute';
  return !usesPd && call.holder === undefined && !isKeepAlive(call);
}

function isFull({ bytes, ingest, isTimestamp }: EntryDraft, call: Call): boolean {
  if (isTimestamp || call.kind === 'region-timestamp') return true;
  return bytes >= ENTRY_BYTES || ingest !== undefined || isBulkCall(call);
}

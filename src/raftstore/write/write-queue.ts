/**
 * The write queue of a leader. A write, or a step of a transaction, goes through these stages:
 *
 * 1. `take` validates the request and queues it, or refuses it if too much is pending.
 * 2. In a cluster with several regions, all writes of one turn wait for one timestamp request to PD (timestamp-assignment.ts). The
 *    steps of a transaction carry their own timestamps and normally skip this stage.
 * 3. The leader looks up the request id (deduplication.ts), and answers a repeated request with the first result.
 * 4. The leader evaluates the request into plain row changes (write-evaluator.ts, or the files in txn/, execute/ and ingest/). It adds
 *    them to a draft entry, which many requests share. A write to a reserved row waits instead (reservations.ts), and returns to stage 2.
 * 5. The leader proposes the entry to Raft and tracks it (proposals.ts), so that later requests are evaluated on top of it.
 * 6. `onApplied` responds when the entry has been applied on this store, or has been overwritten by another leader.
 *
 * An entry can also close a version (its field `closed`), which promises all replicas that later entries have higher versions. Stale
 * reads on followers and changefeeds rely on this promise, which is known elsewhere as a closed timestamp.
 */
import { assert, AssertionError } from '../../base/assert.js';
import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { isUpdateRefusal } from '../../base/row-update.js';
import type { SimulationHooks } from '../../base/simulation.js';
import { FAMILY_ELEMENTS } from '../../engine/key.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { Call, Request, Result } from '../../rpc/messages/calls.js';
import {
  type ExecuteCall,
  INPUT_BYTES_MAX,
  STORED_OUTPUT_BYTES_MAX,
} from '../../rpc/messages/execute.js';
import { type BulkCall, isBulkCall } from '../../rpc/messages/ingest.js';
import { hasAtomicOperation } from '../../rpc/messages/kv.js';
import {
  type PrewriteCall,
  type ReserveCall,
  type ResolveCall,
  type RowKey,
  STILL_WAITING,
} from '../../rpc/messages/txn.js';
import type { Entry } from '../../raft/core/index.js';
import type { ExecutionHost } from '../execute/call-rows.js';
import { WriteRows } from '../execute/write-rows.js';
import type { DiskSpace } from '../fitness/disk-space.js';
import {
  addIngest,
  addPiece,
  admitBulkCall,
  checkBulkCall,
  checkNoIngestInFlight,
} from '../ingest/evaluate-ingest.js';
import type { RegionReader } from '../read/region-reader.js';
import type { RegionEntry } from '../region/entry.js';
import type { RegionMeta } from '../region/metadata.js';
import { checkNotLost } from '../repair/lost-rows.js';
import {
  EXPIRED,
  FORGOTTEN,
  found,
  NO_RESPONSE_ROOM,
  NOT_LEADER,
  OVERLOADED,
  refused,
  refusedFor,
  STALE_ATTEMPT,
  type Reply,
  written,
} from '../responses.js';
import type { DeduplicationTable } from './deduplication.js';
import type { Proposal, Proposals, Waiter } from './proposals.js';
import { type Reservation, Reservations, reservedConflict } from './reservations.js';
import {
  mergingError,
  checkEpoch,
  checkRangeInRegion,
  checkKeyInRegion,
  checkReadSetInRegion,
} from '../region-checks.js';
import type { TimestampAssigner } from './timestamp-assignment.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import type { TrafficMeter } from '../status/traffic-meter.js';
import { checkTxnStatus } from '../txn/check-txn-status.js';
import { commit } from '../txn/commit.js';
import { heartbeat } from '../txn/heartbeat.js';
import type { TxnLimits } from '../txn/limits.js';
import type { LockView } from '../txn/lock-view.js';
import { prewrite, timestampRefused } from '../txn/prewrite.js';
import type { TxnContext } from '../txn/resolve-lock.js';
import { rollback } from '../txn/rollback.js';
import {
  checkTransaction,
  checkWrite,
  EntryDraft,
  type Write,
  type WriteEvaluator,
} from './write-evaluator.js';

/** A request whose client is waiting for the response. */
export interface PendingRequest {
  readonly request: Request;
  /** The deadline of the request on the monotonic clock. */
  readonly untilMs: number;
  readonly isGone: () => boolean;
  readonly resolve: (reply: Reply) => void;
}

interface PendingWrite extends PendingRequest {
  readonly bytes: number;
}

/** A batch of writes that share one timestamp request to PD. */
interface TimestampBatch {
  writes: readonly PendingWrite[];
  /** The number of timestamps requested. Each entry uses one. */
  count: number;
  isAnswered: boolean;
  /** The first of the timestamps, or 0 if PD did not answer. */
  timestamp: number;
}

export interface WriteQueueHost {
  readonly row: RegionMeta;
  /** The source of timestamps from PD. It is undefined if the region assigns its own versions. */
  readonly timestamps: StoreTimestamps | undefined;
  /** The term in which this peer leads, or 0 if it is not the leader. */
  readonly term: number;
  readonly proposals: Proposals;
  readonly deduplication: DeduplicationTable;
  readonly traffic: TrafficMeter;
  readonly order: TimestampAssigner;
  readonly writes: WriteEvaluator;
  readonly locks: LockView;
  readonly txnLimits: TxnLimits;
  readonly reader: RegionReader;
  readonly execution: ExecutionHost;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly db: ClusterDb;
  readonly simulation: SimulationHooks | undefined;
  readonly space: DiskSpace;
  /** Proposes an entry to the Raft core. Returns the encoded entry, or the refusal. */
  propose(entry: RegionEntry): Uint8Array | Reply;
  /** Schedules a turn of the store for this peer. */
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
/** New writes are refused while the queued writes and the entries in flight exceed this size. */
export const PENDING_BYTES_MAX = 64 * MIB;
export const PENDING_REQUESTS_MAX = 100_000;
/** The limit on timestamp requests in flight. */
const TIMESTAMP_REQUESTS_MAX = 16;

export class WriteQueue implements AdminProposer {
  readonly #host: WriteQueueHost;
  #waiting: PendingWrite[];
  readonly #reservations = new Reservations<PendingWrite>();
  /** The size of all writes in `#waiting`, `#batches` and `#reservations`. */
  #bytes: number;
  /** The batches that have requested a timestamp and are not proposed yet, oldest first. */
  #batches: TimestampBatch[];
  /** True if the next turn must request a timestamp even without a write, for example for a read. */
  #wantsTimestamp: boolean;
  /** The last proposed entry of a split or a merge. */
  #rangeChange: Proposal | undefined;
  /** True during `afterPdCatchesUp`. */
  #isPaused: boolean;

  constructor(host: WriteQueueHost) {
    this.#host = host;
    this.#waiting = [];
    this.#bytes = 0;
    this.#batches = [];
    this.#wantsTimestamp = false;
    this.#rangeChange = undefined;
    this.#isPaused = false;
  }

  /** True if the next turn has something to do here. */
  get hasWork(): boolean {
    return (
      this.#waiting.length > 0 || this.#wantsTimestamp || this.#batches[0]?.isAnswered === true
    );
  }

  /**
   * Returns a test that holds once every write that has requested its timestamp by now is applied or lost. Later writes do not delay
   * it, so it also comes to hold in a region that is never idle.
   */
  barrier(): () => boolean {
    const { proposals } = this.#host;
    const batch = this.#batches.at(-1);
    let last: { readonly proposal: Proposal | undefined } | undefined;
    return () => {
      if (batch !== undefined && this.#batches.includes(batch)) return false;
      last ??= { proposal: proposals.newest };
      return last.proposal === undefined || !proposals.has(last.proposal);
    };
  }

  get hasReservations(): boolean {
    return !this.#reservations.isEmpty;
  }

  /**
   * Ends the reservations whose lease is over at a monotonic time. It also answers the calls of `reserve` that have waited for half of
   * their time, so that their callers can tell a long line from an outage.
   */
  expireReservations(nowMs: number): void {
    if (!this.hasReservations) return;
    const isDue = ({ request: { call, leftMs }, untilMs }: PendingWrite): boolean =>
      call.kind === 'reserve' && nowMs >= untilMs - leftMs / 2;
    for (const { bytes, resolve } of this.#reservations.removeIf(isDue)) {
      this.#bytes -= bytes;
      resolve(written(STILL_WAITING));
    }
    this.#resume(this.#reservations.expire(nowMs));
  }

  /** Queues writes that have waited for a reservation. They go first, and need a new timestamp. */
  #resume(writes: readonly PendingWrite[]): void {
    if (writes.length === 0) return;
    this.#waiting = [...writes, ...this.#waiting];
    this.#host.wake();
  }

  take(pending: PendingRequest): void {
    const { call } = pending.request;
    if (call.kind === 'reserve' && call.reads.length === 0) {
      this.#resume(this.#reservations.release(call.holder));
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
      this.#bytes + this.#host.proposals.bytes > PENDING_BYTES_MAX ||
      this.#waiting.length >= PENDING_REQUESTS_MAX;
    // A commit or rollback releases locks, so refusing it would only make more requests wait.
    if (isFull && call.kind !== 'settle') {
      pending.resolve(OVERLOADED);
      return;
    }
    this.#waiting.push({ bytes, ...pending });
    this.#bytes += bytes;
  }

  /** Makes the next turn request a timestamp from PD. */
  wantTimestamp(): void {
    this.#wantsTimestamp = true;
  }

  get isChangingRange(): boolean {
    return this.#rangeChange !== undefined && this.#host.proposals.has(this.#rangeChange);
  }

  get isBlocked(): boolean {
    return this.isChangingRange || this.#isPaused;
  }

  get lastVersion(): number {
    return this.#host.order.lastVersion(this.#host.row);
  }

  proposeRangeChange(change: RangeChange): void {
    this.#proposeEntry(this.newDraft(), [], change);
  }

  async afterPdCatchesUp(pd: StoreTimestamps, propose: () => void): Promise<void> {
    const { order, row: region, wake, term } = this.#host;
    this.#isPaused = true;
    const timestamp = await pd.next(1, order.highest(region));
    this.#isPaused = false;
    if (timestamp > 0 && this.#host.term === term) propose();
    wake();
  }

  /**
   * Discards the timestamps of all batches after a merge. They may be lower than timestamps at which the source region has served
   * reads.
   */
  discardTimestamps(): void {
    this.#waiting = [...this.#batches.flatMap(({ writes }) => writes), ...this.#waiting];
    this.#batches = [];
  }

  /** Requests timestamps, and proposes the writes that have one. Requires a leader that has applied an entry of its own term. */
  propose(): void {
    if (this.isBlocked) return;
    const { timestamps, order, row: region } = this.#host;
    if (region.dependsOn !== undefined) {
      this.refuseAll(refusedFor(mergingError(region.dependsOn)));
      return;
    }
    if (timestamps === undefined) {
      this.#proposeAll(this.#takeWaiting(), Infinity);
      return;
    }
    this.#proposeTxnSteps();
    const isDue = this.#waiting.length > 0 || this.#wantsTimestamp;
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
      if (next.timestamp === 0) order.switchToLocalOrder(region);
      else if (!order.acceptFromPd(next.timestamp, region)) {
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

  /**
   * Proposes the steps of transactions ahead of the queue. They carry timestamps from PD already, so the region only has to
   * observe those.
   */
  #proposeTxnSteps(): void {
    const { order, timestamps } = this.#host;
    if (!order.isSyncedWithPd || order.isLocalOrder) return;
    const steps = this.#waiting.filter(isTxnStep);
    if (steps.length === 0) return;
    this.#waiting = this.#waiting.filter((write) => !isTxnStep(write));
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
    const { timestamps, order, row: region, wake } = this.#host;
    batch.isAnswered = false;
    const bytes = batch.writes.reduce((sum, write) => sum + write.bytes, 0);
    // Each entry needs its own timestamp, and this is an upper estimate of the number of entries.
    batch.count = 1 + 2 * Math.ceil(bytes / ENTRY_BYTES);
    void timestamps?.next(batch.count, order.highest(region)).then((timestamp) => {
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
    const { order } = this.#host;
    let draft = this.newDraft();
    let waiters: Waiter[] = [];
    let entries = 0;
    for (const [i, write] of writes.entries()) {
      const { call } = write.request;
      if (isAbandoned(write) || this.#deduplicate(write) || this.#refuseTimestamps(write)) {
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
        const waiter = this.#evaluate(write, draft);
        if (waiter !== undefined) waiters.push(waiter);
      } catch (error) {
        // The draft may hold a part of the write, so it must not be proposed.
        if (error instanceof AssertionError) throw error;
        const { untilMs, resolve } = write;
        const reply = refusedFor(error);
        // This refusal reports a value that may be uncommitted, or stale on a deposed leader. The commit of the entry confirms it.
        if (!isUpdateRefusal(error)) resolve(reply);
        else waiters.push({ client: 0, number: 0, unmet: -1, untilMs, reply, resolve });
      }
    }
    if (waiters.length > 0) this.#proposeEntry(draft, waiters);
    return [];
  }

  /** Answers a command whose timestamps the region cannot accept, before they can move its versions. Returns true if it did. */
  #refuseTimestamps({ request: { call }, resolve }: PendingWrite): boolean {
    const { order, timestamps } = this.#host;
    try {
      for (const timestamp of timestampsOf(call)) {
        if (call.kind !== 'settle' && order.refuses(timestamp)) throw timestampRefused(timestamp);
        if (timestamps?.isIssued(timestamp, order.nowMs()) === false)
          throw timestampRefused(timestamp);
      }
      return false;
    } catch (error) {
      resolve(refusedFor(error));
      return true;
    }
  }

  /**
   * Evaluates a request and adds its row changes to the draft. Returns undefined if the request does not wait for this entry.
   * @throws the refusal of the request, in which case the draft is unchanged
   */
  #evaluate(write: PendingWrite, draft: EntryDraft): Waiter | undefined {
    const { row: region, db, locks, writes, proposals } = this.#host;
    const { untilMs, resolve, request } = write;
    const { call } = request;
    if (isBulkCall(call)) return this.#evaluateBulk(write, call, draft);
    if (call.kind === 'execute') return this.#execute(write, call, draft);
    if (call.kind === 'reserve') return this.#reserve(write, call, draft);
    if (call.kind === 'region-timestamp') return this.#issueTimestamp(write, draft);
    if (call.kind === 'write' || call.kind === 'lock') {
      mustHoldAll(region, call);
      checkNoIngestInFlight(proposals, call);
      const { operations, holder = 0 } = call;
      const blocker = this.#reservations.on(operations, holder);
      if (blocker !== undefined && call.kind === 'lock') {
        const row = operations.find((one) => this.#reservations.on([one], holder) === blocker);
        throw reservedConflict(call, row as RowKey);
      }
      if (blocker !== undefined) return this.#waitFor(blocker, write, operations);
    }
    this.#host.space.admit(region, call, write.bytes);
    checkNotLost(db.lost, region, call);
    if (call.kind === 'lock' || call.kind === 'settle') {
      const { txnLimits: limits } = this.#host;
      const result = evaluateTxnStep({ db, locks, writes, region, draft, limits }, call);
      return { client: 0, number: 0, unmet: -1, untilMs, reply: found(result), resolve };
    }
    if (call.kind !== 'write')
      throw new NokvError('NOKV_INVALID', 'Cannot write: the request is not a write');
    const [first] = call.operations;
    this.#host.traffic.keys.record(first?.key, first?.family === FAMILY_ELEMENTS);
    const unmet = writes.evaluate(call, draft, region);
    if (call.holder !== undefined) this.#resume(this.#reservations.release(call.holder));
    if (unmet >= 0 || call.operations.length !== 1 || !hasAtomicOperation(call))
      return this.#waiterOf(write, draft, unmet);
    const value = draft.operations.at(-1)?.value;
    return this.#waiterOf(write, draft, unmet, found({ kind: 'write', unmet, value }), value);
  }

  /** The timestamp is the version of an entry that closes it, so no leader issues it again or writes at it. */
  #issueTimestamp({ untilMs, resolve }: PendingWrite, draft: EntryDraft): Waiter | undefined {
    if (this.#host.timestamps !== undefined) {
      resolve(found({ kind: 'numbers', first: 0 }));
      return undefined;
    }
    draft.isTimestamp = true;
    const reply = found({ kind: 'numbers', first: draft.version });
    return { client: 0, number: 0, unmet: -1, untilMs, reply, resolve };
  }

  #waitFor(blocker: Reservation, write: PendingWrite, rows: readonly RowKey[]): undefined {
    this.#reservations.wait(write, blocker, rows);
    this.#bytes += write.bytes;
  }

  /** The response waits for the draft, so that the holder's reads see all writes that came before its turn. */
  #reserve(write: PendingWrite, call: ReserveCall, draft: EntryDraft): Waiter | undefined {
    const { row: region, writes, clock } = this.#host;
    checkReadSetInRegion(region, call.reads);
    const { untilMs, resolve, request } = write;
    const sinceMs = untilMs - request.leftMs - call.waitedMs;
    if (!this.#reservations.reserve(write, call, sinceMs, clock.monotonicMs())) {
      this.#bytes += write.bytes;
      return undefined;
    }
    writes.checkLocks({ conditions: [], unchanged: call.reads, operations: [] }, draft, 0);
    return { client: 0, number: 0, unmet: -1, untilMs, reply: written(-1), resolve };
  }

  #execute(write: PendingWrite, call: ExecuteCall, draft: EntryDraft): Waiter | undefined {
    const { row: region, db, reader, proposals, locks, space, execution } = this.#host;
    const { rangeVersion, requestId, room } = write.request;
    // The range may have changed while the call waited.
    checkEpoch(region, rangeVersion);
    checkNotLost(db.lost, region, call);
    if (room?.isFull === true) {
      write.resolve(NO_RESPONSE_ROOM);
      return undefined;
    }
    this.#host.simulation?.reach('commands run at the leader');
    const parts = { region, reader, proposals, locks, space, draft };
    const rows = new WriteRows(execution, { reservations: this.#reservations, ...parts });
    const { output, storedOutput, state } = rows.evaluate(call);
    const reply = found({ kind: 'execute', output });
    if (state === 'blocked' && rows.blocker !== undefined)
      return this.#waitFor(rows.blocker, write, []);
    // A delayed attempt must not run the commands that a repeated one has declined, so that decision needs an entry too.
    if (state !== 'decided' && requestId?.isRepeated !== true) {
      write.resolve(reply);
      return undefined;
    }
    rows.finish();
    const stored = storedOutput.length > STORED_OUTPUT_BYTES_MAX ? undefined : storedOutput;
    draft.bytes += stored?.length ?? 0;
    return this.#waiterOf(write, draft, -1, reply, stored);
  }

  #evaluateBulk(write: PendingWrite, call: BulkCall, draft: EntryDraft): Waiter {
    const { row: region, db, locks, writes, proposals, space } = this.#host;
    const context = { db, locks, writes, region, draft, limits: this.#host.txnLimits };
    const bytes = admitBulkCall(context, call, proposals);
    space.admit(region, call, bytes);
    if (call.kind !== 'piece') {
      addIngest(context, call, bytes);
      return this.#waiterOf(write, draft, -1);
    }
    addPiece(context, call);
    const reply = found({ kind: 'piece', version: draft.version });
    const { untilMs, resolve } = write;
    return { client: 0, number: 0, unmet: -1, untilMs, reply, resolve };
  }

  /** Records the result of a write under its request id. */
  #waiterOf(
    { untilMs, resolve, request }: PendingWrite,
    draft: EntryDraft,
    unmet: number,
    reply = written(unmet),
    output?: Uint8Array,
  ): Waiter {
    const { requestId } = request;
    const [client, number] = [requestId?.client ?? 0, requestId?.number ?? 0];
    if (requestId !== undefined) draft.commands.push({ client, number, unmet, output });
    const waiter = { client, number, unmet, untilMs, reply, resolve };
    this.#host.proposals.remember(waiter);
    return waiter;
  }

  /** Handles a write that may have been sent before. Returns false if the write is certainly new and has to be evaluated. */
  #deduplicate(write: PendingWrite): boolean {
    const { requestId } = write.request;
    if (requestId === undefined) return false;
    const { deduplication, proposals } = this.#host;
    const { client, number } = requestId;
    const first = deduplication.find(client, number);
    if (first !== undefined) {
      write.resolve(repeatedReply(write.request.call, first));
      return true;
    }
    const same = proposals.find(client, number);
    if (same !== undefined) {
      // The first attempt is still in flight. Both attempts get its result, because the client may be waiting for either.
      const { resolve } = same;
      same.resolve = (reply) => {
        resolve?.(reply);
        write.resolve(reply);
      };
      return true;
    }
    if (deduplication.covers(requestId.sentMs)) return false;
    this.#host.simulation?.reach('request id has expired');
    write.resolve(requestId.isRepeated ? FORGOTTEN : STALE_ATTEMPT);
    return true;
  }

  /** Starts an empty entry with the next version and the current region time. */
  newDraft(): EntryDraft {
    const { order, row: region, timestamps } = this.#host;
    const { version, timeMs } = order.next(region, timestamps !== undefined);
    return new EntryDraft(version, timeMs);
  }

  /** Closes all versions up to now, so that followers can serve stale reads of the recent past. */
  closeUpToNow(): void {
    const { order, row: region, timestamps } = this.#host;
    if (timestamps !== undefined) {
      if (!order.isSyncedWithPd || order.isPast(timestamps.latest, region)) return;
      order.observe(timestamps.latest);
    }
    const draft = this.newDraft();
    this.#proposeEntry(draft, [], { closed: timestamps?.latest ?? draft.version });
  }

  /** Advances the version of an idle region to the present, so that a read gets a recent snapshot. */
  catchUp(): void {
    const { order, row: region, timestamps, proposals } = this.#host;
    if (proposals.reaches(region.maxVersion + 1)) return;
    if (timestamps === undefined) this.closeUpToNow();
    if (timestamps === undefined || !order.isSyncedWithPd) return;
    order.observe(timestamps.latest);
    const closed = order.highest(region);
    if (closed > region.maxVersion) this.#proposeEntry(this.newDraft(), [], { closed });
  }

  /**
   * Closes all versions up to `version`. If the leader first needs a timestamp from PD, it requests one, and the caller has to
   * call again.
   */
  closeUpTo(version: number): void {
    const { order, row: region, timestamps, proposals, wake } = this.#host;
    // The last proposed version proves nothing, because another leader may have overwritten its entry.
    if (version <= region.maxVersion || proposals.reaches(version)) return;
    if (timestamps === undefined || order.isSyncedWithPd || order.isLocalOrder) {
      this.#proposeEntry(this.newDraft(), [], { closed: version });
      return;
    }
    this.wantTimestamp();
    if (this.#batches.length === 0) wake();
  }

  /**
   * Proposes an entry without rows that replicates the region time, the GC safe point, and the log index `keepFrom` below which
   * all replicas may truncate. A value of 0 changes nothing. The entry also closes the safe point, so that no later write lands
   * below it.
   */
  proposeSafePoint(safePoint: number, keepFrom: number): void {
    this.#proposeEntry(this.newDraft(), [], { safePoint, keepFrom, closed: safePoint });
  }

  #proposeEntry(
    draft: EntryDraft,
    waiters: readonly Waiter[],
    more: Partial<Pick<RegionEntry, 'safePoint' | 'keepFrom' | 'closed' | 'split' | 'merge'>> = {},
  ): void {
    const { proposals, order, row: region } = this.#host;
    // An entry after a range change has no effect, and a prepared merge source takes only the entries of its merge.
    if (this.isChangingRange || (region.dependsOn !== undefined && more.merge === undefined))
      return;
    const { version, timeMs, commands, operations, changes, names, ingest } = draft;
    const { from, to } = order.refused;
    const isNew = from !== region.refused.from || to !== region.refused.to;
    const entry: RegionEntry = {
      rangeVersion: region.rangeVersion,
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
    const data = this.#tryToPropose(entry);
    if (!(data instanceof Uint8Array)) {
      for (const waiter of waiters) {
        proposals.forget(waiter);
        waiter.resolve?.(data);
      }
      return;
    }
    assert(version > order.lastVersion(region), 'write-queue: assigned timestamps only grow');
    const proposal = { data, entry, waiters, changes, names, index: 0, term: this.#host.term };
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
   * Responds to the requests whose fate is known now that `entries` are applied. `rangeVersion` is the epoch version before these
   * entries.
   */
  onApplied(
    entries: readonly Entry[],
    { applied, appliedTerm }: RegionMeta,
    rangeVersion: number,
  ): void {
    const first = (entries[0] as Entry).index;
    const termAt = (index: number): number => (entries[index - first] as Entry).term;
    for (const { proposal, isApplied } of this.#host.proposals.settle(
      applied,
      appliedTerm,
      termAt,
    )) {
      const isKept = proposal.entry.rangeVersion === rangeVersion;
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
    this.#reservations.expire(Infinity);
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
 * How many entries a batch may propose. Their versions count up from `highest`, and must not pass the next timestamp of PD, or a later
 * transaction would miss them. A read that has overtaken the batch raises `highest`, and only the version just above it is then safe.
 */
function entriesMaxOf({ timestamp, count }: TimestampBatch, highest: number): number {
  return timestamp === 0 ? Infinity : Math.max(1, timestamp + count - highest);
}

/** Answers a write whose caller has stopped waiting, so that the server releases it. Returns true if it did. */
function isAbandoned({ isGone, resolve }: PendingWrite): boolean {
  if (!isGone()) return false;
  resolve(EXPIRED);
  return true;
}

/** True for the calls that go through this queue. All others are reads. */
export function isForWriteQueue(call: Call): boolean {
  const { kind } = call;
  if (kind === 'execute') return !call.isReadOnly;
  const isTxnCall =
    kind === 'lock' || kind === 'settle' || kind === 'reserve' || kind === 'region-timestamp';
  return kind === 'write' || isTxnCall || isBulkCall(call);
}

/** The reply to a request whose first attempt had this result in the deduplication table. */
function repeatedReply({ kind }: Call, first: number | Uint8Array): Reply {
  const output = typeof first === 'number' ? undefined : first;
  if (kind === 'execute') return found({ kind, output });
  return typeof first === 'number'
    ? written(first)
    : found({ kind: 'write', unmet: -1, value: first });
}

function evaluateTxnStep(given: TxnContext, call: PrewriteCall | ResolveCall): Result {
  if (call.kind === 'lock') return prewrite(given, call);
  const context = { ...given, firstKey: call.key };
  checkKeyInRegion(context.region, call.key);
  switch (call.step) {
    case 'commit':
      return commit(context, call);
    case 'roll-back':
      return rollback(context, call);
    case 'ask':
      return checkTxnStatus(context, call);
    case 'extend':
      return heartbeat(context, call);
  }
}

/** Validates a request, so that every replica can apply its entry, and returns its size. @throws NokvError NOKV_INVALID */
function checkCommand({ call, requestId, rangeVersion }: Request): number {
  if (call.kind === 'execute') {
    const { length } = call.input;
    if (length <= INPUT_BYTES_MAX && requestId !== undefined && rangeVersion !== 0) return length;
    const needs = `a request id, an epoch version, and at most ${INPUT_BYTES_MAX} bytes of input`;
    throw new NokvError('NOKV_INVALID', `Cannot execute: the call needs ${needs}`);
  }
  if (call.kind === 'reserve') {
    if (call.holder === 0) throw new NokvError('NOKV_INVALID', 'Cannot reserve: the holder is 0');
    return checkWrite({ conditions: [], unchanged: call.reads, operations: [] });
  }
  if (isBulkCall(call)) return checkBulkCall(call);
  if (call.kind === 'lock' || call.kind === 'settle') checkTransaction(call.transaction);
  if (call.kind === 'write' || call.kind === 'lock') return checkWrite(call);
  const isBad = call.kind === 'settle' && (call.step === 'commit') !== call.commitTs > 0;
  if (isBad)
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot resolve the transaction: a commit needs a commit timestamp, and no other step may have one',
    );
  return 0;
}

/** The timestamp at which the transaction of a write has read, or 0 for a blind write. */
const readTsOf = (call: Call): number =>
  call.kind === 'write' || call.kind === 'lock' ? (call.startTs ?? 0) : 0;

function timestampsOf(call: Call): readonly number[] {
  const all =
    call.kind === 'lock' ? [call.transaction.startTs, readTsOf(call)] : [versionFloorOf(call)];
  return all.filter((timestamp) => timestamp > 0);
}

const isTxnStep = ({ request: { call } }: PendingWrite): boolean =>
  call.kind === 'lock' || call.kind === 'settle';

/** The timestamp that the version of the request's entry must exceed: commitTs for a commit, and otherwise the read timestamp. */
const versionFloorOf = (call: Call): number =>
  call.kind === 'settle' ? call.commitTs : readTsOf(call);

/** @throws NokvError NOKV_EPOCH unless all rows of a write lie in the region */
function mustHoldAll(region: RegionMeta, write: Write): void {
  if (region.start === undefined && region.end === undefined) return;
  for (const { key } of [...write.conditions, ...write.operations]) checkKeyInRegion(region, key);
  checkReadSetInRegion(region, write.unchanged ?? []);
  for (const range of write.clears ?? []) checkRangeInRegion(region, range);
}

function isFull({ bytes, ingest, isTimestamp }: EntryDraft, call: Call): boolean {
  if (isTimestamp || call.kind === 'region-timestamp') return true;
  return bytes >= ENTRY_BYTES || ingest !== undefined || isBulkCall(call);
}

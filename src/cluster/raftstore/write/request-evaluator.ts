/**
 * Stages 3 and 4 of region-write-queue.ts: answers a repeated request, and evaluates a new one into the row changes of
 * a draft entry. A request that needs a reserved row joins the queue of reservations.ts instead.
 */

import type { Clock } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import { FIRST_KEY } from '../../../base/key-range.js';
import { isUpdateRefusal } from '../../../base/rows/row-update.js';
import type { SimulationHooks } from '../../../base/simulation.js';
import { keyAfter } from '../../../engine/key-range.js';
import { FAMILY_ELEMENTS } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { reservedConflict } from '../../../engine/shown-key.js';
import type { Call, RequestId, Result } from '../../rpc/messages/calls.js';
import { type ExecuteCall, STORED_OUTPUT_BYTES_MAX } from '../../rpc/messages/execute.js';
import { type BulkCall, isBulkCall, rangeOfBulkCall } from '../../rpc/messages/ingest.js';
import { hasAtomicOperation, type WriteCall } from '../../rpc/messages/kv.js';
import type { PrewriteCall, ReserveCall, ResolveCall, RowKey } from '../../rpc/messages/txn.js';
import type { ExecutionHost } from '../execute/call-rows.js';
import { holderOfLocks, LOCK_WAIT_MS, type Reservations, rowsOf } from '../execute/reservations.js';
import { addAll, rowSetOf, spanOf } from '../execute/row-set.js';
import { WriteRows } from '../execute/write-rows.js';
import type { DiskSpace } from '../fitness/disk-space.js';
import { checkNotLost } from '../fitness/lost-rows.js';
import { addIngest, addPiece, admitBulkCall, ingestInFlight } from '../ingest/evaluate-ingest.js';
import { keyLocked, type LockView } from '../mvcc/lock-view.js';
import type { Proposals, Waiter } from '../mvcc/proposals.js';
import type { RegionReader } from '../mvcc/region-reader.js';
import type { TimestampAssigner } from '../mvcc/timestamp-assignment.js';
import type { EntryDraft, Write, WriteEvaluator } from '../mvcc/write-evaluator.js';
import { checkEpoch, checkKeyInRegion, checkRangeInRegion, checkReadSetInRegion } from '../region-checks.js';
import { type RegionEntry, UNMET_UPDATE } from '../region/entry.js';
import type { Ingest } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';
import {
  FORGOTTEN,
  found,
  NO_RESPONSE_ROOM,
  OVERTAKING,
  REFUSED_BEFORE,
  refusedFor,
  type Reply,
  STALE_ATTEMPT,
  written,
} from '../responses.js';
import type { TrafficMeter } from '../status/traffic-meter.js';
import type { StoreTimestamps } from '../time/store-timestamps.js';
import { checkTxnStatus } from '../txn/check-txn-status.js';
import { commit } from '../txn/commit.js';
import { heartbeat } from '../txn/heartbeat.js';
import type { TxnLimits } from '../txn/limits.js';
import { LOCK_TTL_MS, prewrite, timestampRefused } from '../txn/prewrite.js';
import type { TxnContext } from '../txn/resolve-lock.js';
import { rollback } from '../txn/rollback.js';
import type { DeduplicationTable } from './deduplication.js';
import { type PendingWrite, timestampsOf } from './write-requests.js';

export interface EvaluatorHost {
  readonly region: RegionMeta;
  /** The source of timestamps from PD. It is undefined if the region assigns its own versions. */
  readonly timestamps: StoreTimestamps | undefined;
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
}

/**
 * A request waits for the draft's entry, is `queued` behind a reservation, or needs nothing more from the write queue.
 */
export type Evaluation = Waiter | 'queued' | undefined;

export class RequestEvaluator {
  readonly #host: EvaluatorHost;
  readonly #reservations: Reservations<PendingWrite>;
  readonly #release: (holder: number) => void;

  /** `release` ends a reservation, and resumes the requests that have waited for it. */
  constructor(host: EvaluatorHost, reservations: Reservations<PendingWrite>, release: (holder: number) => void) {
    this.#host = host;
    this.#reservations = reservations;
    this.#release = release;
  }

  /**
   * Answers a command whose timestamps the region cannot accept, before they can move its versions. Returns true if it
   * did.
   */
  refuseTimestamps({ request: { call }, resolve }: PendingWrite): boolean {
    const { order, timestamps } = this.#host;
    try {
      for (const timestamp of timestampsOf(call)) {
        if (call.kind !== 'resolve' && order.refuses(timestamp)) throw timestampRefused(timestamp);
        if (timestamps?.isIssued(timestamp, order.nowMs()) === false) throw timestampRefused(timestamp);
      }
      return false;
    } catch (error) {
      resolve(refusedFor(error));
      return true;
    }
  }

  /**
   * Evaluates a request and adds its row changes to the draft.
   * @throws the refusal of the request, in which case the draft is unchanged
   */
  evaluate(write: PendingWrite, draft: EntryDraft): Evaluation {
    const { region, db, locks, writes, proposals } = this.#host;
    const { untilMs, resolve, request } = write;
    const { call } = request;
    if (isBulkCall(call)) return this.#evaluateBulk(write, call, draft);
    if (call.kind === 'execute') return this.#execute(write, call, draft);
    if (call.kind === 'reserve') return this.#reserve(write, call, draft);
    if (call.kind === 'region-timestamp') return this.#issueTimestamp(write, draft);
    if (call.kind === 'write' || call.kind === 'prewrite') {
      mustHoldAll(region, call);
      const ingesting = ingestInFlight(proposals, call);
      if (ingesting !== undefined) return this.#waitForIngest(write, call, ingesting);
      if (!this.#reservations.isEmpty && this.#mustWait(write, call, draft)) return 'queued';
    }
    this.#host.space.admit(region, call, write.bytes);
    checkNotLost(db.lost, region, call);
    if (call.kind === 'prewrite' || call.kind === 'resolve') {
      const { txnLimits: limits, simulation } = this.#host;
      const firstKey = call.kind === 'resolve' ? call.key : undefined;
      const result = evaluateTxnStep({ db, locks, writes, region, draft, limits, simulation, firstKey }, call);
      if (result.kind === 'resolve' && result.state !== 'open') this.#release(holderOfLocks(call.transaction.startTs));
      return { client: 0, number: 0, unmet: -1, untilMs, reply: found(result), resolve };
    }
    if (call.kind !== 'write') throw new NokvError('NOKV_INVALID', 'Cannot write: the request is not a write');
    if (!this.#followsPredecessors(request.requestId)) {
      resolve(OVERTAKING);
      return undefined;
    }
    const [first] = call.operations;
    this.#host.traffic.keys.record(first?.key, first?.family === FAMILY_ELEMENTS);
    const unmet =
      call.holder === undefined
        ? writes.evaluate(call, draft, region)
        : this.#evaluateWithGrant(call, call.holder, draft);
    if (unmet >= 0 || call.operations.length !== 1 || !hasAtomicOperation(call)) {
      return this.#waiterOf(write, draft, unmet);
    }
    const value = draft.operations.at(-1)?.value;
    return this.#waiterOf(write, draft, unmet, found({ kind: 'write', unmet, value }), value);
  }

  /**
   * True if each predecessor of a write is decided, by an applied entry or by an earlier one of this leader. The
   * write's own entry cannot be applied without those, and no retry of a predecessor is evaluated again.
   */
  #followsPredecessors(requestId: RequestId | undefined): boolean {
    if (requestId?.predecessors === undefined) return true;
    const { proposals, deduplication } = this.#host;
    const { client, predecessors } = requestId;
    return predecessors.every(
      (number) => (proposals.find(client, number) ?? deduplication.find(client, number)) !== undefined,
    );
  }

  /** Answers a request for which `evaluate` has thrown, or returns a waiter if the answer needs the draft's entry. */
  refuse(write: PendingWrite, draft: EntryDraft, error: unknown): Waiter | undefined {
    const { untilMs, resolve, request } = write;
    const reply = refusedFor(error);
    if (!isUpdateRefusal(error)) {
      resolve(reply);
      return undefined;
    }
    // This refusal reports a value that may be uncommitted, or stale on a deposed leader. The commit of the entry
    // confirms it. The entry also records the refusal, so that the write's successors can pass.
    if (request.call.kind === 'write') return this.#waiterOf(write, draft, UNMET_UPDATE, reply);
    return { client: 0, number: 0, unmet: -1, untilMs, reply, resolve };
  }

  /**
   * Evaluates a write that names a holder. That ends its reservation or its claim, unless the write has to wait for a
   * lock.
   */
  #evaluateWithGrant(call: WriteCall, holder: number, draft: EntryDraft): number {
    const { region, writes, clock } = this.#host;
    try {
      const unmet = writes.evaluate(call, draft, region);
      this.#release(holder);
      return unmet;
    } catch (error) {
      if (hasCode(error, 'NOKV_KEY_LOCKED')) {
        this.#reservations.claim({ holder, rows: rowSetOf(call.operations) }, clock.monotonicMs());
      }
      throw error;
    }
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

  /** @throws ConflictError for a prewrite, which never waits */
  #waitForIngest(write: PendingWrite, call: WriteCall | PrewriteCall, entry: RegionEntry): Evaluation {
    const { family, first, last } = entry.ingest as Ingest;
    if (call.kind === 'prewrite') throw reservedConflict(ownKeyOf(call), call.transaction.startTs);
    const rows = rowSetOf(call.operations, [{ family, start: first, end: keyAfter(last) }, ...(call.clears ?? [])]);
    addAll(rows, rowsOf(call.unchanged ?? []));
    this.#reservations.holdForIngest(entry.version, rows, this.#host.clock.monotonicMs());
    this.#reservations.wait(write, { rows, holder: call.holder ?? 0 });
    return 'queued';
  }

  /**
   * Queues a write that needs a reserved row, and returns true if it did. @throws ConflictError if the write must not
   * wait
   */
  #mustWait(write: PendingWrite, call: WriteCall | PrewriteCall, draft: EntryDraft): boolean {
    const reservations = this.#reservations;
    const { operations, clears, unchanged = [], holder = 0 } = call;
    const needs = { rows: rowSetOf(operations, clears), holder };
    if (call.kind === 'prewrite') {
      if (!reservations.blocksPrewrite(needs)) return false;
      // The reservation may be waiting for this transaction's locks to end, so a large transaction goes on with its
      // later batches.
      const [lock] = this.#host.locks.of(call.transaction.startTs, draft.changes, []);
      if (lock !== undefined) return false;
    } else if (!reservations.blocksWrite(needs)) {
      return false;
    } else if (holder === 0 || unchanged.length === 0) {
      reservations.wait(write, needs);
      return true;
    }
    // A prewrite may hold locks elsewhere, and a transaction with its grant holds other rows. A wait could therefore
    // close a cycle.
    const isReserved = (row: RowKey): boolean => reservations.blocksPrewrite({ rows: rowSetOf([row]), holder });
    const key = operations.find(isReserved)?.key ?? ownKeyOf(call);
    throw reservedConflict(key, call.kind === 'prewrite' ? call.transaction.startTs : (call.startTs ?? 0));
  }

  /**
   * The response waits for the entries before it, so that the holder's reads see all writes that came before its grant.
   */
  #reserve(write: PendingWrite, call: ReserveCall, draft: EntryDraft): Evaluation {
    const { region, writes, clock, proposals } = this.#host;
    checkReadSetInRegion(region, call.reads);
    const { untilMs, resolve, request } = write;
    const sinceMs = untilMs - request.leftMs - call.waitedMs;
    if (!this.#reservations.reserve(write, call, sinceMs, clock.monotonicMs())) return 'queued';
    // The rows count as written too, because only a write meets the lock of a deleted range.
    const operations = call.reads.flatMap(({ family, rows }) =>
      'key' in rows ? [{ type: 'del', family, key: rows.key } as const] : [],
    );
    const lock = writes.findLock({ conditions: [], unchanged: call.reads, operations }, draft, 0);
    if (lock !== undefined) {
      const ageMs = draft.timeMs - (lock.untilMs - LOCK_TTL_MS);
      if (ageMs >= LOCK_WAIT_MS) throw keyLocked(lock, draft.timeMs);
      this.#reservations.waitForLock(write, call.holder, lock.start, clock.monotonicMs());
      return 'queued';
    }
    this.#reservations.answer(call.holder);
    const waiter = { client: 0, number: 0, unmet: -1, untilMs, reply: written(-1), resolve };
    if (draft.operations.length > 0) return waiter;
    if (proposals.answered === proposals.count) resolve(waiter.reply);
    else proposals.newest?.waiters.push(waiter);
    return undefined;
  }

  #execute(write: PendingWrite, call: ExecuteCall, draft: EntryDraft): Evaluation {
    const { region, db, reader, proposals, locks, space, execution } = this.#host;
    const { rangeVersion: epochVersion, requestId, room } = write.request;
    // The range may have changed while the call waited.
    checkEpoch(region, epochVersion);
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
    if (state === 'blocked' && rows.blocked !== undefined) {
      this.#reservations.wait(write, rows.blocked);
      return 'queued';
    }
    // A delayed attempt must not run the commands that a repeated one has declined, so that decision needs an entry
    // too.
    if (state !== 'decided' && requestId?.isRepeated !== true) {
      write.resolve(reply);
      return undefined;
    }
    rows.finish();
    const stored = storedOutput.length > STORED_OUTPUT_BYTES_MAX ? undefined : storedOutput;
    draft.bytes += stored?.length ?? 0;
    return this.#waiterOf(write, draft, -1, reply, stored);
  }

  #evaluateBulk(write: PendingWrite, call: BulkCall, draft: EntryDraft): Evaluation {
    const { region, db, locks, writes, proposals, space } = this.#host;
    const context = { db, locks, writes, region, draft, limits: this.#host.txnLimits };
    const bytes = admitBulkCall(context, call, proposals);
    space.admit(region, call, bytes);
    if (call.kind !== 'piece') {
      const ownSpan = spanOf(rangeOfBulkCall(call));
      const needs = { rows: { names: new Set<string>(), spans: [ownSpan] }, holder: 0, ownSpan };
      if (this.#reservations.blocksWrite(needs)) {
        this.#reservations.wait(write, needs);
        return 'queued';
      }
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

  /**
   * Handles a write that may have been sent before. Returns false if the write is certainly new and has to be
   * evaluated.
   */
  deduplicate(write: PendingWrite): boolean {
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
      // The first attempt is still in flight. Both attempts get its result, because the client may be waiting for
      // either.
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
}

/**
 * Returns a key for the refusal of a write. It is one that the caller has named, because the caller may not read any
 * other.
 */
const ownKeyOf = ({ clears, operations }: Write): Uint8Array => clears?.[0]?.start ?? operations[0]?.key ?? FIRST_KEY;

/** The reply to a request whose first attempt had this result in the deduplication table. */
function repeatedReply({ kind }: Call, first: number | Uint8Array): Reply {
  const output = typeof first === 'number' ? undefined : first;
  if (kind === 'execute') return found({ kind, output });
  if (first === UNMET_UPDATE) return REFUSED_BEFORE;
  return typeof first === 'number' ? written(first) : found({ kind: 'write', unmet: -1, value: first });
}

function evaluateTxnStep(context: TxnContext, call: PrewriteCall | ResolveCall): Result {
  if (call.kind === 'prewrite') return prewrite(context, call);
  checkKeyInRegion(context.region, call.key);
  switch (call.step) {
    case 'commit':
    case 'commit-above':
      return commit(context, call);
    case 'roll-back':
      return rollback(context, call);
    case 'ask':
      return checkTxnStatus(context, call);
    case 'extend':
      return heartbeat(context, call);
  }
}

/** @throws NokvError NOKV_EPOCH unless all rows of a write lie in the region */
function mustHoldAll(region: RegionMeta, write: Write): void {
  if (region.start === undefined && region.end === undefined) return;
  for (const { key } of write.conditions) checkKeyInRegion(region, key);
  for (const { key } of write.operations) checkKeyInRegion(region, key);
  checkReadSetInRegion(region, write.unchanged ?? []);
  for (const range of write.clears ?? []) checkRangeInRegion(region, range);
}

/**
 * Executes the writes and reservations of members. A write enters the write queue as one batch together with its
 * receipt (receipts.ts). Its conditions, its TTLs, its index entries and the validation of a commit are evaluated at
 * that instant, as with one process.
 */

import { DEFERRED, type WriteDurability } from '../../../base/arguments/checks.js';
import type { ByteReader } from '../../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { ClosedError } from '../../../base/errors.js';
import { hasFeature } from '../../../base/features.js';
import { isNumberUpdate } from '../../../base/rows/row-update.js';
import { NUMBER_BYTES_MAX } from '../../../base/rows/stored-number.js';
import {
  type BatchGuard,
  type BatchOperation,
  type DerivedBatch,
  type PendingGroups,
  readsRow,
} from '../../../engine/batch.js';
import { RecentWrites } from '../../../engine/concurrency/recent-writes.js';
import { LEASE_MS_MAX } from '../../../engine/concurrency/reservation.js';
import { nothingWritten } from '../../../engine/core/nothing-written.js';
import { KIND_PUT } from '../../../engine/entry.js';
import type { DbParts } from '../../../engine/parts.js';
import { conflictOn } from '../../../engine/shown-key.js';
import { resolveBatch } from '../../../engine/write/resolve-batch.js';
import type { WriteGroup } from '../../../engine/write/write-group.js';
import type { WriteQueue } from '../../../engine/write/write-queue.js';
import { CallGroup } from '../../indexes/embedded/call-group.js';
import { encodeRefusals, readCallGroup } from '../call-groups.js';
import { itemsOf, type KeySets, readKeySets, readOperations } from '../operations.js';
import {
  type Conflict,
  FLAG_ATOMIC,
  FLAG_CALL_GROUP,
  FLAG_DEFERRED,
  FLAG_DISK,
  FLAG_MAY_RETRY,
  FLAG_RENEWAL,
  FLAG_URGENT,
  FLAG_VALIDATED,
  KIND_BLOCKING,
  KIND_VISIBLE,
  REQUEST_ITEMS_MAX,
  SLOTS_MAX,
  violation,
  writeFailure,
} from '../protocol.js';
import { beginReceipt, receiptPut, writeInDoubt } from '../receipts.js';
import { Collections } from './collections.js';
import type { OpenRequest, ConnectedMember, Step } from './connected-member.js';
import { type Grant, type GrantRequest, GrantTable } from './grants.js';
import type { Publisher } from './publisher.js';
import { Scheduler } from './scheduler.js';
import { conflictWith, findConflict } from './validation.js';

/** Stands in for the value of a receipt while the write queue makes room for it. */
const RECEIPT_ROOM = new Uint8Array(17 + NUMBER_BYTES_MAX);

const isPut = ({ kind }: BatchOperation): boolean => kind === KIND_PUT;

function durabilityIn(flags: number): WriteDurability {
  if (flags & FLAG_DISK) return 'disk';
  return flags & FLAG_DEFERRED ? DEFERRED : 'os';
}

interface Validation {
  readonly sinceSeq: number;
  /** The lease of the grant with which the member wants a conflict answered, or 0. */
  readonly leaseMs: number;
  readonly sets: KeySets;
}

export class Writes {
  readonly parts: DbParts;
  readonly queue: WriteQueue;
  readonly publisher: Publisher;
  readonly scheduler: Scheduler;
  readonly grants: GrantTable;
  /** The owner does not know when the members' transactions began, so it tracks all writes. */
  readonly recent: RecentWrites;
  readonly receipt = new ByteWriter();
  readonly collections = new Collections();

  constructor(parts: DbParts, queue: WriteQueue, publisher: Publisher) {
    this.parts = parts;
    this.queue = queue;
    this.publisher = publisher;
    this.scheduler = new Scheduler(queue);
    this.grants = new GrantTable(parts.env.clock, () => this.scheduler.run());
    this.recent = new RecentWrites(parts.options.transactionHistoryBytes);
    this.recent.floor = queue.lastSeq;
    queue.track(this.recent);
  }

  onWrite(member: ConnectedMember, reader: ByteReader): void {
    const write = new Write(this, member, reader);
    this.scheduler.add(member, write, write.isUrgent);
  }

  onReserve(member: ConnectedMember, reader: ByteReader): void {
    const start = reader.at;
    const [id, leaseMs, coversAll, sets] = [reader.read(), reader.read(), reader.bool(), readKeySets(reader)];
    if (!reader.ok) throw violation('a malformed reservation');
    const openRequest = member.open(id, reader.at - start, itemsOf(sets));
    const run = (): boolean => {
      this.requestGrant({ member, openRequest, sets, coversAll, leaseMs }, () => member.succeed(openRequest));
      return true;
    };
    this.scheduler.add(member, { run }, false);
  }

  /** Calls `respond` when the grant is announced, and all writes before it are visible. */
  requestGrant(request: GrantRequest, respond: () => void): void {
    const leaseMs = Math.min(request.leaseMs, LEASE_MS_MAX);
    this.grants.request({ ...request, leaseMs }, () =>
      this.afterEarlierWrites(request.member, request.openRequest, true, respond),
    );
  }

  /**
   * A refusal may rest on writes that are not visible or not synced yet. If those fail, it may be groundless, and the
   * member gets their error. A response that only starts a retry waits just until the member can read those writes, so
   * that the transactions of a hot key share their syncs.
   */
  afterEarlierWrites(
    member: ConnectedMember,
    openRequest: OpenRequest,
    isForRetry: boolean,
    respond: () => void,
  ): void {
    const { queue } = this;
    const needsSync = !isForRetry || !hasFeature('member', member.version, 'unsyncedReads');
    if ((needsSync ? queue.syncedSeq : queue.visibleSeq) === queue.lastSeq && queue.waiting === 0) {
      respond();
    } else {
      const wait = (): Promise<void> => (needsSync ? queue.untilPlacedSynced() : queue.untilVisible());
      const done = queue.untilPassed()?.then(wait) ?? wait();
      done.then(respond, (error: unknown) => member.fail(openRequest, nothingWritten(error)));
    }
  }
}

/** One write of a member, from its arrival to its response. */
class Write implements Step, BatchGuard<WriteGroup> {
  readonly isDelete: boolean;
  readonly #writes: Writes;
  readonly #member: ConnectedMember;
  readonly #openRequest: OpenRequest;
  readonly #slot: number;
  readonly #flags: number;
  readonly #grant: Grant | undefined;
  readonly #validation: Validation | undefined;
  readonly #operations: readonly BatchOperation[];
  /** Set if the operations are the rows of a call group, which the batch is derived from. */
  readonly #callGroup: CallGroup | undefined;
  /**
   * The operations that the call group had when it first met a grant. A grant is only advice, so they need not be
   * current.
   */
  #expected: readonly BatchOperation[] | undefined;
  /** The write waits only for the grants that are older than this. */
  #age = Infinity;
  /** True if the write has had to wait inside the write queue. */
  #hasStalled = false;
  /** The monotonic time since which the write has waited for a grant. */
  #blockedSinceMs: number | undefined;
  #refusals = 0;
  #seq = 0;
  #stored: Uint8Array = EMPTY_BYTES;

  /** @throws NokvError NOKV_REFUSED if the request is malformed */
  constructor(writes: Writes, member: ConnectedMember, reader: ByteReader) {
    const start = reader.at;
    const id = reader.read();
    this.#slot = reader.read();
    this.#flags = reader.u8();
    const grant = reader.read();
    this.#validation =
      this.#flags & FLAG_VALIDATED
        ? { sinceSeq: reader.read(), leaseMs: reader.read(), sets: readKeySets(reader) }
        : undefined;
    const keys = this.#validation === undefined ? 0 : itemsOf(this.#validation.sets);
    const isAtomic = (this.#flags & FLAG_ATOMIC) !== 0;
    const callGroup =
      this.#flags & FLAG_CALL_GROUP ? readCallGroup(reader, writes.collections.of, isAtomic) : undefined;
    this.#callGroup = callGroup && new CallGroup(writes.parts, callGroup.calls, isAtomic);
    this.#operations = callGroup?.operations ?? readOperations(reader, REQUEST_ITEMS_MAX - keys);
    if ((callGroup !== undefined || isAtomic) && (this.#flags & ~(FLAG_DISK | FLAG_ATOMIC)) !== FLAG_CALL_GROUP) {
      reader.ok = false;
    }
    if (this.#flags & FLAG_DEFERRED && !hasFeature('member', member.version, 'unsyncedReads')) reader.ok = false;
    if (!reader.ok || this.#slot >= SLOTS_MAX) throw violation('a malformed write');
    this.#writes = writes;
    this.#member = member;
    this.#openRequest = member.open(id, reader.at - start, keys + this.#operations.length);
    this.#grant = grant === 0 ? undefined : writes.grants.find(member, grant);
    this.isDelete = !this.#operations.some(isPut);
  }

  get isUrgent(): boolean {
    return (this.#flags & FLAG_URGENT) !== 0;
  }

  run(): boolean {
    const conflict = this.#findConflict() ?? this.#findYield();
    const mustWait = conflict === undefined && this.#mustWait();
    if (mustWait || this.#blockedSinceMs !== undefined) this.#countStall();
    if (mustWait) return false;
    if (!this.isUrgent) this.#member.lastOrdered = this.#openRequest.id;
    if (conflict === undefined) this.#submit();
    else this.#onConflict(conflict);
    this.#writes.grants.end(this.#grant);
    return true;
  }

  #findConflict(): Conflict | undefined {
    const { recent, queue } = this.#writes;
    const validation = this.#validation;
    // `recent` also holds failed writes, and no retry gets a snapshot beyond them until another write succeeds.
    if (validation === undefined || queue.endsAt(validation.sinceSeq)) return undefined;
    return findConflict(recent, queue.lastSeq, validation.sinceSeq, validation.sets);
  }

  #findYield(): Conflict | undefined {
    const validation = this.#validation;
    if (validation === undefined || (this.#flags & FLAG_MAY_RETRY) === 0 || this.#grant !== undefined) return undefined;
    const key = this.#writes.grants.findHeld(validation.sets);
    return key && conflictWith('write', validation.sinceSeq, { key, seq: 0 });
  }

  #mustWait(): boolean {
    if (this.#flags & FLAG_RENEWAL) return false;
    const { grants, queue, parts } = this.#writes;
    // A grant may cover an index entry but not its row.
    if (!grants.isEmpty) this.#expected ??= this.#callGroup?.derive(queue.pending, parts.env.clock.nowMs());
    this.#age = Math.min(this.#age, this.#grant?.age ?? grants.nextAge);
    const blocker = grants.findBlocker(this.#expected ?? this.#operations, this.#age);
    if (blocker?.member === this.#member && !blocker.isReported) {
      blocker.isReported = true;
      this.#member.channel.begin(KIND_BLOCKING).varint(blocker.id);
    }
    return blocker !== undefined;
  }

  /** Counts a wait for a grant when it begins, and adds its duration each time that the write runs again. */
  #countStall(): void {
    const { counters } = this.#writes.queue;
    const nowMs = this.#writes.parts.env.clock.monotonicMs();
    if (this.#blockedSinceMs === undefined) {
      counters.stalls++;
      counters.reservationStalls++;
    } else {
      counters.stallMs += nowMs - this.#blockedSinceMs;
      counters.reservationStallMs += nowMs - this.#blockedSinceMs;
    }
    this.#blockedSinceMs = nowMs;
  }

  #onConflict(conflict: Conflict): void {
    const [member, openRequest] = [this.#member, this.#openRequest];
    const { sets, leaseMs } = this.#validation as Validation;
    const respond = (): void => member.failWithConflict(openRequest, conflict, leaseMs > 0);
    const mayRetry = (this.#flags & FLAG_MAY_RETRY) !== 0;
    if (leaseMs === 0) this.#writes.afterEarlierWrites(member, openRequest, mayRetry, respond);
    else this.#writes.requestGrant({ member, openRequest, sets, coversAll: false, leaseMs }, respond);
  }

  #submit(): void {
    const { queue, parts } = this.#writes;
    const { refusals } = this.#member;
    if (refusals.size > 0) refusals.delete(this.#slot);
    this.#refusals = refusals.size;
    const receipts = refusals.size === 0 ? [] : [...refusals.values()];
    const durability = durabilityIn(this.#flags);
    try {
      let written: Promise<void>;
      if (this.#callGroup === undefined) {
        const room = receiptPut(this.#member.receiptKey(this.#slot), RECEIPT_ROOM);
        written = queue.writeBatch([...receipts, ...this.#operations, room], parts.key, durability, this);
      } else {
        written = queue.writeDerived(this.#batchOf(this.#callGroup, receipts), parts.key, durability);
      }
      this.#hasStalled = queue.waiting > 0;
      written.then(this.#onWritten, this.#onFailure);
    } catch (error) {
      this.#onFailure(error);
    }
  }

  /** The receipt comes last, so that its sequence number reveals that of the last operation. */
  resolve(
    batch: readonly BatchOperation[],
    pending: PendingGroups<WriteGroup>,
    nowMs: number,
  ): readonly BatchOperation[] {
    const { parts } = this.#writes;
    const conflict = this.#hasStalled ? this.#findConflict() : undefined;
    if (conflict !== undefined) throw conflictOn(conflict.key, conflict);
    const resolved = this.#operations.some(readsRow) ? resolveBatch(parts, batch, pending, nowMs) : batch;
    if (isNumberUpdate(this.#operations[0]?.update)) this.#stored = (resolved[this.#refusals] as BatchOperation).value;
    const complete = resolved.slice();
    complete[complete.length - 1] = this.#receipt();
    return complete;
  }

  /** The receipt stores the refusals of the call group, so that they survive a takeover. */
  #batchOf(callGroup: CallGroup, receipts: readonly BatchOperation[]): DerivedBatch<WriteGroup> {
    const batch = {
      // The windows of the members bound the work of a grant, so the queue needs no pause.
      rows: 0,
      waitingBytes: this.#openRequest.bytes,
      isDelete: false,
      derive: (pending: PendingGroups<WriteGroup>, nowMs: number): BatchOperation[] => {
        const operations = callGroup.derive(pending, nowMs);
        batch.isDelete = !operations.some(isPut);
        this.#stored = encodeRefusals(callGroup.refusals);
        operations.push(...receipts, this.#receipt());
        return operations;
      },
      refusePuts: (error: Error): boolean => callGroup.refusePuts(error),
      placed: (lastSeq: number): void => this.placed(lastSeq),
    };
    return batch;
  }

  #receipt(): BatchOperation {
    const { receipt } = this.#writes;
    const member = this.#member;
    // The member may have connected again, and found no receipt.
    if (member.isClosed) throw new ClosedError('write');
    beginReceipt(receipt, this.#openRequest.id, member.lastOrdered, false);
    if (this.#stored.length > 0) receipt.raw(this.#stored);
    return receiptPut(member.receiptKey(this.#slot), receipt.copy());
  }

  placed(lastSeq: number): void {
    this.#seq = lastSeq - 1;
    if (this.#refusals > 0) this.#member.refusals.clear();
    if (this.#validation !== undefined && this.#flags & FLAG_DISK) void this.#reportVisible();
  }

  /** Lets the transactions that wait behind this commit inside its member run, so that they can share its sync. */
  async #reportVisible(): Promise<void> {
    const { channel, version } = this.#member;
    if (!hasFeature('member', version, 'unsyncedReads')) return;
    await this.#writes.queue.pending.open()?.untilVisible();
    channel.begin(KIND_VISIBLE).varint(this.#openRequest.id);
  }

  readonly #onWritten = (): void => {
    const { failure } = this.#writes.publisher;
    if (failure === undefined) this.#member.succeed(this.#openRequest, this.#seq, this.#stored);
    else this.#member.fail(this.#openRequest, writeInDoubt(failure));
  };

  readonly #onFailure = (error: unknown): void => {
    const [member, openRequest] = [this.#member, this.#openRequest];
    const { receipt } = this.#writes;
    beginReceipt(receipt, openRequest.id, member.lastOrdered, true);
    writeFailure(receipt, error);
    member.refusals.set(this.#slot, receiptPut(member.receiptKey(this.#slot), receipt.copy()));
    if (this.#seq > 0) member.fail(openRequest, error);
    else this.#writes.afterEarlierWrites(member, openRequest, false, () => member.fail(openRequest, error));
  };
}

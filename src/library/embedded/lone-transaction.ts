/**
 * A cheap stand-in for the first transaction of a `modify`, in a database that has nothing else to do. It has no
 * snapshot, timer, read set or write set. It only lists the keys that it reads and the writes that it buffers, and
 * commits them as a plain batch.
 *
 * That is serializable because the write queue is idle at the beginning, and no write enters it before the commit.
 * Every other writer first calls `promote` (engine/db.ts), which begins the real transaction with the same sequence
 * number, time, reads and writes. The stand-in also promotes itself for everything but the common case, and from then
 * on forwards all calls.
 *
 * The retry loop drives both kinds, and a promotion is synchronous. Every step of a `modify` therefore runs in the same
 * microtask with either kind, and a program cannot tell them apart. test/library/embedded/lone-modify.test.ts compares
 * them.
 */

import { expiryOf, valueBytes } from '../../base/arguments/checks.js';
import type { Key, RowEntry, Value } from '../../base/arguments/types.js';
import { assert } from '../../base/assert.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { pooledCopy } from '../../base/bytes/pooled-bytes.js';
import { forwardMethods } from '../../base/forward-methods.js';
import { KIB, SEQ_MAX } from '../../base/limits.js';
import type { TransactionLayer } from '../../base/rows/transaction-layer.js';
import type { BatchOperation } from '../../engine/batch.js';
import type { Reservation } from '../../engine/concurrency/reservation.js';
import type { Ticket } from '../../engine/concurrency/wait-lines.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../engine/entry.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import type { DbParts } from '../../engine/parts.js';
import type { ReadState } from '../../engine/read-state/read-view.js';
import type { Oracle } from '../../engine/txn/oracle.js';
import type { StandIn } from '../../engine/txn/run.js';
import type { CommitOptions, Transaction, TxnPutOptions } from '../../engine/txn/transaction.js';
import type { WriteQueue } from '../../engine/write/write-queue.js';
import { ByteTransaction, DbTransactionView, type Place } from './transaction.js';

/**
 * Larger transactions are promoted, so the stand-in needs neither an index of its writes nor the size limits of a write
 * set.
 */
const WRITES_MAX = 32;
const VALUE_BYTES_MAX = 64 * KIB;

export class LoneTransaction implements StandIn {
  /** Only a call with the default number of retries uses a stand-in. */
  readonly isAlwaysRetried = true;
  layer: TransactionLayer | undefined = undefined;
  ticket: Ticket | undefined = undefined;
  readonly #parts: DbParts;
  /** `begin` sets these fields. */
  #oracle!: Oracle;
  #reservation!: Reservation;
  #queue!: WriteQueue;
  #lastSeq = 0;
  #nowMs = 0;
  readonly #reads: Key[] = [];
  readonly #writes: BatchOperation[] = [];
  /** The hash of each written key. */
  readonly #hashes: number[] = [];
  #real: ByteTransaction | undefined = undefined;
  /** The promise of the commit, unless the real transaction makes it. */
  #outcome: Promise<void> | undefined = undefined;
  #commitSeq = 0;
  #failure: unknown = undefined;

  static {
    const rare = ['get', 'getMany', 'scan', 'visitRows', 'visitRange', 'startTtlsAtCommit', 'rollback'] as const;
    forwardMethods(this, rare, (self) => self.#promoted());
  }

  constructor(parts: DbParts) {
    this.#parts = parts;
  }

  begin(oracle: Oracle, reservation: Reservation): Transaction | undefined {
    const queue = this.#parts.writer('begin');
    if (queue.isRemote || !isIdle(queue) || !oracle.isIdle) return undefined;
    this.#oracle = oracle;
    this.#reservation = reservation;
    this.#queue = queue;
    this.#lastSeq = queue.lastSeq;
    this.#nowMs = this.#parts.env.clock.nowMs();
    this.#parts.unqueued.lone = this;
    return this as unknown as Transaction;
  }

  get #isLone(): boolean {
    return this.#parts.unqueued.lone === this;
  }

  promote(): void {
    if (!this.#isLone) return;
    const { unqueued, snapshots, key } = this.#parts;
    unqueued.lone = undefined;
    assert(this.#queue.lastSeq === this.#lastSeq, 'lone transaction: every writer promotes it');
    const snapshot = snapshots.create(this.#queue.visibleSeq, this.#nowMs);
    const real = this.#oracle.beginAttempt({}, this.#reservation, snapshot);
    assert(real instanceof ByteTransaction, 'lone transaction: a BackendDb begins ByteTransactions');
    real.layer = this.layer;
    real.ticket = this.ticket;
    for (const read of this.#reads) {
      key.encode(FAMILY_DEFAULT, read);
      real.reads?.addPoint(key);
    }
    for (const write of this.#writes) {
      if (write.kind === KIND_DELETE) real.del(write.key);
      else real.put(write.key, write.value, { expiresAt: write.expiresAt });
    }
    this.#real = real;
  }

  #promoted(): ByteTransaction {
    this.promote();
    return this.#real as ByteTransaction;
  }

  get isOpen(): boolean {
    return this.#real?.isOpen ?? this.#outcome === undefined;
  }

  get snapshot(): Pick<Transaction['snapshot'], 'seq'> {
    return this.#real?.snapshot ?? { seq: this.#lastSeq };
  }

  get commitSeq(): number {
    return this.#real?.commitSeq ?? this.#commitSeq;
  }

  in(place: Place): DbTransactionView {
    place.mustBeOf(this.#parts);
    return new DbTransactionView(this as unknown as ByteTransaction, place.format);
  }

  rowsForLayer(call: string): object {
    return this.#real?.rowsForLayer(call) ?? this;
  }

  hasReached(expiresAt: number): boolean {
    return expiresAt <= this.#nowMs;
  }

  getEntry(key: Key): RowEntry | undefined {
    if (!this.#isLone || this.#writes.length > 0) return this.#promoted().getEntry(key);
    const parts = this.#parts;
    parts.key.encode(FAMILY_DEFAULT, key);
    this.#reads.push(key);
    const seq = this.#queue.visibleSeq;
    const at = { seq, versionMax: SEQ_MAX, atMs: this.#nowMs, isNewest: false, pinned: undefined };
    return parts.reader.borrowAt(parts.state() as ReadState, parts.key, at)?.toEntry();
  }

  getEntries(keys: readonly Key[]): (RowEntry | undefined)[] {
    return keys.map((key) => this.getEntry(key));
  }

  /** The caller must not change the bytes of a key later. The value is copied. */
  put(key: Key, value: Value, expiry: Pick<TxnPutOptions, 'ttlMs' | 'expiresAt'> = {}): void {
    if (!this.#admits(key)) return this.#promoted().put(key, value, expiry);
    const expiresAt = expiryOf(
      expiry,
      (expiry.ttlMs ?? expiry.expiresAt) === undefined ? 0 : this.#parts.env.clock.nowMs(),
    );
    const bytes = valueBytes(value);
    if (bytes.length > VALUE_BYTES_MAX) return this.#promoted().put(key, bytes, { expiresAt });
    this.#buffer(KIND_PUT, key, bytes === value ? pooledCopy(bytes, 0, bytes.length) : bytes, expiresAt);
  }

  del(key: Key): void {
    if (this.#admits(key)) this.#buffer(KIND_DELETE, key, EMPTY_BYTES, NO_EXPIRY);
    else this.#promoted().del(key);
  }

  /**
   * Returns false if only the real transaction can take a write of the key, as when it replaces another. @throws
   * TypeError, RangeError
   */
  #admits(key: Key): boolean {
    if (!this.#isLone || this.#writes.length === WRITES_MAX) return false;
    const buffer = this.#parts.key;
    buffer.encode(FAMILY_DEFAULT, key);
    if (this.#hashes.includes(buffer.hash)) return false;
    this.#hashes.push(buffer.hash);
    return true;
  }

  #buffer(kind: number, key: Key, value: Uint8Array, expiresAt: number): void {
    this.#writes.push({ kind, family: FAMILY_DEFAULT, key, value, expiresAt, version: 0 });
  }

  run(ticket: Ticket): void {
    this.ticket = ticket;
  }

  conclude(options: CommitOptions): Promise<void> {
    if (this.#outcome !== undefined) return this.#ended();
    const mayCommit = this.#isLone && isIdle(this.#queue) && this.#oracle.isIdle;
    if (!mayCommit || this.#writes.length === 0) return this.#promoted().conclude(options);
    this.#parts.unqueued.lone = undefined;
    const outcome = this.#commit();
    return this.#real?.conclude(options) ?? (this.#outcome = outcome);
  }

  async #ended(): Promise<void> {
    await this.#outcome;
  }

  /** Promotes the stand-in instead if the batch has to wait, because the renewal of a lock may then pass it. */
  async #commit(): Promise<void> {
    const { counters } = this.#oracle;
    const { key, options } = this.#parts;
    counters.started++;
    try {
      const written = this.#queue.tryBatch(this.#writes, key, options.durability, {
        placed: (lastSeq) => void (this.#commitSeq = lastSeq),
      });
      if (written === undefined) {
        // The real transaction counts itself.
        counters.started--;
        this.#parts.unqueued.lone = this;
        return this.promote();
      }
      await written;
      counters.committed++;
    } catch (error) {
      this.#commitSeq = 0;
      this.#failure = error;
      counters.failed++;
      throw error;
    }
  }

  hasFailedWith(error: unknown): boolean {
    return this.#real?.hasFailedWith(error) ?? this.#failure === error;
  }

  /** Like `Transaction.end`, which does nothing once the commit has begun. */
  end(end: 'closed'): void {
    this.promote();
    this.#real?.end(end);
  }
}

/** True if every write so far is visible or has failed. */
const isIdle = (queue: WriteQueue): boolean => queue.waiting === 0 && queue.endsAt(queue.visibleSeq);

/**
 * The rows as a batch sees them at its position in the write queue: after all earlier writes, including those that are
 * not visible yet.
 */

import type { RowEntry } from '../../../base/arguments/types.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { pooledCopy } from '../../../base/bytes/pooled-bytes.js';
import { TransactionTooLargeError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { BATCH_BYTES_MAX, SEQ_MAX } from '../../../base/limits.js';
import { type BatchOperation, expiryAt, type PendingGroups } from '../../../engine/batch.js';
import { KIND_DELETE, KIND_PUT, NO_EXPIRY } from '../../../engine/entry.js';
import { keyRangeOf, rangeToClear } from '../../../engine/key-range.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import type { DbParts } from '../../../engine/parts.js';
import type { ReadState } from '../../../engine/read-state/read-view.js';
import { visitRows } from '../../../engine/read/visit-rows.js';
import { findPending, pendingKeys } from '../../../engine/write/pending-entries.js';
import { resolveBatch, rowInQueue } from '../../../engine/write/resolve-batch.js';
import type { WriteGroup } from '../../../engine/write/write-group.js';
import type { ByteRange, Expiry, RowAccess } from '../host.js';

/**
 * The memory of an operation, apart from its key and its value. A transaction counts the same
 * (engine/concurrency/write-set.ts).
 */
const OPERATION_BYTES = 600;

/** The reads are synchronous, and do not see the writes, which this object only collects. */
export class QueueRows implements RowAccess {
  readonly operations: BatchOperation[] = [];
  readonly #parts: DbParts;
  readonly #pending: PendingGroups<WriteGroup>;
  readonly #nowMs: number;
  #bytes = 0;

  constructor(parts: DbParts, pending: PendingGroups<WriteGroup>, nowMs: number) {
    this.#parts = parts;
    this.#pending = pending;
    this.#nowMs = nowMs;
  }

  /**
   * Returns a value that is valid until the next read. Only this read fills the row cache, because the other rows are
   * about to change.
   */
  borrow(key: Uint8Array): Uint8Array | undefined {
    return this.#read(key, true)?.value;
  }

  getEntries(keys: readonly Uint8Array[]): (RowEntry | undefined)[] {
    const entries: (RowEntry | undefined)[] = [];
    for (const key of keys) {
      const row = this.#read(key, false);
      entries.push(
        row && {
          value: pooledCopy(row.value, 0, row.value.length),
          version: row.version,
          expiresAt: row.expiresAt,
        },
      );
    }
    return entries;
  }

  getMany(keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    return this.getEntries(keys).map((row) => row?.value);
  }

  visitRows(prefix: Uint8Array, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    this.#visit({ prefix }, visit);
  }

  visitRange(range: ByteRange, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    this.#visit(range, visit);
    const bounds = keyRangeOf(range);
    for (const { kind, key, value } of this.operations) {
      if (kind === KIND_PUT && typeof key !== 'string' && containsKey(bounds, key)) visit(key, value);
    }
  }

  #visit(range: ByteRange, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const parts = this.#parts;
    // A group that has been written can only fail with the whole queue.
    this.#pending.writeOpen();
    const open = this.#pending.open();
    const at = { state: parts.state() as ReadState, seq: SEQ_MAX, nowMs: this.#nowMs };
    visitRows(parts, at, range, (key, value) => {
      parts.key.encode(FAMILY_DEFAULT, key);
      if (findPending(open, parts.key) === undefined) visit(key, value);
    });
    for (const key of pendingKeys(open, rangeToClear(range))) {
      const row = this.#read(key, false);
      if (row !== undefined) visit(key, row.value);
    }
  }

  /** Evaluates the conditions and updates of plain operations. @throws the errors of `resolveBatch` */
  resolve(operations: readonly BatchOperation[]): readonly BatchOperation[] {
    return resolveBatch(this.#parts, operations, this.#pending, this.#nowMs);
  }

  hasReached(expiresAt: number): boolean {
    return expiresAt <= this.#nowMs;
  }

  put(key: Uint8Array, value: Uint8Array, expiry?: Expiry): void {
    this.#add(KIND_PUT, key, value, expiry);
  }

  del(key: Uint8Array): void {
    this.#add(KIND_DELETE, key, EMPTY_BYTES, undefined);
  }

  #read(key: Uint8Array, mayCache: boolean): RowEntry | undefined {
    const parts = this.#parts;
    parts.key.encode(FAMILY_DEFAULT, key);
    return rowInQueue(parts, this.#pending, this.#nowMs, mayCache);
  }

  #add(kind: number, key: Uint8Array, value: Uint8Array, expiry: Expiry | undefined): void {
    this.#bytes += OPERATION_BYTES + key.length + value.length;
    if (this.#bytes > BATCH_BYTES_MAX) {
      throw new TransactionTooLargeError({ bytes: this.#bytes, bytesMax: BATCH_BYTES_MAX });
    }
    const ttlMs = expiry?.ttlMs;
    const expiresAt = expiryAt(expiry?.expiresAt ?? NO_EXPIRY, ttlMs, this.#nowMs);
    this.operations.push({
      kind,
      family: FAMILY_DEFAULT,
      key,
      value,
      expiresAt,
      ttlMs,
      version: 0,
    });
  }
}

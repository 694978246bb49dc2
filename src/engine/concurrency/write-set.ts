/**
 * The uncommitted writes of a transaction: the last write of each key, and the deleted ranges. The set supports key
 * lookups, ordered scans and rolling back to a savepoint.
 *
 * A range delete drops the earlier writes in its range, and later writes take precedence over it. So the batch of a
 * commit consists of the range deletes, followed by one operation per key.
 *
 * Keys and values are copied. The arrays that `sorted()` and `deleted` return are copy-on-write, so a scan keeps seeing
 * the state from when it was opened.
 *
 * The byte limit applies to the memory used here, not to the size of the batch. It counts keys, values, object overhead
 * and the undo log of the savepoints. Rewriting a key uses no extra memory unless there is a savepoint between the two
 * writes.
 *
 * Invariant: if #sorted is defined, it holds exactly the writes of #points, in key order.
 */

import { compareArrays, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { pooledArray } from '../../base/bytes/pooled-bytes.js';
import { TransactionTooLargeError } from '../../base/errors.js';
import type { EncodedRange } from '../../base/key-range.js';
import { BATCH_BYTES_MAX, BATCH_ENTRIES_MAX } from '../../base/limits.js';
import { isNumberUpdate, type RowUpdate } from '../../base/rows/row-update.js';
import type { BatchOperation } from '../batch.js';
import { addSpan, firstBehind, type SpanChange, spanOf, withoutChange } from '../encoded-ranges.js';
import { entrySize, KIND_DELETE, KIND_PUT, KIND_RANGE_DELETE, NO_EXPIRY } from '../entry.js';
import { type KeyBuffer, userKeyOf } from '../key.js';

/** One write of a key. */
export interface PendingWrite {
  /** The encoded key. `text` is the same bytes as a latin-1 string, which sorts in the same order. */
  readonly key: Uint8Array;
  readonly text: string;
  readonly hash: number;
  readonly isDelete: boolean;
  readonly value: Uint8Array;
  /** Wall milliseconds or NO_EXPIRY. */
  readonly expiresAt: number;
  /** Managed version, or 0 for that of the commit. */
  readonly version: number;
  /**
   * Makes the write depend on the row that is newest at the commit. `value` and `expiresAt` then apply if there is
   * none.
   */
  readonly update: RowUpdate | undefined;
  /** The id of the latest savepoint at the time of the write, or 0. */
  readonly savepoint: number;
}

interface RangeDelete extends EncodedRange {
  readonly version: number;
}

/**
 * An entry of the undo log. It restores either the previous write of a key, or the deleted ranges before the last range
 * delete.
 */
type Undo = { readonly text: string; readonly before: PendingWrite | undefined } | SpanChange;

/**
 * Heap overhead of an operation: the arrays and string of its key and value, its object, and its entries in the map and
 * the sorted list. Measured with Node 20: 560 to 610 bytes for a put, 490 for a range delete, 350 for a delete.
 */
const OPERATION_BYTES = 600;
/** Heap overhead of an undo entry and of a savepoint. Measured: 50 and 90 bytes. */
const UNDO_BYTES = 64;
const SAVEPOINT_BYTES = 96;

/**
 * A pooled value keeps other memory alive, which the byte limit does not count. Only the first values are therefore
 * pooled.
 */
const POOLED_VALUES_MAX = 8;

/** If a rollback undoes more changes than this, the sorted list is rebuilt instead of updated. */
const PLACED_MAX = 64;
/** A scan of a range with more own writes than this shares the sorted list. */
const COPIED_MAX = 1024;

/** A point in a transaction that `rollbackTo` can return to. It is valid only in that transaction. */
export interface Savepoint {
  /** Counts the savepoints of the transaction, from 1. */
  readonly id: number;
}

interface Mark {
  readonly savepoint: Savepoint;
  readonly undoLength: number;
}

/** Copying a short key here is cheaper than creating a Buffer over it. */
const TEXT_SCRATCH = Buffer.allocUnsafeSlow(128);

/** The encoded key as a string: one character per byte. */
export function keyText(bytes: Uint8Array, start: number, length: number): string {
  if (length <= TEXT_SCRATCH.length) {
    for (let i = 0; i < length; i++) TEXT_SCRATCH[i] = bytes[start + i] as number;
    return TEXT_SCRATCH.toString('latin1', 0, length);
  }
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, length).toString('latin1');
}

export class WriteSet {
  /** False if no write has ever had an update. */
  hasUpdates = false;
  /** The keys whose updates the transaction has read. A rollback to a savepoint does not remove any. */
  #readUpdates: Set<string> | undefined = undefined;
  readonly #entriesMax: number;
  readonly #bytesMax: number;
  readonly #points = new Map<string, PendingWrite>();
  /** The deleted ranges as a merged set, for reads. */
  #deleted: EncodedRange[] = [];
  /** True if #deleted has been handed out, so the next change must copy it. */
  #isDeletedShared = false;
  /** The range deletes as they were requested, in order. */
  #ranges: RangeDelete[] = [];
  #sorted: PendingWrite[] | undefined = undefined;
  /** True if #sorted has been handed out, so the next change must copy it. */
  #isSortedShared = false;
  /** The memory of the writes, without the undo log. */
  #bytes = 0;
  /**
   * The undo log since the first savepoint, empty if there is none. It has only the first change of a key after each
   * savepoint.
   */
  #undo: Undo[] = [];
  #undoBytes = 0;
  #marks: Mark[] = [];
  #savepoints = 0;
  #puts = 0;

  /**
   * The default limits are those of a batch; this set counts more bytes than the batch will need. Only tests override
   * them.
   */
  constructor(entriesMax = BATCH_ENTRIES_MAX, bytesMax = BATCH_BYTES_MAX) {
    this.#entriesMax = entriesMax;
    this.#bytesMax = bytesMax;
  }

  /** The number of operations that the commit's batch will have. */
  get count(): number {
    return this.#points.size + this.#ranges.length;
  }

  /** The estimated memory use, which is checked against the limit. */
  get bytes(): number {
    return this.#bytes + this.#undoBytes + this.#marks.length * SAVEPOINT_BYTES;
  }

  /** The ranges deleted: sorted, disjoint; never changed afterwards. */
  get deleted(): readonly EncodedRange[] {
    this.#isDeletedShared = true;
    return this.#deleted;
  }

  get(text: string): PendingWrite | undefined {
    return this.#points.get(text);
  }

  points(): Iterable<PendingWrite> {
    return this.#points.values();
  }

  /** Records that the transaction has read the result of its update of a key. */
  noteRead(text: string): void {
    (this.#readUpdates ??= new Set()).add(text);
  }

  /**
   * True if a concurrent write of the key is a conflict. An atomic operation has none, unless its result has been read.
   */
  isExclusive({ update, text }: PendingWrite): boolean {
    return !isNumberUpdate(update) || this.#readUpdates?.has(text) === true;
  }

  /**
   * Returns a key of the range that the transaction writes, or else the start of a range delete that overlaps it, or
   * undefined.
   */
  writeIn({ lower, upper }: EncodedRange): Uint8Array | undefined {
    const sorted = this.#inOrder();
    const first = sorted[firstWriteAt(sorted, keyText(lower, 0, lower.length))];
    if (first !== undefined && compareArrays(first.key, upper) < 0) return first.key;
    const deleted = this.#deleted[firstBehind(this.#deleted, lower)];
    return deleted && compareArrays(deleted.lower, upper) < 0 ? deleted.lower : undefined;
  }

  /**
   * True if the key is in a range that this transaction deleted. An own write of the key takes precedence over that.
   */
  isDeleted(bytes: Uint8Array, start: number, length: number): boolean {
    return this.#deleted.length > 0 && spanOf(this.#deleted, bytes, start, length) !== undefined;
  }

  /** All writes of keys in key order; never changed afterwards. */
  sorted(): readonly PendingWrite[] {
    const sorted = this.#inOrder();
    this.#isSortedShared = true;
    return sorted;
  }

  /**
   * Like `sorted`, but may leave out the writes outside of [from, to). A short range is copied, so that the next write
   * copies nothing.
   */
  sortedAround(from: string, to: string): readonly PendingWrite[] {
    const sorted = this.#inOrder();
    const [first, end] = [firstWriteAt(sorted, from), firstWriteAt(sorted, to)];
    return end - first <= COPIED_MAX ? sorted.slice(first, end) : this.sorted();
  }

  /** Sets a key; copies key and value. @throws TransactionTooLargeError: nothing was changed */
  put(key: KeyBuffer, value: Uint8Array, expiresAt: number, version: number, update?: RowUpdate): void {
    const { length } = value;
    const own = this.#puts++ < POOLED_VALUES_MAX ? pooledArray(length) : new Uint8Array(length);
    own.set(value);
    this.#set(pendingOf(key, false, own, expiresAt, version, this.#savepoint, update));
    if (update !== undefined) this.hasUpdates = true;
  }

  /** Deletes a key. @throws TransactionTooLargeError: nothing was changed */
  del(key: KeyBuffer, version: number): void {
    this.#set(pendingOf(key, true, EMPTY_BYTES, NO_EXPIRY, version, this.#savepoint));
  }

  /**
   * Deletes [lower, upper), which is not empty; keeps the bounds. @throws TransactionTooLargeError: nothing was changed
   */
  deleteRange(lower: Uint8Array, upper: Uint8Array, version: number): void {
    const range = { lower, upper, version };
    const sorted = this.#points.size === 0 ? [] : this.#inOrder();
    const from = firstWriteAt(sorted, keyText(lower, 0, lower.length));
    const to = firstWriteAt(sorted, keyText(upper, 0, upper.length));
    const undoBytes = this.#marks.length === 0 ? 0 : UNDO_BYTES * (1 + to - from);
    this.#checkLimits(1, sizeOfRange(range) + undoBytes);
    if (from < to) this.#drop(from, to);
    const change = addSpan(this.#ownDeleted(), { lower, upper });
    if (this.#marks.length > 0) this.#note(change);
    this.#ranges.push(range);
    this.#bytes += sizeOfRange(range);
  }

  /** @throws TransactionTooLargeError */
  savepoint(): Savepoint {
    this.#checkLimits(0, SAVEPOINT_BYTES);
    const savepoint = { id: ++this.#savepoints };
    this.#marks.push({ savepoint, undoLength: this.#undo.length });
    return savepoint;
  }

  /**
   * Undoes all changes since a savepoint. Returns false if it is foreign, or was invalidated by a rollback to an
   * earlier one.
   */
  rollbackTo(savepoint: Savepoint): boolean {
    const at = this.#marks.findIndex((mark) => mark.savepoint === savepoint);
    const mark = this.#marks[at];
    if (mark === undefined) return false;
    const undone = this.#undo.splice(mark.undoLength).reverse();
    if (undone.length > PLACED_MAX) this.#sorted = undefined;
    for (const change of undone) {
      this.#undoBytes -= sizeOfUndo(change);
      if ('removed' in change) this.#takeBackRange(change);
      else this.#replace(change.text, this.#points.get(change.text), change.before);
    }
    this.#marks.length = at + 1;
    return true;
  }

  /** The batch of a commit; `version` is that of every write that has none of its own, 0: its sequence number. */
  operations(version: number): BatchOperation[] {
    const operations: BatchOperation[] = this.#ranges.map((range) => ({
      kind: KIND_RANGE_DELETE,
      family: range.lower[0] as number,
      key: userKeyOf(range.lower),
      value: range.upper,
      expiresAt: NO_EXPIRY,
      version: range.version === 0 ? version : range.version,
    }));
    for (const write of this.#points.values()) {
      const operation = {
        kind: write.isDelete ? KIND_DELETE : KIND_PUT,
        family: write.key[0] as number,
        key: userKeyOf(write.key),
        value: write.value,
        expiresAt: write.expiresAt,
        version: write.version === 0 ? version : write.version,
      };
      const { update } = write;
      operations.push(update === undefined ? operation : { update, ...operation });
    }
    return operations;
  }

  /** Discards all writes and savepoints. */
  clear(): void {
    this.#points.clear();
    this.#deleted = [];
    this.#ranges = [];
    this.#sorted = undefined;
    this.#undo = [];
    this.#undoBytes = 0;
    this.#marks = [];
    this.#bytes = 0;
  }

  #set(write: PendingWrite): void {
    const before = this.#points.get(write.text);
    const undo = this.#isToNote(before) ? { text: write.text, before } : undefined;
    const freed = before === undefined ? 0 : sizeOf(before);
    const bytes = sizeOf(write) - freed + (undo === undefined ? 0 : sizeOfUndo(undo));
    this.#checkLimits(before === undefined ? 1 : 0, bytes);
    if (undo !== undefined) this.#note(undo);
    this.#replace(write.text, before, write);
  }

  /** The last savepoint, or 0. */
  get #savepoint(): number {
    return this.#marks.at(-1)?.savepoint.id ?? 0;
  }

  /**
   * True if a key's previous write must go into the undo log. One made since the last savepoint need not: the log has
   * its predecessor.
   */
  #isToNote(before: PendingWrite | undefined): boolean {
    return this.#marks.length > 0 && before?.savepoint !== this.#savepoint;
  }

  #note(undo: Undo): void {
    this.#undo.push(undo);
    this.#undoBytes += sizeOfUndo(undo);
  }

  #checkLimits(entries: number, bytes: number): void {
    if (this.count + entries > this.#entriesMax || this.bytes + bytes > this.#bytesMax) {
      throw new TransactionTooLargeError({
        entries: this.count + entries,
        entriesMax: this.#entriesMax,
        bytes: this.bytes + bytes,
        bytesMax: this.#bytesMax,
      });
    }
  }

  /** Adds, replaces or removes the write of a key. All changes go through here, except the drops of a range delete. */
  #replace(text: string, before: PendingWrite | undefined, write: PendingWrite | undefined): void {
    if (before !== undefined) this.#bytes -= sizeOf(before);
    if (write === undefined) this.#points.delete(text);
    else this.#points.set(text, write);
    if (write !== undefined) this.#bytes += sizeOf(write);
    if (this.#sorted !== undefined) this.#place(text, before, write);
  }

  #place(text: string, before: PendingWrite | undefined, write: PendingWrite | undefined): void {
    const sorted = this.#ownSorted();
    const at = firstWriteAt(sorted, text);
    const removed = before === undefined ? 0 : 1;
    if (write === undefined) sorted.splice(at, removed);
    else sorted.splice(at, removed, write);
  }

  /** Drops the writes at the indexes [from, to) of the sorted list. */
  #drop(from: number, to: number): void {
    for (const write of this.#ownSorted().splice(from, to - from)) {
      if (this.#isToNote(write)) this.#note({ text: write.text, before: write });
      this.#points.delete(write.text);
      this.#bytes -= sizeOf(write);
    }
  }

  #takeBackRange(change: SpanChange): void {
    this.#bytes -= sizeOfRange(this.#ranges.pop() as RangeDelete);
    this.#deleted = withoutChange(this.#ownDeleted(), change);
  }

  #inOrder(): PendingWrite[] {
    if (this.#sorted === undefined) {
      this.#sorted = [...this.#points.values()].sort((a, b) => (a.text < b.text ? -1 : 1));
      this.#isSortedShared = false;
    }
    return this.#sorted;
  }

  /** Returns #sorted for modification, copying it first if it is shared. */
  #ownSorted(): PendingWrite[] {
    const sorted = this.#inOrder();
    if (this.#isSortedShared) this.#sorted = sorted.slice();
    this.#isSortedShared = false;
    return this.#sorted as PendingWrite[];
  }

  /** Returns #deleted for modification, copying it first if it is shared. */
  #ownDeleted(): EncodedRange[] {
    if (this.#isDeletedShared) this.#deleted = this.#deleted.slice();
    this.#isDeletedShared = false;
    return this.#deleted;
  }
}

/** Index of the first write whose key is not before `text`. */
export function firstWriteAt(sorted: readonly PendingWrite[], text: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as PendingWrite).text < text) low = middle + 1;
    else high = middle;
  }
  return low;
}

function pendingOf(
  key: KeyBuffer,
  isDelete: boolean,
  value: Uint8Array,
  expiresAt: number,
  version: number,
  savepoint: number,
  update?: RowUpdate,
): PendingWrite {
  return {
    key: key.copy(),
    text: keyText(key.bytes, 0, key.length),
    hash: key.hash,
    isDelete,
    value,
    expiresAt,
    version,
    update,
    savepoint,
  };
}

/** Returns the memory of a write, which exceeds its size in the batch. */
function sizeOf({ key, value, expiresAt }: PendingWrite): number {
  return OPERATION_BYTES + entrySize(key.length, value.length, true, expiresAt !== NO_EXPIRY);
}

function sizeOfRange({ lower, upper }: RangeDelete): number {
  return OPERATION_BYTES + entrySize(lower.length, upper.length, true, false);
}

/** Returns the memory that an undo entry retains. The bounds of ranges are already counted with the range deletes. */
function sizeOfUndo(undo: Undo): number {
  if ('removed' in undo) return UNDO_BYTES;
  return UNDO_BYTES + (undo.before === undefined ? undo.text.length : sizeOf(undo.before));
}

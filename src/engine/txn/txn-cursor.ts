/**
 * The cursor of a transaction. It merges the transaction's own writes, as of the time the cursor was opened, with the
 * rows of its snapshot. An own write replaces the row with the same key. A range that the transaction deleted hides
 * rows, but not own writes.
 *
 * Moving forward, both inputs are at or after the current key, and the smaller one is returned. In reverse, both are at
 * or before it. A change of direction seeks both inputs again.
 *
 * If there is a read set (read-set.ts), the cursor records what it visits: one span per seek, widened by the moves that
 * follow. The span is updated only when the cursor changes direction, seeks, ends or is closed. Until then the current
 * key is its implicit edge, so a pass over a range does not allocate for it.
 *
 * The cursor owns the row cursor and closes it. Its buffers are valid until the next move.
 */

import { assert } from '../../base/assert.js';
import { compareArrays, compareBytes, detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { settleLayout } from '../../base/object-layout.js';
import type { ExpiringReads } from '../../base/rows/expiring-reads.js';
import type { ReadSet, ReadSpan } from '../concurrency/read-set.js';
import type { ScannedRange } from '../concurrency/reservation.js';
import { firstWriteAt, keyText, type PendingWrite } from '../concurrency/write-set.js';
import { spanOf } from '../encoded-ranges.js';
import { KIND_PUT, NO_EXPIRY } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { keySuccessor } from '../key.js';

/** How a move affects the row cursor. */
const STAY = 0;
const STEP = 1;
const SEEK = 2;
const SEEK_BEFORE = 3;
/** A transaction records the ranges of at most this many seeks in `scanned`. */
const SCANNED_MAX = 100;

export interface TxnCursorOptions {
  /** The half-open range of encoded keys, the same as that of the row cursor. The bounds are not copied. */
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
  /** The own writes in key order, at least those of the range. */
  readonly own: readonly PendingWrite[];
  /** Ranges deleted: sorted, disjoint. */
  readonly deleted: readonly EncodedRange[];
  /** Wall milliseconds at which expiry is judged. */
  readonly nowMs: number;
  /** The read set, or undefined if reads are not recorded. */
  readonly reads: ReadSet | undefined;
  /** Receives the range of each seek, for wait lines and reservations. Undefined if the transaction is not retried. */
  readonly scanned: ScannedRange[] | undefined;
  /** Records the stored rows with an expiry time that the cursor shows. Undefined in a read-only transaction. */
  readonly expiringReads: ExpiringReads | undefined;
}

export class TxnCursor implements EntryCursor {
  valid = false;
  keyBytes: Uint8Array = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt: number = NO_EXPIRY;
  valueBytes: Uint8Array = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;

  readonly #rows: EntryCursor;
  readonly #options: TxnCursorOptions;
  readonly #own: readonly PendingWrite[];
  /** The own writes within the bounds: [#from, #to). */
  readonly #from: number;
  readonly #to: number;
  /** The own write that is next in the direction of the last move. */
  #at = 0;
  #isForward = true;
  /**
   * #isOwn: the current entry is an own write. #isOver: the row cursor is at the same key, so the write shadows its
   * row.
   */
  #isOwn = false;
  #isOver = false;
  #span: ReadSpan | undefined = undefined;

  constructor(rows: EntryCursor, options: TxnCursorOptions) {
    const { own, lower, upper } = options;
    this.#rows = rows;
    this.#options = options;
    this.#own = own;
    this.#from = firstWriteAt(own, keyText(lower, 0, lower.length));
    this.#to = Math.max(this.#from, firstWriteAt(own, keyText(upper, 0, upper.length)));
    settleLayout(TxnCursor, rows, options);
  }

  seek(key: Uint8Array, start: number, length: number): void {
    const { lower, upper } = this.#options;
    let target = key.subarray(start, start + length);
    if (compareArrays(target, lower) < 0) target = lower;
    if (compareArrays(target, upper) > 0) target = upper;
    this.#begin(target, true);
    this.#at = Math.max(this.#from, firstWriteAt(this.#own, keyText(target, 0, target.length)));
    this.#move(SEEK, target);
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    const { lower, upper } = this.#options;
    let target = key.subarray(start, start + length);
    if (compareArrays(target, lower) < 0) target = lower;
    if (compareArrays(target, upper) > 0) target = upper;
    this.#begin(target, false);
    this.#at = Math.min(this.#to, firstWriteAt(this.#own, keyText(target, 0, target.length))) - 1;
    this.#move(SEEK_BEFORE, target);
  }

  first(): void {
    const { lower } = this.#options;
    this.seek(lower, 0, lower.length);
  }

  last(): void {
    const { upper } = this.#options;
    this.seekBefore(upper, 0, upper.length);
  }

  next(): void {
    assert(this.valid, 'transaction cursor: next needs a current entry');
    if (!this.#isForward) {
      this.#widen();
      const key = keySuccessor(this.#key());
      this.#isForward = true;
      this.#at = Math.max(this.#from, firstWriteAt(this.#own, keyText(key, 0, key.length)));
      this.#move(SEEK, key);
      return;
    }
    const movesRows = !this.#isOwn || this.#isOver;
    if (this.#isOwn) this.#at++;
    this.#move(movesRows ? STEP : STAY, EMPTY_BYTES);
  }

  prev(): void {
    assert(this.valid, 'transaction cursor: prev needs a current entry');
    if (this.#isForward) {
      this.#widen();
      const key = this.#key();
      this.#isForward = false;
      this.#at = Math.min(this.#to, firstWriteAt(this.#own, keyText(key, 0, key.length))) - 1;
      this.#move(SEEK_BEFORE, key);
      return;
    }
    const movesRows = !this.#isOwn || this.#isOver;
    if (this.#isOwn) this.#at--;
    this.#move(movesRows ? STEP : STAY, EMPTY_BYTES);
  }

  /** One entry per key is shown, so this is `next`. */
  nextKey(): void {
    this.next();
  }

  close(): void {
    this.#widen();
    this.#endSpan();
    this.valid = false;
    this.#rows.close();
  }

  /** Moves the row cursor and finds the new current entry. If that fails, the rest of the range counts as read. */
  #move(how: number, target: Uint8Array): void {
    this.valid = false;
    try {
      this.#moveRows(how, target);
      if (this.#isForward) this.#settleForward();
      else this.#settleBackward();
    } catch (error) {
      this.valid = false;
      this.#widen();
      throw error;
    }
    if (!this.valid) this.#widen();
  }

  #moveRows(how: number, target: Uint8Array): void {
    const rows = this.#rows;
    if (how === SEEK) rows.seek(target, 0, target.length);
    else if (how === SEEK_BEFORE) rows.seekBefore(target, 0, target.length);
    else if (how === STEP && this.#isForward) rows.next();
    else if (how === STEP) rows.prev();
  }

  #settleForward(): void {
    const rows = this.#rows;
    for (;;) {
      const hidden = this.#hiddenBy();
      if (hidden !== undefined) {
        rows.seek(hidden.upper, 0, hidden.upper.length);
        continue;
      }
      const own = this.#at < this.#to ? this.#own[this.#at] : undefined;
      const order = this.#compare(own);
      if (own === undefined || order > 0) return this.#showRow();
      if (!this.#isGone(own)) return this.#showOwn(own, order === 0);
      this.#at++;
      if (order === 0) rows.next();
    }
  }

  #settleBackward(): void {
    const rows = this.#rows;
    for (;;) {
      const hidden = this.#hiddenBy();
      if (hidden !== undefined) {
        rows.seekBefore(hidden.lower, 0, hidden.lower.length);
        continue;
      }
      const own = this.#at >= this.#from ? this.#own[this.#at] : undefined;
      const order = this.#compare(own);
      if (own === undefined || (order < 0 && rows.valid)) return this.#showRow();
      if (!this.#isGone(own)) return this.#showOwn(own, order === 0);
      this.#at--;
      if (order === 0) rows.prev();
    }
  }

  /** Returns the deleted range that hides the row cursor's current row, if any. */
  #hiddenBy(): EncodedRange | undefined {
    const { deleted } = this.#options;
    const rows = this.#rows;
    if (deleted.length === 0 || !rows.valid) return undefined;
    return spanOf(deleted, rows.keyBytes, rows.keyStart, rows.keyLength);
  }

  /** Compares the key of an own write with that of the current row. Returns -1 if either is missing. */
  #compare(own: PendingWrite | undefined): number {
    const rows = this.#rows;
    if (own === undefined || !rows.valid) return -1;
    const { key } = own;
    return compareBytes(key, 0, key.length, rows.keyBytes, rows.keyStart, rows.keyLength);
  }

  #isGone(own: PendingWrite): boolean {
    if (own.isDelete) return true;
    return own.expiresAt !== NO_EXPIRY && own.expiresAt <= this.#options.nowMs;
  }

  #showOwn(own: PendingWrite, isOver: boolean): void {
    this.valid = true;
    this.#isOwn = true;
    this.#isOver = isOver;
    this.keyBytes = own.key;
    this.keyStart = 0;
    this.keyLength = own.key.length;
    this.version = own.version;
    this.seq = 0;
    this.kind = KIND_PUT;
    this.expiresAt = own.expiresAt;
    this.valueBytes = own.value;
    this.valueStart = 0;
    this.valueLength = own.value.length;
  }

  /** Makes the row cursor's position the current entry. If the rows have ended, this cursor becomes invalid. */
  #showRow(): void {
    const rows = this.#rows;
    this.valid = rows.valid;
    this.#isOwn = false;
    this.#isOver = false;
    this.keyBytes = rows.keyBytes;
    this.keyStart = rows.keyStart;
    this.keyLength = rows.keyLength;
    this.version = rows.version;
    this.seq = rows.seq;
    this.kind = rows.kind;
    this.expiresAt = rows.expiresAt;
    this.valueBytes = rows.valueBytes;
    this.valueStart = rows.valueStart;
    this.valueLength = rows.valueLength;
    const { expiringReads } = this.#options;
    if (rows.valid && rows.expiresAt !== NO_EXPIRY && expiringReads?.isFull === false) {
      expiringReads.add(keyText(rows.keyBytes, rows.keyStart, rows.keyLength), rows.expiresAt);
    }
  }

  /** Returns a copy of the current key. */
  #key(): Uint8Array {
    return this.keyBytes.slice(this.keyStart, this.keyStart + this.keyLength);
  }

  /** Ends the current read span and starts a new one at the target of a seek. `target` is copied. */
  #begin(target: Uint8Array, isForward: boolean): void {
    this.#widen();
    this.#endSpan();
    this.#isForward = isForward;
    const { lower, upper, reads, scanned } = this.#options;
    if (reads === undefined && scanned === undefined) return;
    const bound = detach(target, 0, target.length);
    if (scanned !== undefined && scanned.length < SCANNED_MAX) {
      scanned.push({
        origin: bound,
        lower: isForward ? bound : lower,
        upper: isForward ? upper : bound,
      });
    }
    if (reads === undefined) return;
    const span = { lower: bound, upper: bound, isGrowing: true };
    reads.addSpan(span);
    this.#span = span;
  }

  /** Extends the read span to the current key, or to the range's bound if the cursor has reached it. */
  #widen(): void {
    const span = this.#span;
    if (span === undefined) return;
    const { lower, upper, reads } = this.#options;
    const before = span.lower.length + span.upper.length;
    if (this.#isForward) {
      const edge = this.valid ? keySuccessor(this.#key()) : upper;
      if (compareArrays(edge, span.upper) > 0) span.upper = edge;
    } else {
      const edge = this.valid ? this.#key() : lower;
      if (compareArrays(edge, span.lower) < 0) span.lower = edge;
    }
    reads?.lengthened(span.lower.length + span.upper.length - before);
  }

  #endSpan(): void {
    if (this.#span !== undefined) this.#span.isGrowing = false;
    this.#span = undefined;
  }
}

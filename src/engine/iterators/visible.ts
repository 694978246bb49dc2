/**
 * The user-level view of a snapshot: one entry per user key, in either direction.
 *
 * For each key, the first entry in internal order with seq <= seqMax and version <= versionMax decides. The key is
 * "gone" if that entry is a delete, has expired at the snapshot's time, or is covered by a visible range tombstone.
 * Otherwise the key is shown.
 *
 * In both directions the merge yields the entries of a key newest first, so the rest of a decided key is skipped. A
 * change of direction needs a seek.
 *
 * `goneMax` limits how many gone keys forward moves may skip. At the limit the cursor stops, invalid, and `goOn`
 * resumes the move.
 *
 * `valid` is false while a move is in progress, so a failed move leaves the cursor invalid until the next seek, first
 * or last.
 *
 * The cursor owns the merge and closes it. Buffers are borrowed until the next move. The range tombstones must include
 * all visible ones of every source, and may grow meanwhile.
 */

import { assert } from '../../base/assert.js';
import { compareBytes, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { settleLayout } from '../../base/object-layout.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import { keySuccessor } from '../key.js';
import type { TombstoneSet } from '../range-tombstones.js';
import type { DeadKeyObserver, DeadSpanObserver, EntryCursor } from './entry-cursor.js';
import type { MergingCursor } from './merging.js';

export interface VisibleCursorOptions {
  /** Highest sequence number that the reader sees. */
  readonly seqMax: number;
  /** Highest version that the reader sees; SEQ_MAX for an ordinary read. */
  readonly versionMax: number;
  /** Wall milliseconds of the snapshot: expiry is judged at this moment. */
  readonly nowMs: number;
  /** Encoded keys, half-open; undefined is no bound. Kept, not copied. */
  readonly lower?: Uint8Array | undefined;
  readonly upper?: Uint8Array | undefined;
  /** By source, in any order. */
  readonly tombstones: readonly TombstoneSet[];
  /** Without these, the cursor steps over every gone key. */
  readonly dead?: DeadKeyObserver;
  readonly deadSpans?: DeadSpanObserver;
}

export class VisibleCursor implements EntryCursor {
  valid = false;
  keyBytes = EMPTY_BYTES;
  keyStart = 0;
  keyLength = 0;
  version = 0;
  seq = 0;
  kind = 0;
  expiresAt = 0;
  valueBytes = EMPTY_BYTES;
  valueStart = 0;
  valueLength = 0;
  readonly dead: DeadKeyObserver | undefined;
  /** The total number of gone keys that forward moves may still skip. */
  goneMax = Infinity;
  /** True if the cursor stopped at a gone key because goneMax ran out. Only the key fields are meaningful then. */
  isAtGone = false;

  readonly #merge: MergingCursor;
  readonly #deadSpans: DeadSpanObserver | undefined;
  readonly #seqMax: number;
  readonly #versionMax: number;
  readonly #nowMs: number;
  readonly #lower: Uint8Array | undefined;
  readonly #upper: Uint8Array | undefined;
  readonly #tombstones: readonly TombstoneSet[];
  /** The direction of the merge. */
  #forward = true;

  constructor(merge: MergingCursor, options: VisibleCursorOptions) {
    this.#merge = merge;
    this.#seqMax = options.seqMax;
    this.#versionMax = options.versionMax;
    this.#nowMs = options.nowMs;
    this.#lower = options.lower;
    this.#upper = options.upper;
    this.#tombstones = options.tombstones;
    this.dead = options.dead;
    this.#deadSpans = options.deadSpans;
    settleLayout(VisibleCursor, merge, options);
  }

  seek(key: Uint8Array, start: number, length: number): void {
    this.valid = false;
    this.#deadSpans?.restart(true);
    const lower = this.#lower;
    if (lower !== undefined && compareBytes(key, start, length, lower, 0, lower.length) < 0) {
      this.#merge.seek(lower, 0, lower.length);
    } else {
      this.#merge.seek(key, start, length);
    }
    this.#findRow(true);
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    this.valid = false;
    this.#deadSpans?.restart(false);
    const upper = this.#upper;
    if (upper !== undefined && compareBytes(key, start, length, upper, 0, upper.length) > 0) {
      this.#merge.seekBefore(upper, 0, upper.length);
    } else {
      this.#merge.seekBefore(key, start, length);
    }
    this.#findRow(false);
  }

  first(): void {
    this.valid = false;
    this.#deadSpans?.restart(true);
    const lower = this.#lower;
    if (lower === undefined) this.#merge.first();
    else this.#merge.seek(lower, 0, lower.length);
    this.#findRow(true);
  }

  last(): void {
    this.valid = false;
    this.#deadSpans?.restart(false);
    const upper = this.#upper;
    if (upper === undefined) this.#merge.last();
    else this.#merge.seekBefore(upper, 0, upper.length);
    this.#findRow(false);
  }

  next(): void {
    assert(this.valid, 'visible cursor: next needs a current entry');
    this.valid = false;
    if (this.#forward) {
      this.#merge.nextKey();
    } else {
      const target = keySuccessor(this.#copyOfKey());
      this.#deadSpans?.restart(true);
      this.#merge.seek(target, 0, target.length);
    }
    this.#findRow(true);
  }

  prev(): void {
    assert(this.valid, 'visible cursor: prev needs a current entry');
    this.valid = false;
    if (this.#forward) {
      this.#deadSpans?.restart(false);
      this.#merge.seekBefore(this.#copyOfKey(), 0, this.keyLength);
    } else {
      this.#merge.prev();
    }
    this.#findRow(false);
  }

  /**
   * Resumes a move that the listener has aborted, or that stopped at goneMax. The caller must reset goneMax in the
   * latter case.
   */
  goOn(): void {
    // The current key has been reported already, so it does not count against the new limit.
    this.goneMax++;
    this.#findRow(this.#forward);
  }

  /** One entry per key is shown, so this is `next`. */
  nextKey(): void {
    this.next();
  }

  close(): void {
    this.valid = false;
    this.#merge.close();
  }

  /** Shows the first visible key from the merge's position on. Requires that the cursor is not valid. */
  #findRow(isForward: boolean): void {
    const merge = this.#merge;
    const bound = isForward ? this.#upper : this.#lower;
    this.#forward = isForward;
    this.isAtGone = false;
    while (merge.valid) {
      if (bound !== undefined) {
        const order = compareBytes(merge.keyBytes, merge.keyStart, merge.keyLength, bound, 0, bound.length);
        if (isForward ? order >= 0 : order < 0) break;
      }
      if (merge.seq > this.#seqMax || merge.version > this.#versionMax) {
        this.#deadSpans?.end();
        this.dead?.passNewer(merge.keyBytes, merge.keyStart, merge.keyLength);
        merge.next();
      } else if (this.#isGone()) {
        if (isForward && this.#stopsHere()) break;
        this.#leaveGoneKey();
      } else {
        this.#show();
        break;
      }
    }
    this.#deadSpans?.end();
  }

  #leaveGoneKey(): void {
    const merge = this.#merge;
    const dead = this.dead?.pass(merge.rank, merge.keyBytes, merge.keyStart, merge.keyLength);
    const target = this.#deadSpans?.pass(merge, merge.keyStart, dead !== undefined);
    if (target !== undefined) merge.skipTo(target);
    else if (dead === undefined) merge.nextKey();
    else merge.skipInSource(dead);
  }

  /** Counts a gone key against goneMax, and returns true if the cursor must stop at it. */
  #stopsHere(): boolean {
    if (this.goneMax-- > 0) return false;
    const merge = this.#merge;
    this.keyBytes = merge.keyBytes;
    this.keyStart = merge.keyStart;
    this.keyLength = merge.keyLength;
    this.isAtGone = true;
    return true;
  }

  /** Returns true if the merge's entry, which decides its key, is a delete, expired or covered. */
  #isGone(): boolean {
    const merge = this.#merge;
    if (merge.kind === KIND_DELETE) return true;
    if (merge.expiresAt !== NO_EXPIRY && merge.expiresAt <= this.#nowMs) return true;
    return this.#tombstones.length > 0 && this.#isCovered();
  }

  #isCovered(): boolean {
    const { keyBytes, keyStart, keyLength, version, seq } = this.#merge;
    for (let i = 0; i < this.#tombstones.length; i++) {
      const tombstones = this.#tombstones[i] as TombstoneSet;
      const seqMax = this.#seqMax;
      const versionMax = this.#versionMax;
      if (tombstones.covers(keyBytes, keyStart, keyLength, version, seq, seqMax, versionMax)) {
        return true;
      }
    }
    return false;
  }

  #show(): void {
    const merge = this.#merge;
    this.keyBytes = merge.keyBytes;
    this.keyStart = merge.keyStart;
    this.keyLength = merge.keyLength;
    this.version = merge.version;
    this.seq = merge.seq;
    this.kind = merge.kind;
    this.expiresAt = merge.expiresAt;
    this.valueBytes = merge.valueBytes;
    this.valueStart = merge.valueStart;
    this.valueLength = merge.valueLength;
    this.valid = true;
  }

  /** A seek overwrites the memory of the shown key. */
  #copyOfKey(): Uint8Array {
    return this.keyBytes.slice(this.keyStart, this.keyStart + this.keyLength);
  }
}

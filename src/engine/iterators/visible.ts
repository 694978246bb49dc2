/**
 * The user-level view of a snapshot: one entry per user key, in either direction.
 *
 * For each key, the first entry in internal order with seq <= seqMax and version <= versionMax decides. The key is "gone" if that
 * entry is a delete, has expired at the snapshot's time, or is covered by a visible range tombstone. Otherwise the key is shown.
 *
 * Going forward, the deciding entry comes first and the rest of the key is skipped. In reverse, versions come oldest first, so
 * the cursor walks over all of them and must copy the last visible one. After a reverse move the merge is positioned before the
 * shown key, and changing direction needs a seek.
 *
 *     forward   k@9 k@7 k@2 | m@4      merge at the shown entry
 *     reverse   h@3 | k@2 k@7 k@9      merge at h@3, the shown entry is a copy
 *
 * `goneMax` limits how many gone keys forward moves may skip. At the limit the cursor stops, invalid, and `goOn` resumes the
 * move.
 *
 * `valid` is false while a move is in progress, so a failed move leaves the cursor invalid until the next seek, first or last.
 *
 * The cursor owns the merge and closes it. Buffers are borrowed until the next move. The range tombstones must include all
 * visible ones of every source, and may grow meanwhile.
 */
import { assert } from '../../base/assert.js';
import { compareBytes, copyBytes, EMPTY_BYTES, equalBytes } from '../../base/bytes/bytes.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import type { TombstoneSet } from '../range-tombstones.js';
import type { EntryCursor } from './entry-cursor.js';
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
  /** The total number of gone keys that forward moves may still skip. */
  goneMax = Infinity;
  /** True if the cursor stopped at a gone key because goneMax ran out. Only the key fields are meaningful then. */
  isAtGone = false;

  readonly #merge: MergingCursor;
  readonly #seqMax: number;
  readonly #versionMax: number;
  readonly #nowMs: number;
  readonly #lower: Uint8Array | undefined;
  readonly #upper: Uint8Array | undefined;
  readonly #tombstones: readonly TombstoneSet[];
  /** True while the merge stands at the shown entry, false while it stands before its key. */
  #forward = true;
  /** The shown entry of a reverse move; the key also serves seeks. */
  #key = EMPTY_BYTES;
  #value = EMPTY_BYTES;

  constructor(merge: MergingCursor, options: VisibleCursorOptions) {
    this.#merge = merge;
    this.#seqMax = options.seqMax;
    this.#versionMax = options.versionMax;
    this.#nowMs = options.nowMs;
    this.#lower = options.lower;
    this.#upper = options.upper;
    this.#tombstones = options.tombstones;
  }

  seek(key: Uint8Array, start: number, length: number): void {
    this.valid = false;
    const lower = this.#lower;
    if (lower !== undefined && compareBytes(key, start, length, lower, 0, lower.length) < 0) {
      this.#merge.seek(lower, 0, lower.length);
    } else {
      this.#merge.seek(key, start, length);
    }
    this.#findForward();
  }

  seekBefore(key: Uint8Array, start: number, length: number): void {
    this.valid = false;
    const upper = this.#upper;
    if (upper !== undefined && compareBytes(key, start, length, upper, 0, upper.length) > 0) {
      this.#merge.seekBefore(upper, 0, upper.length);
    } else {
      this.#merge.seekBefore(key, start, length);
    }
    this.#findBackward();
  }

  first(): void {
    this.valid = false;
    const lower = this.#lower;
    if (lower === undefined) this.#merge.first();
    else this.#merge.seek(lower, 0, lower.length);
    this.#findForward();
  }

  last(): void {
    this.valid = false;
    const upper = this.#upper;
    if (upper === undefined) this.#merge.last();
    else this.#merge.seekBefore(upper, 0, upper.length);
    this.#findBackward();
  }

  next(): void {
    assert(this.valid, 'visible cursor: next needs a current entry');
    this.valid = false;
    if (this.#forward) {
      this.#merge.nextKey();
    } else {
      this.#reserveKey(this.keyLength + 1); // the successor of the shown key: key, 0x00
      this.#key[this.keyLength] = 0;
      this.#merge.seek(this.#key, 0, this.keyLength + 1);
    }
    this.#findForward();
  }

  prev(): void {
    assert(this.valid, 'visible cursor: prev needs a current entry');
    this.valid = false;
    if (this.#forward) {
      this.#saveKey(this.keyBytes, this.keyStart, this.keyLength);
      this.#merge.seekBefore(this.#key, 0, this.keyLength);
    }
    this.#findBackward();
  }

  /** Resumes a move that stopped at goneMax. Requires isAtGone, and that the caller has reset goneMax. */
  goOn(): void {
    // The current key has been reported already, so it does not count against the new limit.
    this.goneMax++;
    this.#findForward();
  }

  /** One entry per key is shown, so this is `next`. */
  nextKey(): void {
    this.next();
  }

  close(): void {
    this.valid = false;
    this.#merge.close();
  }

  /** Shows the first visible key from the merge's position on. Requires that it is not valid. */
  #findForward(): void {
    const merge = this.#merge;
    const upper = this.#upper;
    this.#forward = true;
    this.isAtGone = false;
    while (merge.valid) {
      if (
        upper !== undefined &&
        compareBytes(merge.keyBytes, merge.keyStart, merge.keyLength, upper, 0, upper.length) >= 0
      ) {
        break;
      }
      if (merge.seq > this.#seqMax || merge.version > this.#versionMax) {
        merge.next();
      } else if (this.#isGone()) {
        if (this.#stopsHere()) return;
        merge.nextKey();
      } else {
        this.keyBytes = merge.keyBytes;
        this.keyStart = merge.keyStart;
        this.valueBytes = merge.valueBytes;
        this.valueStart = merge.valueStart;
        this.#showRest();
        this.valid = true;
        return;
      }
    }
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

  /** Shows the last visible key up to the merge's position, and leaves the merge before that key. As #findForward. */
  #findBackward(): void {
    const merge = this.#merge;
    const lower = this.#lower;
    this.#forward = false;
    while (merge.valid) {
      const length = merge.keyLength;
      if (
        lower !== undefined &&
        compareBytes(merge.keyBytes, merge.keyStart, length, lower, 0, lower.length) < 0
      ) {
        break;
      }
      this.#saveKey(merge.keyBytes, merge.keyStart, length);
      if (this.#decideBackward(length)) {
        this.valid = true;
        return;
      }
    }
  }

  /**
   * Walks the versions of the saved key, oldest first, and returns true if the newest visible one is a live value.
   * The cursor must stay invalid until the walk ends, because the move to a newer version may fail.
   */
  #decideBackward(length: number): boolean {
    const merge = this.#merge;
    let isShown = false;
    do {
      if (merge.seq <= this.#seqMax && merge.version <= this.#versionMax) {
        isShown = !this.#isGone();
        if (isShown) this.#showCopy();
      }
      merge.prev();
    } while (
      merge.valid &&
      merge.keyLength === length &&
      equalBytes(merge.keyBytes, merge.keyStart, this.#key, 0, length)
    );
    return isShown;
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

  #showCopy(): void {
    const merge = this.#merge;
    const length = merge.valueLength;
    if (this.#value.length < length)
      this.#value = new Uint8Array(length + Math.min(length, 65_536));
    copyBytes(merge.valueBytes, merge.valueStart, this.#value, 0, length);
    this.keyBytes = this.#key;
    this.keyStart = 0;
    this.valueBytes = this.#value;
    this.valueStart = 0;
    this.#showRest();
  }

  #showRest(): void {
    const merge = this.#merge;
    this.keyLength = merge.keyLength;
    this.version = merge.version;
    this.seq = merge.seq;
    this.kind = merge.kind;
    this.expiresAt = merge.expiresAt;
    this.valueLength = merge.valueLength;
  }

  #saveKey(bytes: Uint8Array, start: number, length: number): void {
    this.#reserveKey(length + 1);
    copyBytes(bytes, start, this.#key, 0, length);
  }

  /** Keeps the key that is in the buffer. */
  #reserveKey(length: number): void {
    if (this.#key.length >= length) return;
    const larger = new Uint8Array(2 * length);
    larger.set(this.#key);
    this.#key = larger;
  }
}

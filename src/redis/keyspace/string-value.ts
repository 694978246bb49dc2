/**
 * A handle to one string, valid for one command. It hides whether the string is a plain row or is stored in chunks
 * (chunked-string.ts). All positions are byte offsets. A range is [start, end), and is cut off at the end of the
 * string.
 */

import { pooledBytes } from '../../base/bytes/pooled-bytes.js';
import { KIB } from '../../base/limits.js';
import { spend } from '../time-slice.js';

/** A plain string is yielded in pieces of this size, so that a pass over it can be abandoned. */
const PIECE_BYTES = 256 * KIB;

/** Consecutive bytes of a string, from the offset `at` on. */
export interface Piece {
  readonly at: number;
  readonly bytes: Uint8Array;
}

export interface StringValue {
  readonly length: number;
  /** The bytes that take space. A chunked string omits runs of zeros. */
  readonly storedBytes: number;
  /** Wall milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
  /** Returns the bytes of a range. They are read-only, and may be replied. */
  read(start: number, end: number): Uint8Array;
  /**
   * Yields the stored parts of a range in ascending order. All other bytes of the range are zero. With `mayStop`, a
   * cluster fetches the parts in growing portions instead of all at once.
   */
  pieces(start: number, end: number, mayStop?: boolean): Iterable<Piece>;
  /** Announces that a range will be read or written. See Collection.prefetch. */
  prefetch(start: number, end: number): void;
  /** Returns true if a range is known to be all zeros without reading it. */
  isHole(start: number, end: number): boolean;
}

/** A string that is being changed. Reads see the changes, but nothing is stored before `save`. */
export interface StringDraft extends StringValue {
  /** Overwrites bytes within the length of the string. The caller must not modify `bytes` afterwards. */
  write(at: number, bytes: Uint8Array): void;
  /** Writes the key, and keeps its expiry. The draft must not be used afterwards. */
  save(): void;
}

export class PlainString implements StringValue {
  constructor(
    readonly bytes: Uint8Array,
    readonly expiresAt: number,
  ) {}

  get length(): number {
    return this.bytes.length;
  }

  get storedBytes(): number {
    return this.bytes.length;
  }

  read(start: number, end: number): Uint8Array {
    return start === 0 && end >= this.length ? this.bytes : this.bytes.subarray(start, end);
  }

  *pieces(start: number, end: number): Iterable<Piece> {
    const stop = Math.min(end, this.length);
    for (let at = start; at < stop; at += PIECE_BYTES) {
      const bytes = this.read(at, Math.min(stop, at + PIECE_BYTES));
      spend(bytes.length);
      yield { at, bytes };
    }
  }

  prefetch(): void {
    // The whole value has been read with its key.
  }

  isHole(start: number): boolean {
    return start >= this.length;
  }
}

export class PlainDraft extends PlainString implements StringDraft {
  readonly #store: (bytes: Uint8Array) => void;

  /** Copies `old`, and pads it with zeros to `length`. */
  constructor(old: Uint8Array, length: number, expiresAt: number, store: (bytes: Uint8Array) => void) {
    super(pooledBytes(length), expiresAt);
    this.bytes.set(old);
    this.bytes.fill(0, old.length);
    this.#store = store;
  }

  write(at: number, bytes: Uint8Array): void {
    this.bytes.set(bytes, at);
  }

  save(): void {
    this.#store(this.bytes);
  }
}

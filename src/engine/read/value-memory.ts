/**
 * Memory of values and keys handed to callers: each has an ArrayBuffer of its own, exactly as long as it is. So it can be
 * looked at as floats, transferred, posted and kept like any other bytes of the caller's, and shows and holds nothing else.
 *
 * Ballast. V8 collects the young generation when 16 MiB of its own heap are used, or 32 MiB of ArrayBuffers hang on
 * it; but 32 MiB of ArrayBuffers also start a full collection, which walks the application's whole heap (60 ms for a
 * million strings) and finds nothing. Reads make more bytes outside the heap than on it, so that full ones came every
 * 32 MiB and took a third of the time. With every 64 KiB of values therefore come as many bytes on the heap, dropped at
 * once: the young generation is collected sooner, in 0.3 ms, which frees the values while they are still in the processor's
 * cache. Writing it costs time, too: where the receiver of values has other things on the heap for them, less is enough.
 */
import { KIB } from '../../base/limits.js';
import type { BufferPool } from '../cache/buffer-pool.js';

/** V8 keeps the bytes of a typed array of at most this length on its own heap, which is cheapest. */
const HEAP_VALUE_MAX = 64;
/** Of values for each ballast. */
const PACE_BYTES = 64 * KIB;
/** 8 bytes each. */
const BALLAST_WORDS = PACE_BYTES / 16;
/** With values from VALUE_LARGE on: few as they are, they bring little on the heap by themselves. */
const LARGE_BALLAST_WORDS = 1.5 * BALLAST_WORDS;
/** From here on a copy made of a view is faster than `slice`, too, which first fills the new memory with zeros. */
const VALUE_LARGE = 2 * KIB;
/** Of rows, whose keys, views and objects are on the heap themselves: 350 bytes for each row. */
export const ROW_BALLAST_WORDS = BALLAST_WORDS / 2;

export class ValueMemory {
  /** Held for a moment, never read. */
  ballast: undefined[];
  /** Bytes handed out since the last ballast. */
  #bytes: number;
  readonly #ballastWords: number;
  readonly #largeBallastWords: number;

  /** `ballastWords`: what comes with 64 KiB of values; default: by their length. */
  constructor(ballastWords?: number) {
    this.#ballastWords = ballastWords ?? BALLAST_WORDS;
    this.#largeBallastWords = ballastWords ?? LARGE_BALLAST_WORDS;
    this.#bytes = 0;
    this.ballast = [];
  }

  /** A copy of a byte range, owned by the receiver. */
  copyOf(source: Uint8Array, start: number, length: number): Uint8Array {
    if (length > HEAP_VALUE_MAX) {
      this.#pace(length);
      const end = start + length;
      return length < VALUE_LARGE
        ? source.slice(start, end)
        : new Uint8Array(source.subarray(start, end));
    }
    const copy = new Uint8Array(length);
    for (let i = 0; i < length; i++) copy[i] = source[start + i] as number;
    return copy;
  }

  /** Of values that are valid for a while only: it is over for those handed out by now. */
  restart(): void {
    // Each of them has memory of its own.
  }

  /** Of the same: there are no more. */
  finish(): void {
    // The receivers have it.
  }

  /** Zeros, owned by the receiver. */
  fresh(length: number): Uint8Array {
    if (length > HEAP_VALUE_MAX) this.#pace(length);
    return new Uint8Array(length);
  }

  /** Memory with arbitrary content. The caller must overwrite all of it before anybody else sees it. */
  uninitialized(length: number): Uint8Array {
    this.#pace(length);
    return new Uint8Array(Buffer.allocUnsafeSlow(length).buffer);
  }

  #pace(length: number): void {
    this.#bytes += length;
    if (this.#bytes < PACE_BYTES) return;
    this.#bytes = 0;
    const words = length < VALUE_LARGE ? this.#ballastWords : this.#largeBallastWords;
    this.ballast = new Array<undefined>(words);
  }
}

const NO_BYTES = new Uint8Array(0);
/** Bytes of the values of a batch of rows, and of the last one, which may be more. */
const REUSED_BYTES = 64 * KIB;

/**
 * For who asks for it: memory that is used again for later values. A new ArrayBuffer for each costs several times as much as copying
 * 1000 bytes. What does not fit has one of its own.
 */
export class ReusedMemory extends ValueMemory {
  readonly #pool: BufferPool;
  /** Empty until it is needed. */
  #buffer: Uint8Array;
  #at: number;

  constructor(pool: BufferPool) {
    super(ROW_BALLAST_WORDS);
    this.#pool = pool;
    this.#buffer = NO_BYTES;
    this.#at = 0;
  }

  /** Nobody reads what was copied by now any more. */
  override restart(): void {
    this.#at = 0;
  }

  override finish(): void {
    this.#pool.give(this.#buffer);
    this.#buffer = NO_BYTES;
  }

  override copyOf(source: Uint8Array, start: number, length: number): Uint8Array {
    if (length <= HEAP_VALUE_MAX) return super.copyOf(source, start, length);
    if (this.#buffer.length === 0) this.#buffer = this.#pool.take(REUSED_BYTES);
    const at = this.#at;
    const buffer = this.#buffer;
    if (at + length > buffer.length) return super.copyOf(source, start, length);
    buffer.set(source.subarray(start, start + length), at);
    // So that values can be looked at as numbers.
    this.#at = (at + length + 7) & ~7;
    return new Uint8Array(buffer.buffer, buffer.byteOffset + at, length);
  }
}

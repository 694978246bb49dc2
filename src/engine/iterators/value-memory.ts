/**
 * Allocates the keys and values that are returned to callers. Each gets its own ArrayBuffer of exactly its length. So
 * the caller can view it as floats, transfer it, post it or keep it, and it neither exposes nor retains any other data.
 *
 * The allocator also creates heap garbage on purpose, called ballast. V8 collects the young generation when it holds
 * 16 MiB of heap objects or 32 MiB of ArrayBuffers. But 32 MiB of ArrayBuffers also trigger a full collection, which
 * walks the application's whole heap (60 ms for a million strings) for nothing. Reads allocate more outside the heap
 * than on it, so without ballast a full collection runs every 32 MiB and takes a third of the time. With a short-lived
 * heap array for every 64 KiB of values, the young generation is collected first, in 0.3 ms, which frees the values
 * while they are still in the CPU cache. Ballast costs time too, so callers that allocate heap objects anyway use less
 * of it.
 */

import { assert, INVARIANTS } from '../../base/assert.js';
import { detach, prefersBulk } from '../../base/bytes/bytes.js';
import { KIB } from '../../base/limits.js';

/** V8 keeps the bytes of a typed array of at most this length on its own heap, which is cheapest. */
export const HEAP_VALUE_MAX = 64;
/** Up to this length, a loop copies faster than `slice`. */
const LOOP_BYTES_MAX = 16;
/** One ballast array is allocated per this many bytes of values. */
const PACE_BYTES = 64 * KIB;
/** The length of a ballast array. Each element takes 8 bytes. */
const BALLAST_WORDS = PACE_BYTES / 16;
/** The ballast for values of at least VALUE_LARGE bytes, which are too few to allocate much on the heap themselves. */
const LARGE_BALLAST_WORDS = 1.5 * BALLAST_WORDS;
/** From this size on, copying from a subarray is also faster than `slice`, which zeroes the new memory first. */
const VALUE_LARGE = 2 * KIB;
/** The ballast for scan rows, whose keys, views and objects already take 350 bytes of heap per row. */
export const ROW_BALLAST_WORDS = BALLAST_WORDS / 2;

export class ValueMemory {
  /** The latest ballast array. It is never read. */
  ballast: undefined[] = [];
  /** A buffer that one scan with `reuse: true` has left for the next (reused-row.ts). */
  spare: Uint8Array | undefined = undefined;
  /** Bytes handed out since the last ballast. */
  #bytes = 0;
  readonly #ballastWords: number;
  readonly #largeBallastWords: number;

  /**
   * `ballastWords` is the length of the ballast per 64 KiB of values. By default it depends on the size of the values.
   */
  constructor(ballastWords?: number) {
    this.#ballastWords = ballastWords ?? BALLAST_WORDS;
    this.#largeBallastWords = ballastWords ?? LARGE_BALLAST_WORDS;
  }

  /**
   * Returns a copy of a byte range, which the receiver owns. `source` must not be a Buffer, whose `slice` returns a
   * view.
   */
  copyOf(source: Uint8Array, start: number, length: number): Uint8Array {
    if (INVARIANTS) assert(!Buffer.isBuffer(source), 'value memory: slice copies');
    if (length > HEAP_VALUE_MAX) {
      this.#pace(length);
      if (prefersBulk(source, start, length)) return detach(source, start, length);
      const end = start + length;
      return length < VALUE_LARGE ? source.slice(start, end) : new Uint8Array(source.subarray(start, end));
    }
    if (length > LOOP_BYTES_MAX) return source.slice(start, start + length);
    const copy = new Uint8Array(length);
    for (let i = 0; i < length; i++) copy[i] = source[start + i] as number;
    return copy;
  }

  /** Returns zeroed memory that the caller owns. */
  fresh(length: number): Uint8Array {
    if (length > HEAP_VALUE_MAX) this.#pace(length);
    return new Uint8Array(length);
  }

  /** Returns memory with arbitrary content. The caller must overwrite all of it before it is exposed. */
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

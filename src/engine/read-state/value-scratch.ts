/** A buffer that holds one value at a time, so that a point read can copy a value without allocating. */

import { copyBytes, copyThroughViews, detach, EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { viewOf } from '../../base/bytes/codec.js';
import { KIB } from '../../base/limits.js';
import type { LookupResult } from '../iterators/lookup-result.js';

const BYTES_MIN = 4 * KIB;
/** A longer value gets memory of its own, so that one large read does not enlarge the buffer for good. */
const BYTES_MAX = 256 * KIB;
/** Up to this length, copying through DataViews is faster than `set`. */
const SHORT_BYTES_MAX = 200;

export class ValueScratch {
  #bytes = EMPTY_BYTES;
  #view: DataView;
  /** The array that `arrayOf` returned last. It serves again for a value of the same length. */
  #array: Uint8Array;

  constructor() {
    this.#view = viewOf(this.#bytes);
    this.#array = this.#bytes;
  }

  /**
   * Copies the value of `entry` over the previous value, and points `entry` at the copy. An owned value stays where it
   * is.
   */
  hold(entry: LookupResult): void {
    const { bytes, view, start, length } = entry;
    if (entry.isOwned || bytes === this.#bytes) return;
    if (length === 0 || length > BYTES_MAX) {
      entry.setValue(detach(bytes, start, length), 0, length, true);
      return;
    }
    // A buffer that the application has transferred to another thread has length 0, and is replaced here too.
    if (length > this.#bytes.length) this.#grow(length);
    if (view !== undefined && length <= SHORT_BYTES_MAX) copyThroughViews(view, start, this.#view, 0, length);
    else copyBytes(bytes, start, this.#bytes, 0, length);
    entry.setValue(this.#bytes, 0, length, false);
    entry.view = this.#view;
  }

  /**
   * Like `hold`, but returns the value as an array of its own length. The array starts at offset 0, so any typed array
   * can view it.
   */
  arrayOf(entry: LookupResult): Uint8Array {
    this.hold(entry);
    if (entry.isOwned) return entry.bytes;
    if (this.#array.length !== entry.length) this.#array = new Uint8Array(this.#view.buffer, 0, entry.length);
    return this.#array;
  }

  #grow(length: number): void {
    this.#bytes = new Uint8Array(Math.min(BYTES_MAX, Math.max(BYTES_MIN, 2 * length)));
    this.#view = viewOf(this.#bytes);
    this.#array = this.#bytes;
  }
}

/**
 * Converts the value of a single write to bytes. A string is encoded into reused memory, which saves a pass over it and
 * an allocation.
 */

import { valueBytes } from '../../base/arguments/checks.js';
import type { Value } from '../../base/arguments/types.js';
import { bufferOver } from '../../base/bytes/bytes.js';
import { KIB } from '../../base/limits.js';
import { requireUtf8, UTF8_BYTES_MAX } from '../../base/text/utf8.js';

/** A longer string gets memory of its own, so that the buffer never exceeds 768 KiB. */
export const REUSED_CHARS_MAX = 256 * KIB;

export class ValueBuffer {
  #memory = new ArrayBuffer(0);
  #bytes: Buffer = Buffer.from(this.#memory);

  /** Like `valueBytes`, but the result is valid only until the next call. @throws TypeError, RangeError */
  encode(value: Value): Uint8Array {
    if (typeof value !== 'string' || value.length > REUSED_CHARS_MAX) return valueBytes(value);
    requireUtf8(value, 'value');
    // `write` would silently truncate a string that does not fit.
    if (UTF8_BYTES_MAX * value.length > this.#bytes.length) {
      this.#memory = new ArrayBuffer(UTF8_BYTES_MAX * Math.min(2 * value.length, REUSED_CHARS_MAX));
      this.#bytes = Buffer.from(this.#memory);
    }
    return bufferOver(this.#memory, 0, this.#bytes.write(value));
  }
}

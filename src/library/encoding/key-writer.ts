/** A growable buffer for encoding an ordered key. It throws as soon as the key exceeds the maximum key length. */

import { KEY_BYTES_MAX } from '../../base/limits.js';

const BYTES_FIRST = 64;

export class KeyWriter {
  #bytes: Buffer = Buffer.allocUnsafe(BYTES_FIRST);
  #length = 0;

  /** @throws RangeError */
  byte(value: number): void {
    if (this.#length === this.#bytes.length) this.#grow();
    this.#bytes[this.#length++] = value;
  }

  /** The key so far is `bytes[0, length)`. */
  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get length(): number {
    return this.#length;
  }

  /** Makes room for `count` more bytes, which the caller writes into the result from `length` on. @throws RangeError */
  reserve(count: number): Uint8Array {
    while (this.#length + count > this.#bytes.length) this.#grow();
    return this.#bytes;
  }

  /** Makes the key end after `length` bytes, which must all have been written. */
  endAt(length: number): void {
    this.#length = length;
  }

  /** Returns the encoded key. The writer must not be used afterwards. */
  end(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  #grow(): void {
    if (this.#bytes.length >= KEY_BYTES_MAX) {
      throw new RangeError(`it has more than ${KEY_BYTES_MAX} bytes`);
    }
    const grown = Buffer.allocUnsafe(Math.min(4 * this.#bytes.length, KEY_BYTES_MAX));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

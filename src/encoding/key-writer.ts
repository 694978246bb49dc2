/** A growable buffer for encoding an ordered key. It throws as soon as the key exceeds the maximum key length. */
import { KEY_BYTES_MAX } from '../base/limits.js';

const BYTES_FIRST = 64;

export class KeyWriter {
  #bytes: Buffer = Buffer.allocUnsafe(BYTES_FIRST);
  #length = 0;

  /** @throws RangeError */
  byte(value: number): void {
    if (this.#length === this.#bytes.length) this.#grow();
    this.#bytes[this.#length++] = value;
  }

  /** Returns the encoded key. The writer must not be used afterwards. */
  end(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  #grow(): void {
    if (this.#length >= KEY_BYTES_MAX) {
      throw new RangeError(`it has more than ${KEY_BYTES_MAX} bytes`);
    }
    const grown = Buffer.allocUnsafe(Math.min(4 * this.#length, KEY_BYTES_MAX));
    grown.set(this.#bytes);
    this.#bytes = grown;
  }
}

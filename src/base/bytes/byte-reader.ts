/**
 * Decodes the fields that byte-writer.ts writes, from untrusted input. It never throws, and never allocates for a length beyond
 * the input. At the first truncated field `ok` becomes false and stays false; that read returns zero or an empty array.
 */
import { EMPTY_BYTES } from './bytes.js';
import { VarintReader } from './codec.js';

export class ByteReader extends VarintReader {
  u8(): number {
    if (this.at >= this.end) {
      this.ok = false;
      return 0;
    }
    return this.bytes[this.at++] as number;
  }

  /** Returns a view of the next `length` bytes, without copying. */
  raw(length: number): Uint8Array {
    if (length > this.end - this.at) {
      this.ok = false;
      return EMPTY_BYTES;
    }
    const start = this.at;
    this.at += length;
    return this.bytes.subarray(start, this.at);
  }

  sized(): Uint8Array {
    return this.raw(this.read());
  }

  optional(): Uint8Array | undefined {
    const length = this.read();
    return length === 0 ? undefined : this.raw(length - 1);
  }

  /** True if the whole input was consumed without an error. */
  get isDone(): boolean {
    return this.ok && this.at === this.end;
  }
}

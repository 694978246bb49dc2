/** A growable buffer to which fields are appended; byte-reader.ts decodes them. Varints are those of codec.ts. */

import { putVarint } from './codec.js';

/** The maximum length of a varint below 2^53. */
const VARINT_BYTES_MAX = 8;

export class ByteWriter {
  bytes: Uint8Array;
  length = 0;

  /** `memory` is the first buffer, or its size. */
  constructor(memory: Uint8Array | number = 256) {
    this.bytes = typeof memory === 'number' ? new Uint8Array(memory) : memory;
  }

  /** Truncates the content to `length` and keeps the buffer. */
  reset(length = 0): void {
    this.length = length;
  }

  u8(value: number): void {
    this.reserve(1);
    this.bytes[this.length++] = value;
  }

  /** Requires 0 <= value < 2^53. */
  varint(value: number): void {
    this.reserve(VARINT_BYTES_MAX);
    this.length = putVarint(this.bytes, this.length, value);
  }

  raw(source: Uint8Array): void {
    this.reserve(source.length);
    this.bytes.set(source, this.length);
    this.length += source.length;
  }

  /** Length and bytes. */
  sized(source: Uint8Array): void {
    this.varint(source.length);
    this.raw(source);
  }

  /**
   * Like `sized`. A subclass that checksums its output can use the given CRC-32 of `source` instead of reading
   * `source`.
   */
  summed(source: Uint8Array, _crc32: number): void {
    this.sized(source);
  }

  /** Length plus one and bytes; 0 for undefined. */
  optional(source: Uint8Array | undefined): void {
    if (source === undefined) {
      this.u8(0);
      return;
    }
    this.varint(source.length + 1);
    this.raw(source);
  }

  bool(value: boolean): void {
    this.u8(value ? 1 : 0);
  }

  text(value: string): void {
    this.sized(Buffer.from(value, 'utf8'));
  }

  /** Writes a clock reading in milliseconds, rounded down to a microsecond. It may be negative. */
  clock(ms: number): void {
    const thousandths = Math.floor(ms * 1000);
    this.varint(thousandths >= 0 ? 2 * thousandths : -2 * thousandths - 1);
  }

  /** A private copy of what was written. */
  copy(): Uint8Array {
    return this.bytes.slice(0, this.length);
  }

  /** Ensures capacity for `more` additional bytes. */
  reserve(more: number): void {
    const needed = this.length + more;
    if (needed <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, 2 * this.bytes.length));
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
  }
}

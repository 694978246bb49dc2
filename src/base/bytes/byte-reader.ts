/**
 * Decodes the fields that byte-writer.ts writes, from untrusted input. It never throws, and never allocates for a
 * length beyond the input. At the first truncated or malformed field `ok` becomes false and stays false; that read
 * returns zero or an empty value.
 */

import { TextDecoder } from 'node:util';
import { bufferOver, EMPTY_BYTES } from './bytes.js';
import { VarintReader } from './codec.js';

/**
 * All readers share one decoder, because each decoder holds a native object, which is slow to create and to collect.
 */
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export class ByteReader extends VarintReader {
  /** Caches `bytes.buffer` from the first call of `raw` until the next `reset`. */
  #memory: ArrayBufferLike | undefined = undefined;

  override reset(bytes: Uint8Array, at: number, end: number): void {
    super.reset(bytes, at, end);
    this.#memory = undefined;
  }

  u8(): number {
    if (this.at >= this.end) {
      this.ok = false;
      return 0;
    }
    return this.bytes[this.at++] as number;
  }

  /** Returns a view of the next `length` bytes, without copying. */
  raw(length: number): Uint8Array {
    const { bytes } = this;
    if (length > Math.min(this.end, bytes.length) - this.at) {
      this.ok = false;
      return EMPTY_BYTES;
    }
    const start = this.at;
    this.at += length;
    // `subarray` would look up the memory of the input for every field, which costs more than creating the view.
    const memory = (this.#memory ??= bytes.buffer);
    const offset = bytes.byteOffset + start;
    return bytes instanceof Buffer ? bufferOver(memory, offset, length) : new Uint8Array(memory, offset, length);
  }

  sized(): Uint8Array {
    return this.raw(this.read());
  }

  optional(): Uint8Array | undefined {
    const length = this.read();
    return length === 0 ? undefined : this.raw(length - 1);
  }

  bool(): boolean {
    const value = this.u8();
    if (value > 1) this.ok = false;
    return value === 1;
  }

  text(): string {
    const length = this.read();
    if (length === 0) return '';
    try {
      return UTF8.decode(this.raw(length));
    } catch {
      this.ok = false;
      return '';
    }
  }

  /** Reads a clock reading in milliseconds. */
  clock(): number {
    const value = this.read();
    return (value % 2 === 0 ? value / 2 : -(value + 1) / 2) / 1000;
  }

  /** Returns the item of `names` at `index`, which by default is the next byte. */
  oneOf<T>(names: readonly T[], index: number = this.u8()): T {
    const value = names[index];
    if (value === undefined) this.ok = false;
    return value ?? (names[0] as T);
  }

  /** Reads the length of a list. Returns 0 if the input cannot have that many items. */
  listLength(): number {
    const length = this.read();
    // Each item takes at least one byte.
    if (length > this.end - this.at) this.ok = false;
    return this.ok ? length : 0;
  }

  /** Reads a length and that many items. It stops early if the input ends. */
  list<T>(item: (reader: this) => T): T[] {
    const items: T[] = [];
    const length = this.listLength();
    while (items.length < length && this.ok) items.push(item(this));
    return items;
  }

  /** True if the whole input was consumed without an error. */
  get isDone(): boolean {
    return this.ok && this.at === this.end;
  }
}

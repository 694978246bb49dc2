/**
 * Encodes messages into frames (docs/internals/formats/rpc.md). Small fields are copied into one reused buffer. Large
 * values are sent by reference, and must not change until they have been written.
 *
 *   writer.begin(KIND_PING); writer.varint(7); writer.end();   any number of messages
 *   const pieces = writer.take();                              frames; valid until the next begin()
 */

import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { copyBytes } from '../../../base/bytes/bytes.js';
import { writeU32 } from '../../../base/bytes/codec.js';
import { crc32, crc32Of, crc32OfSums } from '../../../base/bytes/crc32.js';
import { KIB } from '../../../base/limits.js';
import { FRAME_BYTES_FULL, FRAME_HEADER_BYTES } from '../format.js';

/**
 * Values of this size or more are sent by reference. Below it, a copy is cheaper than another buffer in the socket
 * write.
 */
const REFERENCE_BYTES_MIN = 16 * KIB;
/** A buffer that has grown beyond this size is released after use. */
const KEPT_BYTES_MAX = 1024 * KIB;
const FIRST_BYTES = 64 * KIB;

/** A value that is sent by reference. */
interface Outside {
  readonly source: Uint8Array;
  /** The value is inserted before the byte at this offset of the buffer. */
  readonly cut: number;
  /** The CRC-32 of the value, if the caller knew it. */
  readonly known: number | undefined;
}

export class FrameWriter extends ByteWriter {
  readonly #outside: Outside[] = [];
  #outsideBytes = 0;
  /** The offset of the open frame, or -1 if there is none. */
  #frameAt = -1;
  #frameOutside = 0;
  #frameOutsideBytes = 0;
  #messageAt = 0;
  #messageOutsideBytes = 0;

  constructor(capacity = FIRST_BYTES) {
    super(capacity);
  }

  get isEmpty(): boolean {
    return this.length === 0;
  }

  /** The size of what `take` would return. */
  get pendingBytes(): number {
    return this.length + this.#outsideBytes;
  }

  begin(kind: number): void {
    if (this.#frameAt >= 0 && this.#frameBytes() >= FRAME_BYTES_FULL) this.#endFrame();
    if (this.#frameAt < 0) {
      this.#frameAt = this.length;
      this.#frameOutside = this.#outside.length;
      this.#frameOutsideBytes = this.#outsideBytes;
      this.reserve(FRAME_HEADER_BYTES);
      this.length += FRAME_HEADER_BYTES;
    }
    this.#messageAt = this.length;
    this.#messageOutsideBytes = this.#outsideBytes;
    this.reserve(5);
    this.length += 4;
    this.bytes[this.length++] = kind;
  }

  end(): void {
    const inside = this.length - this.#messageAt - 4;
    const outside = this.#outsideBytes - this.#messageOutsideBytes;
    writeU32(this.bytes, this.#messageAt, inside + outside);
  }

  override summed(source: Uint8Array, known: number): void {
    this.varint(source.length);
    this.raw(source, known);
  }

  override raw(source: Uint8Array, known?: number): void {
    const { length } = source;
    if (length < REFERENCE_BYTES_MIN) {
      this.reserve(length);
      copyBytes(source, 0, this.bytes, this.length, length);
      this.length += length;
      return;
    }
    this.#outside.push({ source, cut: this.length, known });
    this.#outsideBytes += length;
  }

  /** Ends the open frame, and returns everything since the previous call as buffers to send in order. */
  take(): Uint8Array[] {
    if (this.#frameAt >= 0) this.#endFrame();
    const pieces: Uint8Array[] = [];
    let start = 0;
    for (const { source, cut } of this.#outside) {
      if (cut > start) pieces.push(this.bytes.subarray(start, cut));
      pieces.push(source);
      start = cut;
    }
    if (this.length > start) pieces.push(this.bytes.subarray(start, this.length));
    this.#outside.length = 0;
    this.#outsideBytes = 0;
    this.length = 0;
    return pieces;
  }

  /** Switches to a new buffer, because the socket still holds the one that `take` returned. */
  giveUpBuffer(): void {
    this.bytes = new Uint8Array(FIRST_BYTES);
  }

  /** Releases the buffer if a large message has made it grow. */
  shrink(): void {
    if (this.bytes.length > KEPT_BYTES_MAX) this.giveUpBuffer();
  }

  #frameBytes(): number {
    return this.length - this.#frameAt + this.#outsideBytes - this.#frameOutsideBytes;
  }

  #endFrame(): void {
    const at = this.#frameAt;
    const first = at + FRAME_HEADER_BYTES;
    let [sum, start] = [0, first];
    for (let i = this.#frameOutside; i < this.#outside.length; i++) {
      const { source, cut, known } = this.#outside[i] as Outside;
      sum = crc32(this.bytes, start, cut - start, sum);
      sum = known === undefined ? crc32Of(source, sum) : crc32OfSums(sum, known, source.length);
      start = cut;
    }
    sum = crc32(this.bytes, start, this.length - start, sum);
    writeU32(this.bytes, at, this.#frameBytes() - FRAME_HEADER_BYTES);
    writeU32(this.bytes, at + 4, sum);
    this.#frameAt = -1;
  }
}

/**
 * Splits incoming bytes into frames, and verifies their length and checksum. A frame that is complete within one chunk
 * of input is read in place. Any other frame is assembled in its own buffer, which grows as data arrives, so a forged
 * length allocates at most FIRST_BYTES, or 16 times what has arrived.
 *
 *   frames.add(bytes);
 *   while (frames.next()) ... frames.bytes, from frames.start to frames.end
 */

import { KIB } from '../limits.js';
import { EMPTY_BYTES } from './bytes.js';
import { readU32 } from './codec.js';
import { crc32 } from './crc32.js';

/** A frame header holds the length and the CRC-32 of the frame's content, each as a u32. */
export const FRAME_HEADER_BYTES = 8;
const FIRST_BYTES = 256 * KIB;
const TRUSTED_SHARE = 1 / 16;

export class FrameReader {
  /**
   * The buffer of the current frame. It is never reused, because decoded keys, values and Raft entries are views of it.
   * The cache of the Raft log and the proposals of a leader keep those views long after the frame has been handled.
   */
  bytes = EMPTY_BYTES;
  start = 0;
  end = 0;
  /** The frame size limit. It is raised after the handshake. */
  bytesMax: number;
  #input = EMPTY_BYTES;
  #at = 0;
  /** The buffer of an incomplete frame. Its first #heldBytes bytes are filled, including the header. */
  #held = EMPTY_BYTES;
  #heldBytes = 0;
  readonly #bytesMin: number;
  readonly #hasChecksums: boolean;
  readonly #violation: (reason: string) => Error;

  /**
   * `violation` creates the error for a malformed frame. Without `hasChecksums`, the checksum of each frame must be 0.
   */
  constructor(bytesMin: number, bytesMax: number, violation: (reason: string) => Error, hasChecksums = true) {
    this.#hasChecksums = hasChecksums;
    this.#bytesMin = bytesMin;
    this.bytesMax = bytesMax;
    this.#violation = violation;
  }

  /** The memory that an incomplete frame takes. */
  get heldBytes(): number {
    return this.#held.length;
  }

  /**
   * True if the next chunk, which is the first `length` bytes of `buffer`, contains no whole frame. Only a whole frame
   * is read in place, so the reader copies all of such a chunk, and the caller may reuse its memory once `next` has
   * returned false.
   */
  onlyCopies(buffer: Uint8Array, length: number): boolean {
    const heldBytes = this.#heldBytes;
    if (heldBytes > 0 && heldBytes < FRAME_HEADER_BYTES) return false;
    const nextFrameAt = heldBytes === 0 ? 0 : FRAME_HEADER_BYTES + readU32(this.#held, 0) - heldBytes;
    const left = length - nextFrameAt;
    return left < FRAME_HEADER_BYTES || left < FRAME_HEADER_BYTES + readU32(buffer, nextFrameAt);
  }

  /** Supplies the next chunk of input. Requires that `next` has returned false. */
  add(input: Uint8Array): void {
    this.#input = input;
    this.#at = 0;
  }

  /** Advances to the next frame. Returns false if no complete frame is left. @throws the error of `violation` */
  next(): boolean {
    const isWhole = this.#heldBytes > 0 ? this.#nextHeld() : this.#nextOfInput();
    if (isWhole) return true;
    // Releases the input and the last frame, so that an idle connection holds no buffer.
    this.#input = EMPTY_BYTES;
    this.bytes = EMPTY_BYTES;
    return false;
  }

  #nextOfInput(): boolean {
    const left = this.#input.length - this.#at;
    if (left >= FRAME_HEADER_BYTES) {
      const total = this.#totalOf(this.#input, this.#at);
      if (left >= total) {
        this.#show(this.#input, this.#at, total);
        this.#at += total;
        return true;
      }
      this.#grow(total);
    }
    if (left > 0) this.#hold(left);
    return false;
  }

  #nextHeld(): boolean {
    if (this.#heldBytes < FRAME_HEADER_BYTES) this.#holdUpTo(FRAME_HEADER_BYTES);
    if (this.#heldBytes < FRAME_HEADER_BYTES) return false;
    const total = this.#totalOf(this.#held, 0);
    this.#holdUpTo(total);
    if (this.#heldBytes < total) return false;
    const frame = this.#held;
    this.#held = EMPTY_BYTES;
    this.#heldBytes = 0;
    this.#show(frame, 0, total);
    return true;
  }

  #holdUpTo(total: number): void {
    const count = Math.min(total - this.#heldBytes, this.#input.length - this.#at);
    if (this.#heldBytes + count > this.#held.length) this.#grow(total);
    this.#hold(count);
  }

  #hold(count: number): void {
    if (this.#held.length === 0) this.#grow(FRAME_HEADER_BYTES);
    this.#held.set(this.#input.subarray(this.#at, this.#at + count), this.#heldBytes);
    this.#heldBytes += count;
    this.#at += count;
  }

  /**
   * Grows the buffer to twice the data that has arrived, or to the size of the frame once a share of it has arrived.
   * Doubling to the end would allocate up to three times the frame, and such garbage makes V8 collect its whole heap.
   */
  #grow(total: number): void {
    const arrived = this.#heldBytes + this.#input.length - this.#at;
    const length = arrived >= TRUSTED_SHARE * total ? total : Math.max(FIRST_BYTES, 2 * arrived);
    const grown = Buffer.allocUnsafeSlow(Math.min(total, length));
    grown.set(this.#held.subarray(0, this.#heldBytes));
    this.#held = grown;
  }

  #totalOf(bytes: Uint8Array, at: number): number {
    const length = readU32(bytes, at);
    if (length < this.#bytesMin) throw this.#violation('a frame without a message');
    if (length > this.bytesMax) throw this.#violation('a frame that is too long');
    return FRAME_HEADER_BYTES + length;
  }

  #show(bytes: Uint8Array, at: number, total: number): void {
    this.bytes = bytes;
    this.start = at + FRAME_HEADER_BYTES;
    this.end = at + total;
    const sum = this.#hasChecksums ? crc32(bytes, this.start, this.end - this.start) : 0;
    if (sum !== readU32(bytes, at + 4)) throw this.#violation('a frame with a wrong checksum');
  }
}

/**
 * Short-lived byte arrays, cut from larger pieces of memory. An ArrayBuffer of its own would cost each of them over a
 * microsecond. Buffer.allocUnsafe has a pool too, but checks its argument and takes new memory every 8 KiB. An array
 * keeps its whole piece alive, so a caller must copy what it keeps for long.
 */

import { assert } from '../assert.js';
import { KIB } from '../limits.js';
import { bufferOver, copyBytes } from './bytes.js';

const PIECE_BYTES = 32 * KIB;
/** Longer arrays get memory of their own. */
export const POOLED_BYTES_MAX = 4 * KIB;
/** Reading the `buffer` property of an array costs as much as copying this many bytes. */
const COPIED_BYTES_MAX = 128;

// eslint-disable-next-line no-restricted-syntax -- one pool for the thread, as that of Buffer: no result depends on it
let piece: ArrayBufferLike = new ArrayBuffer(0);
// eslint-disable-next-line no-restricted-syntax -- as above
let pieceBytes: Uint8Array = new Uint8Array(piece);
// eslint-disable-next-line no-restricted-syntax -- as above
let left = 0;

/** Not zeroed: the caller fills all of it. */
export function pooledBytes(length: number): Buffer {
  if (length > POOLED_BYTES_MAX) return Buffer.allocUnsafeSlow(length);
  take(length);
  return bufferOver(piece, left, length);
}

/** Like `pooledBytes`, but the result is no Buffer, so its method `slice` copies. */
export function pooledArray(length: number): Uint8Array {
  if (length > POOLED_BYTES_MAX) return new Uint8Array(length);
  take(length);
  return new Uint8Array(piece, left, length);
}

function take(length: number): void {
  // Otherwise memory that is in use would be given out again.
  assert(length >= 0 && length <= PIECE_BYTES, 'pool: bad length');
  if (length > left) {
    pieceBytes = Buffer.allocUnsafeSlow(PIECE_BYTES);
    piece = pieceBytes.buffer;
    left = PIECE_BYTES;
  }
  left -= length;
}

/**
 * Returns a pooled array of `length` bytes in which the bytes of `source` from offset `from` on are placed at offset
 * `to`. The caller fills the gaps. Both the source and `length` must be at most 32 KiB.
 */
export function pooledShifted(source: Uint8Array, from: number, to: number, length: number): Buffer {
  take(Math.max(source.length, length));
  pieceBytes.set(source, left);
  if (from !== to) {
    const moved = Math.min(source.length - from, length - to);
    pieceBytes.copyWithin(left + to, left + from, left + from + moved);
  }
  return bufferOver(piece, left, length);
}

export function pooledCopy(source: Uint8Array, start: number, length: number): Buffer {
  const copy = pooledBytes(length);
  copyBytes(source, start, copy, 0, length);
  return copy;
}

/** Returns a copy or a view, whichever is cheaper. Use it only for bytes that are never modified. */
export function pooledPart(bytes: Uint8Array, start: number, length: number): Buffer {
  assert(start >= 0 && length >= 0 && start + length <= bytes.length, 'pool: bad part');
  if (length > COPIED_BYTES_MAX) return bufferOver(bytes.buffer, bytes.byteOffset + start, length);
  if (bytes.length > Math.min(left, COPIED_BYTES_MAX)) return pooledCopy(bytes, start, length);
  // To copy the whole array is faster than to copy a part. What comes before the part stays free.
  pieceBytes.set(bytes, left - bytes.length);
  left -= bytes.length - start;
  return bufferOver(piece, left, length);
}

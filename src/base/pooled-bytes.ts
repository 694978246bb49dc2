/**
 * Short-lived byte arrays, cut from larger pieces of memory. Buffer.allocUnsafe does the same, but checks its argument and
 * takes new memory every 8 KiB. An array keeps its whole piece alive: copy what is kept for long.
 */
import { bufferOver, copyBytes } from './bytes.js';
import { KIB } from './limits.js';

const PIECE_BYTES = 32 * KIB;
/** Longer arrays get memory of their own. */
const POOLED_BYTES_MAX = 4 * KIB;
/** To ask an array for its memory takes as long as to copy this much. */
const COPIED_BYTES_MAX = 64;

// eslint-disable-next-line no-restricted-syntax -- one pool for the thread, as that of Buffer: no result depends on it
let piece: ArrayBufferLike = new ArrayBuffer(0);
// eslint-disable-next-line no-restricted-syntax -- as above
let left = 0;

/** Not zeroed: the caller fills all of it. */
export function pooledBytes(length: number): Buffer {
  if (length > POOLED_BYTES_MAX) return Buffer.allocUnsafeSlow(length);
  if (length > left) {
    piece = Buffer.allocUnsafeSlow(PIECE_BYTES).buffer;
    left = PIECE_BYTES;
  }
  left -= length;
  return bufferOver(piece, left, length);
}

export function pooledCopy(source: Uint8Array, start: number, length: number): Buffer {
  const copy = pooledBytes(length);
  copyBytes(source, start, copy, 0, length);
  return copy;
}

/** A copy or a view, whichever is cheaper: for bytes that nobody alters. */
export function pooledPart(bytes: Uint8Array, start: number, length: number): Buffer {
  if (length <= COPIED_BYTES_MAX) return pooledCopy(bytes, start, length);
  return bufferOver(bytes.buffer, bytes.byteOffset + start, length);
}

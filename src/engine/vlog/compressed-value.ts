/**
 * The stored form of a compressed value (docs/internals/formats/vlog.md). The value is cut into pieces of PIECE_BYTES,
 * which are compressed separately, so that a value of any size passes through the fixed memory of the WebAssembly
 * module.
 *
 *   stored value = value length u32 | piece+
 *   piece        = stored length u32 | an LZ4 block, or the bytes themselves if the stored length equals the length of
 *                the piece
 */

import { copyBytes } from '../../base/bytes/bytes.js';
import { readU32, writeU32 } from '../../base/bytes/codec.js';
import { KIB, VALUE_BYTES_MAX } from '../../base/limits.js';
import { compressedBytesMax } from '../compression/compression-backoff.js';
import { compressLz4, decompressLz4 } from '../compression/lz4.js';

const PIECE_BYTES = 256 * KIB; // on disk, frozen
const LENGTH_BYTES = 4; // on disk, frozen
/** One byte of an LZ4 block stands for at most this many bytes. */
const RATIO_MAX = 255;

/** A shorter value is never compressed, because the lengths in the record and in the pointer would eat up the gain. */
export const COMPRESSED_VALUE_BYTES_MIN = 128;

/**
 * Writes the stored form of a value to `target`, which must have room for `length` bytes. Returns its length, or 0 if
 * it does not save an eighth. A value whose first piece does not shrink is given up at once.
 */
export function compressValue(
  value: Uint8Array,
  start: number,
  length: number,
  target: Uint8Array,
  targetStart: number,
): number {
  const limit = targetStart + compressedBytesMax(length);
  let at = writeU32(target, targetStart, length);
  for (let done = 0; done < length; done += PIECE_BYTES) {
    const piece = Math.min(PIECE_BYTES, length - done);
    const from = start + done;
    const to = at + LENGTH_BYTES;
    if (to >= limit) return 0;
    let stored = compressLz4(value, from, piece, target, to, Math.min(piece - 1, limit - to));
    if (stored === 0) {
      if (done === 0 || to + piece > limit) return 0;
      copyBytes(value, from, target, to, piece);
      stored = piece;
    }
    at = writeU32(target, at, stored) + stored;
  }
  return at - targetStart;
}

/**
 * Returns the length of the value in a stored form, or -1 if the stored form cannot hold a value of the length that it
 * claims.
 */
export function compressedValueLength(bytes: Uint8Array, start: number, length: number): number {
  if (length <= 2 * LENGTH_BYTES) return -1;
  const valueLength = readU32(bytes, start);
  return valueLength <= Math.min(VALUE_BYTES_MAX, RATIO_MAX * length) ? valueLength : -1;
}

/**
 * Restores a value to the start of `target`, which must have room for its `compressedValueLength`. Returns false if the
 * stored form is malformed.
 */
export function decompressValue(bytes: Uint8Array, start: number, length: number, target: Uint8Array): boolean {
  const end = start + length;
  const valueLength = readU32(bytes, start);
  let at = start + LENGTH_BYTES;
  for (let done = 0; done < valueLength; done += PIECE_BYTES) {
    const piece = Math.min(PIECE_BYTES, valueLength - done);
    if (at + LENGTH_BYTES > end) return false;
    const stored = readU32(bytes, at);
    at += LENGTH_BYTES;
    if (stored > end - at) return false;
    if (stored === piece) copyBytes(bytes, at, target, done, piece);
    else if (!decompressLz4(bytes, at, stored, target, done, piece)) return false;
    at += stored;
  }
  return at === end;
}

/**
 * Value pointer: where a separated value lives. Stored as the value of an entry of kind VALUE_POINTER.
 * Life of a segment: docs/internals/formats/vlog.md.
 *
 *   offset  size  field   (little-endian)
 *        0     4  fileId  value-log file number
 *        4     4  start   byte offset of the record in that file, below 4 GiB
 *        8     4  length  bytes of the whole record, header and checksum included
 *       12     4  raw     only for a compressed record: the length that the record would have without compression
 *
 * Invariant: a pointer reachable from the current version never names a dropped file.
 */

import { readU32, writeU32 } from '../base/bytes/codec.js';

export const VALUE_POINTER_SIZE = 12; // on disk, frozen
/** The pointer of a compressed record. Its last field gives the length of the value without a read of the record. */
export const COMPRESSED_POINTER_SIZE = 16; // on disk, frozen

/** Writes a pointer at `at`; returns the offset after it. Requires VALUE_POINTER_SIZE free bytes. */
export function encodeValuePointer(
  target: Uint8Array,
  at: number,
  fileNumber: number,
  start: number,
  length: number,
): number {
  at = writeU32(target, at, fileNumber);
  at = writeU32(target, at, start);
  return writeU32(target, at, length);
}

export function pointerFileNumber(bytes: Uint8Array, at: number): number {
  return readU32(bytes, at);
}

export function pointerStart(bytes: Uint8Array, at: number): number {
  return readU32(bytes, at + 4);
}

/** The length of the record in its file. */
export function pointerLength(bytes: Uint8Array, at: number): number {
  return readU32(bytes, at + 8);
}

/**
 * The length of the record without compression: its header, its key and the value that a read returns. `size` is that
 * of the pointer.
 */
export function pointerRawLength(bytes: Uint8Array, at: number, size: number): number {
  return readU32(bytes, at + (size === COMPRESSED_POINTER_SIZE ? 12 : 8));
}

/**
 * The sync trailer says that a log is durable up to its end. Each record says how much was durable before it, so
 * without a trailer nothing would prove the last sync. The trailer follows the last record, and the next record
 * overwrites it. See "Sync trailer" in docs/internals/formats/record-log.md.
 *
 *   offset size field
 *        0    4 magic           SYNC
 *        4    4 syncedThrough   the offset of the trailer itself
 *        8    4 crc             crc32(bytes 0..8, tag of the file)
 *
 * The trailer is no record: it takes no place in the chain, and no position in the log ever includes it. It is shorter
 * than a record header, so any reader, including one that sees it while it is being overwritten, may take it for an
 * incomplete record and ignore it.
 *
 * An encrypted log stores its trailer unencrypted, because the trailer and the next record must not share a key stream.
 */

import { readU32, writeU32 } from '../bytes/codec.js';
import { crc32 } from '../bytes/crc32.js';

export const SYNC_TRAILER_BYTES = 12; // on disk, frozen
/** "SYNC" as a little-endian integer; on disk, frozen. */
const MAGIC = 0x434e5953;

/** Returns the trailer for the file offset `at` of the log with this tag. */
export function encodeSyncTrailer(at: number, tag: number): Uint8Array {
  const trailer = new Uint8Array(SYNC_TRAILER_BYTES);
  writeU32(trailer, 0, MAGIC);
  writeU32(trailer, 4, at);
  writeU32(trailer, 8, crc32(trailer, 0, 8, tag));
  return trailer;
}

/** A whole log in `bytes[0, limit)`. A RecordScanner over a whole file is one. */
export interface LogBytes {
  readonly bytes: Uint8Array;
  readonly limit: number;
  readonly tag: number;
}

/** True if the log has a trailer at offset `at`, or at least the first `length` bytes of one. */
export function hasSyncTrailer(log: LogBytes, at: number, length = SYNC_TRAILER_BYTES): boolean {
  const { bytes, limit, tag } = log;
  if (at + length > limit) return false;
  return encodeSyncTrailer(at, tag).every((byte, i) => i >= length || byte === bytes[at + i]);
}

/**
 * Returns where the magic and the offset of whole trailers lie in the stored bytes of an encrypted log, which begin at
 * `origin`.
 */
export function findSyncTrailers(stored: Uint8Array, origin: number): number[] {
  const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length);
  const found: number[] = [];
  for (let at = bytes.indexOf('SYNC'); at >= 0; at = bytes.indexOf('SYNC', at + 1)) {
    const isWhole = at + SYNC_TRAILER_BYTES <= bytes.length;
    if (isWhole && readU32(bytes, at + 4) === origin + at) found.push(at);
  }
  return found;
}

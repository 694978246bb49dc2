/**
 * Checksums of file contents, selected by the type byte in the file header. New files use XXH64 (xxh64.ts), which takes
 * at most half the time of CRC-32 (`npm run bench:micro -- checksum`); every block read and every record write pays
 * this cost. File headers, and files written by older builds, use CRC-32 (crc32.ts).
 *
 * The seed binds data to its position: it chains log records, and ties a block to its offset.
 */

import { CHECKSUM_CRC32, crc32, crc32Of } from './crc32.js';
import { hasFastXxh64, xxh64, xxh64OfParts } from './xxh64.js';

/** Checksum-type byte in file headers: the low 32 bits of XXH64, seeded with 32 bits. */
export const CHECKSUM_XXH64 = 2;

/** Returns the checksum type for a new file. */
export function newChecksumType(): number {
  return hasFastXxh64() ? CHECKSUM_XXH64 : CHECKSUM_CRC32;
}

/** The types this build reads, for errors. */
export const CHECKSUM_TYPES = `${CHECKSUM_CRC32}, ${CHECKSUM_XXH64}`;

export function isChecksumType(type: number): boolean {
  return type === CHECKSUM_CRC32 || type === CHECKSUM_XXH64;
}

/** Returns the name that the inspection commands print. Requires a known type. */
export function checksumName(type: number): 'crc32' | 'xxh64' {
  return type === CHECKSUM_XXH64 ? 'xxh64' : 'crc32';
}

/**
 * Checksum of a byte range, unsigned 32 bits. Requires a known type. `seed` is unsigned, too. See `xxh64` for `view`.
 */
export function checksum(
  type: number,
  bytes: Uint8Array,
  start: number,
  length: number,
  seed: number,
  view?: DataView,
): number {
  return type === CHECKSUM_XXH64 ? xxh64(bytes, start, length, seed, view) : crc32(bytes, start, length, seed);
}

/** `checksum` of `head` followed by `tail`. */
export function checksumOfParts(type: number, head: Uint8Array, tail: Uint8Array, seed: number): number {
  return type === CHECKSUM_XXH64 ? xxh64OfParts(head, tail, seed) : crc32Of(tail, crc32Of(head, seed));
}

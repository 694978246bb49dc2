/**
 * CRC-32 (IEEE polynomial), the checksum of file headers and of all data written before format version 3 (checksum.ts). Node
 * computes it natively at 2 to 4 GB/s, plus 0.2 us per call. To continue a checksum, pass the value so far as `seed`.
 */
import { crc32 as nativeCrc32 } from 'node:zlib';

/** Checksum-type byte in file headers. */
export const CHECKSUM_CRC32 = 1;

/** CRC-32 of a whole array, as an unsigned 32-bit number. `seed` is unsigned too. */
export function crc32Of(bytes: Uint8Array, seed = 0): number {
  return nativeCrc32(bytes, seed);
}

/** CRC-32 of a byte range. */
export function crc32(bytes: Uint8Array, start: number, length: number, seed = 0): number {
  if (start === 0 && length === bytes.length) return nativeCrc32(bytes, seed);
  return nativeCrc32(bytes.subarray(start, start + length), seed);
}

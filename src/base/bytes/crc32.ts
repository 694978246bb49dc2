/**
 * CRC-32 (IEEE polynomial), the checksum of file headers and of all data written before format version 3 (checksum.ts).
 * Node computes it natively at 2 to 4 GB/s, plus 0.2 us per call. To continue a checksum, pass the value so far as
 * `seed`.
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

/**
 * The generator polynomial without its highest term. As in a CRC, bit 31 is the coefficient of x^0, and bit 0 is that
 * of x^31.
 */
const POLYNOMIAL = 0xedb8_8320;
const X_TO_THE_8 = 0x0080_0000;

/**
 * Returns the CRC-32 of two consecutive parts from the CRC-32 of each, without reading them. Appending n bytes
 * multiplies the sum of the first part by x^(8n).
 */
export function crc32OfSums(first: number, second: number, secondLength: number): number {
  let shifted = first;
  for (let power = X_TO_THE_8, n = secondLength; n > 0; n = Math.floor(n / 2)) {
    if (n % 2 === 1) shifted = multiply(shifted, power);
    power = multiply(power, power);
  }
  return (shifted ^ second) >>> 0;
}

/** Multiplies two polynomials modulo the generator. */
function multiply(a: number, b: number): number {
  let product = 0;
  for (let rest = a | 0, term = b; rest !== 0; rest <<= 1) {
    if (rest < 0) product ^= term;
    term = (term >>> 1) ^ ((term & 1) === 0 ? 0 : POLYNOMIAL);
  }
  return product;
}

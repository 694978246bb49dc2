/**
 * The id of a key is a 53-bit hash of its row key, so the tables of the cache need not store names. The hash has no
 * random seed, because all gateways of a cluster should sample the same keys and thus agree on the size.
 */

const WORD = 2 ** 32;

/** Returns the id of the row key in bytes[start, start + length). */
export function keyId(bytes: Uint8Array, start = 0, length = bytes.length): number {
  let low = 0x811c9dc5;
  let high = length;
  for (let i = start; i < start + length; i++) {
    const byte = bytes[i] as number;
    low = Math.imul(low ^ byte, 0x01000193);
    high = Math.imul(high ^ byte ^ (high >>> 15), 0x5bd1e995);
  }
  return (mixed(high) >>> 11) * WORD + (mixed(low) >>> 0);
}

/** The upper 21 bits of an id. The lower 32 are `id >>> 0`. */
export function highBitsOf(id: number): number {
  return Math.floor(id / WORD);
}

/** Returns a number in [0, 1) that is fixed for an id and a salt, and independent of the numbers for other salts. */
export function fractionOf(id: number, salt: number): number {
  return (mixed(mixed(highBitsOf(id) ^ salt) ^ id) >>> 0) / WORD;
}

/** Spreads each bit of a word over all bits, as the finalizer of MurmurHash3 does. */
function mixed(word: number): number {
  const first = Math.imul(word ^ (word >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return second ^ (second >>> 16);
}

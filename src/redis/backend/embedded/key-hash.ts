/** Returns a 32-bit hash of a key, for in-memory hash tables. */
export function keyHash(key: Uint8Array, seed: number): number {
  return keyHashOfPart(key, 0, key.length, seed);
}

/** Returns the hash of the key in bytes[start, start + length). */
export function keyHashOfPart(
  bytes: Uint8Array,
  start: number,
  length: number,
  seed: number,
): number {
  let hash = seed ^ length;
  for (let i = start; i < start + length; i++) {
    hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 15), 0x85ebca6b);
  return hash ^ (hash >>> 13);
}

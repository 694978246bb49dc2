/** Seeded binary keys that begin with the bytes 255, 255, as the stored keys of collections do. */

import { Prng } from '../../src/base/prng.js';

/** Returns `count` such keys in key order. About one in 250 has the layout of a collection's key. */
export function markedHashes(count: number, seed = 1): Buffer[] {
  const random = new Prng(seed);
  const hashes = Array.from({ length: count }, () => {
    const hash = Buffer.alloc(20, 0xff);
    random.fill(hash.subarray(2));
    return hash;
  });
  return hashes.sort((a, b) => a.compare(b));
}

export const hexOf = (keys: Iterable<Uint8Array>): string[] =>
  Array.from(keys, (key) => Buffer.from(key).toString('hex'));

import { describe, expect, it } from 'vitest';
import { sharedPrefixLength } from '../../src/base/bytes/bytes.js';
import { Prng } from '../../src/base/prng.js';
import { hashEncodedKey, KeySequenceHasher } from '../../src/engine/key.js';

describe('KeySequenceHasher', () => {
  it('gives the stored hash of every key and prefix, while the keys grow and shrink', () => {
    const [random, hasher] = [new Prng(1), new KeySequenceHasher()];
    let last = new Uint8Array(0);
    for (let i = 0; i < 500; i++) {
      const tail = Array.from({ length: 1 + random.below(1 + i) }, () => random.below(256));
      const key = Uint8Array.from([...last.subarray(0, random.below(last.length + 1)), ...tail]);
      const shared = sharedPrefixLength(last, 0, last.length, key, 0, key.length);
      hasher.next(Uint8Array.from([7, ...key]), 1, key.length, shared);
      for (const length of [key.length, random.below(key.length)]) {
        expect(hasher.hashOf(length)).toBe(hashEncodedKey(key, 0, length));
      }
      last = key;
    }
  });
});

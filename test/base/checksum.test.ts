import { expect, it } from 'vitest';
import { checksum, CHECKSUM_XXH64, checksumOfParts } from '../../src/base/bytes/checksum.js';
import { CHECKSUM_CRC32, crc32Of, crc32OfSums } from '../../src/base/bytes/crc32.js';
import { Prng } from '../../src/base/prng.js';

it.each([CHECKSUM_CRC32, CHECKSUM_XXH64])('two parts have the checksum of the whole (type %i)', (type) => {
  const prng = new Prng(1);
  const bytes = Uint8Array.from({ length: 300_000 }, () => prng.below(256));
  const lengths = [0, 1, 31, 32, 33, 65_503, 65_535, 65_536, 65_537, 131_071];
  for (const head of lengths) {
    for (const tail of lengths) {
      const parts = [bytes.subarray(0, head), bytes.subarray(head, head + tail)] as const;
      expect(checksumOfParts(type, ...parts, 7), `${head} + ${tail}`).toBe(checksum(type, bytes, 0, head + tail, 7));
    }
  }
});

it('computes the CRC-32 of two parts from their sums', () => {
  const prng = new Prng(2);
  const bytes = new Uint8Array(2 ** 24 + 300).map((_, i) => (i < 5000 ? prng.below(256) : i));
  for (const head of [0, 1, 255]) {
    for (const tail of [0, 1, 2, 3, 4095, 4096, 2 ** 24 - 1, 2 ** 24 + 1]) {
      const first = crc32Of(bytes.subarray(0, head));
      const second = crc32Of(bytes.subarray(head, head + tail));
      expect(crc32OfSums(first, second, tail), `${head} + ${tail}`).toBe(crc32Of(bytes.subarray(0, head + tail)));
    }
  }
});

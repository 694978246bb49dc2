import { expect, it } from 'vitest';
import { checksum, CHECKSUM_XXH64, checksumOfParts } from '../../src/base/bytes/checksum.js';
import { CHECKSUM_CRC32 } from '../../src/base/bytes/crc32.js';
import { Prng } from '../../src/base/prng.js';

it.each([CHECKSUM_CRC32, CHECKSUM_XXH64])(
  'two parts have the checksum of the whole (type %i)',
  (type) => {
    const prng = new Prng(1);
    const bytes = Uint8Array.from({ length: 300_000 }, () => prng.below(256));
    const lengths = [0, 1, 31, 32, 33, 65_503, 65_535, 65_536, 65_537, 131_071];
    for (const head of lengths) {
      for (const tail of lengths) {
        const parts = [bytes.subarray(0, head), bytes.subarray(head, head + tail)] as const;
        expect(checksumOfParts(type, ...parts, 7), `${head} + ${tail}`).toBe(
          checksum(type, bytes, 0, head + tail, 7),
        );
      }
    }
  },
);

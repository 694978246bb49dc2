/** The sets of ranges that a transaction has read or deleted. */

import { expect, it } from 'vitest';
import { containsKey } from '../../../../src/base/key-range.js';
import { Prng } from '../../../../src/base/prng.js';
import { UNCHANGED_BYTES_MAX } from '../../../../src/cluster/rpc/messages/kv.js';
import { RangeSet } from '../../../../src/library/client/txn/range-set.js';
import { ReadSet } from '../../../../src/library/client/txn/read-set.js';
import { utf8 } from '../../../support/utf8.js';

it('merges reads into a range with the farthest end and the earliest expiry time', () => {
  const reads = new ReadSet();
  reads.addRange(0, { start: utf8('a'), end: utf8('f') });
  for (const [key, expiresAt] of Object.entries({ b: 90, c: 70, d: 0, e: 80 })) reads.addKey(0, utf8(key), expiresAt);
  // This key of another family makes the read set too large.
  reads.addKey(1, new Uint8Array(UNCHANGED_BYTES_MAX), 0);
  expect(reads.dependencies([], 5)[0]).toEqual({
    family: 0,
    rows: { start: utf8('a'), end: utf8('f') },
    expiresAt: 70,
    since: 5,
  });
});

it('covers exactly the keys of the deleted ranges', () => {
  const random = new Prng(1);
  const rows = [0, 1].flatMap((family) => Array.from({ length: 12 }, (_, i) => ({ family, key: Uint8Array.of(i) })));
  for (let round = 0; round < 100; round++) {
    const ranges = Array.from({ length: 5 }, () => {
      const start = random.below(10);
      const end = start + 1 + random.below(3);
      return {
        family: random.below(2),
        start: start === 0 ? undefined : Uint8Array.of(start),
        end: end > 10 ? undefined : Uint8Array.of(end),
      };
    });
    const set = ranges.reduce((union, range) => union.with(range), RangeSet.EMPTY);
    const deleted = rows.filter(({ family, key }) =>
      ranges.some((range) => range.family === family && containsKey(range, key)),
    );
    expect(rows.filter(({ family, key }) => set.covers(family, key))).toEqual(deleted);
  }
});

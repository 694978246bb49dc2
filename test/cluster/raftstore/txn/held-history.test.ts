import { expect, it } from 'vitest';
import { HeldHistory } from '../../../../src/cluster/raftstore/txn/held-history.js';

it('keeps the safe point below the oldest hold, and at 0 for the first minute of each term', () => {
  const held = new HeldHistory(undefined);
  expect([held.limit(1, 0, 900), held.limit(1, 61_000, 900), held.limit(1, 61_001, 900)]).toEqual([0, 0, 900]);
  for (const version of [500, 300, 400]) held.record(1, 70_000, version);
  held.record(1, 80_000, 600);
  expect([held.limit(1, 80_000, 200), held.limit(1, 131_000, 900), held.limit(1, 131_001, 900)]).toEqual([
    200, 299, 599,
  ]);
  expect(held.limit(2, 200_000, 900)).toBe(0);
});

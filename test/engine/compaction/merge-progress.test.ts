/** The share of a manual compaction that is done. */

import { expect, it } from 'vitest';
import { MergeProgress } from '../../../src/engine/compaction/merge-progress.js';

/** The last level has 800 bytes, of which `staleBytes` have not been replaced yet. */
const levels = (upper: number[], staleBytes: number) => [
  ...upper.map((bytes) => ({ bytes, staleBytes: 0 })),
  { bytes: 800, staleBytes },
];

it('weighs each merge by the bytes that it must read, and never goes back', () => {
  const progress = new MergeProgress(levels([10, 0, 90], 800));
  expect(progress.shareDone(levels([10, 0, 90], 800))).toBe(0);
  expect(progress.shareDone(levels([0, 0, 100], 800))).toBeCloseTo(0.1);
  expect(progress.shareDone(levels([0, 0, 50], 400))).toBeCloseTo(0.55);
  expect(progress.shareDone(levels([30, 0, 50], 400))).toBeCloseTo(0.55);
  expect(progress.shareDone(levels([0, 0, 0], 0))).toBe(1);
});

it('does not take the merge of a small table for the rewrite of the last level', () => {
  const progress = new MergeProgress(levels([1], 800));
  expect(progress.shareDone(levels([0], 800))).toBeCloseTo(0);
  expect(progress.shareDone(levels([0], 200))).toBeCloseTo(0.75);
});

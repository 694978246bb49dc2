/** The share of a manual compaction that is done. */

import { expect, it } from 'vitest';
import { MergeProgress } from '../../../src/engine/compaction/merge-progress.js';

const levels = (...sizes: number[]) => sizes.map((bytes) => ({ bytes, staleBytes: 0 }));

it('weighs each merge by the bytes that it must read, and never goes back', () => {
  const progress = new MergeProgress(levels(10, 0, 90, 800));
  expect(progress.shareDone(levels(10, 0, 90, 800))).toBe(0);
  expect(progress.shareDone(levels(0, 0, 100, 800))).toBeCloseTo(0.1);
  expect(progress.shareDone(levels(0, 0, 50, 840))).toBeCloseTo(0.55);
  expect(progress.shareDone(levels(30, 0, 50, 840))).toBeCloseTo(0.55);
  expect(progress.shareDone(levels(0, 0, 0, 880))).toBe(1);
});

it('counts the garbage of the last level if nothing lies above it', () => {
  const last = (staleBytes: number) => [...levels(0), { bytes: 100, staleBytes }];
  expect(new MergeProgress(last(40)).shareDone(last(10))).toBeCloseTo(0.75);
  expect(new MergeProgress(last(0)).shareDone(last(0))).toBe(0);
});

import { describe, expect, it } from 'vitest';
import {
  containsKey,
  containsRange,
  describeRange,
  gapsBetween,
  intersectRanges,
  isEmptyRange,
  isSameRange,
  overlaps,
  prefixEnd,
  type UserRange,
} from '../../src/base/key-range.js';

/** The bounds are the even keys, so that every range that is not empty contains an odd key. */
const BOUNDS = [undefined, 2, 4, 6].map((byte) => (byte === undefined ? byte : Uint8Array.of(byte)));
const KEYS = [1, 2, 3, 4, 5, 6, 7];
const ALL = BOUNDS.flatMap((start) => BOUNDS.map((end): UserRange => ({ start, end })));

const keysIn = ({ start, end }: UserRange): number[] =>
  KEYS.filter((key) => key >= (start?.[0] ?? 0) && key < (end?.[0] ?? Infinity));

const RANGES = ALL.filter((range) => keysIn(range).length > 0);
const PAIRS = RANGES.flatMap((a) => RANGES.map((b) => [a, b] as const));

describe('key ranges', () => {
  it('include their start and exclude their end', () => {
    for (const range of ALL) {
      expect(KEYS.filter((key) => containsKey(range, Uint8Array.of(key)))).toEqual(keysIn(range));
      expect(isEmptyRange(range)).toBe(keysIn(range).length === 0);
    }
  });

  it('relate to each other as the sets of their keys do', () => {
    for (const [a, b] of PAIRS) {
      const common = keysIn(a).filter((key) => keysIn(b).includes(key));
      expect(keysIn(intersectRanges(a, b))).toEqual(common);
      expect(overlaps(a, b)).toBe(common.length > 0);
      expect(containsRange(a, b)).toBe(common.length === keysIn(b).length);
      expect(isSameRange(a, b)).toBe(a === b);
    }
  });

  it('leave as gaps exactly the keys that none of them contains', () => {
    for (const [a, b] of PAIRS) {
      const gaps = gapsBetween([a, b]);
      const covered = [...keysIn(a), ...keysIn(b)];
      expect(gaps.flatMap(keysIn)).toEqual(KEYS.filter((key) => !covered.includes(key)));
      expect(gaps.some(isEmptyRange)).toBe(false);
    }
    expect(gapsBetween([])).toEqual([{ start: undefined, end: undefined }]);
  });

  it('are described with their open bounds in words', () => {
    const gaps = gapsBetween([{ start: BOUNDS[1], end: BOUNDS[2] }]);
    expect(gaps.map((gap) => describeRange(gap, String))).toEqual([
      'from the first key to before 2',
      'from 4 to the last key',
    ]);
  });
});

describe('prefixEnd', () => {
  it('raises the last byte below 255 in a copy, and has no result if there is none', () => {
    const prefix = Buffer.of(1, 2, 255);
    expect(prefixEnd(prefix)).toEqual(Uint8Array.of(1, 3));
    expect([...prefix]).toEqual([1, 2, 255]);
    expect(prefixEnd(Uint8Array.of(255, 255))).toBeUndefined();
    expect(prefixEnd(Uint8Array.of())).toBeUndefined();
  });
});

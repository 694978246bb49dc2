import { describe, expect, it } from 'vitest';
import { lowerBound } from '../../src/base/lower-bound.js';

describe('lowerBound', () => {
  it('agrees with a linear search for every length and target', () => {
    const all = [1, 3, 3, 3, 5, 7, 7];
    for (let length = 0; length <= all.length; length++) {
      const items = all.slice(0, length);
      for (let target = 0; target <= 8; target++) {
        const expected = items.filter((item) => item < target).length;
        expect(lowerBound(items, (item) => item < target)).toBe(expected);
        expect(lowerBound(items, (_, i) => i < target)).toBe(Math.min(target, length));
      }
    }
  });
});

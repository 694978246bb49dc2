import { describe, expect, it } from 'vitest';
import { COMMAND_BOUNDS_MS, DurationHistogram } from '../../src/base/time/duration-histogram.js';

describe('DurationHistogram', () => {
  it('counts in powers of two, with the bounds that Redis reports', () => {
    const histogram = new DurationHistogram(COMMAND_BOUNDS_MS);
    const bounds = [1, 2, 4, 8, 16, 33, 66, 132, 264, 528, 1056];
    for (const [i, bound] of bounds.entries()) {
      histogram.record((1.024 * 2 ** i) / 1000);
      expect(histogram.cumulative().at(-1)).toEqual([bound, i + 1]);
    }
    expect(histogram.count).toBe(bounds.length);
  });

  it('accepts latencies outside that range, and omits empty buckets', () => {
    const histogram = new DurationHistogram(COMMAND_BOUNDS_MS);
    for (const ms of [0, 0.0005, 0.00103, 60_000, 1e9]) histogram.record(ms);
    expect(histogram.cumulative()).toEqual([
      [1, 2],
      [2, 3],
      [1_082_130, 5],
    ]);
    expect(histogram.figures()).toMatchObject({ count: 5, buckets: { 0.001024: 2, 0.002048: 1 } });
    histogram.reset();
    expect(histogram.figures()).toEqual({ count: 0, total_ms: 0, buckets: {} });
    expect(histogram.cumulative()).toEqual([]);
  });
});

import { describe, expect, it } from 'vitest';
import { Backoff, backoffMs, withJitter } from '../../src/base/time/backoff.js';

describe('backoff', () => {
  it('doubles the delay up to the maximum, however many failures there are', () => {
    const delays = [0, 1, 2, 3, 4, 5000].map((failures) => backoffMs(failures, 50, 300));
    expect(delays).toEqual([0, 50, 100, 200, 300, 300]);
  });

  it('keeps a delay with jitter between half of the delay and all of it', () => {
    expect(withJitter(100, { u32: () => 0 })).toBe(50);
    expect(withJitter(100, { u32: () => 2 ** 32 - 1 })).toBeCloseTo(100);
  });

  it('starts again from the first delay after a reset', () => {
    const backoff = new Backoff(10, 1000);
    expect([backoff.nextMs(), backoff.nextMs()]).toEqual([10, 20]);
    backoff.reset();
    expect(backoff.nextMs()).toBe(10);
  });

  it('draws one random number for each delay', () => {
    const draws = [0, 2 ** 31];
    const backoff = new Backoff(10, 1000, { u32: () => draws.shift()! });
    expect([backoff.nextMs(), backoff.nextMs()]).toEqual([5, 15]);
  });
});

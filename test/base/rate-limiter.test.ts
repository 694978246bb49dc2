import { describe, expect, it } from 'vitest';
import { RateLimiter } from '../../src/base/time/rate-limiter.js';
import { SimClock } from '../../src/tools/sim/env/sim-clock.js';

describe('RateLimiter', () => {
  it('shares the rate among concurrent callers, and saves up little while it is idle', async () => {
    const clock = new SimClock();
    const limiter = new RateLimiter(clock, 1000);
    await clock.run(60_000);
    const startMs = clock.monotonicMs();
    const ends = [1000, 2000].map(async (bytes) => {
      await limiter.take(bytes);
      return clock.monotonicMs() - startMs;
    });
    await clock.run(5000);
    expect(await Promise.all(ends)).toEqual([750, 2750]);
  });

  it('ends a long wait soon after an abort', async () => {
    const clock = new SimClock();
    const controller = new AbortController();
    const taken = new RateLimiter(clock, 1).take(1000, controller.signal).catch(String);
    controller.abort(new Error('stop'));
    await clock.run(250);
    expect(await taken).toBe('Error: stop');
  });
});

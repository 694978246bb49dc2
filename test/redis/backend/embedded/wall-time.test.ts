import { expect, it } from 'vitest';
import { WallTime } from '../../../../src/redis/backend/embedded/wall-time.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';

it('WallTime follows the wall clock, and continues by the monotonic clock when the wall clock is set back', () => {
  const clock = new SimClock(1_000_000);
  const time = new WallTime(clock);
  clock.advance(500);
  expect(time.nowMs()).toBe(1_000_500);
  clock.jumpWall(10_000);
  expect(time.nowMs()).toBe(1_010_500);
  time.sample();
  clock.jumpWall(-20_000);
  expect(time.nowMs()).toBe(1_010_500);
  clock.advance(300);
  expect(time.nowMs()).toBe(1_010_800);
  time.sample();
  clock.advance(100);
  expect(time.nowMs()).toBe(1_010_900);
  clock.jumpWall(20_000);
  expect(time.nowMs()).toBe(1_010_900);
  clock.advance(1);
  expect(time.nowMs()).toBe(1_010_901);
});

import { expect, it } from 'vitest';
import type { Clock } from '../../../src/base/env.js';
import { ThreadClock } from '../../../src/base/slow/thread-clock.js';

it('counts a block once, and stops its probe when no wait has begun for a while', () => {
  let nowMs = 0;
  const timers: (() => void)[] = [];
  const clock = {
    isReal: true,
    monotonicMs: () => nowMs,
    setTimer: (_: number, fire: () => void) => timers.push(fire),
  };
  const blocks: number[] = [];
  const thread = new ThreadClock(clock as unknown as Clock, (ms) => blocks.push(ms));
  thread.tick(100);
  expect(thread.watch(nowMs)).toBe(0);
  nowMs = 520;
  expect(thread.runningMs()).toBe(20);
  thread.tick(Infinity);
  for (let fire = timers.shift(); fire !== undefined; fire = timers.shift()) {
    fire();
    nowMs += 20;
  }
  expect(blocks).toEqual([500]);
  expect(thread.runningMs(10_000)).toBe(9500);
});

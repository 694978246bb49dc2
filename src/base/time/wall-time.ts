/** Replaces the wall time of a clock. */

import type { Clock } from '../env.js';

/** Returns a clock that equals `clock`, except that `nowMs` gives its wall time. */
export function withWallTime(clock: Clock, nowMs: () => number): Clock {
  return {
    nowMs,
    monotonicMs: () => clock.monotonicMs(),
    setTimer: (delayMs, callback) => clock.setTimer(delayMs, callback),
    sleep: (delayMs) => clock.sleep(delayMs),
    nextTurn: () => clock.nextTurn(),
  };
}

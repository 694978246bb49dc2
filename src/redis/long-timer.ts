/** A timer of any length that never fires early. */

import type { Clock, Timer } from '../base/env.js';

/** The longest delay that Node supports. A timer with a longer delay would fire immediately. */
const TIMER_MS_MAX = 2 ** 31 - 1;

export function setLongTimer(clock: Clock, delayMs: number, callback: () => void): Timer {
  const endMs = clock.monotonicMs() + delayMs;
  const wait = (ms: number): Timer =>
    clock.setTimer(Math.min(Math.ceil(ms), TIMER_MS_MAX), () => {
      const leftMs = endMs - clock.monotonicMs();
      if (leftMs > 0) timer = wait(leftMs);
      else callback();
    });
  let timer = wait(delayMs);
  return { cancel: () => timer.cancel() };
}

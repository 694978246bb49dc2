/**
 * The clock of a member. The owner's thread evaluates TTLs by the machine's wall time, so every member must read by
 * that time too, even if its application has replaced `Date` or `Env.clock`. Sending the member's time to the owner
 * instead would let one process expire the rows of all others.
 */

import { runInNewContext } from 'node:vm';
import type { Clock } from '../../base/env.js';
import { withWallTime } from '../../base/time/wall-time.js';

/**
 * Fake timers may have been installed before this module was loaded, but a new context always has the original
 * function.
 */
const machineNowMs = runInNewContext('Date.now') as () => number;

/** Returns a clock that equals `clock`, except that its wall time is the machine's. */
export function withMachineTime(clock: Clock): Clock {
  return withWallTime(clock, machineNowMs);
}

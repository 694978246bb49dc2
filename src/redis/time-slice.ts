/**
 * The meter that limits how long a command may hold a thread, which may also run Raft. A command cannot be suspended,
 * but it can be abandoned at any point, because its writes count only when it has ended.
 *
 * Code calls `spend` wherever its work grows faster than the command's arguments. A step is about as long as one
 * iteration of a simple loop. The estimates may be rough, because they only decide when the clock is read. Commands are
 * synchronous, so a thread needs only one meter, and no caller has to pass it along.
 */

import type { Clock } from '../base/env.js';

/** The time for which a command may hold the thread of a store or of a cluster's gateway. */
export const SLICE_MS = 50;
/** The cost of handling one element of a collection, such as a lookup in memory or a comparison in a sort. */
export const ELEMENT_STEPS = 64;

const STEPS_PER_CHECK = 65_536;
const ROW_STEPS = 1024;

interface Slice {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly ms: number;
  readonly error: unknown;
  /** Set at the first reading of the clock, which most commands do not reach. */
  endMs: number | undefined;
}

// eslint-disable-next-line no-restricted-syntax -- it is set only during one synchronous call of withinSlice
let slice: Slice | undefined;
// eslint-disable-next-line no-restricted-syntax -- each slice resets it, and it has no effect outside a slice
let stepsLeft = STEPS_PER_CHECK;

/** Runs `work`, in which `spend` throws `error` after about `ms`. */
export function withinSlice<T>(clock: Slice['clock'], ms: number, error: unknown, work: () => T): T {
  const outer = slice;
  slice = { clock, ms, error, endMs: undefined };
  stepsLeft = STEPS_PER_CHECK;
  try {
    return work();
  } finally {
    slice = outer;
  }
}

/**
 * Returns the time that the current slice has left, or Infinity outside a slice. It serves code that reads the clock
 * itself.
 */
export function sliceLeftMs(): number {
  if (slice === undefined) return Infinity;
  const nowMs = slice.clock.monotonicMs();
  return (slice.endMs ??= nowMs + slice.ms) - nowMs;
}

/** Charges work to the current time slice, if there is one. @throws the error of that slice when its time is used up */
export function spend(steps: number): void {
  stepsLeft -= steps;
  if (stepsLeft > 0) return;
  stepsLeft = STEPS_PER_CHECK;
  if (slice === undefined) return;
  const nowMs = slice.clock.monotonicMs();
  if (nowMs > (slice.endMs ??= nowMs + slice.ms)) throw slice.error;
}

/** Charges the access to a row, and one pass over `bytes` of its value. @throws as `spend` */
export function spendOnRow(bytes = 0): void {
  spend(ROW_STEPS + bytes);
}

/**
 * The time by which the background work of an embedded database drops expired rows. A read under a wrong clock hides a
 * row only until the clock is corrected, but a flush or compaction deletes it for good. This time therefore never
 * exceeds the wall clock, and follows it forward only after the wall clock has kept its lead over the monotonic clock
 * for a while. docs/internals/compaction.md has the rules.
 */

import type { Clock } from '../../base/env.js';
import { OPEN_HOLD_MS, provenTimeOf } from '../manifest/edit-times.js';

/** A leap of the wall clock is trusted once it has held for this long. */
export const LEAP_HOLD_MS = 3_600_000;
/** A smaller step of the wall clock is drift or rounding. */
const STEP_MS_MIN = 1000;

/** An offset is the wall time minus the monotonic time. */
interface Lead {
  offsetMs: number;
  /** The monotonic time from which the offset is trusted. */
  readonly trustedFromMs: number;
  /** True for the offset that the clock had at the open. */
  readonly isOfOpen?: boolean;
}

export class TrustedClock {
  /** Called when the wall clock is found to have been set back. */
  onSetBack: () => void = () => undefined;
  readonly #clock: Clock;
  /** The trusted offset, followed by the higher ones that the wall clock has shown since. Both fields ascend. */
  readonly #leads: Lead[];

  /**
   * `editTimes` are the times in the manifest (edit-times.ts). They are undefined for a new workdir, which has no rows
   * to lose.
   */
  constructor(clock: Clock, editTimes: readonly number[] | undefined) {
    this.#clock = clock;
    const [wallMs, monotonicMs] = [clock.nowMs(), clock.monotonicMs()];
    const provenMs = editTimes === undefined ? wallMs : provenTimeOf(editTimes, wallMs);
    this.#leads = [
      { offsetMs: provenMs - monotonicMs, trustedFromMs: monotonicMs },
      { offsetMs: wallMs - monotonicMs, trustedFromMs: monotonicMs + OPEN_HOLD_MS, isOfOpen: true },
    ];
    if (editTimes === undefined) this.#leads.pop();
  }

  /** Looks at the wall clock, and returns the trusted time. */
  nowMs(): number {
    const wallMs = this.#clock.nowMs();
    const monotonicMs = this.#clock.monotonicMs();
    this.#observe(wallMs - monotonicMs, monotonicMs);
    const leads = this.#leads;
    while ((leads[1]?.trustedFromMs ?? Infinity) <= monotonicMs) leads.shift();
    if (leads.length === 1) return wallMs;
    return Math.min(wallMs, Math.floor(monotonicMs + (leads[0] as Lead).offsetMs));
  }

  /**
   * Returns the time that would be trusted without the hold after the open, which includes no leap. Undefined once that
   * hold is over.
   */
  withoutOpenHoldMs(): number | undefined {
    this.nowMs();
    const lead = this.#leads[1];
    if (lead?.isOfOpen !== true) return undefined;
    return Math.min(this.#clock.nowMs(), Math.round(this.#clock.monotonicMs() + lead.offsetMs));
  }

  /** The wall time at which the clock will be trusted if it holds, or Infinity if it is trusted now. */
  doubtEndsMs(): number {
    this.nowMs();
    const { offsetMs, trustedFromMs } = this.#leads.at(-1) as Lead;
    return this.#leads.length === 1 ? Infinity : Math.round((trustedFromMs + offsetMs) / 1000) * 1000;
  }

  #observe(offsetMs: number, monotonicMs: number): void {
    const leads = this.#leads;
    const stepMs = offsetMs - (leads.at(-1) as Lead).offsetMs;
    if (stepMs >= STEP_MS_MIN) {
      leads.push({ offsetMs, trustedFromMs: monotonicMs + LEAP_HOLD_MS });
      return;
    }
    // After a correction, the clock is back at an earlier offset, give or take the drift. That offset has held all the
    // time.
    while (offsetMs - (leads.at(-2)?.offsetMs ?? -Infinity) < STEP_MS_MIN) leads.pop();
    (leads.at(-1) as Lead).offsetMs = offsetMs;
    if (stepMs <= -STEP_MS_MIN) this.onSetBack();
  }
}

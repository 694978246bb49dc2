/**
 * The schedule of a background check that visits every item once per interval, at a bounded rate.
 *
 * The interval has SLOTS slots, and an item belongs to the slot of its id modulo SLOTS. The wall clock tells a starting
 * node which slot is due, so a restart resumes the pass without any stored state. From then on the monotonic clock sets
 * the pace.
 */

import type { Clock } from '../../../base/env.js';
import { ClosedError } from '../../../base/errors.js';
import type { SweepLimits } from './sweep-limits.js';

const SLOTS = 64;
/** A node that has just started has more urgent work. */
const START_DELAY_MS = 60_000;

export class Sweep {
  readonly #clock: Clock;
  readonly #limits: SweepLimits;
  /** The functions that end the current sleeps early. */
  readonly #sleepers = new Set<() => void>();
  /** The monotonic time at which the current slot should end. */
  #slotEndMs: number = Number.POSITIVE_INFINITY;
  #slotsDone = 0;
  #bytes = 0;
  #isClosed = false;

  constructor(clock: Clock, limits: SweepLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get metrics(): { readonly passes: number; readonly bytes: number; readonly behind_ms: number } {
    const behindMs = Math.max(0, this.#clock.monotonicMs() - this.#slotEndMs);
    return {
      passes: Math.floor(this.#slotsDone / SLOTS),
      bytes: this.#bytes,
      behind_ms: Math.round(behindMs),
    };
  }

  /** Calls `visit` for one slot after the other, and resolves after `close`. `visit` must not reject before that. */
  async run(visit: (isDue: (id: number) => boolean) => Promise<void>): Promise<void> {
    const { intervalMs } = this.#limits;
    if (intervalMs === 0) return;
    const slotMs = intervalMs / SLOTS;
    const position = Math.max(0, this.#clock.nowMs()) / slotMs;
    this.#slotEndMs = this.#clock.monotonicMs() + (1 - (position % 1)) * slotMs;
    try {
      await this.sleep(Math.min(START_DELAY_MS, slotMs));
      for (let slot = Math.floor(position) % SLOTS; ; slot = (slot + 1) % SLOTS) {
        await visit((id) => id % SLOTS === slot);
        this.#slotsDone++;
        const nowMs = this.#clock.monotonicMs();
        await this.sleep(this.#slotEndMs - nowMs);
        // A sweep that has fallen behind catches up by at most one pass.
        this.#slotEndMs = Math.max(this.#slotEndMs + slotMs, nowMs - intervalMs);
      }
    } catch (error) {
      if (!this.#isClosed) throw error;
    }
  }

  /** Counts bytes that were read, and waits for the time that the rate allots to `cost` bytes. @throws as `sleep` */
  pace(bytes: number, cost = bytes): Promise<void> {
    this.#bytes += bytes;
    return this.sleep((1000 * cost) / this.#limits.bytesPerSecond);
  }

  /** Waits without keeping the process alive. @throws (rejects) ClosedError after `close` */
  async sleep(ms: number): Promise<void> {
    if (!this.#isClosed) {
      await new Promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel();
          this.#sleepers.delete(wake);
          resolve();
        };
        const timer = this.#clock.setTimer(Math.max(0, ms), wake);
        this.#sleepers.add(wake);
      });
    }
    if (this.#isClosed) throw new ClosedError('continue a background check');
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const wake of this.#sleepers) wake();
  }
}

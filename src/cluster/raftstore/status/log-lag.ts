/**
 * The lag of the cluster's change log, as backup followers report it with their surveys. It is kept only in memory. The
 * lag grows while no report comes, so a follower that has died or lost its target shows as one that is behind.
 */

import type { Clock } from '../../../base/env.js';

export class LogLag {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** The monotonic time of the newest state that any target can restore. */
  #restorableMs = -Infinity;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  record(lagMs: number): void {
    this.#restorableMs = Math.max(this.#restorableMs, this.#clock.monotonicMs() - lagMs);
  }

  /** Undefined if no follower has reported since the store started. */
  get ms(): number | undefined {
    const ms = Math.round(this.#clock.monotonicMs() - this.#restorableMs);
    return Number.isFinite(ms) ? ms : undefined;
  }
}

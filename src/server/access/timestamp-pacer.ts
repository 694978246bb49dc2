/**
 * Limits the rate at which a node takes timestamps from PD for users who may not write all keys.
 *
 * A millisecond holds 4,096 timestamps. A caller that takes more pushes them ahead of the clock, and the next write
 * then moves the time of the whole cluster there. That time never goes back, so repeating this would expire the rows
 * and the history of all users.
 */

import type { Clock } from '../../base/env.js';
import { TIMESTAMP_BATCH_MAX } from '../../cluster/rpc/messages/pd.js';

interface Waiter {
  readonly count: number;
  readonly isGone: () => boolean;
  readonly resolve: (mayProceed: boolean) => void;
}

/** More than the transactions that a node can serve. Sixteen nodes at this rate keep pace with the clock. */
const TIMESTAMPS_PER_MS = TIMESTAMP_BATCH_MAX;

export class TimestampPacer {
  readonly #clock: Clock;
  /** The current monotonic millisecond, and the timestamps that were admitted in it. */
  #ms = 0;
  #admitted = 0;
  /** Oldest first. */
  readonly #waiters: Waiter[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns undefined if the request may proceed at once. Otherwise the promise resolves to true at the request's turn,
   * or to false if its caller has gone by then. Requires a count of at most TIMESTAMP_BATCH_MAX.
   */
  wait(count: number, isGone: () => boolean): Promise<boolean> | undefined {
    if (this.#waiters.length === 0 && this.#admit(count)) return undefined;
    return new Promise((resolve) => {
      if (this.#waiters.push({ count, isGone, resolve }) === 1) void this.#drain();
    });
  }

  async #drain(): Promise<void> {
    const waiters = this.#waiters;
    for (let next = waiters[0]; next !== undefined; next = waiters[0]) {
      const isGone = next.isGone();
      if (isGone || this.#admit(next.count)) waiters.shift()?.resolve(!isGone);
      else await this.#clock.sleep(1);
    }
  }

  #admit(count: number): boolean {
    const ms = Math.floor(this.#clock.monotonicMs());
    if (ms !== this.#ms) {
      this.#ms = ms;
      this.#admitted = 0;
    }
    if (this.#admitted + count > TIMESTAMPS_PER_MS) return false;
    this.#admitted += count;
    return true;
  }
}

/**
 * The cluster time as a region or the PD leader keeps it. It follows a time source that other nodes confirm (node-clocks.ts) and the times
 * in applied entries. It never goes back and never stands still, so TTLs keep counting while the source is behind or unknown.
 */
import type { Clock } from '../../base/env.js';

/** Its speed while it is ahead of the source, so that the source catches up with a small lead. */
const PACE = 0.999;

/** Wall and monotonic milliseconds. A source that does not know the time yet returns 0 from `nowMs`. */
export type TimeSource = Pick<Clock, 'nowMs' | 'monotonicMs'>;

export class RegionClock {
  readonly #clock: TimeSource;
  /** What it showed, and when by the monotonic clock. */
  #ms: number;
  #atMs: number;
  #isSet: boolean;

  /** `toldMs`: the latest time that an applied entry carried. */
  constructor(clock: TimeSource, toldMs: number) {
    this.#clock = clock;
    this.#ms = toldMs;
    this.#atMs = clock.monotonicMs();
    this.#isSet = false;
  }

  /** False until the source has given a time. Before that, this clock is behind by however long the process was down. */
  get isSet(): boolean {
    if (!this.#isSet) this.nowMs();
    return this.#isSet;
  }

  /** An entry carries this time. */
  hear(toldMs: number): void {
    const monotonicMs = this.#clock.monotonicMs();
    this.#ms = Math.max(toldMs, this.#ms + PACE * (monotonicMs - this.#atMs));
    this.#atMs = monotonicMs;
  }

  /** Whole milliseconds since 1970. */
  nowMs(): number {
    const sourceMs = this.#clock.nowMs();
    if (sourceMs > 0) this.#isSet = true;
    this.hear(sourceMs);
    return Math.floor(this.#ms);
  }
}

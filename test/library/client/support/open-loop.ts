/** Starts writes at a fixed rate in simulated time, and records how and when each of them ends. */

import type { NokvError } from '../../../../src/base/errors.js';
import type { SimulatedWorld } from '../../../support/simulated-world.js';

interface Ending {
  /** `done`, or the outcome of the error. */
  readonly outcome: string;
  readonly tookMs: number;
  readonly atMs: number;
}

export class OpenLoop {
  readonly endings: Ending[] = [];
  readonly #world: SimulatedWorld;

  constructor(world: SimulatedWorld) {
    this.#world = world;
  }

  get nowMs(): number {
    return this.#world.world.nowUs / 1000;
  }

  /** Records the end of a write that has just begun. */
  async track(write: Promise<unknown>): Promise<void> {
    const sinceMs = this.nowMs;
    const outcome = await write.then(
      () => 'done',
      (error: unknown) => (error as NokvError).outcome,
    );
    this.endings.push({ outcome, tookMs: this.nowMs - sinceMs, atMs: this.nowMs });
  }

  /**
   * Starts `perMs` writes a millisecond for `ms`, and waits for their ends. Returns the successes per millisecond
   * within `ms`.
   */
  async offer(write: (i: number) => Promise<unknown>, perMs: number, ms: number): Promise<number> {
    const startMs = this.nowMs;
    let started = 0;
    while (this.nowMs < startMs + ms) {
      for (; started < (this.nowMs - startMs) * perMs; started++) void this.track(write(started));
      await this.#world.settled(this.#world.nap(10));
    }
    await this.#world.until(() => this.endings.length === started);
    return this.endedAs('done').filter(({ atMs }) => atMs < startMs + ms).length / ms;
  }

  endedAs(outcome: string): Ending[] {
    return this.endings.filter((ending) => ending.outcome === outcome);
  }

  /** Returns the durations of the writes with this outcome, in ascending order. */
  timesOf(outcome: string): number[] {
    return this.endedAs(outcome)
      .map(({ tookMs }) => tookMs)
      .sort((a, b) => a - b);
  }

  get medianRefusalMs(): number | undefined {
    const refusals = this.timesOf('none');
    return refusals[refusals.length >> 1];
  }
}

/**
 * Protects the thread of a gateway inside a store, which also runs Raft, from the commands that stay in that thread.
 * Each run of a closure has the time limit of scripts. After a long round of runs the general path rests, so that the
 * runs of several clients do not add up.
 */

import type { Clock } from '../../../base/env.js';
import { Postponed } from '../../postponed.js';
import { withinMatchTime } from '../../protocol/glob-pattern.js';
import { AbortedError, RedisError } from '../../protocol/reply.js';
import { SLICE_MS, withinSlice } from '../../time-slice.js';

/** The longest rest. It covers the ticks of one heartbeat at the default tick length. */
const REST_MS_MAX = 250;

/**
 * Thrown by a run that has reached the time limit. It needs no pause of its own, because the next round waits for the
 * rest.
 */
export class Overrun extends Postponed {
  constructor(readonly limitMs: number) {
    super();
  }

  wait(): Promise<void> {
    return Promise.resolve();
  }

  /** The error of a command that does not run again. */
  get verdict(): AbortedError {
    const text = `ERR command stopped, nothing was written: it takes more than ${this.limitMs} ms (nokv-script-time-limit)`;
    return new AbortedError(new RedisError(text));
  }
}

export interface ThreadLimits {
  readonly scriptMsMax: number;
}

export class SharedThread {
  readonly #clock: Clock;
  readonly #limits: ThreadLimits;
  #restEndMs = -Infinity;

  constructor(clock: Clock, limits: ThreadLimits) {
    this.#clock = clock;
    this.#limits = limits;
  }

  /** The milliseconds for which no round may start. */
  get restMs(): number {
    return Math.max(0, this.#restEndMs - this.#clock.monotonicMs());
  }

  /** Called after a round of runs, with its monotonic times. */
  onRound(startMs: number, endMs: number): void {
    if (endMs - startMs > SLICE_MS) this.#restEndMs = endMs + Math.min(endMs - startMs, REST_MS_MAX);
  }

  /** Runs the match of one key as a round of its own, after any rest. `work` must catch SLOW_PATTERN. */
  match(work: () => boolean): boolean | Promise<boolean> {
    const { restMs } = this;
    if (restMs > 0) return this.#clock.sleep(restMs).then(() => this.match(work));
    const startMs = this.#clock.monotonicMs();
    const result = withinMatchTime({ clock: this.#clock, config: this.#limits }, work);
    this.onRound(startMs, this.#clock.monotonicMs());
    return result;
  }

  /**
   * The run gets one slice more than a script, so that Lua code ends by its own rules (slow-scripts.ts). @throws
   * Overrun
   */
  run<T>(work: () => T): T {
    const { scriptMsMax } = this.#limits;
    return withinSlice(this.#clock, scriptMsMax + SLICE_MS, new Overrun(scriptMsMax), work);
  }
}

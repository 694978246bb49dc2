/**
 * The clock of a simulated process. It drifts, and its wall time has an offset and may jump. Monotonic time starts with
 * the process. Timers may fire late, but never early.
 */

import type { Clock, Timer } from '../../../base/env.js';
import type { Prng } from '../../../base/prng.js';
import { EVENT_KINDS } from './event-kind.js';
import type { SimProcess } from './process.js';

/** What the clocks of all processes on a machine have in common. */
export interface TimeOfMachine {
  /** The speed of the machine's clock relative to simulated time. */
  rate: number;
  /** The machine's wall time at the start of the simulation, in milliseconds. Changing it makes the clock jump. */
  wallStartMs: number;
}

/** The approximate duration of an event loop turn. */
const TURN_US = 20;
const TURN_SPREAD_US = 60;
/** The minimum timer delay, as for setTimeout. */
const TIMER_MS_MIN = 1;
const LATE_US_MAX = 200;

export class MachineClock implements Clock {
  readonly #time: TimeOfMachine;
  readonly #process: SimProcess;
  readonly #random: Prng;
  readonly #nowUs: () => number;
  readonly #startUs: number;

  constructor(time: TimeOfMachine, process: SimProcess, random: Prng, nowUs: () => number) {
    this.#time = time;
    this.#process = process;
    this.#random = random;
    this.#nowUs = nowUs;
    this.#startUs = nowUs();
  }

  nowMs(): number {
    return Math.floor(this.#time.wallStartMs + (this.#nowUs() * this.#time.rate) / 1000);
  }

  monotonicMs(): number {
    return ((this.#nowUs() - this.#startUs) * this.#time.rate) / 1000;
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    const delayUs = (Math.max(TIMER_MS_MIN, delayMs) * 1000) / this.#time.rate;
    const lateUs = this.#random.below(LATE_US_MAX);
    return this.#process.post(Math.ceil(delayUs) + lateUs, EVENT_KINDS.timer, callback);
  }

  sleep(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      this.setTimer(delayMs, resolve);
    });
  }

  nextTurn(): Promise<void> {
    return new Promise((resolve) => {
      const delayUs = TURN_US + this.#random.below(TURN_SPREAD_US);
      this.#process.post(delayUs, EVENT_KINDS.turn, resolve);
    });
  }
}

/** Real time. A sleep keeps the process alive, and a timer does so only on request. */

import { performance } from 'node:perf_hooks';
import type { Clock, Timer } from '../base/env.js';
import * as realTimers from './real-timers.js';

/** The longest delay of setTimeout; a longer one would fire at once. */
const DELAY_MS_MAX = 0x7fff_ffff;

type Timers = Pick<typeof realTimers, 'setTimeout' | 'clearTimeout' | 'setImmediate'>;

export class NodeClock implements Clock {
  readonly isReal = true;
  readonly #timers: Timers;

  /** Tests may pass `timers` to replace Node's. */
  constructor(timers: Timers = realTimers) {
    this.#timers = timers;
  }

  nowMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return performance.now();
  }

  setTimer(delayMs: number, callback: () => void): Timer {
    return new NodeTimer(this.#timers, delayMs, callback);
  }

  sleep(delayMs: number): Promise<void> {
    const { setTimeout } = this.#timers;
    return new Promise((resolve) => setTimeout(resolve, Math.min(delayMs, DELAY_MS_MAX)));
  }

  /** The check phase comes after the poll phase, in which I/O and messages are delivered. */
  nextTurn(): Promise<void> {
    const { setImmediate } = this.#timers;
    return new Promise((resolve) => setImmediate(resolve));
  }
}

class NodeTimer implements Timer {
  readonly #timers: Timers;
  readonly #callback: () => void;
  #restMs: number;
  #handle: NodeJS.Timeout | undefined = undefined;
  #keepsAlive = false;

  constructor(timers: Timers, delayMs: number, callback: () => void) {
    this.#timers = timers;
    this.#callback = callback;
    this.#restMs = delayMs;
    this.#arm();
  }

  cancel(): void {
    this.#timers.clearTimeout(this.#handle);
    this.#handle = undefined;
  }

  keepAlive(isOn: boolean): void {
    this.#keepsAlive = isOn;
    if (isOn) this.#handle?.ref();
    else this.#handle?.unref();
  }

  #arm(): void {
    const delay = Math.min(this.#restMs, DELAY_MS_MAX);
    this.#restMs -= delay;
    const { setTimeout } = this.#timers;
    this.#handle = setTimeout(() => {
      if (this.#restMs > 0) this.#arm();
      else this.#callback();
    }, delay);
    this.keepAlive(this.#keepsAlive);
  }
}

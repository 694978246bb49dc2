/** The pauses of the follower's loops. A pause can be cut short, and does not keep the process alive. */

import type { Clock } from '../../base/env.js';

export class Pause {
  readonly #clock: Clock;
  #isWoken = false;
  #end: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves after `ms`, or once `wake` is called. */
  async wait(ms: number): Promise<void> {
    if (!this.#isWoken) {
      await new Promise<void>((resolve) => {
        const timer = this.#clock.setTimer(ms, resolve);
        this.#end = () => {
          timer.cancel();
          resolve();
        };
      });
    }
    this.#end = undefined;
    this.#isWoken = false;
  }

  /** Ends the current pause, or else the next one. */
  wake(): void {
    this.#isWoken = true;
    this.#end?.();
  }
}

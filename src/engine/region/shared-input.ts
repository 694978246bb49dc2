/**
 * Passes large inputs to the jobs of one lane through a shared buffer that is reused. A message to a worker would copy
 * each input twice, and would cost a full garbage collection there.
 */

import { copyBulk } from '../../base/bytes/bytes.js';
import type { Clock, Timer } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { SerialQueue } from '../../base/serial-queue.js';

/** The buffer is dropped after this time without a job. */
const IDLE_MS = 5_000;

export class SharedInput {
  readonly #clock: Clock;
  #buffer: Uint8Array | undefined;
  #idleTimer: Timer | undefined;
  readonly #loans = new SerialQueue();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls `use` with a shared copy of `bytes` when all earlier calls have finished. The copy is valid until its promise
   * settles.
   */
  lend<T>(bytes: Uint8Array, use: (copy: Uint8Array) => Promise<T>): Promise<T> {
    return this.#loans.run(() => this.#lend(bytes, use));
  }

  async #lend<T>(bytes: Uint8Array, use: (copy: Uint8Array) => Promise<T>): Promise<T> {
    this.#idleTimer?.cancel();
    if (this.#buffer === undefined || this.#buffer.length < bytes.length) {
      // The margin keeps inputs of about the same size from replacing the buffer again.
      this.#buffer = new Uint8Array(new SharedArrayBuffer(bytes.length + Math.min(bytes.length, MIB)));
    }
    copyBulk(bytes, this.#buffer, 0);
    try {
      return await use(this.#buffer.subarray(0, bytes.length));
    } finally {
      this.#idleTimer = this.#clock.setTimer(IDLE_MS, () => {
        this.#buffer = undefined;
      });
    }
  }
}

/** The pause between two attempts of a client call. Every retry loop goes through it, so that none can outlive its deadline. */
import type { Env } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';

const WAIT_MS_MIN = 2;
const WAIT_MS_MAX = 50;

export type RetryEnv = Pick<Env, 'clock' | 'simulation'>;

export class RetryPause {
  readonly #env: RetryEnv;
  readonly #name: string;
  readonly #endMs: number;
  #waitMs: number;

  /** `name`: the call, as errors name it. `endMs`: its deadline, by the monotonic clock. */
  constructor(env: RetryEnv, name: string, endMs: number) {
    this.#env = env;
    this.#name = name;
    this.#endMs = endMs;
    this.#waitMs = WAIT_MS_MIN;
  }

  /**
   * Allows a retry without a pause. `cause`: why the last attempt failed.
   * @throws TimeoutError with outcome `none`; a caller that has sent a write adds its own doubt
   */
  mustHaveTime(cause: Error): void {
    const { clock, simulation } = this.#env;
    const isOver = clock.monotonicMs() >= this.#endMs;
    if (!isOver && simulation?.buggify('deadline at retry') !== true) return;
    const message = `Cannot ${this.#name} in time: ${cause.message}`;
    throw new TimeoutError(message, { outcome: 'none', cause });
  }

  /** Waits twice as long as the last time. @throws (rejects) as `mustHaveTime` */
  async wait(cause: Error): Promise<void> {
    await this.#env.clock.sleep(this.#waitMs);
    this.#waitMs = Math.min(2 * this.#waitMs, WAIT_MS_MAX);
    this.mustHaveTime(cause);
  }
}

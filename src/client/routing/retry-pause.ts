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
  readonly #waitMsMax: number;
  #waitMs: number;

  /**
   * `name` is the call as errors name it, and `endMs` its deadline on the monotonic clock. The pauses back off exponentially, unless
   * `intervalMs` gives them a fixed length.
   */
  constructor(env: RetryEnv, name: string, endMs: number, intervalMs?: number) {
    this.#env = env;
    this.#name = name;
    this.#endMs = endMs;
    this.#waitMsMax = intervalMs ?? WAIT_MS_MAX;
    this.#waitMs = intervalMs ?? WAIT_MS_MIN;
  }

  /** True once the deadline has passed. A loop that reports its own timeout error uses this and `sleep`. */
  get isOver(): boolean {
    return this.#env.clock.monotonicMs() >= this.#endMs;
  }

  /** Pauses without checking the deadline. */
  sleep(): Promise<void> {
    const waitMs = this.#waitMs;
    this.#waitMs = Math.min(2 * waitMs, this.#waitMsMax);
    return this.#env.clock.sleep(waitMs);
  }

  /**
   * Allows a retry without a pause. `cause` is the error of the last attempt.
   * @throws TimeoutError with outcome `none` at the deadline. The caller must correct that outcome for a write in doubt.
   */
  mustHaveTime(cause: Error): void {
    if (!this.isOver && this.#env.simulation?.buggify('deadline at retry') !== true) return;
    throw this.timeout(cause);
  }

  /** Returns the error of `mustHaveTime`. */
  timeout(cause: Error): TimeoutError {
    const message = `Cannot ${this.#name} in time: ${cause.message}`;
    return new TimeoutError(message, { outcome: 'none', cause });
  }

  /** Pauses, and then checks the deadline. @throws (rejects) the error of `mustHaveTime` */
  async wait(cause: Error): Promise<void> {
    await this.sleep();
    this.mustHaveTime(cause);
  }
}

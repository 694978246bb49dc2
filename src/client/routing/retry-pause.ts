/** The pause between two attempts of a client call. Every retry loop goes through it, so that none can outlive its deadline. */
import type { Env } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import { causeClause } from '../../base/text/one-statement.js';
import { backoffMs } from '../../base/time/backoff.js';
import { Poller } from '../../base/time/poll.js';

/** The pauses double from 2 ms to 50 ms. */
const delayMs = (attempts: number): number => backoffMs(attempts, 2, 50);

export type RetryEnv = Pick<Env, 'clock' | 'simulation'>;

export class RetryPause extends Poller {
  readonly #env: RetryEnv;
  readonly #name: string;

  /** `name` is the call as errors name it, and `endMs` its deadline on the monotonic clock. */
  constructor(env: RetryEnv, name: string, endMs: number) {
    super(env.clock, { delayMs, endMs });
    this.#env = env;
    this.#name = name;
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
    const message = `Cannot ${this.#name} in time: ${causeClause(cause.message)}`;
    return new TimeoutError(message, { outcome: 'none', cause });
  }

  /** Pauses, and then checks the deadline. @throws (rejects) the error of `mustHaveTime` */
  async wait(cause: Error): Promise<void> {
    await this.sleep();
    this.mustHaveTime(cause);
  }
}

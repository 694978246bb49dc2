/** The progress and the rate limit of one restore. */

import type { Clock } from '../../base/env.js';
import { RateLimiter } from '../../base/time/rate-limiter.js';
import { bytesOf, type LoggedChange } from '../log/change-source.js';
import type { ReplayOptions, RestorePlan } from '../log/restore-plan.js';

export interface MeterOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called with the bytes done so far and the total bytes. The total may grow while the restore runs. */
  readonly onProgress?: ((bytesDone: number, bytesTotal: number) => void) | undefined;
  /** The limit on the average rate of the transfer. Default: none. */
  readonly bytesPerSecond?: number | undefined;
}

export class RestoreMeter {
  readonly signal: AbortSignal | undefined;
  readonly #options: MeterOptions;
  readonly #limiter: RateLimiter;
  #done = 0;
  #total = 0;

  constructor(clock: Clock, options: MeterOptions) {
    this.signal = options.signal;
    this.#options = options;
    this.#limiter = new RateLimiter(clock, options.bytesPerSecond);
  }

  /** Adds work that is still to come. */
  expect(bytes: number): void {
    this.#total += bytes;
  }

  /** Reports finished work. */
  add(bytes: number): void {
    this.#done += bytes;
    this.#options.onProgress?.(this.#done, Math.max(this.#done, this.#total));
  }

  /** Resolves when the rate limit allows a transfer. @throws (rejects) the reason of the signal */
  pace(bytes: number): Promise<void> {
    return this.#limiter.take(bytes, this.signal);
  }

  /** Reads the changes of a plan at the allowed rate. */
  async *changesOf(
    log: RestorePlan,
    { includesUsers }: Pick<ReplayOptions, 'includesUsers'> = {},
  ): AsyncGenerator<readonly LoggedChange[], void, void> {
    let before = 0;
    const onProgress = (done: number): void => {
      this.add(done - before);
      before = done;
    };
    for await (const page of log.changes({ signal: this.signal, onProgress, includesUsers })) {
      await this.pace(page.reduce((sum, change) => sum + bytesOf(change), 0));
      yield page;
    }
  }
}

/**
 * Who waits for timestamps of one leadership. All that wait together are answered together: after a quorum has said, once for all of them
 * and after the last one came, that this member still leads. So nobody gets a timestamp that is lower than one that another leader gave
 * somebody before. Who comes meanwhile waits for the next answer.
 */
import { DurableBound } from './durable-bound.js';
import type { OwnRegion } from '../own-region.js';
import { TIMESTAMPS_ROW } from '../pd-rows.js';
import type { Timestamps, WantedTimestamps } from './timestamps.js';

interface Waiter extends WantedTimestamps {
  readonly resolve: (first: number) => void;
  readonly reject: (reason: unknown) => void;
}

export class TimestampQueue {
  readonly #region: OwnRegion;
  readonly #term: number;
  readonly #timestamps: Timestamps;
  #waiting: Waiter[];
  #isServing: boolean;
  readonly #bound: DurableBound;

  constructor(region: OwnRegion, term: number, timestamps: Timestamps) {
    this.#region = region;
    this.#term = term;
    this.#timestamps = timestamps;
    this.#waiting = [];
    this.#isServing = false;
    this.#bound = new DurableBound(region, term, TIMESTAMPS_ROW, timestamps);
  }

  /** The first one. @throws (rejects) as Timestamps.take and OwnRegion.confirm */
  take({ count, above }: WantedTimestamps): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ count, above, resolve, reject });
      if (!this.#isServing) void this.#serve();
    });
  }

  async #serve(): Promise<void> {
    this.#isServing = true;
    while (this.#waiting.length > 0) {
      const waiters = this.#waiting;
      this.#waiting = [];
      try {
        await this.#region.confirm(this.#term);
        for (const waiter of waiters) await this.#answer(waiter);
      } catch (error) {
        // Those that have their answer do not hear it.
        for (const { reject } of waiters) reject(error);
      }
      if (this.#timestamps.isLow) this.#bound.raise(0).catch(() => undefined);
    }
    this.#isServing = false;
  }

  async #answer(waiter: Waiter): Promise<void> {
    for (let raises = 0; ; raises++) {
      let first: number;
      try {
        first = this.#timestamps.take(waiter, raises > 0);
      } catch (error) {
        waiter.reject(error);
        return;
      }
      if (first > 0) {
        waiter.resolve(first);
        return;
      }
      await this.#bound.raise(waiter.count);
    }
  }
}

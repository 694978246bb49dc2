/**
 * Batches the timestamp requests of one PD term. Before it serves a batch, the leader confirms with a quorum that it still leads.
 * The confirmation starts after the last request of the batch arrived, so a deposed leader never returns a timestamp below one
 * that its successor has already allocated. Requests that arrive during a confirmation form the next batch.
 */
import { DurableBound } from './durable-bound.js';
import type { OwnRegion } from '../own-region.js';
import { TIMESTAMPS_ROW } from '../pd-rows.js';
import type { Timestamps, TimestampDemand } from './timestamps.js';

interface Waiter extends TimestampDemand {
  readonly resolve: (first: number) => void;
  readonly reject: (reason: unknown) => void;
}

export class TimestampQueue {
  readonly #region: OwnRegion;
  readonly #term: number;
  readonly #timestamps: Timestamps;
  #waiting: Waiter[] = [];
  #isServing = false;
  readonly #bound: DurableBound;

  constructor(region: OwnRegion, term: number, timestamps: Timestamps) {
    this.#region = region;
    this.#term = term;
    this.#timestamps = timestamps;
    this.#bound = new DurableBound(region, term, TIMESTAMPS_ROW, timestamps);
  }

  /** Allocates timestamps and returns the first. @throws (rejects) as Timestamps.take and OwnRegion.confirm */
  take({ count, above }: TimestampDemand): Promise<number> {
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
        // Rejecting a request that has already been resolved has no effect.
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

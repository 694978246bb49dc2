/**
 * A persisted upper bound for timestamps or ids. PD allocates only below the bound, so its successor can safely start
 * at the bound. Only one write is in flight at a time, so that a reordered write cannot lower the bound.
 */

import type { OwnRegion } from '../own-region.js';
import { numberRow } from '../pd-rows.js';

/** An allocator that hands out numbers below a persisted bound. */
export interface Bounded {
  /** Returns a bound that leaves room for `count` numbers and a reserve for later requests. */
  boundFor(count: number): number;
  /** Tells the allocator that this bound is durable. */
  raised(bound: number): void;
}

export class DurableBound {
  readonly #region: OwnRegion;
  readonly #term: number;
  readonly #name: string;
  readonly #bounded: Bounded;
  #raising: Promise<void> | undefined = undefined;

  constructor(region: OwnRegion, term: number, name: string, bounded: Bounded) {
    this.#region = region;
    this.#term = term;
    this.#name = name;
    this.#bounded = bounded;
  }

  /**
   * Raises the bound, or joins the write that is in flight. That write may reserve fewer than `count` numbers, so the
   * caller checks again.
   * @throws (rejects) as OwnRegion.write
   */
  raise(count: number): Promise<void> {
    this.#raising ??= this.#write(this.#bounded.boundFor(count)).finally(() => {
      this.#raising = undefined;
    });
    return this.#raising;
  }

  async #write(bound: number): Promise<void> {
    await this.#region.write(this.#term, [numberRow(this.#name, bound)]);
    this.#bounded.raised(bound);
  }
}

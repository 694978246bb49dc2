/** A row with a number below which others are given out. It is raised by one write at a time, so that a later one never lowers it. */
import type { OwnRegion } from '../own-region.js';
import { numberRow } from '../pd-rows.js';

/** Who gives out what lies below. */
export interface Bounded {
  /** So that there is room for so many, and for what comes next. */
  boundFor(count: number): number;
  /** It is durable. */
  raised(bound: number): void;
}

export class DurableBound {
  readonly #region: OwnRegion;
  readonly #term: number;
  readonly #name: string;
  readonly #bounded: Bounded;
  #raising: Promise<void> | undefined;

  constructor(region: OwnRegion, term: number, name: string, bounded: Bounded) {
    this.#region = region;
    this.#term = term;
    this.#name = name;
    this.#bounded = bounded;
    this.#raising = undefined;
  }

  /** Resolves when there is more room; who needs much may have to call it again. @throws (rejects) as OwnRegion.write */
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

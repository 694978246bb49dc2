/**
 * Checks a counter that many clients increment at once: each increment counts at most once, and exactly once if it was
 * acknowledged.
 */

import { NokvError } from '../../../../base/errors.js';
import type { Counts } from '../../counts.js';
import { Violation } from '../../violation.js';

export class Tally {
  readonly key: string;
  readonly #counts: Counts;
  #acknowledged = 0;
  /** The increments that have begun and are not known to have failed without effect. */
  #possible = 0;
  /** The highest number that a client has seen. */
  #highest = 0;
  readonly #results = new Set<number>();

  constructor(key: string, counts: Counts) {
    this.key = key;
    this.#counts = counts;
  }

  /** Runs one increment, which resolves to the new number if it knows that. @throws Violation */
  async increment(work: () => Promise<number | undefined>): Promise<void> {
    const before = this.#least;
    this.#possible++;
    let result: number | undefined;
    try {
      result = await work();
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      if (this.#counts.tally(error.outcome) === 'none') this.#possible--;
      return;
    }
    this.#acknowledged++;
    this.#counts.operations++;
    this.#counts.increments++;
    if (result === undefined) return;
    if (this.#results.has(result)) {
      throw new Violation('outcomes', `two increments of ${this.key} have returned ${result}`);
    }
    this.#results.add(result);
    this.#check(result, before + 1);
  }

  /** Checks the number that `read` resolves to. @throws Violation */
  async read(read: () => Promise<number>): Promise<void> {
    const before = this.#least;
    this.#check(await read(), before);
  }

  get #least(): number {
    return Math.max(this.#acknowledged, this.#highest);
  }

  #check(value: number, least: number): void {
    if (!(value >= least && value <= this.#possible)) {
      const range = `from ${least} to ${this.#possible}`;
      throw new Violation('outcomes', `the counter ${this.key} is ${value}, and must be ${range}`);
    }
    this.#highest = Math.max(this.#highest, value);
  }
}

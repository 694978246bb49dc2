/**
 * Records the outcome of every write of the scenario `indexes`, and compares the outcomes with the rows that reads have
 * shown.
 */

import type { Outcome } from '../../counts.js';
import { Violation } from '../../violation.js';

export class CallHistory {
  /** The id of a call is its index. A call that has not settled has the outcome `unknown`. */
  readonly #outcomes: Outcome[] = [];
  readonly #seen = new Set<number>();
  readonly #replaced = new Set<string>();
  /** The transactions and batches that add 1 to a plain counter. */
  readonly #increments: number[] = [];

  /** Returns the id of a new call. */
  begin(isIncrement: boolean): number {
    const call = this.#outcomes.push('unknown') - 1;
    if (isIncrement) this.#increments.push(call);
    return call;
  }

  /** @throws Violation */
  settle(call: number, outcome: Outcome): void {
    this.#outcomes[call] = outcome;
    this.#check(call);
  }

  /** Records that a read has shown a row of this call. @throws Violation */
  see(call: number): void {
    this.#seen.add(call);
    this.#check(call);
  }

  /**
   * Records that a `modify` has replaced the row that `call` wrote. A second one would lose that change. @throws
   * Violation
   */
  replace(key: string, call: number): void {
    const row = `${key} of call ${call}`;
    if (this.#replaced.has(row)) throw new Violation('outcomes', `two calls of modify have replaced row ${row}`);
    this.#replaced.add(row);
    this.see(call);
  }

  outcomeOf(call: number): Outcome | undefined {
    return this.#outcomes[call];
  }

  /** Checks the counter when no call is in flight. @throws Violation */
  checkCounter(value: number): void {
    const count = (outcome: Outcome): number =>
      this.#increments.filter((call) => this.#outcomes[call] === outcome).length;
    const [done, unknown] = [count('done'), count('unknown')];
    if (value >= done && value <= done + unknown) return;
    const what = `the counter is ${value} after ${done} commits and ${unknown} unknown outcomes`;
    throw new Violation('outcomes', what);
  }

  #check(call: number): void {
    if (this.#outcomes[call] === 'none' && this.#seen.has(call)) {
      throw new Violation('outcomes', `call ${call} has the outcome none, but its row is stored`);
    }
  }
}

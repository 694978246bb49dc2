/**
 * The model of a counter that one client increments, one call at a time. The counter may be stored in several rows.
 *
 * Its value lies between the acknowledged increments and those plus the ones of unknown outcome. Each increment is
 * conditional on the value that it read, so an acknowledged one also ends the doubt about all earlier ones.
 */

import type { Outcome } from '../counts.js';
import { Violation } from '../violation.js';

export class Counter {
  readonly keys: readonly string[];
  #least = 0;
  #most = 0;

  constructor(keys: readonly string[]) {
    this.keys = keys;
  }

  /**
   * Records what the client was told about an increment. Before `done`, the value that the increment read must have
   * been checked.
   */
  end(outcome: Outcome): void {
    if (outcome === 'unknown') this.#most++;
    if (outcome === 'done') this.#most = ++this.#least;
  }

  /** Checks the rows as the client read them between two increments, and returns the value. @throws Violation */
  check(values: readonly number[]): number {
    const [value = 0] = values;
    const isWhole = values.every((other) => other === value);
    if (isWhole && this.#least <= value && value <= this.#most) {
      this.#least = value;
      return value;
    }
    const rows = this.keys.map((key, i) => `${key}=${values[i]}`).join(' and ');
    const text = `a counter has ${rows}, but its increments allow only one value from ${this.#least} to ${this.#most}`;
    throw new Violation(isWhole ? 'outcomes' : 'transactions', text);
  }
}

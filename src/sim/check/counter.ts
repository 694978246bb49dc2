/** The model of a counter that one client increments, one call at a time. The counter may be stored in several rows. */
import { Violation } from '../violation.js';

export class Counter {
  readonly keys: readonly string[];
  /** The counter has at least this value. */
  #least: number;
  #acknowledged: number;
  #unknown: number;

  constructor(keys: readonly string[]) {
    this.keys = keys;
    this.#least = 0;
    this.#acknowledged = 0;
    this.#unknown = 0;
  }

  /** Records what the client was told about an increment. */
  end(outcome: 'done' | 'none' | 'unknown'): void {
    if (outcome === 'unknown') this.#unknown++;
    if (outcome !== 'done') return;
    this.#acknowledged++;
    this.#least++;
  }

  /** Checks the rows as the client read them between two increments, and returns the value. @throws Violation */
  check(values: readonly number[]): number {
    const [value = 0] = values;
    const isWhole = values.every((other) => other === value);
    if (isWhole && this.#least <= value && value <= this.#acknowledged + this.#unknown) {
      this.#least = value;
      return value;
    }
    const rows = this.keys.map((key, i) => `${key}=${values[i]}`).join(' and ');
    const calls = `${this.#acknowledged} acknowledged increments and ${this.#unknown} of unknown outcome`;
    const text = `${rows} after ${calls}; the value must be at least ${this.#least}`;
    throw new Violation(isWhole ? 'outcomes' : 'transactions', text);
  }
}

/** Records the outcome that each write was reported with, and compares the reports with what the database shows. */

import type { Outcome } from './load.js';
import { check } from './run.js';

export class Ledger {
  readonly #name: string;
  /** Indexed by write id. A write that is still in flight counts as unknown. */
  readonly #outcomes: Outcome[] = [];
  /** The writes that a read has shown. They can never disappear. */
  readonly #seen = new Set<number>();

  constructor(name: string) {
    this.#name = name;
  }

  /** Returns the id of a new write. */
  begin(): number {
    return this.#outcomes.push('unknown') - 1;
  }

  end(id: number, outcome: Outcome): void {
    this.#outcomes[id] = outcome;
    if (this.#seen.has(id)) this.saw(id);
  }

  /** Records that a read has shown the effect of a write. */
  saw(id: number): void {
    const outcome = this.#outcomes[id];
    check(outcome !== undefined, () => `${this.#name}: write ${id} exists but was never sent`);
    check(outcome !== 'none', () => `${this.#name}: write ${id} took effect although its outcome was "none"`);
    this.#seen.add(id);
  }

  /** The ids that every read from now on must show. */
  get committed(): number[] {
    return this.#outcomes.flatMap((outcome, id) => (outcome === 'acknowledged' || this.#seen.has(id) ? [id] : []));
  }

  /** The number of writes that have taken effect or still may. */
  get possible(): number {
    return this.#outcomes.filter((outcome) => outcome !== 'none').length;
  }

  /**
   * Checks a read that shows all writes, each with one entry in `ids`. `required` is `committed` from before the read
   * began, and up to `excused` of those writes may be missing.
   */
  verify(ids: readonly number[], required: readonly number[], read: string, excused = 0): void {
    const shown = new Set<number>();
    for (const id of ids) {
      check(!shown.has(id), () => `${this.#name}: write ${id} took effect twice`);
      shown.add(id);
      this.saw(id);
    }
    const missing = required.filter((id) => !shown.has(id));
    check(
      missing.length <= excused,
      () => `${this.#name}: ${read} misses the committed writes ${missing.slice(0, 10).join(', ')}`,
    );
  }
}

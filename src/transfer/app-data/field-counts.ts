/** Counts for each field the rows in which an import affects it, and lists those counts in a warning. */

import { formatCountOf } from '../../base/text/units.js';
import { listedNames } from '../csv/column-names.js';
import { shown } from '../lines/row-line.js';

/** Rows that are dictionaries may have any number of names, so the fields beyond this many are not counted. */
const NAMES_MAX = 1000;

export class FieldCounts {
  readonly #rows = new Map<string, number>();

  get isEmpty(): boolean {
    return this.#rows.size === 0;
  }

  add(name: string): void {
    const rows = this.#rows.get(name) ?? 0;
    if (rows > 0 || this.#rows.size < NAMES_MAX) this.#rows.set(name, rows + 1);
  }

  /** Returns text such as `"city" in 2 rows, "zip" in 1 row`. */
  listed(): string {
    return listedNames(
      [...this.#rows.keys()],
      (name) => `${shown(name)} in ${formatCountOf(this.#rows.get(name) ?? 0, 'row')}`,
    );
  }
}

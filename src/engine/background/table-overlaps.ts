/**
 * Tells the picker whether one table has keys within the bounds of another. Tables never change, so each pair is
 * examined once.
 */

import { NokvError } from '../../base/errors.js';
import { touches } from '../compaction/cold-ranges.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { Tree } from '../tree/tree.js';

export class TableOverlaps {
  readonly #tree: Tree;
  readonly #known = new WeakMap<TableMeta, WeakMap<TableMeta, boolean>>();

  constructor(tree: Tree) {
    this.#tree = tree;
  }

  /** Returns false only if `table` has no entry and no range tombstone within the bounds of `other`. */
  readonly touches = (table: TableMeta, other: TableMeta): boolean => {
    const known = this.#known.get(table) ?? new WeakMap<TableMeta, boolean>();
    const isTouched = known.get(other) ?? this.#examine(table, other);
    this.#known.set(table, known.set(other, isTouched));
    return isTouched;
  };

  #examine(table: TableMeta, other: TableMeta): boolean {
    const reader = this.#tree.readerOf(table.fileNumber);
    try {
      return reader === undefined || touches(reader, other);
    } catch (error) {
      // The job reads the same table, and reports the error if it persists.
      if (error instanceof NokvError) return true;
      throw error;
    }
  }
}

/**
 * Finds a row of a range in an unsorted list, such as the locks of a region or its changes in flight. A transaction may
 * have read 200,000 ranges, and the list may have 100,000 rows, so the list is sorted once it has been searched a few
 * times.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import { FIRST_KEY, type RowRange } from '../../base/key-range.js';
import { lowerBound } from '../../base/lower-bound.js';
import { PUT_KEYS_MAX } from '../../engine/read/newer-entries.js';
import type { Unchanged } from '../rpc/messages/kv.js';
import type { RowKey } from '../rpc/messages/txn.js';

/** Sorting costs about as much as this many linear searches. */
const LINEAR_SEARCHES_MAX = 16;

export class RowIndex<T extends RowKey> {
  readonly #load: () => T[];
  #rows: T[] | undefined = undefined;
  #searches = 0;

  /** The first search calls `load`. The index owns the returned array. */
  constructor(load: () => T[]) {
    this.#load = load;
  }

  /** Returns one of the rows in the range, or undefined. */
  find(range: RowRange): T | undefined {
    return this.#search(range, 1)[0];
  }

  /**
   * Like `find`, for a range of a read set. If that is a set of keys, the rows for which `isUpdate` is true do not
   * count, unless there are too many to look up.
   */
  findChange({ family, rows, listedAtMs }: Unchanged, isUpdate: (row: T) => boolean): T | undefined {
    const range = { family, ...rows } as RowRange;
    if (listedAtMs === undefined) return this.find(range);
    const found = this.#search(range, PUT_KEYS_MAX + 1);
    return found[PUT_KEYS_MAX] ?? found.find((row) => !isUpdate(row));
  }

  /** Returns all rows in the range, in no particular order. */
  filter(range: RowRange): T[] {
    return this.#search(range, Infinity);
  }

  #search({ family, start = FIRST_KEY, end }: RowRange, countMax: number): T[] {
    const rows = (this.#rows ??= this.#load());
    const first = { family, key: start };
    const isBelowEnd = (row: T): boolean =>
      row.family === family && (end === undefined || compareArrays(row.key, end) < 0);
    if (++this.#searches < LINEAR_SEARCHES_MAX) {
      const isIn = (row: T): boolean => isBelowEnd(row) && compareRows(row, first) >= 0;
      return rows.filter(isIn).slice(0, countMax);
    }
    if (this.#searches === LINEAR_SEARCHES_MAX) rows.sort(compareRows);
    const low = lowerBound(rows, (row) => compareRows(row, first) < 0);
    let high = low;
    while (high < rows.length && high - low < countMax && isBelowEnd(rows[high] as T)) high++;
    return rows.slice(low, high);
  }
}

/** Returns the ranges of a read set, without its single keys. */
export function rangesIn(reads: readonly Unchanged[]): RowRange[] {
  return reads.flatMap(({ family, rows }) => ('key' in rows ? [] : [{ family, ...rows }]));
}

const compareRows = (a: RowKey, b: RowKey): number => a.family - b.family || compareArrays(a.key, b.key);

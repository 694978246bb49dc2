/**
 * Measures the entries of indexes with `each`. A small row may have thousands of them, so a number of rows does not
 * bound a transaction. The entries of other indexes do not count here.
 */

import { hasCode, type NokvError, TransactionTooLargeError } from '../../../base/errors.js';
import type { CollectionLayout, LiveIndex } from '../collection-keys.js';
import { type Entries, entriesOf } from '../format/entries.js';
import type { ExtraBytes } from '../maintenance/steps.js';

/** An entry counts this much more than its key and value, so a step has at most about 10,000. */
const BYTES_PER_ENTRY = 200;
/** The old and new entries of the calls that share a transaction without having to. */
const GROUP_ENTRIES_MAX = 20_000;
/**
 * The old and new entries of any calls. No transaction could write as many, and all are computed before the first one
 * is written.
 */
const CALL_ENTRIES_MAX = 2_000_000;

export const hasEach = (index: LiveIndex): boolean => index.eachAt >= 0;

/** Returns the function with which `readStep` counts the entries of a row. */
export function entryBytesIn(keys: CollectionLayout, indexes: readonly LiveIndex[]): ExtraBytes | undefined {
  const ofArrays = indexes.filter(hasEach);
  if (ofArrays.length === 0) return undefined;
  return ({ key, value }) =>
    entriesOf(keys, ofArrays, key, value).reduce(
      (sum, entry) => sum + BYTES_PER_ENTRY + entry.key.length + key.length,
      0,
    );
}

/** Counts the entries that one `IndexedRowWriter` has computed. */
export class ArrayLoad {
  readonly #collection: string;
  readonly #counts = new Map<LiveIndex, number>();
  #total = 0;

  constructor(collection: string) {
    this.#collection = collection;
  }

  /** @throws TransactionTooLargeError before the entries fill the memory, or if the caller should divide its group */
  add(entries: Entries, isDivisible: boolean): void {
    for (const { index } of entries) {
      if (!hasEach(index)) continue;
      this.#counts.set(index, (this.#counts.get(index) ?? 0) + 1);
      this.#total++;
    }
    const entriesMax = isDivisible ? GROUP_ENTRIES_MAX : CALL_ENTRIES_MAX;
    if (this.#total > entriesMax) {
      throw this.withField(new TransactionTooLargeError({ entries: this.#total, entriesMax }));
    }
  }

  /** Begins the count of the next calls. The writer has released the plans of the earlier ones. */
  restart(): void {
    this.#total = 0;
  }

  /**
   * Adds the field with the most entries to the error of a transaction that is too large. Returns any other error as it
   * is.
   */
  withField(error: unknown): unknown {
    const [index] = [...this.#counts].sort((a, b) => b[1] - a[1])[0] ?? [];
    if (index?.each === undefined || !hasCode(error, 'NOKV_TXN_TOO_LARGE')) return error;
    const { details } = error as NokvError;
    return new TransactionTooLargeError({
      collection: this.#collection,
      index: index.name,
      field: index.each,
      ...details,
    });
  }
}

/**
 * Gives scans the helpers of iterators. A scan is no iterator itself, because its `next` and `take` return rows.
 * Node 26 has helpers only for synchronous iterators, so the scan of a cluster has only `toArray`.
 */

import { forwardMethods } from '../forward-methods.js';

/** The helpers of `Iterator.prototype`, apart from `take`. The library declares them because ES2022 lacks them. */
export interface IteratorHelpers<T> {
  /** Returns all remaining rows, and closes the scan. The caller owns them, even with `reuse`. */
  toArray(): T[];
  /** Returns an iterator over the results of `fn`. Like all these helpers, it closes the scan when it ends. */
  map<U>(fn: (value: T, index: number) => U): HelperIterator<U>;
  /** Returns an iterator over the rows for which `fn` returns a truthy value. */
  filter<S extends T>(fn: (value: T, index: number) => value is S): HelperIterator<S>;
  filter(fn: (value: T, index: number) => unknown): HelperIterator<T>;
  /** Returns an iterator over the elements of the results of `fn`. */
  flatMap<U>(fn: (value: T, index: number) => Iterable<U> | Iterator<U>): HelperIterator<U>;
  /** Returns an iterator that skips the first `count` rows. */
  drop(count: number): HelperIterator<T>;
  /** Combines the remaining rows into one value. */
  reduce(fn: (total: T, value: T, index: number) => T): T;
  reduce<U>(fn: (total: U, value: T, index: number) => U, initial: U): U;
  /** Calls `fn` for each remaining row. */
  forEach(fn: (value: T, index: number) => void): void;
  /** Returns true as soon as `fn` accepts a row. */
  some(fn: (value: T, index: number) => unknown): boolean;
  /** Returns false as soon as `fn` rejects a row. */
  every(fn: (value: T, index: number) => unknown): boolean;
  /** Returns the first row that `fn` accepts, or undefined. */
  find(fn: (value: T, index: number) => unknown): T | undefined;
}

/** An iterator of the runtime, which a helper of a scan returns. */
export interface HelperIterator<T> extends Iterator<T, undefined, unknown>, IteratorHelpers<T> {
  /** Returns an iterator over the first `count` values. */
  take(count: number): HelperIterator<T>;
  [Symbol.iterator](): HelperIterator<T>;
  /** Closes the scan at the end of a `using` block. */
  [Symbol.dispose](): void;
}

const FORWARDED = ['map', 'filter', 'flatMap', 'drop', 'reduce', 'forEach', 'some', 'every', 'find'] as const;
const TAKE_ROWS = 1024;

interface SyncScan<T> extends Iterable<T> {
  take(count: number): T[];
  close(): void;
}

/** Adds the methods of `IteratorHelpers` to a class whose iterators inherit from `Iterator.prototype`. */
export function addIteratorHelpers<T>(scanClass: { readonly prototype: SyncScan<T> }): void {
  forwardMethods(scanClass, FORWARDED, (scan) => scan[Symbol.iterator]() as IteratorObject<T>);
  Object.defineProperty(scanClass.prototype, 'toArray', { value: toArray, writable: true, configurable: true });
}

/** With the option `reuse`, an iterator yields the same object for every row, but `take` does not. */
function toArray<T>(this: SyncScan<T>): T[] {
  const rows: T[] = [];
  try {
    for (let taken = this.take(TAKE_ROWS); ; taken = this.take(TAKE_ROWS)) {
      rows.push(...taken);
      if (taken.length < TAKE_ROWS) return rows;
    }
  } finally {
    this.close();
  }
}

/** Implements `toArray` for the scan of a cluster, whose iterator closes it. */
export async function arrayOf<T>(scan: AsyncIterable<T>): Promise<T[]> {
  const rows: T[] = [];
  for await (const row of scan) rows.push(row);
  return rows;
}
